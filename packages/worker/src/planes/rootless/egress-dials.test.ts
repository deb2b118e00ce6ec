import { instant, wallTime } from "@skein/common/time";
import { expect } from "chai";
import { PoolMonitor } from "../../pools/pool-monitor.ts";
import { PoolGate } from "../../pools/shell/pool-gate.ts";
import { EGRESS_CLAIM_MS, EgressDials } from "./egress-dials.ts";
import {
  encodeResetFrame,
  encodeSynFrame,
  encodeUnreachableFrame,
  type SynSegment,
} from "./packet.ts";

const HERE = "240.0.1.1";
const TO = { address: "192.0.2.9", port: 5432 };

interface Connection {
  readonly name: string;
}

function createSyn(port: number, to = TO, address = "10.65.0.2"): SynSegment {
  const packet = Uint8Array.of(0x45, ...new Uint8Array(38), port);
  return { from: { address, port }, to, sequence: port, packet };
}

function setUp(limit = 10) {
  const dials: ((result: Connection | string) => void)[] = [];
  const delivered: Uint8Array[] = [];
  const closed: Connection[] = [];
  /** Dials and timers that were not cancelled. A timer has its delay. */
  const pending = new Map<() => void, number>();
  const add = (run: () => void, ms: number) => {
    pending.set(run, ms);
    return { cancel: () => void pending.delete(run) };
  };
  const after = (ms: number, run: () => void) => add(run, ms);
  const clock = { now: () => instant(0), wall: () => wallTime(0), after };
  const limits = { limit, waitingMax: 1, waitMsMax: 1000 };
  const gate = new PoolGate({ name: "outbound", clock, monitor: new PoolMonitor(), ...limits });
  const egress = new EgressDials<Connection>({
    self: HERE,
    dial: (_to, _service, done) => {
      dials.push(done);
      return add(() => undefined, 0);
    },
    close: (connection) => void closed.push(connection),
    deliver: (frame) => void delivered.push(frame),
    after,
    gate,
    findService: (address) => address,
  });
  return { egress, pool: gate.pool, dials, delivered, closed, pending };
}

describe("an outbound connection of a task", () => {
  const syn = createSyn(1);

  it("is dialled once, and admitted only when the destination accepts (E1, E2)", () => {
    const { egress, pool, dials, delivered } = setUp();
    egress.receive(syn);
    egress.receive(syn);
    expect([dials.length, delivered.length, egress.take(TO, 1)]).to.deep.equal([1, 0, undefined]);
    dials[0]?.({ name: "a" });
    egress.receive(syn);
    expect(delivered).to.deep.equal([encodeSynFrame(syn, HERE), encodeSynFrame(syn, HERE)]);
    expect(egress.take(TO, 1)).to.deep.equal({ service: "10.65.0.2", connection: { name: "a" } });
    egress.shut();
    expect([dials.length, pool.used]).to.deep.equal([1, 1]);
  });

  for (const [error, frames] of [
    ["ECONNREFUSED", [encodeResetFrame(syn, HERE)]],
    ["EMFILE", [encodeResetFrame(syn, HERE)]],
    ["ENETUNREACH", [encodeUnreachableFrame(syn, 0, HERE)]],
    ["EHOSTUNREACH", [encodeUnreachableFrame(syn, 1, HERE)]],
    ["ETIMEDOUT", []],
  ] as const) {
    it(`fails as the node's does: ${error}`, () => {
      const { egress, pool, dials, delivered } = setUp();
      egress.receive(syn);
      dials[0]?.(`connect ${error} 192.0.2.9:5432`);
      expect([delivered, pool.used]).to.deep.equal([frames, 0]);
    });
  }

  it("gets its own connection, or another to the same destination", () => {
    const { egress, dials } = setUp();
    for (const port of [1, 2]) egress.receive(createSyn(port));
    for (const [at, name] of ["a", "b"].entries()) dials[at]?.({ name });
    expect(egress.take({ ...TO, port: 80 }, 1)).to.equal(undefined);
    const taken = [2, 77, 1].map((port) => egress.take(TO, port)?.connection.name);
    expect(taken).to.deep.equal(["b", "a", undefined]);
  });

  it("is closed if the task has given up (E3)", () => {
    const { egress, pool, dials, closed, pending } = setUp();
    egress.receive(syn);
    dials[0]?.({ name: "a" });
    for (const [run, ms] of pending) if (ms === EGRESS_CLAIM_MS) run();
    expect([closed, pool.used]).to.deep.equal([[{ name: "a" }], 0]);
  });

  it("is no longer dialled once the task is silent, until its next SYN (E3)", () => {
    const { egress, pool, dials, delivered, pending } = setUp();
    egress.receive(syn);
    for (const [run, ms] of pending) if (ms === EGRESS_CLAIM_MS) run();
    expect([delivered, pending.size, pool.used]).to.deep.equal([[], 0, 0]);
    egress.receive(syn);
    expect(dials).to.have.length(2);
  });

  it("is refused for the node's loopback addresses", () => {
    const { egress, dials, delivered } = setUp();
    const refused = createSyn(2, { address: "127.0.0.1", port: 80 });
    egress.receive(refused);
    expect([dials, delivered]).to.deep.equal([[], [encodeResetFrame(refused, HERE)]]);
  });

  it("waits and is then refused at the limit, unless its service holds little (E4)", async () => {
    const { egress, pool, dials, delivered } = setUp(16);
    for (let port = 1; port <= 18; port += 1) egress.receive(createSyn(port));
    expect([dials.length, delivered]).to.deep.equal([16, [encodeResetFrame(createSyn(18), HERE)]]);

    dials[0]?.("connect ETIMEDOUT");
    await Promise.resolve();
    expect(dials).to.have.length(17);

    egress.receive(createSyn(19));
    egress.receive(createSyn(1, TO, "10.65.0.3"));
    expect([pool.held("10.65.0.2"), pool.held("10.65.0.3")]).to.deep.equal([16, 1]);

    egress.shut();
    await Promise.resolve();
    expect([dials.length, pool.used]).to.deep.equal([18, 0]);
  });
});
