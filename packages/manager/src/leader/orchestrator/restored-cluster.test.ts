import { must } from "@skein/common/assert";
import { clusterId, logIndex, nodeId, secretId, sessionId } from "@skein/common/ids";
import { BACKUP_PASSPHRASE_SECRET } from "@skein/common/model/backup-schedule";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { RestorePlan } from "@skein/common/wire/backup";
import { expect } from "chai";
import { CertificateOrders } from "../../acme/orders.ts";
import { findClusterProblems } from "../../api/status/problems.ts";
import { findRehearsalProblems } from "../../api/status/rehearsal-problems.ts";
import { findServiceProblems } from "../../api/status/service-problems.ts";
import { listBackupVolumes } from "../../backups/backup-volumes.ts";
import { readOffsitePlan } from "../../store/backups/offsite-plan.ts";
import { readBackupPlan } from "../../store/backups/schedule.ts";
import { findStoreViolations } from "../../store/invariants.ts";
import { nodeName } from "../../store/node-name.ts";
import { explainRehearsalHold, isConfined } from "../../store/rehearsal.ts";
import { describeNode } from "../../store/testing.ts";
import { listMachineNeeds } from "../scheduler/machine-needs.ts";
import { SmallCluster, taskSpec } from "./small-cluster.testing.ts";

const HOUR = 3_600_000;
const LEADING = {
  ...{ role: "leader", term: 1, commit: 1, applied: 1, reachable: new Map() },
  leader: { nodeId: "a2", address: "" },
  quorum: { voters: 1, contact: 1 },
};
const DIGEST = `sha256:${"a".repeat(64)}`;
const SEALED = { key: "k", box: new Uint8Array([1]) };
const JOB = { kind: "replicated-job", completions: 1, concurrent: 1 } as const;
const SCHEDULES = { "skein.backup.schedule": "@daily", "skein.backup.offsite": "@hourly" };

function setLabels(sim: SmallCluster, labels: Record<string, string>): void {
  const secrets = { rootKey: SEALED, workerSecret: SEALED, managerSecret: SEALED };
  const trust = { rootPem: "", ...secrets, certificateLifeMs: 1, longestLifeMs: 1, forceRotate: 0 };
  const { specIndex = 0, labels: old } = sim.view.cluster ?? {};
  const settings = { labels: { ...old, ...labels }, taskHistoryLimit: 5 };
  sim.apply({ kind: "set-trust", specIndex, ...settings, trust });
}

function addSecret(sim: SmallCluster, name: string): void {
  const spec = { name, labels: {}, data: SEALED };
  sim.apply({ kind: "create-secret", secretId: secretId(name), spec });
}

function reportVolume(sim: SmallCluster, node: string, identity?: string): void {
  const found = identity === undefined ? [] : [{ name: "data", identity, hasData: true as const }];
  const session = sim.node(node).status.session ?? expect.fail("no session");
  sim.apply({
    kind: "report-volumes",
    nodeId: nodeId(node),
    session,
    report: { found, removed: [] },
  });
}

/** Nodes a and b, and a service whose volume is on b. */
function createOriginal(): SmallCluster {
  const sim = new SmallCluster();
  sim.join("b");
  const mounts = [{ kind: "volume", source: "data", target: "/data", readOnly: false } as const];
  sim.create("db", {
    labels: { "skein.placement.volumes": "stay" },
    task: { process: { ...taskSpec().process, mounts } },
  });
  sim.converge();
  reportVolume(sim, "b", "disk");
  sim.join("a", { role: "manager" });
  return sim;
}

function addOffsiteSet(sim: SmallCluster): void {
  addSecret(sim, OFFSITE_SECRET);
  const row: VolumeSet = {
    ...{ id: "set", version: 0, createdAt: 0, updatedAt: 0, epoch: 3, retired: [] },
    volumes: ["data"],
    directories: [{ name: "data", identity: "disk" }],
    slots: ["db.1"],
    owner: { nodeId: nodeId("b"), nodeName: "b" },
    standby: { id: "standby", nodeId: nodeId("a"), nodeName: "a" },
    operation: { id: "move", kind: "move", phase: "copying", startedAt: 0 },
  };
  sim.apply({ kind: "write-volume-sets", sets: [{ id: "set", version: 0, row }], copies: [] });
}

