import { connect, createServer } from "node:net";
import { expect } from "chai";
import { instant, wallTime } from "../time.ts";
import {
  createSettledWall,
  LOOP_LAG_IDLE_SAMPLE_MS,
  LOOP_LAG_SAMPLE_MS,
  systemClock,
  watchEventLoopLag,
} from "./system-clock.ts";
import { createMetrics } from "./telemetry/metrics.ts";

function stall(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}

describe("systemClock", () => {
  it("gives whole milliseconds that never go back", () => {
    const clock = systemClock();
    let last = clock.now();
    for (let turn = 0; turn < 10_000; turn += 1) {
      const now = clock.now();
      expect(now >= last && Number.isInteger(now)).to.equal(true);
      last = now;
    }
  });

  it("never calls before the delay has passed, also when armed late in a busy turn", async () => {
    const clock = systemClock();
    stall(15);
    const delays = [0, 1, 2, 3, 7, 12, 20];
    const early = await Promise.all(
      delays.map((delay) => {
        const due = clock.now() + delay;
        return new Promise<number>((resolve) => {
          clock.after(delay, () => resolve(due - clock.now()));
        });
      }),
    );
    expect(Math.max(...early)).to.be.at.most(0);
  });

  it("reads the sockets before a timer that a stall made late", async () => {
    const order: string[] = [];
    const server = createServer((socket) => socket.on("data", () => order.push("data")));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = server.address();
    const port = typeof address === "object" && address !== null ? address.port : 0;
    const client = connect(port, "127.0.0.1");
    await new Promise<void>((resolve) => client.once("connect", resolve));
    await new Promise((resolve) => setImmediate(resolve));
    await new Promise<void>((resolve) => {
      systemClock().after(5, () => {
        order.push("timer");
        resolve();
      });
      client.write("heartbeat");
      stall(60);
    });
    client.destroy();
    server.close();
    expect(order).to.deep.equal(["data", "timer"]);
  });

  it("does not call a cancelled timer, not even a late one that waits for the poll", async () => {
    const clock = systemClock();
    let called = false;
    const timer = clock.after(1, () => {
      called = true;
    });
    // Due in the same turn, so it runs after the clock's handler has deferred its callback.
    const cancelled = new Promise<void>((resolve) => {
      setTimeout(() => {
        timer.cancel();
        resolve();
      }, 1);
    });
    stall(40);
    await cancelled;
    for (let turn = 0; turn < 3; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    expect(called).to.equal(false);
  });
});

describe("watchEventLoopLag", () => {
  it("sees a stall", async () => {
    const metrics = createMetrics();
    const lag = watchEventLoopLag(metrics);
    stall(160);
    await new Promise((resolve) => setTimeout(resolve, 1));
    lag.close();
    expect(lag.recentMs()).to.be.within(50, 20_000);
    expect(metrics.text()).to.match(/skein_loop_lag_seconds_count [1-9]/);
  });

  it("sees a stall after an idle period", async () => {
    const lag = watchEventLoopLag(createMetrics());
    await new Promise((resolve) => setTimeout(resolve, 2 * LOOP_LAG_SAMPLE_MS));
    stall(LOOP_LAG_IDLE_SAMPLE_MS + 100);
    await new Promise((resolve) => setTimeout(resolve, 1));
    lag.close();
    expect(lag.recentMs()).to.be.above(50);
  });
});

describe("the settled wall clock", () => {
  const HOUR = 3_600_000;

  it("ignores a jump ahead for an hour, and follows one back at once", () => {
    let [now, offset] = [0, 0];
    const read = createSettledWall({ now: () => instant(now), wall: () => wallTime(now + offset) });
    const at = (hours: number, ahead: number): number => {
      [now, offset] = [hours * HOUR, ahead * HOUR];
      return read() / HOUR;
    };
    expect([at(1, 100), at(1.5, 0), at(3, 100), at(3.5, 100)]).to.deep.equal([1, 1.5, 3, 3.5]);
    expect([at(4, 100), at(5, 0)]).to.deep.equal([104, 5]);
  });
});
