import { clusterId, logIndex, nodeId } from "@skein/common/ids";
import { STACK_LABEL } from "@skein/common/model/stack";
import { expect } from "chai";
import { findServiceProblems } from "../../api/status/service-problems.ts";
import { findSetProblems } from "../../api/volumes/set-status/problems.ts";
import type { ServiceShape } from "../orchestrator/small-cluster.testing.ts";
import { JOB } from "./cluster.testing.ts";
import { DATA, MINUTE, SetCluster, SNAPSHOTS } from "./sets/cluster.testing.ts";
import { planCancel, planRestore } from "./sets/requests.ts";

const GLOBAL = { mode: { kind: "global" } } as const;
const OLD = ["w1", "w2", "w3"];
const FETCHING = /^waiting while volume data is being restored/;
const source = (to = "data") => ({ repository: "volumes/c/s", volumes: [{ from: "data", to }] });

/** Each of three nodes has its own volume `data`, and a set. */
function createPerNode(shape: ServiceShape = GLOBAL): SetCluster {
  const cluster = new SetCluster();
  cluster.add("app", "data", { labels: { "skein.placement.drain": "move" }, ...shape });
  cluster.converge();
  for (const name of OLD) cluster.put(name, "data", `of-${name}`);
  return cluster.pass(0);
}

/** Restores the cluster as `swarm init --from-backup` does, on a machine with this name. */
function restore(cluster: SetCluster, name: string, from: "offsite" | "file" = "offsite"): void {
  const { view, wall } = cluster.context;
  const node = { role: "worker", availability: "active" } as const;
  const absent = view.nodes.list().filter(({ id }) => id !== name);
  const isOld = absent.length < view.nodes.size;
  const sets = view.volumeSets.list().map(({ id, epoch, volumes }) => {
    return { setId: id, repository: "volumes/c/s", snapshotId: "s", epoch, volumes };
  });
  cluster.restore({
    format: 1,
    at: wall,
    index: logIndex(view.index + 1_000_000),
    cluster: { id: clusterId("new"), name: "default", taskPool: "10.64.0.0/16" },
    nodes: [
      {
        ...node,
        nodeId: nodeId(`new-${name}`),
        name,
        address: "127.0.1.1",
        ...(isOld && { from: nodeId(name) }),
      },
      ...absent.map(({ id }) => ({ ...node, nodeId: id, from: id, name: id, address: "" })),
    ],
    ...(from === "offsite" && { offsite: { destination: { key: "k", box: "" }, sets } }),
  });
  join(cluster, name);
}

/** The new node's ID is `new-NAME`. */
function join(cluster: SetCluster, name: string): void {
  cluster.join(`new-${name}`);
  cluster.upgrade(`new-${name}`, name);
}

/** The state of the node's task, or why it waits. */
function describeTask(cluster: SetCluster, name: string): string | undefined {
  cluster.converge();
  const slot = cluster.view.slots.list().find(({ pinnedTo }) => pinnedTo === `new-${name}`);
  const { status } = cluster.task("app", slot?.slot ?? -1);
  return status.error ?? status.state;
}

/** Restores what can be restored. Returns the new node of each old node's set. */
function finish(cluster: SetCluster, before: ReadonlyMap<string, string | undefined>) {
  const sets = cluster
    .work()
    .pass(6 * MINUTE)
    .work()
    .view.volumeSets.list();
  const placed = sets.filter(({ operation }) => operation === undefined);
  return Object.fromEntries(placed.map(({ id, owner }) => [before.get(id), owner?.nodeName]));
}

function mapOwners({ view }: SetCluster) {
  return new Map(view.volumeSets.list().map(({ id, owner }) => [id, owner?.nodeName]));
}

function listRemedies({ view, context }: SetCluster): readonly string[] {
  const service = view.serviceByName("app");
  const problems = service ? findServiceProblems(view, service, context.now) : [];
  return problems.map(({ remedy }) => remedy);
}

function forget(cluster: SetCluster, name: string): void {
  cluster.apply({ kind: "retire-volume", name: "data", nodeId: nodeId(name) });
}