/** The machine named a runs the init, and becomes node `id`. */
function restore(sim: SmallCluster, more: Partial<RestorePlan> = {}, id = "a2"): void {
  const nodes = sim.view.nodes.list().map((node) => {
    const old = { from: node.id, name: nodeName(node), availability: "active" } as const;
    return old.name === "a"
      ? ({ ...old, nodeId: nodeId(id), role: "manager", address: "10.0.0.1" } as const)
      : ({ ...old, nodeId: node.id, role: "worker", address: "" } as const);
  });
  const cluster = { id: clusterId(`of-${id}`), name: "default", taskPool: "10.64.0.0/16" };
  const index = logIndex(sim.view.index + 1000);
  sim.restore({ format: 1, at: sim.context.wall, index, cluster, nodes, ...more });
  expect(findStoreViolations(sim.view)).to.deep.equal([]);
  join(sim, id, "manager");
}

/** Node "b2" is the machine named b. */
function join(sim: SmallCluster, id: string, role: "manager" | "worker"): void {
  const name = id.slice(0, 1);
  const description = { ...describeNode(name), namespaces: ["mounts"] };
  const node = { nodeId: nodeId(id), name, role, availability: "active" } as const;
  sim.apply({ kind: "join-node", ...node, description, session: sessionId(id) });
}

const listNodes = (sim: SmallCluster) => sim.view.nodes.list().map(({ id }) => id);

describe("the old nodes of a restored cluster", () => {
  it("stay until the user removes them, if the cluster has no off-site backups", () => {
    const sim = createOriginal();
    restore(sim);
    join(sim, "b2", "manager");
    sim.converge();
    expect(listNodes(sim)).to.deep.equal(["a2", "b", "b2"]);
  });

  it("are gone if they had only volumes, and a service follows its disk", () => {
    const sim = createOriginal();
    addSecret(sim, OFFSITE_SECRET);
    restore(sim);
    sim.converge();
    expect(listNodes(sim)).to.deep.equal(["a2"]);
    expect(sim.task("db", 1).status.error).to.include("waiting for volume data on b");
    join(sim, "b2", "worker");
    sim.converge();
    expect(sim.task("db", 1).nodeId).to.equal(undefined);
    reportVolume(sim, "b2", "disk");
    sim.converge();
    expect(sim.task("db", 1).nodeId).to.equal("b2");
  });

  for (const role of ["manager", "worker"] as const) {
    const isTrusted = role === "manager";
    it(`${isTrusted ? "pass" : "do not pass"} their labels to a ${role} of their name`, () => {
      const sim = createOriginal();
      sim.setNode("b", { labels: { ...sim.node("b").spec.labels, zone: "x" } });
      addSecret(sim, OFFSITE_SECRET);
      restore(sim);
      join(sim, "b2", role);
      sim.converge();
      expect(sim.node("b2").spec.labels).to.deep.equal(isTrusted ? { zone: "x" } : {});
      expect(listNodes(sim)).to.deep.equal(isTrusted ? ["a2", "b2"] : ["a2", "b", "b2"]);
      expect(sim.task("db", 1).nodeId).to.equal(undefined);
    });
  }
});

describe("the sets of a restored cluster", () => {
  const repository = "volumes/cluster/set";
  const destination = { key: "k", box: "Ag==" };
  const sets = [{ setId: "set", repository, snapshotId: "abc", epoch: 3, volumes: ["data"] }];

  it("change no label of a cluster without a destination", () => {
    const sim = createOriginal();
    expect(listBackupVolumes(sim.view, "cluster")).to.deep.equal({});
    restore(sim);
    expect(sim.view.cluster).not.to.have.property("labels");
  });

  it("keep only their history after a restore from a file, also the second time (J5)", () => {
    const sim = createOriginal();
    addOffsiteSet(sim);
    restore(sim);
    restore(sim, {}, "a3");
    const set = sim.view.volumeSets.get("set");
    expect(set).not.to.have.any.keys("standby", "operation", "offsite");
    expect(set?.earlierRepositories).to.deep.equal(["volumes/of-a2/set", repository]);
    expect(sim.view.cluster?.labels).to.deep.equal({
      "skein.backup.restored-from": "of-a2,cluster",
    });
  });

  it("are in the backup's header before their first upload", () => {
    const sim = createOriginal();
    addOffsiteSet(sim);
    expect(listBackupVolumes(sim.view, "cluster").offsite).to.deep.include({
      sets: [{ id: "set", repositories: [repository] }],
      volumes: [{ name: "data", nodeName: "b", setId: "set" }],
    });
  });

  it("wait for as many nodes as before, also if the first one has a new name", () => {
    const sim = createOriginal();
    addOffsiteSet(sim);
    const node = { role: "worker", availability: "active", address: "" } as const;
    const old = ["a", "b"].map((name) => ({
      ...node,
      name,
      nodeId: nodeId(name),
      from: nodeId(name),
    }));
    const first = {
      ...node,
      name: "c",
      nodeId: nodeId("c2"),
      role: "manager",
      address: "10.0.0.1",
    } as const;
    restore(sim, { offsite: { destination, sets }, nodes: [first, ...old] }, "c2");
    expect(sim.view.volumeSets.get("set")?.operation?.rebuild?.nodes).to.equal(2);
  });

  it("are restored with the new credentials, while their tasks wait (J6)", () => {
    const sim = createOriginal();
    addOffsiteSet(sim);
    restore(sim, { offsite: { destination, sets } });
    const { operation } = sim.view.volumeSets.get("set") ?? {};
    expect(operation?.source).to.include({ repository, snapshotId: "abc" });
    expect(operation?.rebuild?.nodes).to.equal(2);
    expect([...(sim.view.secretByName(OFFSITE_SECRET)?.spec.data.box ?? [])]).to.deep.equal([2]);
    sim.converge();
    expect(sim.task("db", 1).nodeId).to.equal(undefined);
  });
});

