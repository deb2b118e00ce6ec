import { configId, nodeId, secretId } from "@skein/common/ids";
import type { Task } from "@skein/common/model/task";
import { expect } from "chai";
import { listRoutes } from "../leader/dispatcher/routes.ts";
import {
  type ServiceShape,
  SmallCluster,
  taskSpec,
} from "../leader/orchestrator/small-cluster.testing.ts";
import { on, VolumeCluster } from "../leader/volumes/cluster.testing.ts";
import { explainWithdrawal } from "./explain.ts";
import { listResponses } from "./responder.ts";

const PORT = { protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" } as const;

/** web.1 runs on w1, the only node. */
function running(shape: ServiceShape = {}) {
  const cluster = new SmallCluster();
  cluster.join("w1");
  const { id, status, description: known } = cluster.node("w1");
  const description = { ...known, namespaces: ["mounts", "local-restarts"] };
  const { session } = status;
  if (session) cluster.apply({ kind: "describe-node", nodeId: id, session, description });
  cluster.create("web", { ports: [PORT], ...shape });
  cluster.converge();
  cluster.advance(60_000);
  return { cluster, task: cluster.task("web", 1) };
}

function explain({ view }: SmallCluster, { id }: Task): string | undefined {
  const task = view.tasks.get(id);
  return task === undefined ? "deleted" : explainWithdrawal(view, task);
}

function isListed({ view }: SmallCluster, { id }: Task): boolean {
  return JSON.stringify(listRoutes(view)).includes(id);
}

const CHANGES: Readonly<Record<string, (cluster: SmallCluster) => void>> = {
  "its service was removed|deleted": (cluster) =>
    cluster.apply({ kind: "remove-service", serviceId: cluster.service("web").id }),
  "scaled down|deleted": (cluster) => cluster.change("web", { replicas: 0 }),
  "updated or rolled back": (cluster) => cluster.change("web", { task: { forceUpdate: 1 } }),
  drained: (cluster) => cluster.setNode("w1", { availability: "drain" }),
  "it was replaced": (cluster) => void cluster.join("w2"),
};

for (const cause of ["silent", "stopped"] as const) {
  describe(`the task of a node that is down (${cause})`, () => {
    function down() {
      const { cluster, task } = running();
      cluster.down("w1", "", cause);
      cluster.converge();
      if (cause === "stopped") cluster.report(task.id, { state: "shutdown" });
      cluster.converge();
      return { cluster, task };
    }

    it("may start, and stays in the routes, while its successor has no node", () => {
      const { cluster, task } = down();
      expect(cluster.task("web", 1).id).not.to.equal(task.id);
      expect(explain(cluster, task)).to.equal(undefined);
      expect(isListed(cluster, task)).to.equal(true);
    });

    for (const [reason, change] of Object.entries(CHANGES)) {
      it(`is withdrawn: ${reason}`, () => {
        const { cluster, task } = down();
        change(cluster);
        // A silent node's task is a fallback. An update ends it only when its successor serves.
        if (cause === "silent" && reason.startsWith("updated")) cluster.join("w2");
        cluster.converge();
        expect(explain(cluster, task)).to.match(new RegExp(reason));
        if (cause === "stopped") expect(isListed(cluster, task)).to.equal(false);
      });
    }
  });
}

describe("a fallback", () => {
  const UPDATE = { task: { forceUpdate: 1 } };

  function loseNode(cluster: SmallCluster): void {
    cluster.down("w1", "", "silent");
    cluster.converge();
  }

  function runSuccessor(cluster: SmallCluster, inRotation: boolean): void {
    cluster.join("w2");
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "running", inRotation });
  }

  const SITUATIONS: Readonly<Record<string, (cluster: SmallCluster) => void>> = {
    "an update had not reached it": (cluster) => {
      cluster.change("web", UPDATE);
      loseNode(cluster);
    },
    "its service is updated, and its successor has no node": (cluster) => {
      loseNode(cluster);
      cluster.change("web", UPDATE);
    },
    "its node is back, and the new version fits no node": (cluster) => {
      cluster.change("web", { task: { constraints: ["node.labels.typo==yes"], forceUpdate: 1 } });
      loseNode(cluster);
      cluster.join("w1", { session: "s2" });
    },
    "its successor runs, but is not in rotation": (cluster) => {
      loseNode(cluster);
      runSuccessor(cluster, false);
    },
    "its successor's node is down too": (cluster) => {
      loseNode(cluster);
      runSuccessor(cluster, true);
      cluster.down("w2", "", "ended");
    },
  };

  for (const [situation, arrange] of Object.entries(SITUATIONS)) {
    it(`may start while the leader keeps it: ${situation}`, () => {
      const { cluster, task } = running();
      arrange(cluster);
      cluster.settle();
      expect(cluster.view.tasks.get(task.id)).to.include({ fallback: true, desired: "running" });
      expect(explain(cluster, task)).to.equal(undefined);
      expect(isListed(cluster, task)).to.equal(true);
    });
  }
});

