import { serviceId, type TaskId, taskId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import type { MessageToDataPlaneHost } from "./protocol.ts";
import { AgentMessageCache, DataPlaneReportCache } from "./replay-state.ts";

const A = taskId("a");
const B = taskId("b");

function task(id: TaskId, draining = false): MessageToDataPlaneHost {
  const ports = { targetPorts: [3000], pid: 1 };
  const hostAddress = `10.65.0.${id === A ? 1 : 2}`;
  return { kind: "task", task: { taskId: id, name: id, hostAddress, ...ports, draining } };
}

describe("what an agent and a data plane recall", () => {
  it("forgets an error page once the routes have stopped naming it", () => {
    const recall = new AgentMessageCache();
    const route = { serviceId: serviceId("s"), name: "web", ports: [], backends: [] };
    const serve = (errorPage: string) =>
      recall.record({
        kind: "routes",
        routes: [{ ...route, ingress: { ...DEFAULT_INGRESS, errorPage } }],
      });
    const listPages = () =>
      recall.all().flatMap((one) => (one.kind === "certificate" ? one.name : []));
    for (const name of ["error-page:a", "error-page:b"])
      recall.record({ kind: "certificate", name, data: new Uint8Array(1) });
    serve("a");
    serve("a");
    expect(listPages()).to.deep.equal(["error-page:a", "error-page:b"]);
    serve("b");
    expect(listPages()).to.deep.equal(["error-page:b"]);
  });

  it("replays the latest message per subject to a new data plane, the newest last", () => {
    const recall = new AgentMessageCache();
    const inner = { kind: "way", command: ["nsenter"] } as const;
    const [early, late] = [
      { kind: "hosts", hosts: ["10.0.0.1"] },
      { kind: "hosts", hosts: [] },
    ] as const;
    for (const message of [early, task(A), inner, task(B), { kind: "scrape", id: 1 }] as const) {
      recall.record(message);
    }
    recall.record(late);
    recall.record(task(B, true));
    expect(recall.all()).to.deep.equal([task(A), inner, late, task(B, true)]);
    recall.record({ kind: "task-gone", taskId: A });
    expect(recall.all()).to.deep.equal([inner, late, task(B, true)]);
  });

  it("replays findings to a new agent once, after it has announced their subject", () => {
    const recall = new DataPlaneReportCache();
    const ready = { kind: "ready" } as const;
    const listens = { kind: "listens", taskId: A, ports: [3000] } as const;
    const out = { kind: "out-of-rotation", taskId: A, reason: "it is silent" } as const;
    const port = { kind: "listening", publishedPort: 80 } as const;
    const other = { kind: "listening", publishedPort: 81, transport: "udp" } as const;
    expect(recall.begin()).to.deep.equal([]);
    expect(recall.replayFor(task(A))).to.deep.equal([]);
    const all = [ready, { kind: "in-rotation", taskId: A }, listens, out, port, other] as const;
    for (const message of all) recall.record(message);
    recall.record({ ...other, kind: "unlistened" });
    expect(recall.replayFor(task(A)), "the same agent").to.deep.equal([]);

    expect(recall.begin()).to.deep.equal([ready]);
    expect(recall.replayFor(task(A))).to.have.deep.members([out, listens]);
    expect(recall.replayFor(task(A)), "again").to.deep.equal([]);
    expect(recall.replayFor({ kind: "routes", routes: [] })).to.deep.equal([port]);
    expect(recall.replayFor({ kind: "routes", routes: [] }), "again").to.deep.equal([]);
  });

  it("knows the tasks that a new agent does not name", () => {
    const recall = new DataPlaneReportCache();
    recall.begin();
    for (const id of [A, B]) recall.replayFor(task(id));
    expect(recall.unannounced()).to.deep.equal([]);
    recall.begin();
    recall.replayFor(task(B));
    expect(recall.unannounced()).to.deep.equal([A]);
    recall.replayFor({ kind: "task-gone", taskId: A });
    expect(recall.unannounced()).to.deep.equal([]);
  });
});