describe("the scheduled jobs of a restored cluster", () => {
  it("do not make up for a run that the old cluster may have made", () => {
    const schedule = { cron: "@hourly", missed: "latest", overlap: "skip" } as const;
    const sim = createOriginal();
    sim.create("job", { mode: { ...JOB, schedule } });
    sim.advance(HOUR);
    restore(sim);
    sim.converge();
    expect(sim.tasks("job")).to.deep.equal([]);
    expect(sim.service("job").job?.skipped).to.equal("it was due before the cluster was restored");

    sim.advance(HOUR);
    sim.converge();
    expect(sim.describe("job")).to.deep.equal(["job.0 a2 running"]);
  });
});

describe("a rehearsal", () => {
  function rehearse(prepare: (sim: SmallCluster) => void = () => undefined): SmallCluster {
    const sim = createOriginal();
    const variants = [{ platform: "linux/amd64", manifest: DIGEST, config: DIGEST, bytes: 1 }];
    const image = { id: DIGEST, names: ["box:1"], origins: [], variants, blobs: [] };
    sim.apply({ kind: "change-images", change: { action: "put", image } });
    prepare(sim);
    restore(sim, { isRehearsal: true });
    sim.converge();
    return sim;
  }
  const end = (sim: SmallCluster) => setLabels(sim, { "skein.rehearsal": "false" });

  it("holds a job that was running until it ends, and says so", () => {
    const sim = rehearse((old) => {
      old.create("job", { mode: JOB });
      old.converge();
    });
    expect(sim.task("job", 0).status.error).to.equal("held: the cluster is a rehearsal");
    expect(findRehearsalProblems(sim.view)[0]?.remedy).to.include("--end-rehearsal");
    end(sim);
    sim.converge();
    expect(sim.task("job", 0).status.state).to.equal("running");
    expect(findRehearsalProblems(sim.view)).to.deep.equal([]);
  });

  it("skips scheduled runs, and does not make up for them", () => {
    const schedule = { cron: "@hourly", missed: "latest", overlap: "skip" } as const;
    const sim = rehearse((old) => old.create("job", { mode: { ...JOB, schedule } }));
    sim.advance(HOUR);
    sim.converge();
    expect(sim.service("job").job?.skipped).to.equal("the cluster is a rehearsal");
    end(sim);
    sim.converge();
    expect(sim.tasks("job")).to.deep.equal([]);
  });

  it("runs its own one-off commands, and none of the original's", () => {
    const task = { restart: { condition: "none" } } as const;
    const oneOff = { mode: JOB, labels: { "skein.one-off": "db" }, task };
    const sim = rehearse((old) => {
      old.create("theirs", oneOff);
      old.settleWithout("scheduler");
    });
    sim.create("ours", oneOff);
    sim.converge();
    expect(sim.describe("theirs")).to.deep.equal(["theirs.0 - orphaned"]);
    expect(sim.describe("ours")).to.deep.equal(["ours.0 a2 running"]);
  });

  describe("is confined", () => {
    const plain = taskSpec().process;
    const box = { ...plain, image: `box:1@${DIGEST}` };
    const nfs = { kind: "volume", source: "s", target: "/s", storage: "network" } as const;
    const oneOff = { mode: JOB, labels: { "skein.one-off": "db" } };
    const restart = { condition: "none" } as const;
    const allow = (sim: SmallCluster) => setLabels(sim, { "skein.rehearsal.outbound": "true" });
    const hold = (sim: SmallCluster, name: string) =>
      explainRehearsalHold(sim.view, must(sim.tasks(name)[0], name));

    for (const [reason, task] of [
      ["plain process", { process: plain }],
      ["node's network", { process: box, hostNetwork: true }],
      ["node's network", { process: { ...box, labels: { "skein.network": "host" } } }],
      ["file server", { process: { ...box, mounts: [nfs] } }],
    ] as const) {
      for (const lift of [allow, end]) {
        it(`and holds a task for its ${reason}, until ${lift.name}`, () => {
          const sim = rehearse((old) => old.create("app", { task }));
          expect(sim.task("app", 1).status.error).to.include(reason);
          expect(findRehearsalProblems(sim.view)[0]?.problem).to.match(/Held: app\b/);
          // A waiting command prints the service's own problem, but `skein status` leaves it out.
          const [own] = findServiceProblems(sim.view, sim.service("app"), sim.view.time);
          expect(own?.problem).to.include("--allow-outbound");
          const problems = findClusterProblems({ view: sim.view, raft: LEADING });
          expect(problems.map(({ subject }) => subject)).not.to.include("app");
          lift(sim);
          sim.converge();
          expect(hold(sim, "app")).to.equal(undefined);
          expect(sim.task("app", 1).status.error ?? "").not.to.include("rehearsal");
        });
      }
    }

    it("and lets a read-only mount and a confined one-off container start", () => {
      const sim = rehearse();
      sim.create("reader", { task: { process: { ...box, mounts: [{ ...nfs, readOnly: true }] } } });
      sim.create("once", { ...oneOff, task: { restart, process: box } });
      sim.create("open", { ...oneOff, task: { restart, process: box, hostNetwork: true } });
      sim.converge();
      expect([hold(sim, "reader"), hold(sim, "once")]).to.deep.equal([undefined, undefined]);
      expect(hold(sim, "open")).to.include("--allow-outbound");
    });

    it("and gives no container to a worker that cannot confine it", () => {
      const { view } = rehearse();
      const listUnmet = (...namespaces: string[]) => {
        const node = must(view.nodes.list()[0], "a node");
        const described = { ...node, description: { ...node.description, namespaces } };
        const needs = listMachineNeeds(view, { ...taskSpec(), process: box });
        return needs.filter((need) => !need.isMet(described)).map(({ name }) => name);
      };
      expect(listUnmet("images", "internal-networks")).to.deep.equal(["confinement"]);
      expect(listUnmet("images", "confinement")).to.deep.equal([]);
    });

    it("even if the original once allowed outbound connections", () => {
      expect(isConfined(rehearse(allow).view)).to.equal(true);
    });

    it("unless the restore allows outbound connections, and then still holds jobs", () => {
      const sim = createOriginal();
      sim.create("job", { mode: JOB });
      sim.create("app");
      sim.converge();
      restore(sim, { isRehearsal: true, allowsOutbound: true });
      sim.converge();
      expect(sim.task("app", 1).status.state).to.equal("running");
      expect(sim.task("job", 0).status.error).to.equal("held: the cluster is a rehearsal");
    });
  });

  it("writes no backups and orders no certificate", () => {
    const sim = rehearse((old) => {
      setLabels(old, SCHEDULES);
      for (const name of [OFFSITE_SECRET, BACKUP_PASSPHRASE_SECRET]) addSecret(old, name);
      old.create("web", { domain: { hosts: ["shop.example"], targetPort: 80 } });
    });
    const settings = { directory: "https://ca.test", ca: undefined, email: undefined };
    const listActivity = () => {
      const files = readBackupPlan(sim.view);
      return [
        files.ok && files.value !== undefined,
        readOffsitePlan(sim.view) !== undefined,
        new CertificateOrders().next({ view: sim.view, settings, wall: 1 }).kind !== "wait",
      ];
    };
    expect(listActivity()).to.deep.equal([false, false, false]);
    end(sim);
    expect(listActivity()).to.deep.equal([true, true, true]);
  });
});