describe("a withdrawal", () => {
  it("spares a task that an update has not reached", () => {
    const { cluster, task } = running();
    cluster.change("web", { task: { forceUpdate: 1 } });
    expect(explain(cluster, task)).to.equal(undefined);
  });

  it("spares a task that serves until a replacement does, which finds no node", () => {
    const { cluster, task } = running();
    cluster.change("web", { task: { constraints: ["node.labels.typo==yes"] } });
    cluster.converge();
    expect(cluster.task("web", 1).id).not.to.equal(task.id);
    expect(explain(cluster, task)).to.equal(undefined);
  });

  it("follows a host-mode port that is no longer published", () => {
    const { cluster, task } = running({ ports: [{ ...PORT, mode: "host" }] });
    expect(explain(cluster, task)).to.equal(undefined);
    cluster.change("web", { ports: [] });
    expect(explain(cluster, task)).to.equal("its port 8080 is no longer published");
  });

  it("follows a volume that was forgotten", () => {
    const cluster = new VolumeCluster();
    cluster.runOn("w1", "db", "data");
    const task = cluster.task("db", 1);
    cluster.down("w1");
    cluster.converge();
    expect(explain(cluster, task)).to.equal(undefined);
    cluster.apply({ kind: "retire-volume", name: "data", nodeId: nodeId("w1") });
    expect(explain(cluster, task)).to.equal("its volume data was forgotten or moved");
  });
});

describe("a manager's response on /withdrawals", () => {
  const PLACE = { target: "a", uid: "0", gid: "0", mode: 0o444 };

  /** `web` on w1 and `api` on m1 each have a secret and a config named after them. */
  function ask(node: string) {
    const cluster = new SmallCluster();
    for (const [name, where] of [
      ["web", "w1"],
      ["api", "m1"],
    ] as const) {
      cluster.join(where);
      const [secret, config] = [secretId(`${name}-secret`), configId(`${name}-config`)];
      const data = new Uint8Array([1]);
      const sealed = { name: secret, labels: {}, data: { key: "k", box: data } };
      cluster.apply({ kind: "create-secret", secretId: secret, spec: sealed });
      const spec = { name: config, labels: {}, data };
      cluster.apply({ kind: "create-config", configId: config, spec });
      const files = [
        { kind: "secret", id: secret, name: secret, ...PLACE },
        { kind: "config", id: config, name: config, ...PLACE },
      ] as const;
      const task = { ...on(where).task, process: { ...taskSpec().process, files: [...files] } };
      const ports = [{ ...PORT, publishedPort: 0 }];
      cluster.create(name, { task, ports, labels: { "skein.tls": secret } });
    }
    cluster.converge();
    const deps = {
      view: cluster.view,
      config: { nodeId: nodeId("m1") },
      openSecret: () => new Uint8Array([2]),
      isLeader: () => false,
    };
    const files = ["web-secret", "web-config", "api-secret", "api-config"];
    return listResponses(deps, nodeId(node), { files, tablesIndex: 0 }).map((message) => {
      if (message.kind === "file") return message.id;
      if (message.kind !== "tasks") return message.kind;
      return message.tasks.map(({ taskId }) => cluster.view.tasks.get(taskId)?.serviceName);
    });
  }

  it("gives another node only its own tasks and their configs (R1, R2)", () => {
    expect(ask("w1")).to.deep.equal([["web"], "web-config"]);
  });

  it("gives its own node the secrets of that node's tasks, certificates and routes (R3)", () => {
    const tables = ["certificate", "certificate", "routes"];
    expect(ask("m1")).to.deep.equal([["api"], "api-secret", "api-config", ...tables]);
  });
});
