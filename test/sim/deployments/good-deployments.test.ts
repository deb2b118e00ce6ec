/** How often a trial stops a version that is as good as the old one. */
import { must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { listRoutes } from "@skein/manager/leader/dispatcher/routes";
import { SmallCluster } from "@skein/manager/leader/orchestrator/small-cluster.testing";
import { TRIAL_POLL_MS, TrialCounter } from "@skein/manager/leader/orchestrator/trial-counter";
import { superviseUpdates } from "@skein/manager/leader/orchestrator/update";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { SimClock } from "../sim-clock.ts";
import { SimRandom } from "../sim-random.ts";
import { repeat, type SimApp, SimIngress } from "./ingress.ts";
import { describeWeb, planDeploy } from "./stack.ts";

const RELEASES = IS_LONG ? 10_000 : 100;
const NODES = ["n1", "n2", "n3"];
const POLICIES = ["prefer-local", "round-robin", "least-connections", "source-hash"];
/** The site has visitors for this long before the release. */
const LEAD_MS = 6000;

/** Every trouble but the warm-up hits both versions alike. */
function drawApp(random: SimRandom, clock: SimClock, isNew: (task: TaskId) => boolean): SimApp {
  const errorPercent = random.pick([0, 0, 1, 2, 10, 50]);
  const slowPercent = random.pick([0, 0, 5, 30]);
  const warmAt = LEAD_MS + random.pick([0, 0, 2500]);
  const outageAt = random.once(3) ? random.below(LEAD_MS + 20_000) : Infinity;
  const outageEnd = outageAt + random.between(1000, 20_000);
  const outage = random.pick([5, 3000, Infinity]);

  return (task, { target }) => {
    const now = clock.now();
    if (isNew(task) && now < warmAt) return { status: 503, afterMs: 1 };
    if (now >= outageAt && now < outageEnd) return { status: 500, afterMs: outage };
    if (target === "/missing") return { status: 404, afterMs: 1 };
    const fails = target === "/broken" || random.below(100) < errorPercent;
    const afterMs = random.below(random.below(100) < slowPercent ? 12_000 : 100);
    return { status: fails ? 500 : 200, afterMs };
  };
}

function startVisitors(random: SimRandom, clock: SimClock, nodes: readonly SimIngress[]): void {
  const meanPauseMs = 1000 / random.pick([0.2, 1, 4, 4, 20, 50]);
  const clients = random.pick([1, 10, 1000]);
  const pages = ["/", "/", "/cart", "/search", "/missing"];
  repeat(
    clock,
    () => random.below(2 * meanPauseMs),
    () => {
      random.pick(nodes).send({ client: `c${random.below(clients)}`, target: random.pick(pages) });
    },
  );

  // One client retries a request that no version can answer.
  if (!random.once(3)) return;
  const [entry, pauseMs] = [random.pick(nodes), random.pick([100, 1000])];
  const visit = { client: random.id(), target: "/broken" };
  clock.after(random.below(20_000), () =>
    repeat(
      clock,
      () => pauseMs,
      () => entry.send(visit),
    ),
  );
}

/** Returns the requests that the trial saw, or undefined if it stopped the release. */
function runRelease(seed: number): number | undefined {
  const [random, clock, cluster] = [new SimRandom(seed), new SimClock(), new SmallCluster()];
  cluster.apply({ kind: "raise-version", version: COMMAND_VERSION });
  for (const name of NODES) cluster.join(name);
  const getWeb = () => must(cluster.view.serviceByName("shop_web"), "web");
  const isNew = (id: TaskId) =>
    cluster.view.tasks.get(id)?.spec.process.env.includes("V=2") === true;
  const app = drawApp(random, clock, isNew);
  const nodes = new Map(NODES.map((name) => [name, new SimIngress(clock, name, app)]));

  const [replicas, policy] = [random.pick([1, 3, 6]), random.pick(POLICIES)];
  const deploy = (version: number): void => {
    cluster.apply(
      planDeploy(cluster.view, cluster.newId, { web: describeWeb(version, replicas, { policy }) }),
    );
    cluster.converge();
    for (const node of nodes.values()) node.setRoutes(listRoutes(cluster.view));
  };
  deploy(1);
  startVisitors(random, clock, [...nodes.values()]);
  clock.runFor(LEAD_MS);
  deploy(2);

  const counter = new TrialCounter();
  while (getWeb().updateStatus?.state === "updating" && !getWeb().trial?.ended) {
    const counters = new Map([...nodes].map(([name, node]) => [name, node.readCounters()]));
    for (const command of counter.count(cluster.view, cluster.now, counters))
      cluster.apply(command);
    cluster.run(superviseUpdates);
    clock.runFor(TRIAL_POLL_MS);
    cluster.advance(TRIAL_POLL_MS);
  }
  const { trial } = getWeb();
  return trial?.ended && (trial.evidence?.new.requests ?? 0);
}

describe("good releases in the simulator", function () {
  this.timeout(this.timeout() + RELEASES * 200);

  it("survive an outage that begins while the new task warms up", () => {
    expect([710, 1382, 1597, 1838, 1878].map(runRelease)).not.to.include(undefined);
  });

  it(`are stopped in at most 0.2 % of ${RELEASES} trials`, () => {
    const results = Array.from({ length: RELEASES }, (_, at) => runRelease(at + 1));
    const stopped = results.flatMap((seen, at) => (seen === undefined ? at + 1 : []));
    console.log(`    ${stopped.length} of ${RELEASES} were stopped`);

    expect(stopped, `seeds ${stopped}`).to.have.length.of.at.most(RELEASES / 500);
    expect(results.filter((seen = 0) => seen >= 10)).to.have.length.above(RELEASES / 3);
  });
});
