import { instant } from "@skein/common/time";
import { expect } from "chai";
import type { AgentEffect } from "./protocol.ts";
import { AgentSession } from "./session.ts";

/** A session that has dialled m1, with the time under the test's control. */
class Bench {
  readonly session = new AgentSession(["m1", "m2", "m3"], { below: () => 0, id: () => "id" });
  readonly effects: AgentEffect[] = [];
  readonly ctx = { emit: (effect: AgentEffect) => void this.effects.push(effect) };
  now = instant(0);

  constructor() {
    this.session.begin(this.now, [], this.ctx);
  }

  live(): this {
    this.session.opened(this.now);
    this.session.welcomed(this.now, 1000);
    this.session.heartbeatAcked();
    return this;
  }

  /** Runs the timers until the agent leaves the manager. Returns how long that took. */
  untilLeft(): number {
    const since = this.now;
    do this.now = instant(Math.max(this.now, this.session.wakeAt() ?? Number.NaN));
    while (!this.session.wake(this.now, this.ctx));
    return this.now - since;
  }

  /** The last dial, and its wait for TLS if that is not the usual one. */
  dialled(): string {
    const dial = this.effects.findLast((effect) => effect.kind === "dial");
    return `${dial?.address} ${dial?.handshakeTimeoutMs ?? "usual"}`;
  }

  /** Ends the dial in progress. Returns the next one. */
  failDial(isTimeout: boolean): string {
    this.session.closed(this.now, isTimeout, this.ctx);
    this.now = this.session.wakeAt() ?? this.now;
    this.session.wake(this.now, this.ctx);
    return this.dialled();
  }

  /** Opens the next link and lets its greeting time out. Returns the timeout. */
  greetInVain(): number {
    this.session.opened(this.now);
    return this.untilLeft();
  }
}

describe("the timeouts of the agent's session", () => {
  it("doubles a greeting's timeout each time that it expires, until there is a session", () => {
    const bench = new Bench();
    const waits = Array.from({ length: 5 }, () => bench.greetInVain());
    expect(waits).to.deep.equal([2000, 4000, 8000, 16_000, 16_000]);
    bench.live().untilLeft();
    expect(bench.greetInVain()).to.equal(2000);
  });

  it("waits long for TLS once the dials to all managers have timed out (L6)", () => {
    const [slow, gone] = [new Bench(), new Bench()];
    const dials = (bench: Bench) => [1, 2, 3].map(() => bench.failDial(bench === slow));
    expect(dials(slow)).to.deep.equal(["m2 usual", "m3 usual", "m1 14000"]);
    expect(dials(gone)).to.deep.equal(["m2 usual", "m3 usual", "m1 usual"]);
    slow.live().untilLeft();
    expect(slow.dialled()).to.equal("m2 usual");
  });

  it("waits long for a leader whose dial timed out, but not for such a follower (L6)", () => {
    const bench = new Bench();
    const redirect = (leader: string): string => {
      bench.session.opened(bench.now);
      bench.session.redirected(bench.now, leader, bench.ctx);
      return bench.dialled();
    };
    expect(bench.failDial(true)).to.equal("m2 usual");
    expect(redirect("m3")).to.equal("m3 usual");
    expect([bench.failDial(false), bench.failDial(false)]).to.deep.equal(["m3 usual", "m1 usual"]);
    bench.failDial(true);
    expect(redirect("m1")).to.equal("m1 14000");
  });

  it("waits for the welcome while the leader sends heartbeats", () => {
    const bench = new Bench();
    bench.session.opened(bench.now);
    for (; bench.now < 20_000; bench.now = instant(bench.now + 500)) {
      expect(bench.session.wake(bench.now, bench.ctx)).to.equal(false);
      bench.session.messageReceived(bench.now);
    }
    expect(bench.untilLeft()).to.equal(1500);
  });

  it("does not count its own stall as the leader's silence", () => {
    const bench = new Bench().live();
    bench.now = instant(120_000);
    expect(bench.session.wake(bench.now, bench.ctx)).to.equal(false);
    expect(bench.effects.at(-1)).to.deep.include({ message: { kind: "heartbeat" } });
    expect(bench.untilLeft()).to.equal(2000);
  });

  it("adds the lag that the leader reported last, up to a limit", () => {
    const waits = [[700], [60_000], [700, undefined]].map((lags) => {
      const bench = new Bench().live();
      for (const lagMs of lags) bench.session.heartbeatAcked(lagMs);
      return bench.untilLeft();
    });
    expect(waits).to.deep.equal([3700, 5000, 3000]);
  });

  it("takes a new heartbeat period from another welcome", () => {
    const bench = new Bench().live();
    bench.session.welcomed(bench.now, 5000);
    expect(bench.untilLeft()).to.equal(15_000);
    expect(bench.effects.filter(({ kind }) => kind === "send")).to.have.length(2);
  });

  it("does not dial the silent leader first", () => {
    const bench = new Bench();
    bench.session.redirected(bench.now, "m2", bench.ctx);
    bench.live().untilLeft();
    expect(bench.effects.at(-1)).to.include({ kind: "dial", address: "m3" });
  });
});
