import { instant } from "@skein/common/time";
import { expect } from "chai";
import fc from "fast-check";
import { ALERTS_MAX, AlertMachine } from "./alert-machine.ts";
import { type AlertMessage, EMPTY_ALERT_STATE, type ObservedProblem } from "./protocol.ts";

const DELAY_MS = 15_000;

function problem(subject: string, kind = "node-down"): ObservedProblem {
  const texts = { object: `node ${subject}`, problem: "down", remedy: "start it" };
  return { kind, subject, severity: "critical", ...texts };
}

/** One observation a second, and a receiver that responds at once. */
class Bench {
  machine = new AlertMachine(DELAY_MS, EMPTY_ALERT_STATE);
  second = 0;
  error: string | undefined;
  retryAfterMs: number | undefined;
  undecided: readonly string[] = [];
  readonly attempts: number[] = [];
  readonly accepted: string[] = [];

  run(seconds: number, ...problems: readonly ObservedProblem[]): void {
    for (const end = this.second + seconds; this.second < end; this.second += 1) {
      const now = instant(this.second * 1000);
      const { undecided, error } = this;
      const effects = this.machine.step(now, { kind: "observed", wall: now, problems, undecided });
      for (const { message } of effects) {
        this.attempts.push(this.second);
        const subjects = message.alerts.map(({ subject }) => subject).join();
        if (error === undefined) this.accepted.push(`${this.second} ${message.status} ${subjects}`);
        this.machine.step(now, { kind: "sent", error, retryAfterMs: this.retryAfterMs });
      }
    }
  }

  changeLeader(): void {
    this.machine = new AlertMachine(DELAY_MS, JSON.parse(JSON.stringify(this.machine.state)));
  }
}

describe("the alert machine", () => {
  const [a, b] = [problem("a"), problem("b")];
  let bench: Bench;
  beforeEach(() => {
    bench = new Bench();
  });

  it("sends one message for problems that start together, and one when they end", () => {
    bench.run(3, a);
    bench.run(97, a, b);
    bench.run(2, b);
    bench.run(100);
    expect(bench.accepted).to.deep.equal(["20 firing a,b", "134 resolved a,b"]);
  });

  it("waits as long as the receiver asks, and then sends what happened meanwhile (N4)", () => {
    Object.assign(bench, { error: "status 429", retryAfterMs: 600_000 });
    bench.run(30, a);
    expect(bench.machine.state.error).to.equal("status 429");
    bench.error = undefined;
    bench.run(30, b);
    bench.run(600);
    expect(bench.attempts).to.deep.equal([20, 620, 626]);
    expect(bench.accepted).to.deep.equal(["620 firing a,b", "626 resolved a,b"]);
  });

  it("waits at least its own pause, and at most an hour", () => {
    Object.assign(bench, { error: "status 503", retryAfterMs: 0 });
    bench.run(22, a);
    expect(bench.machine.state.error).to.equal(undefined);
    bench.retryAfterMs = 86_400_000;
    bench.run(3700, a);
    expect(bench.attempts).to.deep.equal([20, 22, 3622]);
  });

  it("is silent about a short problem, a muted one and a slow start", () => {
    for (let round = 0; round < 5; round += 1) {
      bench.run(10, a);
      bench.run(40, { ...b, isMuted: true });
    }
    bench.run(100, problem("web", "task-not-serving"));
    bench.run(100);
    expect(bench.accepted).to.deep.equal([]);
  });

  it("fires once for a problem that comes and goes quickly", () => {
    for (let round = 0; round < 100; round += 1) {
      bench.run(3, a);
      bench.run(10);
    }
    expect(bench.accepted).to.have.length(1);
  });

  it("stops resolving a problem that keeps returning", () => {
    for (let round = 0; round < 100; round += 1) {
      bench.run(60, a);
      bench.run(200);
    }
    const statuses = bench.accepted.map((line) => line.split(" ")[1]);
    expect(statuses.filter((status) => status === "firing")).to.have.length(4);
    expect(statuses.at(-1)).to.equal("firing");
  });

  it("leaves it to a new leader to resolve, not to repeat", () => {
    bench.run(30, a);
    bench.changeLeader();
    bench.run(70, a);
    bench.changeLeader();
    bench.run(100);
    expect(bench.accepted).to.deep.equal(["20 firing a", "135 resolved a"]);
  });

  it("does not resolve while the result is undecided, or the problem is only muted", () => {
    bench.run(30, a);
    bench.run(300, { ...a, isMuted: true });
    bench.undecided = ["node a"];
    bench.run(300);
    expect(bench.accepted).to.deep.equal(["20 firing a"]);
  });

  it("backs off, shows the error, and later delivers what the receiver missed", () => {
    bench.error = "status 500";
    bench.run(100, a);
    bench.run(900);
    expect(bench.attempts).to.deep.equal([20, 22, 26, 34, 50, 82, 146, 274, 530, 830]);
    expect(bench.machine.state).to.deep.equal({ firing: [], error: "status 500" });
    bench.error = undefined;
    bench.machine.step(instant(1_000_000), { kind: "tested" });
    bench.run(60);
    expect(bench.accepted).to.deep.equal(["1005 firing a", "1011 resolved a"]);
    expect(bench.machine.state).to.deep.equal(EMPTY_ALERT_STATE);
  });

  it("gives up a day after the problem has ended", () => {
    bench.error = "status 404";
    bench.run(30, a);
    bench.run(90_000);
    expect(bench.attempts.at(-1)).to.be.within(86_000, 86_430);
  });

  it("does not count the time in which its process was frozen", () => {
    bench.run(1, a);
    bench.second += 3600;
    bench.run(8, a);
    expect(bench.attempts).to.deep.equal([]);
  });

  it("tracks a bounded number of problems", () => {
    bench.run(30, ...Array.from({ length: 2 * ALERTS_MAX }, (_, at) => problem(`n${at}`)));
    expect(bench.machine.state.firing).to.have.length(ALERTS_MAX);
  });
});

