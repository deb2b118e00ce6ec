import { expect } from "chai";
import {
  type CauseEvidence,
  decideOutcome,
  findOutageCause,
  isTrafficSteady,
  type Traffic,
} from "./outcome.ts";
import type { ChaosTask, Fault } from "./plan.ts";

/** A request every 500 ms: `.` succeeds, `x` fails, `s` takes 3 s, and `?` has not ended. */
function parseTraffic(text: string): Traffic {
  const samples = [...text].map((mark, at) => ({
    startedAt: at * 500,
    ...(mark !== "?" && { endedAt: at * 500 + (mark === "s" ? 3000 : 10) }),
    ...(mark === "x" && { error: "500" }),
  }));
  return { samples, now: text.length * 500, slowMs: 1000 };
}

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
      expect(decideOutcome(traffic, isTrafficSteady(traffic, 0), 3000)).to.include({
        failed,
        outageMs,
        result,
      });
    });
  }

  it("allows any outage without a limit", () => {
    expect(decideOutcome(parseTraffic("xxxxxxxxx"), true).result).to.equal("recovered");
  });

  it("takes no earlier request as proof of a recovery", () => {
    expect(isTrafficSteady(parseTraffic("........"), 3000)).to.equal(false);
  });
});

describe("the cause of an outage", () => {
  const first = { id: "1", name: "db.1", service: "db", node: "w1" };
  const second = { ...first, id: "2", name: "db.2" };
  const stored = { ...first, volume: "data" };
  const cases: [Fault["kind"], ChaosTask[], Partial<CauseEvidence>, string][] = [
    ["kill-task", [first], { crash: "web crashed" }, "web crashed"],
    ["kill-task", [first], { isRecovered: false }, "all tasks run"],
    ["kill-task", [first], { isRecovered: false, pending: "no room" }, "no room"],
    ["cut-node", [stored], {}, "db.1 waits for w1, which has its volume data"],
    ["kill-task", [stored], {}, "db has one replica"],
    ["kill-node", [first, second], {}, "all replicas of db ran on w1"],
    ["restart", [first, second], {}, "unknown"],
    ["kill-node", [first], { tasks: [first, second] }, "unknown"],
    ["freeze-node", [stored], { tasks: [] }, "unknown"],
  ];
  for (const [kind, tasks, more, cause] of cases) {
    it(`${kind}: ${cause}`, () => {
      const fault = { kind, service: "db", target: "w1", tasks };
      expect(findOutageCause({ fault, tasks, isRecovered: true, ...more }) ?? "unknown").to.include(
        cause,
      );
    });
  }
});