describe("a global task in a restored cluster (V5)", () => {
  it("waits on servers with other names, and each gets one of the copies", () => {
    const cluster = createPerNode();
    const owners = mapOwners(cluster);
    restore(cluster, "a");
    for (const name of ["b", "c"]) {
      expect(describeTask(cluster, "a")).to.match(FETCHING);
      join(cluster, name);
      expect(describeTask(cluster, name)).to.match(FETCHING);
    }
    expect(Object.values(finish(cluster, owners))).to.have.members(["a", "b", "c"]);
    for (const name of ["a", "b", "c"]) expect(describeTask(cluster, name)).to.equal("running");

    join(cluster, "later");
    expect(describeTask(cluster, "later")).to.equal("running");
  });

  for (const kept of OLD) {
    it(`gets the copy of its name, ${kept}, although another set chooses first`, () => {
      const cluster = createPerNode();
      const owners = mapOwners(cluster);
      restore(cluster, "z");
      join(cluster, kept);
      const placed = finish(cluster, owners);
      expect(placed).to.include({ [kept]: kept });
      expect(Object.values(placed)).to.have.members([kept, "z"]);
    });

    it(`gets a copy that was in use before that of the removed node ${kept}`, () => {
      const cluster = createPerNode();
      const owners = mapOwners(cluster);
      cluster.removeNode(kept);
      restore(cluster.pass(0), "a");
      join(cluster, "b");
      expect(finish(cluster, owners)).to.have.keys(OLD.filter((name) => name !== kept));
    });
  }

  it("starts empty on a further node only once every copy has its node", () => {
    const cluster = createPerNode();
    restore(cluster, "w1");
    for (const name of ["w2", "w3", "extra"]) join(cluster, name);
    expect(describeTask(cluster, "extra")).to.match(FETCHING);
    expect(describeTask(cluster.work(), "extra")).to.equal("running");
    expect([...mapOwners(cluster).values()]).to.have.members(OLD);
  });

  it("runs and is updated on fewer nodes, and a later node gets a copy that was left", () => {
    const cluster = createPerNode();
    const owners = mapOwners(cluster);
    restore(cluster, "a");
    expect(Object.values(finish(cluster, owners))).to.deep.equal(["a"]);
    cluster.change("app", { task: { forceUpdate: 1 } });
    expect(describeTask(cluster.work(), "a")).to.equal("running");
    expect(cluster.tasks("app").at(-1)?.spec.forceUpdate).to.equal(1);

    const remedies = findSetProblems(cluster.view, [], cluster.context.wall).map((p) => p.remedy);
    expect(remedies).to.have.length(2);
    expect(remedies[0]).to.match(/To give up: skein volume move --cancel --from w\d data$/);

    join(cluster, "b");
    expect(describeTask(cluster, "b")).to.match(FETCHING);
    expect(Object.values(finish(cluster, owners))).to.have.members(["a", "b"]);
  });

  it("goes on waiting if the restore is cancelled, until the copies are forgotten", () => {
    const cluster = createPerNode();
    restore(cluster, "a");
    for (const name of OLD)
      cluster.ask(planCancel(cluster.context, { ...DATA, nodeId: nodeId(name) }));
    expect(describeTask(cluster, "a")).to.contain("is restored or forgotten");
    for (const name of OLD) forget(cluster, name);
    expect(describeTask(cluster, "a")).to.equal("running");
  });

  for (const mode of [GLOBAL.mode, { kind: "global-job" } as const]) {
    it(`waits after the restore of a file, and status says what ends that: ${mode.kind}`, () => {
      const cluster = createPerNode({ mode, labels: {} });
      restore(cluster, "a", "file");
      cluster.change("app", { task: { forceUpdate: 1 } });
      expect(describeTask(cluster, "a")).to.equal(
        "waiting until volume data of the old node w1 is restored or forgotten (see skein status)",
      );
      expect(listRemedies(cluster)).to.deep.equal([
        "join the servers that have it, or skein volume restore --from w1 --node a data FILE, " +
          "or start without that data: " +
          OLD.map((name) => `skein volume forget --from ${name} data`).join(" && "),
      ]);
      for (const name of OLD) forget(cluster, name);
      expect(describeTask(cluster, "a")).to.equal("running");
    });
  }

  it("starts on a disk that has survived, also while its old node is listed for its labels", () => {
    const cluster = createPerNode({ ...GLOBAL, labels: {} });
    cluster.setNode("w1", { labels: { zone: "a" } });
    restore(cluster, "a", "file");
    for (const name of OLD) {
      expect(describeTask(cluster, "a")).to.contain("waiting until");
      join(cluster, name);
      cluster.put(`new-${name}`, "data", `of-${name}`);
      expect(describeTask(cluster, name)).to.equal("running");
    }
    expect(describeTask(cluster, "a")).to.equal("running");
  });

  it("can get a snapshot on request after the restore of a file", () => {
    const cluster = createPerNode();
    restore(cluster, "a", "file");
    const selector = { ...DATA, nodeId: nodeId("w2") };
    const options = { source: source(), to: nodeId("new-a") };
    expect(cluster.ask(planRestore(cluster.context, selector, options))).to.equal(undefined);
    expect(describeTask(cluster, "a")).to.contain("waiting");
    expect(describeTask(cluster.work(), "a")).to.equal("running");
  });

  it("does not wait after the restore of a file if it may fail over", () => {
    const cluster = createPerNode({ ...GLOBAL, labels: { "skein.placement.volumes": "failover" } });
    restore(cluster, "a", "file");
    expect(describeTask(cluster, "a")).to.equal("running");
  });
});

