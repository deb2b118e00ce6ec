import type { Wake } from "@skein/common/host/machine";
import { nodeId, serviceId, taskId } from "@skein/common/ids";
import type { RouteBackend } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { BACKEND_RETRY_MS } from "./connections.ts";
import { DataPlane, type DataPlaneInput } from "./dataplane.ts";
import { FIRST_REQUEST_MS_MAX } from "./stopping-tasks.ts";

const WHERE = { nodeId: nodeId("n2"), dataAddress: "127.0.1.2:4789", address: "10.65.0.5" };
const OLD = { ...WHERE, taskId: taskId("old"), stopping: true } as const;
const NEW = { ...WHERE, taskId: taskId("new") };

/** A node at which three requests wait for a service without a task. Its tasks accept at once. */
class EntryNode {
  /** "1 old": which client went to which task. */
  readonly sent: string[] = [];
  readonly reports: string[] = [];
  readonly #plane = new DataPlane(nodeId("n1"));
  #now = 0;

  constructor(kind: "requests" | "connections" = "requests") {
    this.route();
    const request = kind === "requests" && { request: { host: "a", target: "/" } };
    for (const id of [1, 2, 3]) this.step({ kind: "asked", id, publishedPort: 8080, ...request });
  }

  step(input: DataPlaneInput | Wake): void {
    for (const effect of this.#plane.step(instant(this.#now), input)) {
      if (effect.kind === "report-error") this.reports.push(effect.backend.taskId);
      if (effect.kind !== "connect") continue;
      this.sent.push(`${effect.id} ${effect.taskId}`);
      this.step({ kind: "connected", id: effect.id, attempt: effect.attempt });
    }
  }

  route(...backends: RouteBackend[]): void {
    const ports = [{ publishedPort: 8080, targetPort: 3000 }];
    const route = { serviceId: serviceId("s"), name: "web", ports, backends };
    this.step({ kind: "routes", routes: [route] });
  }

  pass(milliseconds: number): void {
    this.#now += milliseconds;
    this.step({ kind: "wake" });
  }
}

describe("a task that serves after its stop signal", () => {
  it("gets one of the waiting requests, and none after it has answered with 5xx", () => {
    const node = new EntryNode();
    node.route(OLD);
    node.step({ kind: "server-error", taskId: OLD.taskId });
    node.step({ kind: "closed", id: 1 });
    node.pass(2 * FIRST_REQUEST_MS_MAX);
    node.route(OLD);
    expect([node.sent, node.reports]).to.deep.equal([["1 old"], ["old"]]);

    node.route(OLD, NEW);
    expect(node.sent).to.deep.equal(["1 old", "2 new", "3 new"]);
  });

  it("gets the other requests once the first has ended", () => {
    const node = new EntryNode();
    node.route(OLD);
    node.step({ kind: "closed", id: 1 });
    node.pass(BACKEND_RETRY_MS);
    expect(node.sent).to.deep.equal(["1 old", "2 old", "3 old"]);
  });

  it("gets them too if the first one lasts", () => {
    const node = new EntryNode();
    node.route(OLD);
    node.pass(FIRST_REQUEST_MS_MAX - BACKEND_RETRY_MS);
    expect(node.sent).to.have.length(1);
    node.pass(BACKEND_RETRY_MS);
    expect(node.sent).to.have.length(3);
  });

  it("gets plain connections at once, since they have no status", () => {
    const node = new EntryNode("connections");
    node.route(OLD);
    expect(node.sent).to.have.length(3);
  });

  it("is the only kind of task that a 5xx takes out of rotation", () => {
    const node = new EntryNode();
    node.route(NEW);
    node.step({ kind: "server-error", taskId: NEW.taskId });
    node.step({ kind: "asked", id: 4, publishedPort: 8080, request: { host: "a", target: "/" } });
    expect([node.sent.length, node.reports]).to.deep.equal([4, []]);
  });
});
