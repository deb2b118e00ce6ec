import { setImmediate as nextTurn } from "node:timers/promises";
import { taskId } from "@skein/common/ids";
import type { Link, LinkReceiver } from "@skein/common/io/network";
import { systemClock } from "@skein/common/system/system-clock";
import { createMetrics } from "@skein/common/system/telemetry/metrics";
import { expect } from "chai";
import { RELAYED_STREAMS_MAX } from "../../../limits.ts";
import { PoolMonitor } from "../../../pools/pool-monitor.ts";
import { BufferBudget } from "../../../pools/shell/buffer-budget.ts";
import { decodeStreamMessage } from "../../stream-batch.ts";
import { encodeStreamFrame } from "../../stream-frame.ts";
import { socketTcp } from "../sockets/socket-tcp.ts";
import { StreamServer } from "./stream-server.ts";

describe("StreamServer", () => {
  it("refuses only the service that holds all its streams, until one ends", async () => {
    const [clock, monitor] = [systemClock(), new PoolMonitor()];
    let lastId = 0;
    const server = new StreamServer({
      tcp: socketTcp,
      connectUdp: socketTcp.connect,
      clock,
      monitor,
      metrics: createMetrics(),
      buffers: new BufferBudget({ limit: 2 ** 20, clock, monitor }),
      nextId: () => (lastId += 1),
      submit: () => undefined,
      acceptsRequests: () => true,
      findTaskService: (task) => task,
      findDirectTarget: () => undefined,
    });
    const refused: number[] = [];
    const send = (bytes: Uint8Array) => {
      const decoded = decodeStreamMessage(bytes);
      for (const { stream, frame } of decoded.ok ? decoded.value : expect.fail(decoded.error))
        if (frame.kind === "refused") refused.push(stream);
    };
    const link = (server.accept as () => LinkReceiver)();
    link.opened({ send } as unknown as Link);
    const open = (stream: number, task: string) =>
      link.message(
        encodeStreamFrame(stream, {
          kind: "open",
          taskId: taskId(task),
          port: 80,
          transport: "tcp",
        }),
      );

    for (let stream = 1; stream <= RELAYED_STREAMS_MAX; stream += 1) open(stream, "chat");
    open(20_001, "chat");
    link.message(encodeStreamFrame(1, { kind: "reset" }));
    open(20_002, "chat");
    open(20_003, "shop");
    await nextTurn();

    expect(refused).to.deep.equal([20_001]);
    expect(monitor.shortages(clock.now())).to.deep.equal([{ pool: "streams", service: "chat" }]);
  });
});
