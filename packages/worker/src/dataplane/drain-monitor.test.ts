import type { Wake } from "@skein/common/host/machine";
import { nodeId, serviceId, type TaskId, taskId } from "@skein/common/ids";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { DataPlane, type DataPlaneInput } from "./dataplane.ts";
import { DRAIN_ANSWER_MS, DRAIN_POLL_MS } from "./drain-monitor.ts";

const OLD = taskId("old");
const NEW = taskId("new");
const SERVICE = serviceId("s");
const TASK = {
  taskId: OLD,
  serviceId: SERVICE,
  name: "web.1",
  hostAddress: "127.65.0.5",
  targetPorts: [3000],
  pid: 42,
};

/** A node whose task `old` is the service's only one. */
class DrainingNode {
  readonly plane = new DataPlane(nodeId("n1"));
  #now = 0;

  constructor() {
    this.step({ kind: "task", task: { ...TASK, draining: false } });
    this.route(OLD);
  }

  /** Returns the questions to links and the reports on the drain. */
  step(input: DataPlaneInput | Wake): readonly string[] {
    return this.plane.step(instant(this.#now), input).flatMap((effect) => {
      if (effect.kind === "ask-requests") return `ask ${effect.link}`;
      if (effect.kind !== "post" || effect.message.kind !== "draining") return [];
      return effect.message.awaitsRequests ? "wait" : "stop";
    });
  }

  route(...tasks: readonly TaskId[]): void {
    const node = { nodeId: nodeId("n1"), dataAddress: "127.0.1.1:4789", address: "10.65.0.5" };
    const backends = tasks.map((task) => ({ taskId: task, ...node }));
    const ports = [{ publishedPort: 8080, targetPort: 3000 }];
    this.step({ kind: "routes", routes: [{ serviceId: SERVICE, name: "web", ports, backends }] });
  }

  client(id: number, kind: "request" | "connection"): void {
    const request = kind === "request" && { request: { host: "a", target: "/" } };
    this.step({ kind: "asked", id, publishedPort: 8080, ...request });
    this.step({ kind: "connected", id, attempt: 1 });
  }

  stream(id: number, link: number): void {
    this.step({ kind: "stream", id, link, taskId: OLD, port: 3000, transport: "tcp" });
  }

  answer(link: number, count: number): readonly string[] {
    return this.step({ kind: "link-requests", link, taskId: OLD, count });
  }

  drain(others: readonly TaskId[] = [NEW]): readonly string[] {
    this.route(...others);
    this.step({ kind: "task", task: { ...TASK, draining: true } });
    return this.step({ kind: "wake" });
  }

  poll(): readonly string[] {
    this.#now += DRAIN_POLL_MS;
    return this.step({ kind: "wake" });
  }
}

describe("a draining task in the data plane", () => {
  it("is reported once if it is idle, and no node is asked (N4)", () => {
    const node = new DrainingNode();
    expect(node.drain()).to.deep.equal(["stop"]);
    expect(node.poll()).to.deep.equal([]);
    node.step({ kind: "task-gone", taskId: OLD });
    expect(node.plane.wakeAt()).to.equal(undefined);
  });

  it("waits for the last request that entered at its own node", () => {
    const node = new DrainingNode();
    for (const id of [1, 2]) node.client(id, "request");
    expect(node.drain()).to.deep.equal(["wait"]);
    node.step({ kind: "closed", id: 1 });
    expect(node.poll()).to.deep.equal([]);
    node.step({ kind: "closed", id: 2 });
    expect(node.poll()).to.deep.equal(["stop"]);
  });

  it("waits for neither a plain connection nor a WebSocket", () => {
    const node = new DrainingNode();
    node.client(1, "connection");
    node.client(2, "request");
    node.client(3, "request");
    node.step({ kind: "upgraded", id: 2 });
    expect(node.plane.openRequests(OLD)).to.equal(1);
    for (const id of [1, 2]) node.step({ kind: "closed", id });
    expect(node.plane.openRequests(OLD)).to.equal(1);
    node.step({ kind: "upgraded", id: 3 });
    expect(node.drain()).to.deep.equal(["stop"]);
  });

  it("asks each link that has a stream to it, and waits until all have no request", () => {
    const node = new DrainingNode();
    node.stream(10, 1);
    node.stream(11, 1);
    node.stream(12, 2);
    expect(node.drain()).to.deep.equal(["ask 1", "ask 2", "wait"]);
    expect([...node.answer(1, 2), ...node.answer(2, 1)]).to.deep.equal([]);
    expect(node.poll()).to.deep.equal(["ask 1", "ask 2"]);
    expect(node.answer(1, 0)).to.deep.equal([]);
    expect(node.answer(2, 0)).to.deep.equal(["stop"]);
  });

  it("waits only briefly for a node that never answers (N1)", () => {
    const node = new DrainingNode();
    node.stream(10, 1);
    expect(node.drain()).to.deep.equal(["ask 1", "wait"]);
    for (let at = DRAIN_POLL_MS; at < DRAIN_ANSWER_MS; at += DRAIN_POLL_MS) {
      expect(node.poll()).to.deep.equal(["ask 1"]);
    }
    expect(node.poll()).to.deep.equal(["ask 1", "stop"]);
    expect(node.answer(1, 1)).to.deep.equal(["wait"]);
  });

  it("forgets an answer when the link's streams have closed (N2)", () => {
    const node = new DrainingNode();
    node.stream(10, 1);
    node.drain();
    node.answer(1, 1);
    node.step({ kind: "stream-closed", id: 10 });
    expect(node.poll()).to.deep.equal(["stop"]);
    expect(node.answer(1, 1)).to.deep.equal([]);
  });

  it("waits only while another task serves (N3)", () => {
    const node = new DrainingNode();
    node.client(1, "request");
    expect(node.drain([OLD])).to.deep.equal(["stop"]);
    node.route(NEW);
    expect(node.poll()).to.deep.equal(["wait"]);
    node.route();
    expect(node.poll()).to.deep.equal(["stop"]);
  });
});
