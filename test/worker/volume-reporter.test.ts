import { sessionId } from "@skein/common/ids";
import { VolumeReporter } from "@skein/worker/agent/volumes/reporter";
import { expect } from "chai";
import { VirtualClock } from "../sim/virtual-clock.ts";

describe("a node's reports of its volumes", () => {
  let clock: VirtualClock;
  let reporter: VolumeReporter;
  let change: (name?: string) => void;
  /** What each scan was asked for. */
  let scans: string[];
  let isAccepted: boolean;

  function pass(ms: number): void {
    let isOver = false;
    clock.after(ms, () => {
      isOver = true;
    });
    clock.run(() => isOver);
  }

  function beginSession(): void {
    reporter.sessionBegan({
      id: sessionId("s"),
      send: ({ sequence }) =>
        clock.after(1, () =>
          reporter.received({ kind: "volume-response", sequence, ok: isAccepted }),
        ),
    });
  }

  beforeEach(() => {
    [clock, scans, isAccepted] = [new VirtualClock(), [], true];
    reporter = new VolumeReporter(
      {
        scan: (done, names) => {
          scans.push(names === undefined ? "all" : [...names].join());
          clock.after(1, () => done({ found: [], removed: [], ...(names && { isPartial: true }) }));
        },
        inspect: () => undefined,
        confirmRemovals: () => undefined,
        onChange: (listener) => {
          change = listener;
        },
      },
      clock,
    );
    beginSession();
    pass(10);
  });

  it("has only the changed volumes, and merges changes that come during a report", () => {
    let isDone = false;
    change("a");
    change("b");
    reporter.report(() => {
      isDone = true;
    }, ["c"]);
    pass(10);
    expect({ scans, isDone }).to.eql({ scans: ["all", "a", "b,c"], isDone: true });
  });

  it("lists all volumes if anyone asks for that, and in a new session", () => {
    change("a");
    reporter.report();
    change("b");
    pass(10);
    reporter.sessionEnded();
    change("c");
    beginSession();
    pass(10);
    expect(scans).to.eql(["all", "a", "all", "all"]);
  });

  it("lists all volumes after a report was not stored", () => {
    isAccepted = false;
    change("a");
    change("b");
    pass(10);
    isAccepted = true;
    pass(1000);
    expect(scans).to.eql(["all", "a", "all", "all"]);
  });

  it("lists all volumes every 5 s, however often one changes", () => {
    for (let second = 0; second < 11; second += 1) {
      change("a");
      pass(1000);
    }
    expect(scans.filter((scan) => scan === "all")).to.have.length(3);
  });
});