describe("the alert machine under random problems, slow failures and leader changes", () => {
  const SUBJECTS = ["a", "b", "c"];
  const phase = fc.record({
    seconds: fc.integer({ min: 1, max: 60 }),
    present: fc.subarray(SUBJECTS),
    receiver: fc.constantFrom("accepts", "accepts", "fails", "hangs"),
    isNewLeader: fc.boolean(),
  });
  type Phase = typeof phase extends fc.Arbitrary<infer Value> ? Value : never;

  /** Checks every message against the history, and returns what the receiver believes. */
  function play(phases: readonly Phase[]): readonly string[] {
    let machine = new AlertMachine(DELAY_MS, EMPTY_ALERT_STATE);
    let inFlight: AlertMessage | undefined;
    const believed = new Set<string>();
    const history: (readonly string[])[] = [];
    const check = ({ status, alerts }: AlertMessage): void => {
      expect(inFlight, "N4").to.equal(undefined);
      for (const { subject } of alerts) {
        expect(believed.has(subject), "N1").to.equal(status === "resolved");
        const seen = history.map((present) => present.includes(subject));
        if (status === "firing") expect(seen.filter(Boolean).length, "N2").to.be.above(15);
        else expect(seen.slice(-30), "N3").to.not.include(true);
      }
    };
    for (const { seconds, present, receiver, isNewLeader } of phases) {
      if (isNewLeader) {
        machine = new AlertMachine(DELAY_MS, machine.state);
        inFlight = undefined;
      }
      const problems = present.map((subject) => problem(subject));
      for (let at = 0; at < seconds; at += 1) {
        const now = instant(1000 * history.push(present));
        const effects = machine.step(now, { kind: "observed", wall: 0, problems, undecided: [] });
        for (const { message } of effects) {
          check(message);
          inFlight = message;
        }
        if (inFlight === undefined || receiver === "hangs") continue;
        machine.step(now, { kind: "sent", error: receiver === "fails" ? "failed" : undefined });
        for (const { subject } of receiver === "fails" ? [] : inFlight.alerts) {
          if (inFlight.status === "firing") believed.add(subject);
          else believed.delete(subject);
        }
        inFlight = undefined;
      }
    }
    return [...believed].sort();
  }

  it("keeps its invariants, and the receiver ends up knowing the lasting problems", () => {
    const property = fc.property(
      fc.array(phase, { maxLength: 30, size: "max" }),
      fc.subarray(SUBJECTS),
      (phases, present) => {
        const quiet = { seconds: 2200, present, receiver: "accepts", isNewLeader: false } as const;
        expect(play([...phases, quiet])).to.deep.equal(present);
      },
    );
    fc.assert(property, { numRuns: 150 });
  });
});
