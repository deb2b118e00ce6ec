import { expect } from "chai";
import { decideOutcome, isTrafficSteady, mayEndInTime, type Trial } from "./outcome.ts";
import type { ChaosTask, Fault } from "./plan.ts";
import { buildTrial, CRASH, parseReplicaTraffic, parseTraffic, STRICT } from "./testing.ts";

describe("the outcome of a fault", () => {
  const cases = [
    ["......", 0, 0, "recovered"],
    [".....?", 0, 0, "recovered"],
    [".xxx.....", 3, 1010, "recovered"],
    ["x.....xx.....", 3, 510, "recovered"],
    ["s...........", 0, 3000, "recovered"],
    ["ss...........", 0, 3500, "outage-too-long"],
    ["x.x.x.x.....", 4, 3010, "outage-too-long"],
    ["x.x.x.x.x.x.", 6, 5010, "not-recovered"],
    ["?.........", 0, 5000, "not-recovered"],
    ["x....", 1, 10, "not-recovered"],
  ] as const;
  for (const [text, failed, outageMs, result] of cases) {
    it(`${text} is ${result}`, () => {
      const traffic = parseTraffic(text);
      const trial = buildTrial(text, { isRecovered: isTrafficSteady(traffic, 0) });
      expect(decideOutcome(trial, { ...STRICT, outageMsMax: 3000 })).to.include({
        failed,
        outageMs,
        result,
        passed: result === "recovered",
      });
    });
  }

  it("is open while an outage is younger than the limit, however late it began", () => {
    const texts = ["..........", "........xx", "..xxxxxxxx", "xx........"];
    const open = texts.filter((text) => mayEndInTime(parseTraffic(text), 3000));
    expect(open).to.deep.equal(["........xx"]);
  });

  it("holds against the limit only the outage after a link was healed", () => {
    const judge = (healedAt: number) =>
      decideOutcome(buildTrial("xxxxxxxxx.....", { healedAt }), { ...STRICT, outageMsMax: 1000 });
    expect(judge(3500)).to.include({ passed: true, outageMs: 4010 });
    expect(judge(2500)).to.include({ result: "outage-too-long" });
  });

  it("takes no check as proof that writes work", () => {
    const { samples, ...traffic } = parseTraffic("........");
    const write = { startedAt: 3500, isWrite: true };
    expect(isTrafficSteady({ ...traffic, samples }, 0)).to.equal(true);
    expect(isTrafficSteady({ ...traffic, samples: [...samples, write] }, 0)).to.equal(false);
  });

  it("allows any outage without a limit", () => {
    expect(decideOutcome(buildTrial("xxxxxxxxx"), STRICT).passed).to.equal(true);
  });

  it("fails for a crash that no request noticed, unless crashes are allowed", () => {
    const trial = buildTrial("......", { exits: [CRASH, CRASH] });
    const facts = { result: "recovered", crashes: 2, cause: "web crashed (exit 1): Error: lost" };
    expect(decideOutcome(trial, STRICT)).to.include({ ...facts, passed: false });
    expect(decideOutcome(trial, { ...STRICT, allowsCrashes: true })).to.include({
      ...facts,
      passed: true,
    });
  });

  it("takes exit code 0 for no crash", () => {
    const trial = buildTrial("......", { exits: [{ ...CRASH, isCrash: false }] });
    expect(decideOutcome(trial, STRICT)).to.include({ passed: true, crashes: 0, cause: undefined });
  });

  it("takes no earlier request as proof of a recovery", () => {
    expect(isTrafficSteady(parseTraffic("........"), 3000)).to.equal(false);
  });
});

