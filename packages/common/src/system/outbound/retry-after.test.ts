import { expect } from "chai";
import fc from "fast-check";
import { parseRetryAfter, RETRY_AFTER_MS_MAX } from "./retry-after.ts";

const NOW = Date.UTC(2026, 2, 1, 12);
const parse = (value?: string, date?: string) =>
  parseRetryAfter({ "retry-after": value, date }, NOW);

describe("Retry-After", () => {
  it("holds seconds, or a date in any of three forms", () => {
    expect([parse("30"), parse("0"), parse("1.5")]).to.deep.equal([30_000, 0, 1500]);
    expect(parse("Sun, 01 Mar 2026 12:00:30 GMT")).to.equal(30_000);
    expect(parse("Sunday, 01-Mar-26 12:00:30 GMT")).to.equal(30_000);
    expect(parse("Sun Mar  1 12:00:30 2026")).to.equal(30_000);
    expect(parse("Sun, 01 Mar 2026 11:00:00 GMT")).to.equal(0);
  });

  it("is measured by the server's clock", () => {
    const date = "Sun, 01 Mar 2026 09:00:00 GMT";
    expect(parse("Sun, 01 Mar 2026 09:00:30 GMT", date)).to.equal(30_000);
  });

  it("is ignored if it is neither", () => {
    for (const value of [undefined, "", "-1", "soon", "1 2", "1e3"]) {
      expect(parse(value), value).to.equal(undefined);
    }
  });

  it("is bounded", () => {
    expect(parse("9".repeat(400))).to.equal(RETRY_AFTER_MS_MAX);
    const dates = fc.date().map((date) => date.toUTCString());
    const value = fc.oneof(fc.string(), fc.bigInt().map(String), dates);
    const property = fc.property(value, value, (header, date) => {
      expect(parse(header, date) ?? 0).to.be.within(0, RETRY_AFTER_MS_MAX);
    });
    fc.assert(property);
  });
});
