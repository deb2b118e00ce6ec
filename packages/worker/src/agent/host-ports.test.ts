import { taskId } from "@skein/common/ids";
import { passThroughValue } from "@skein/common/recording/draws";
import { instant, wallTime } from "@skein/common/time";
import { expect } from "chai";
import type { TaskFileValue } from "./file-values.ts";
import { buildHostPortRoutes, hasHostPorts } from "./host-ports.ts";
import { TaskStartLimiter } from "./start-limiter.ts";
import { AgentTask } from "./task.ts";
import { assignment, NODE } from "./testing.ts";

const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 8080, mode: "host" } as const;

describe("host-mode ports", () => {
  it("are served on the task's own node while it is in rotation", () => {
    const task = new AgentTask(taskId("t1"), wallTime(0));
    const base = assignment("t1", { address: "10.65.0.5" });
    task.assign({ ...base, ports: [PORT, { ...PORT, protocol: "udp", targetPort: 53 }] });
    const ctx = {
      now: instant(0),
      wall: wallTime(0),
      defaults: { env: {} },
      files: new Map<string, TaskFileValue>(),
      starts: new TaskStartLimiter(1),
      noted: passThroughValue,
      emit: () => undefined,
    };
    task.found({ taskId: taskId("t1"), state: "running", pid: 7 }, ctx);
    const self = { nodeId: NODE, dataAddress: "127.0.1.4:4789" };
    expect(hasHostPorts(task)).to.equal(true);
    const own = [{ taskId: "t1", ...self, address: "10.65.0.5" }];
    expect(buildHostPortRoutes([task], self)[0]).to.deep.include({ backends: [], expected: own });
    task.updateRotation({ inRotation: true });
    expect(buildHostPortRoutes([task], self)).to.deep.equal([
      {
        serviceId: "svc1.1",
        name: "web",
        ports: [{ publishedPort: 8080, targetPort: 80 }],
        udpPorts: [{ publishedPort: 8080, targetPort: 53 }],
        backends: own,
        hostMode: true,
      },
    ]);
    task.leave();
    task.advance(ctx);
    expect(buildHostPortRoutes([task], self)).to.deep.equal([]);
  });
});
