import { mock } from "node:test";
import { expect } from "chai";
import type { Sample } from "../outcome.ts";
import type { PlannedFault } from "../plan.ts";
import { RunProgress } from "./progress.ts";
import { formatProgress, isProgressLine } from "./progress-line.ts";

const CUT: PlannedFault = { kind: "cut-node", service: "kv", target: "worker-1", tasks: [] };
const SAMPLES: readonly Sample[] = [
  { replica: "kv.3" },
  { replica: "kv.1", error: "500", mayFail: true, isCutOff: true },
  { replica: "kv.2", error: "500", mayFail: true },
  { replica: "kv.3", error: "500" },
].map((sample, at) => ({ startedAt: at, endedAt: at + 1, isWrite: true, ...sample }));
const ERASE = "\r\u001b[K";

describe("the progress of a chaos run", () => {
  beforeEach(() => mock.timers.enable({ apis: ["setInterval"] }));
  afterEach(() => mock.timers.reset());
  const start = (isTTY: boolean, isJson: boolean) => {
    const written: string[] = [];
    const stream = { isTTY, columns: 100, write: (text: string) => written.push(text) };
    return { written, progress: new RunProgress(stream as never, isJson) };
  };

  it("has the faults, their clock and their counts, with the expected failures apart", () => {
    const line = formatProgress({
      phase: "fault",
      note: undefined,
      round: { number: 3, count: 13 },
      faults: [CUT, { ...CUT, kind: "kill-task", target: "kv.2" }],
      elapsedMs: 12_900,
      samples: SAMPLES,
    });
    expect(line).to.equal(
      "[3/13] cut-node:kv + kill-task:kv, 12 s, 1/4 failed (+2 expected): " +
        "fault on worker-1 and kv.2",
    );
  });

  for (const [name, isTTY] of Object.entries({ "a log": false, "JSON on a terminal": true })) {
    it(`gives ${name} a line within 10 s in every phase, and none after the end`, () => {
      const { written, progress } = start(isTTY, isTTY);
      const phases: Record<string, () => void> = {
        "waiting for the app": () => undefined,
        "using the app": () => progress.beginRound(1, 2),
        "fault on worker-1": () => progress.beginFault(CUT),
        recovering: () => progress.endFaults(),
        "listing the IDs": () => progress.enter("comparison"),
        "2 IDs\\n\\x1b[2J": () => progress.note("2 IDs\n\u001b[2J"),
      };
      for (const [text, enter] of Object.entries(phases)) {
        enter();
        mock.timers.tick(10_000);
        const line = written.splice(0).at(-1) ?? "";
        expect(isProgressLine(line) && line.endsWith(`: ${text}\n`), line).to.equal(true);
      }
      progress.stop();
      mock.timers.tick(60_000);
      expect(written).to.eql([]);
    });
  }

  it("redraws one line on a terminal, counts each round from zero, and leaves nothing", () => {
    const { written, progress } = start(true, false);
    progress.watch([{ startedAt: 0, error: "500" }]);
    progress.beginRound(2, 2);
    progress.beginFault(CUT);
    const samples: Sample[] = [];
    progress.watch(samples);
    samples.push({ startedAt: 1 });
    mock.timers.tick(250);
    progress.stop();
    expect(written.join("").replace(/\d+ s/, "0 s")).to.equal(
      `${ERASE}[2/2] cut-node:kv, 0 s, 0/1 failed: fault on worker-1${ERASE}`,
    );
  });

  it("does not take the abort of an open request for its failure", () => {
    const { progress } = start(false, false);
    const sample: Sample = { startedAt: 1 };
    progress.watch([sample])();
    Object.assign(sample, { endedAt: 2, error: "aborted" });
    progress.stop();
    expect(progress.listSamples(0)[0]).to.have.keys("startedAt", "abortedAt");
  });

  it("tells the picture which failures the verdict does not count", () => {
    const { progress } = start(false, false);
    progress.watch(SAMPLES)();
    progress.stop();
    const marks = progress.listSamples(1000).map(({ isExpected = false }) => isExpected);
    expect(marks).to.eql([false, true, true, false]);
  });
});