describe("a global task in an ordinary cluster", () => {
  it("starts empty on the successor of a removed node, also if that had lost its directory", () => {
    const cluster = createPerNode();
    cluster.lose("w2", "data");
    for (const name of ["w1", "w2"]) cluster.removeNode(name);
    join(cluster, "a");
    expect(describeTask(cluster, "a")).to.equal("running");
  });

  it("does not create a volume that a restore is about to give its name", () => {
    const cluster = new SetCluster().start("w1", "db", "data", SNAPSHOTS);
    cluster.work().ask(planRestore(cluster.context, DATA, { source: source("old") }));
    cluster.add("app", "old", GLOBAL);
    expect(cluster.where("app")).to.contain("waiting while volume old is being restored");
    expect(cluster.work().set("old").lastOperation).to.not.have.property("error");
    expect(cluster.describe("app").filter((line) => line.endsWith("running"))).to.have.length(3);
  });
});

describe("a scheduled run (V6)", () => {
  const schedule = { cron: "* * * * *", missed: "latest", overlap: "skip" } as const;
  const inStack = (stack: string) => ({ labels: { [STACK_LABEL]: stack } });

  function createShop(): SetCluster {
    const cluster = new SetCluster().start("w1", "db", "data", {
      labels: { ...SNAPSHOTS.labels, [STACK_LABEL]: "shop" },
    });
    cluster.work();
    for (const stack of ["shop", "blog"])
      cluster.create(stack, { ...inStack(stack), mode: { ...JOB.mode, schedule } });
    return cluster;
  }

  const restores: Record<string, (cluster: SetCluster) => void> = {
    "the cluster": (cluster) => restore(cluster, "a"),
    "one volume": (cluster) =>
      cluster.ask(planRestore(cluster.context, DATA, { source: source() })),
  };
  for (const [what, begin] of Object.entries(restores)) {
    it(`waits during the restore of ${what} until the data is served, and then runs`, () => {
      const cluster = createShop();
      begin(cluster);
      expect(cluster.pass(6 * MINUTE).where("shop", 0)).to.match(FETCHING);
      const { id } = cluster.task("shop", 0);
      expect(cluster.task("blog", 0).status.state).to.equal("running");

      cluster
        .pass(60 * MINUTE)
        .work(() => cluster.phase() === "installing")
        .finish("install");
      expect([cluster.phase(), cluster.task("shop", 0).nodeId]).to.deep.equal([
        "starting",
        undefined,
      ]);
      expect(cluster.work().task("shop", 0)).to.nested.include({ id, "status.state": "running" });
      expect(cluster.slot("shop", 0).failures).to.equal(0);
    });
  }

  it("runs once the restore is cancelled", () => {
    const cluster = createShop();
    cluster.ask(planRestore(cluster.context, DATA, { source: source() }));
    expect(cluster.pass(MINUTE).where("shop", 0)).to.match(FETCHING);
    cluster.ask(planCancel(cluster.context, DATA));
    expect(cluster.work().task("shop", 0).status.state).to.equal("running");
  });

  it("waits neither for a restore under another name, nor for a copy that has no node", () => {
    const shop = createShop();
    shop.ask(planRestore(shop.context, DATA, { source: source("old") }));
    expect(shop.pass(MINUTE).where("shop", 0)).to.match(/^w\d$/);

    const cluster = createPerNode();
    cluster.create("report", { mode: { ...JOB.mode, schedule } });
    restore(cluster, "a");
    expect(cluster.pass(MINUTE).where("report", 0)).to.match(FETCHING);
    expect(
      cluster
        .pass(6 * MINUTE)
        .work()
        .where("report", 0),
    ).to.equal("new-a");
  });
});
