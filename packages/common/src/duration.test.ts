import { expect } from "chai";
import fc from "fast-check";
import { parseDuration } from "./duration.ts";
import {
  INGRESS_DURATION_FORM,
  readStoredDuration,
  toStoredDuration,
} from "./model/duration-label.ts";

const MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const NS = { ns: 1, us: 1e3, µs: 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 36e11, d: 864e11, w: 6048e11 };

const digits = (max: number) => fc.stringMatching(new RegExp(`^[0-9]{1,${max}}$`));
const decimal = fc.oneof(
  digits(6),
  fc.tuple(digits(4), digits(12)).map((parts) => parts.join(".")),
);

/** Texts of a syntax of 0.2.0, with the value that its parser computed. */
function released(amount: fc.Arbitrary<string>, units: Record<string, number>, maxLength: number) {
  const part = fc.tuple(amount, fc.constantFrom(...Object.entries(units)));
  return fc.array(part, { minLength: 1, maxLength }).map((parts) => ({
    text: parts.map(([number, [unit]]) => number + unit).join(""),
    value: Math.round(parts.reduce((sum, [number, [, size]]) => sum + Number(number) * size, 0)),
  }));
}

function check<T>(values: fc.Arbitrary<T>, test: (value: T) => void): void {
  fc.assert(fc.property(values, test), { numRuns: 500 });
}

describe("durations", () => {
  const rows: readonly (readonly [string, number | undefined])[] = [
    ["10s", 10e9],
    ["1m30s", 90e9],
    ["500ms", 5e8],
    ["1.5h", 5400e9],
    [".5s", 5e8],
    ["1.s", 1e9],
    ["2us", 2000],
    ["2\u03bcs", 2000],
    ["0", 0],
    ["1d", 86_400e9],
    ...[
      "",
      "10",
      "s",
      ".s",
      "-1s",
      "1y",
      "1 s",
      "1s ",
      "1s2",
      "1.2.3s",
      "1e3s",
      "1constructor",
    ].map((text) => [text, undefined] as const),
    ["9999999h", undefined],
  ];
  for (const [text, expected] of rows) {
    it(`reads "${text}" as ${expected}`, () =>
      expect(parseDuration(text, "ns")).to.equal(expected));
  }

  it("gives flags the values that they had in 0.2.0", () => {
    check(released(decimal, MS, 4), ({ text, value }) => {
      expect(parseDuration(text, "ms")).to.equal(value);
    });
  });

  it("gives Compose files the values that they had in 0.2.0", () => {
    check(released(decimal, NS, 3), ({ text, value }) => {
      expect(parseDuration(text, "ns")).to.equal(Number.isSafeInteger(value) ? value : undefined);
    });
  });

  it("gives labels the values that they had in 0.2.0, and stores them unchanged", () => {
    check(released(digits(9), MS, 1), ({ text, value }) => {
      expect([readStoredDuration(text), toStoredDuration(text)]).to.deep.equal([value, text]);
    });
    check(released(digits(6), { ms: 1, s: 1000, m: 60_000 }, 1), ({ text, value }) => {
      expect(readStoredDuration(text, INGRESS_DURATION_FORM)).to.equal(value);
      expect(toStoredDuration(text, INGRESS_DURATION_FORM)).to.equal(text);
    });
  });

  it("stores any duration in a form that 0.2.0 reads, at most 0.1% longer", () => {
    check(released(digits(1), NS, 4), ({ text }) => {
      const ms = parseDuration(text, "ms") ?? Number.NaN;
      for (const form of [/^\d{1,9}(ms|s|m|h)$/, /^\d{1,6}(ms|s|m)$/]) {
        expect(readStoredDuration(toStoredDuration(text, form), form)).to.be.within(ms, ms * 1.001);
      }
    });
  });

  it("reads no stored label that 0.2.0 rejects", () => {
    for (const text of ["1h30m", "1d", "1.5s", "0", "1000000000ms"])
      expect(readStoredDuration(text), text).to.equal(undefined);
    for (const text of ["1h", "1000000ms"])
      expect(readStoredDuration(text, INGRESS_DURATION_FORM), text).to.equal(undefined);
  });

  it("returns a whole number or nothing for any text", () => {
    check(fc.oneof(fc.string(), fc.stringMatching(/^[0-9.smhdn-]{0,12}$/)), (text) => {
      const ms = parseDuration(text, "ms") ?? 0;
      expect(Number.isSafeInteger(ms) && ms >= 0).to.equal(true);
    });
  });
});
