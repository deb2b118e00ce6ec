import { expect } from "chai";
import {
  STALL_MEMORY_MS,
  STALL_REPORT_CHECKS,
  StallDetector,
  type ThreadSample,
} from "./stall-detector.ts";

type Sampler = (check: number) => Partial<ThreadSample> | undefined;

/** Checks a silent process once a second. Returns its replacements and its first report. */
function run(checks: number, sampler: Sampler, detector = new StallDetector(), sinceMs = 0) {
  const replaced: string[] = [];
  let reportedAt: number | undefined;
  for (let check = 1; check <= checks; check += 1) {
    const given = sampler(check);
    const sample = given && ({ id: 7, state: "active", cpuMs: 0, reads: 0, ...given } as const);
    const decision = detector.check(sinceMs + check * 1000, sample);
    if (decision.kind === "replace") replaced.push(`${check} ${decision.cause}`);
    if (decision.kind === "report") reportedAt ??= check;
  }
  return { replaced, reportedAt };
}

describe("a helper process that does not answer", () => {
  it("is replaced if it is stopped or blocked", () => {
    expect(run(6, () => ({ state: "stopped" })).replaced).to.deep.equal(["5 stopped"]);
    expect(run(6, () => ({ state: "asleep" })).replaced).to.deep.equal(["5 blocked"]);
  });

  it("is replaced if it loops, by the CPU time that it got", () => {
    expect(run(12, (at) => ({ cpuMs: at * 1000 })).replaced).to.deep.equal(["11 looping"]);
    expect(run(110, (at) => ({ cpuMs: at * 100 })).replaced).to.deep.equal(["101 looping"]);
  });

  const WORKING: Readonly<Record<string, Sampler>> = {
    "is saturated": (at) => ({ cpuMs: at * 1000, reads: at }),
    "reads between long computations": (at) => ({ cpuMs: at * 1000, reads: Math.floor(at / 9) }),
    "gets no CPU, or waits for a disk": () => ({}),
    "sleeps between pieces of work": (at) => ({ state: "asleep", cpuMs: at * 10 }),
    "is stopped only now and then": (at) => ({ state: at % 5 === 0 ? "active" : "stopped" }),
    "is another process each time": (at) => ({ id: at, state: "asleep" }),
    "cannot be inspected": () => undefined,
  };
  for (const [name, sampler] of Object.entries(WORKING)) {
    it(`is only reported if it ${name}`, () => {
      expect(run(600, sampler)).to.deep.equal({ replaced: [], reportedAt: STALL_REPORT_CHECKS });
    });
  }

  it("resets at each answer", () => {
    const detector = new StallDetector();
    for (let round = 0; round < 10; round += 1) {
      expect(run(4, () => ({ state: "stopped" }), detector).replaced).to.deep.equal([]);
      detector.reset();
    }
  });

  it("is replaced ever more rarely, until it has run well for a while", () => {
    const detector = new StallDetector();
    const stopped: Sampler = () => ({ state: "stopped" });
    const { replaced, reportedAt } = run(1000, stopped, detector);
    expect(replaced.map((at) => Number.parseInt(at, 10))).to.deep.equal([
      5, 15, 35, 75, 155, 315, 615, 915,
    ]);
    expect(reportedAt).to.equal(10);
    detector.reset();
    const later = run(15, stopped, detector, 1_000_000 + STALL_MEMORY_MS);
    expect(later.replaced).to.deep.equal(["5 stopped", "15 stopped"]);
  });
});
