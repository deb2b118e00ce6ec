/** Sessions whose assignments and files are longer than one message, or than a link's queue. */
import { configId } from "@skein/common/ids";
import { MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { encode } from "@skein/common/wire/codec";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import { DISPATCH_UNACKED_BYTES } from "./assignments.ts";
import { DispatcherHarness, hello, status } from "./harness.testing.ts";

const HERE = { constraints: ["node.id==w1"] };
const LONG = `A=${"x".repeat(100_000)}`;

/** Records the messages to one worker, and acknowledges them only when the test says so. */
class Worker {
  readonly received: MessageToWorker[] = [];
  readonly #stage: DispatcherHarness;
  readonly #connection: number;
  #acked = 0;

  constructor(stage: DispatcherHarness, connection: number) {
    this.#stage = stage;
    this.#connection = connection;
    stage.receive = (to, message) => {
      if (to === connection) this.received.push(message);
    };
  }

  assignments(): readonly Extract<MessageToWorker, { readonly kind: "assignments" }>[] {
    return this.received.filter((item) => item.kind === "assignments");
  }

  files(): readonly string[] {
    return this.received.flatMap((item) => (item.kind === "file" ? [item.id] : []));
  }

  untakenBytes(): number {
    return this.received.slice(this.#acked).reduce((sum, item) => sum + encode(item).length, 0);
  }

  /** Acknowledges messages until no more arrive. Returns the peak of unacknowledged bytes. */
  takeAll(): number {
    let most = 0;
    while (this.#acked < this.received.length) {
      most = Math.max(most, this.untakenBytes());
      const changes = this.received.slice(this.#acked);
      this.#acked = this.received.length;
      for (const message of changes) {
        expect(encode(message).length).to.be.below(MESSAGE_BYTES_MAX);
        if (message.kind !== "assignments") continue;
        this.#stage.send(this.#connection, { kind: "taken", version: message.version });
      }
      this.#stage.advance(10);
    }
    return most;
  }
}

/** A test harness where `replicas` tasks with a long environment variable are assigned to w1. */
function withTasks(replicas: number, files: readonly string[] = []): DispatcherHarness {
  const stage = new DispatcherHarness();
  stage.join(1, "w1");
  stage.change((cluster) => {
    for (const id of files) {
      const data = new Uint8Array(1000 * 1024);
      const spec = { name: id, labels: {}, data };
      cluster.apply({ kind: "create-config", configId: configId(id), spec });
    }
    const rows = files.map((id) => ({
      kind: "config" as const,
      id,
      name: id,
      target: `/${id}`,
      uid: "0",
      gid: "0",
      mode: 0o444,
    }));
    const process = { image: "host", command: ["x"], args: [], env: [LONG], labels: {} };
    const more = files.length === 0 ? {} : { files: rows };
    cluster.create("big", { replicas, task: { ...HERE, process: { ...process, ...more } } });
    cluster.settle();
  });
  return stage;
}

describe("long assignments", () => {
  it("of new tasks are split into messages, sent as the worker acknowledges them", () => {
    const stage = withTasks(0);
    const worker = new Worker(stage, 1);
    stage.change((cluster) => {
      cluster.change("big", { replicas: 100 });
      cluster.settle();
    });
    stage.advance(10);
    expect(worker.takeAll()).to.be.within(1, 2 * DISPATCH_UNACKED_BYTES);
    const put = worker.assignments().flatMap((item) => item.put);
    expect(put).to.have.length(100);
    for (const item of put) expect(item.spec.process.env).to.deep.equal([LONG]);
  });

  it("of a new session name the known tasks without their specs; the others follow", () => {
    const stage = withTasks(60);
    const tasks = stage.cluster.view.tasks.list();
    const known = tasks.slice(0, 50).map(({ id }) => ({ taskId: id, status: status("running") }));
    stage.changeLeader();
    const worker = new Worker(stage, 2);
    stage.connect(2, "w1");
    stage.send(2, hello("w1", known));
    const [complete, ...more] = worker.assignments();
    expect(complete?.complete).to.equal(true);
    expect(complete?.put.map(({ taskId }) => taskId)).to.deep.equal(
      known.map(({ taskId }) => taskId).toSorted(),
    );
    expect(new Set(complete?.put.map(({ desired }) => desired))).to.deep.equal(
      new Set(["running"]),
    );
    expect(encode(complete).length).to.be.below(50_000);
    expect(more).to.deep.equal([]);
    worker.takeAll();
    const later = worker.assignments().slice(1);
    expect(later.every((item) => !item.complete)).to.equal(true);
    const put = later.flatMap((item) => item.put);
    expect(put).to.have.length(10);
    for (const item of put) expect(item.spec.process.env).to.deep.equal([LONG]);
  });

  it("omit the specs of tasks that are stopping or have ended", () => {
    const stage = withTasks(5);
    const worker = new Worker(stage, 1);
    stage.change((cluster) => {
      cluster.change("big", { replicas: 0 });
      cluster.settle();
    });
    stage.advance(10);
    const [sent] = worker.assignments();
    expect(sent?.put.map(({ desired }) => desired)).to.deep.equal(Array(5).fill("remove"));
    expect(encode(sent).length).to.be.below(5000);
  });
});

describe("files of tasks", () => {
  it("go only to a node with a task that uses them", () => {
    const stage = withTasks(1, ["c1"]);
    const sentTo = (connection: number, node: string): readonly string[] => {
      const worker = new Worker(stage, connection);
      stage.join(connection, node);
      worker.takeAll();
      return worker.files();
    };
    expect(sentTo(2, "w2")).to.deep.equal([]);
    expect(sentTo(3, "w1")).to.deep.equal(["c1"]);
  });

  const CONFIGS = Array.from({ length: 30 }, (_, at) => `config${at}`);

  it("follow the assignment that needs them, sent as the worker acknowledges them", () => {
    const stage = withTasks(0, CONFIGS);
    const worker = new Worker(stage, 1);
    stage.change((cluster) => {
      cluster.change("big", { replicas: 2 });
      cluster.settle();
    });
    stage.advance(10);
    expect(worker.takeAll()).to.be.within(1, 2 * DISPATCH_UNACKED_BYTES);
    expect(worker.received[0]?.kind).to.equal("assignments");
    expect(worker.files()).to.deep.equal(CONFIGS);
  });

  it("are resent in a new session only for tasks that are not prepared yet", () => {
    const stage = withTasks(2, CONFIGS);
    const [item, two] = stage.cluster.view.tasks.list();
    const hasFiles = (state: "running" | "accepted") => {
      stage.changeLeader();
      const worker = new Worker(stage, 2);
      stage.connect(2, "w1");
      const reports = [item, two].flatMap((task) => (task === undefined ? [] : [task.id]));
      const known = reports.map((taskId) => ({ taskId, status: status(state) }));
      stage.send(2, hello("w1", known));
      stage.advance(10);
      worker.takeAll();
      stage.close(2);
      return worker.files().length;
    };
    expect(hasFiles("running")).to.equal(0);
    expect(hasFiles("accepted")).to.equal(CONFIGS.length);
  });
});
