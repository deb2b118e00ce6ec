import { expect } from "chai";
import { PortHint } from "./port-hint.ts";

describe("the hint for a port that stays closed", () => {
  it("is printed once, after five seconds out of rotation without a break", () => {
    const hint = new PortHint("web", "Listen on $PORT.");
    const seconds = Array.from({ length: 20 }, (_, second) => second);
    const printed = seconds.filter((at) => hint.check(at * 1000, at !== 3).length > 0);
    expect(printed).to.deep.equal([9]);
  });

  it("blames no app that is only starting", () => {
    const hint = new PortHint("web", "");
    hint.check(0, true);
    expect(hint.check(5000, true)[0]).to.match(/^Waiting for web to start and open its port\./);
  });
});
