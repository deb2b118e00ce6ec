/** How often the cluster undoes a version that is as good as the old one. */
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import type { SimClock } from "../sim-clock.ts";
import { SimRandom } from "../sim-random.ts";
import { repeat, type Visit } from "./ingress.ts";
import { describeFile, getPort, type Scenario, SHAPES, SimPrograms } from "./shapes.ts";
import { SmallSite } from "./small-site.ts";

const DEPLOYMENTS = Number(process.env["SKEIN_GOOD_DEPLOYMENTS"] ?? (IS_LONG ? 10_000 : 100));
const NODES = ["n1", "n2", "n3"];
const POLICIES = ["prefer-local", "round-robin", "least-connections", "source-hash"];
/** The site has visitors for this long before the deployment. */
const LEAD_MS = 15_000;
const LONG_POLL_MS = 25_000;

/** `outside`: something fails that the cluster does not run, such as another company's API. */
type Outage = "none" | "database" | "node" | "outside";

/** No rule can tell this from a bad version, so it has a bound of its own. */
const AMBIGUOUS = "an outside outage, and no old task to compare";
const CAUSES: Readonly<Record<Outage, string>> = {
  outside: "an outside outage, beside old tasks",
  database: "a crash of the stack's database",
  node: "a lost node",
  none: "no outage",
};

interface Result {
  readonly seed: number;
  readonly outcome: "succeeded" | "left in place" | "undone";
  /** The trouble that the run had, apart from errors and delays that both versions share. */
  readonly cause: string;
  readonly isSeen: boolean;
}

/** Every trouble but the warm-up hits both versions alike. */
function drawScenario(random: SimRandom, isOut: () => boolean): Scenario {
  const shape = random.pick(Object.values(SHAPES));
  const ours = shape.ours && { replicas: random.pick([1, 3, 6]), policy: random.pick(POLICIES) };
  const errorPercent = random.pick([0, 0, 1, 2, 10, 50]);
  const slowPercent = random.pick([0, 0, 5, 30]);
  const outageMs = random.pick([5, 3000, Infinity]);

  const serve = ({ target }: Visit) => {
    if (isOut()) return { status: 500, afterMs: outageMs };
    if (target === "/missing") return { status: 404, afterMs: 1 };
    if (target === "/events") return { status: 200, afterMs: LONG_POLL_MS };
    const fails = target === "/broken" || random.below(100) < errorPercent;
    const afterMs = random.below(random.below(100) < slowPercent ? 12_000 : 100);
    return { status: fails ? 500 : 200, afterMs };
  };
  return {
    shape: { ...shape, ...(ours && { ours }) },
    release: { web: { warmsUpMs: random.pick([0, 0, 2500]) } },
    bootMs: random.pick([300, 1000, 4000]),
    stopMs: random.pick([100, 1000, 10_000]),
    serve,
  };
}

function startVisitors(random: SimRandom, clock: SimClock, send: (visit: Visit) => void): void {
  const perSecond = random.pick([0, 0, 0.2, 1, 4, 4, 20]);
  if (perSecond === 0) return;
  const clients = random.pick([1, 10, 1000]);
  const pages = ["/", "/", "/cart", "/search", "/missing"];
  repeat(
    clock,
    () => random.below(2000 / perSecond),
    () => send({ client: `c${random.below(clients)}`, target: random.pick(pages) }),
  );

  const poll = () => send({ client: random.id(), target: "/events", timeoutMs: 2 * LONG_POLL_MS });
  if (random.once(4)) repeat(clock, () => random.below(4000), poll);

  // One client retries a request that no version can answer.
  if (!random.once(3)) return;
  const pauseMs = random.pick([100, 1000]);
  const retry = () => send({ client: "bot", target: "/broken" });
  clock.after(random.below(LEAD_MS + 20_000), () => repeat(clock, () => pauseMs, retry));
}

function runDeployment(seed: number): Result {
  const random = new SimRandom(seed);
  let isOut = false;
  const scenario = drawScenario(random, () => isOut);
  const programs = new SimPrograms(scenario);
  const site = new SmallSite(NODES, programs.load);
  const { clock } = site;
  site.deploy(describeFile(scenario, 1));

  const port = getPort(scenario.shape);
  const send = (visit: Visit) =>
    site
      .listIngresses()
      .get(random.pick(NODES))
      ?.send({ ...visit, port });
  send({ client: "owner", target: "/" });
  startVisitors(random, clock, send);

  const outage = random.pick<Outage>(["none", "none", "none", "database", "node", "outside"]);
  const forMs = random.between(1000, 20_000);
  clock.after(random.below(LEAD_MS + 25_000), () => {
    if (outage === "node") site.loseNode(random.pick(NODES), forMs);
    if (outage === "database") programs.crashDatabase(site, forMs);
    isOut = outage === "outside";
    clock.after(forMs, () => {
      isOut = false;
    });
  });
  clock.runFor(LEAD_MS);
  site.deploy(describeFile(scenario, 2));

  const { failure, site: seen } = must(site.stack.revisions[1], "the deployment's revision");
  const hasGoneBack = failure?.wentForward || failure?.undo?.some((row) => row.action !== "stayed");
  const failed = hasGoneBack ? "undone" : "left in place";
  return {
    seed,
    outcome: failure ? failed : "succeeded",
    cause: outage === "outside" && scenario.shape.ours === undefined ? AMBIGUOUS : CAUSES[outage],
    isSeen: seen?.state === "answers",
  };
}

function describeResults(title: string, results: readonly Result[]): string {
  const count = (outcome: Result["outcome"]): number =>
    results.filter((result) => result.outcome === outcome).length;
  const failures = `${count("undone")} undone and ${count("left in place")} left in place`;
  return `    ${title}: ${failures}, of ${results.length}`;
}

describe("good deployments in the simulator", function () {
  this.timeout(this.timeout() + DEPLOYMENTS * 500);

  it(`fail in at most 0.2 % of ${DEPLOYMENTS} runs, and 6 % with ${AMBIGUOUS}`, () => {
    const results = Array.from({ length: DEPLOYMENTS }, (_, at) => runDeployment(at + 1));
    console.log(describeResults("in all", results));
    for (const cause of [AMBIGUOUS, ...Object.values(CAUSES)]) {
      const own = results.filter((result) => result.cause === cause);
      console.log(describeResults(`with ${cause}`, own));
    }

    const failed = results.filter(({ outcome }) => outcome !== "succeeded");
    const seeds = failed.flatMap(({ seed, cause }) => (cause === AMBIGUOUS ? [] : seed));
    expect(seeds, `seeds ${seeds}`).to.have.length.of.at.most(DEPLOYMENTS / 500);
    expect(failed.length, "with the ambiguous ones").to.be.at.most(DEPLOYMENTS * 0.06);
    expect(results.filter(({ isSeen }) => isSeen)).to.have.length.above(DEPLOYMENTS * 0.7);
  });
});