describe("the outcome of writes through each replica", () => {
  const judge = (lanes: Record<string, string>) => {
    const traffic = parseReplicaTraffic(lanes);
    const trial = buildTrial("", { traffic, isRecovered: isTrafficSteady(traffic, 0) });
    const { failed, outageMs, result } = decideOutcome(trial, STRICT);
    return [failed, outageMs, result];
  };
  const cases: [string, Record<string, string>, [number, number, string]][] = [
    ["standbys that refuse", { a: "........", b: "rrrrrrrr" }, [0, 0, "recovered"]],
    ["a failover", { a: "..rrrrrrrrr", b: "rrrrr......" }, [7, 1500, "recovered"]],
    [
      "a primary that hangs for good",
      { a: "..hhhhhhhhh", b: "rrrrr......" },
      [3, 1500, "recovered"],
    ],
    ["no new primary", { a: "..rrrrrr", b: "rrrrrrrr" }, [12, 2510, "not-recovered"]],
    [
      "a primary that is cut off",
      { a: "..cccccccccc", b: "rrrrrrrrrrrr" },
      [10, 4510, "not-recovered"],
    ],
    ["a member that hangs on the cut side", { a: "..HHHHHH", b: "........" }, [0, 0, "recovered"]],
    ["all replicas on the cut side", { a: "cccccccc", b: "cccccccc" }, [0, 0, "recovered"]],
    ["a rolling restart", { a: ".rr.....", b: "....rr.." }, [0, 0, "recovered"]],
    ["a replica that no fault hit", { a: "........", b: "..xxxxxx" }, [6, 2510, "not-recovered"]],
    ["an outage of the balanced URL", { "": ".xx......", a: "........." }, [2, 510, "recovered"]],
    ["a balanced URL that works", { "": "........", a: "rrrrrrrr" }, [0, 0, "recovered"]],
  ];
  for (const [name, lanes, expected] of cases) {
    it(`${name}: ${expected.join(", ")}`, () => expect(judge(lanes)).to.eql(expected));
  }
});

describe("the cause of an outage", () => {
  it("is the lost majority, if the faults of a round took it together", () => {
    const tasks = [1, 2, 3].map((n) => ({
      id: "",
      name: `db.${n}`,
      service: "db",
      node: `w${n}`,
      volume: "v",
    }));
    const hit = (at: number) =>
      ({ kind: "kill-node", service: "db", target: "", tasks: tasks.slice(at, at + 1) }) as const;
    const findCause = (overlaps: Trial["overlaps"]) =>
      decideOutcome(buildTrial("x.....", { fault: hit(0), tasks, overlaps }), STRICT).cause;
    expect(findCause([{ fault: hit(2), atMs: 1 }])).to.include(
      "majority of db was gone: db.1 and db.3",
    );
    expect(findCause([])).to.equal(undefined);
  });

  const first = { id: "1", name: "db.1", service: "db", node: "w1" };
  const second = { ...first, id: "2", name: "db.2" };
  const stored = { ...first, volume: "data" };
  const cases: [Fault["kind"], ChaosTask[], Partial<Trial>, string][] = [
    ["kill-task", [first], { exits: [CRASH] }, "web crashed"],
    ["kill-task", [first], { exits: [{ ...CRASH, isCrash: false }] }, "web exited with 0"],
    ["kill-task", [first], { isRecovered: false }, "all tasks run"],
    ["kill-task", [first], { isRecovered: false, pending: "no room" }, "no room"],
    [
      "cut-node",
      [stored],
      { hasFailedOver: false },
      "db.1 waits for w1, which has its volume data",
    ],
    ["cut-node", [stored], { pending: "waiting for its volume" }, "unknown"],
    ["kill-task", [stored], {}, "db has one replica"],
    ["kill-node", [first, second], {}, "all replicas of db ran on w1"],
    ["restart", [first, second], {}, "unknown"],
    ["kill-node", [first], { tasks: [first, second] }, "unknown"],
    ["freeze-node", [stored], { tasks: [] }, "unknown"],
  ];
  for (const [kind, tasks, more, cause] of cases) {
    it(`${kind}: ${cause}`, () => {
      const fault = { kind, service: "db", target: "w1", tasks };
      const trial = buildTrial("x.....", { fault, tasks, ...more });
      expect(decideOutcome(trial, STRICT).cause ?? "unknown").to.include(cause);
    });
  }
});
