/**
 * One-way links between managers (R13 and R14 in test/scenarios/README.md). A leader that
 * cannot send or cannot receive is replaced. A follower in that state disturbs nobody. Elections
 * terminate.
 */
import { fieldAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import type { LocalCluster, LocalClusterNode } from "../support/local-cluster.ts";
import { pause, until } from "../support/wait.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";

/** Allows for several elections on a busy machine. */
const REPLACED_MS = 20_000;
/** Several election timeouts. By then a follower that receives nothing has campaigned and lost. */
const OBSERVE_MS = 4000;
/** Longer than the redial delay between managers, so links broken by the cut have reconnected. */
const LINKED_MS = 2500;

describe("links that work one way", function oneWay() {
  this.timeout(90_000);
  const cluster = useCluster(3, 0);

  afterEach("heal", async () => {
    await cluster().skein("heal");
    let since = performance.now();
    await until(REPLACED_MS, "one leader, whom all hear, and links that stay", async () => {
      if (!(await isWhole(cluster()))) since = performance.now();
      return performance.now() - since > LINKED_MS;
    });
  });

  it("a leader that cannot send is replaced, and becomes a follower", async () => {
    const leader = await cluster().leader();
    const since = performance.now();
    await cluster().skein("partition", leader.name, "/", "rest", "--one-way");
    await replaced(cluster(), leader);
    recordMeasurement("leader not heard -> write accepted by the others", ms(since));
    await settled(cluster(), leader);
  });

  it("a leader that cannot receive is replaced", async () => {
    const leader = await cluster().leader();
    const since = performance.now();
    await cluster().skein("partition", "rest", "/", leader.name, "--one-way");
    await replaced(cluster(), leader);
    recordMeasurement("leader that hears nobody -> write accepted by the others", ms(since));
    await settled(cluster(), leader);
  });

  it("a follower that cannot send, or cannot receive, causes no election", async () => {
    for (const muted of [true, false]) {
      const leader = await cluster().leader();
      const before = await fetchView(cluster(), leader);
      const follower = others(cluster(), leader)[0]?.name ?? "";
      const groups = muted ? [follower, "/", "rest"] : ["rest", "/", follower];
      await cluster().skein("partition", ...groups, "--one-way");
      await pause(OBSERVE_MS);
      expect((await cluster().writeConfig(`beside-${muted}`, leader)).status).to.equal(201);
      await cluster().skein("heal");
      await pause(OBSERVE_MS / 2);
      expect(await fetchView(cluster(), leader)).to.deep.equal(before);
    }
  });
});

async function isWhole(cluster: LocalCluster): Promise<boolean> {
  const views = await Promise.all(cluster.managers().map((node) => fetchView(cluster, node)));
  const { body } = await cluster.request("GET /skein/v1/status", { node: await cluster.leader() });
  const isOne = new Set(views.map(({ leader, term }) => `${leader} in ${term}`)).size === 1;
  return isOne && numberAt(body, "quorum", "contact") === views.length;
}

interface View {
  readonly leader: string;
  readonly term: number;
}

async function fetchView(cluster: LocalCluster, node: LocalClusterNode): Promise<View> {
  const { body } = await cluster.request("GET /skein/v1/status", { node });
  const leader = fieldAt(body, "leader") === null ? "nobody" : textAt(body, "leader", "name");
  return { leader, term: numberAt(body, "term") };
}

function others(cluster: LocalCluster, than: LocalClusterNode): readonly LocalClusterNode[] {
  return cluster.managers().filter((node) => node.id !== than.id);
}

async function replaced(cluster: LocalCluster, leader: LocalClusterNode): Promise<void> {
  const [other] = others(cluster, leader);
  let written = 0;
  await until(REPLACED_MS, "another leads, and writes", async () => {
    if (other === undefined) return false;
    const view = await fetchView(cluster, other);
    if (view.leader === leader.name || view.leader === "nobody") return false;
    written += 1;
    return (
      (await cluster.writeConfig(`${leader.name}-${view.term}-${written}`, other)).status === 201
    );
  });
}

/** Checks for election livelock: the other managers keep their leader while the cut lasts. */
async function settled(cluster: LocalCluster, deposed: LocalClusterNode): Promise<void> {
  const [one] = others(cluster, deposed);
  if (one === undefined) throw new Error("there is one manager only");
  const before = await fetchView(cluster, one);
  await pause(OBSERVE_MS);
  expect(await fetchView(cluster, one)).to.deep.equal(before);
}

function ms(since: number): string {
  return `${Math.round(performance.now() - since)} ms`;
}
