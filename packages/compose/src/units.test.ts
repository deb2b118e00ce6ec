import { parseNanoCpus, parseSize } from "@skein/common/units";
import { expect } from "chai";
import { splitShellWords } from "./shell-words.ts";

describe("compose units", () => {
  const sizes: readonly (readonly [string, number | undefined])[] = [
    ["512", 512],
    ["50M", 50 * 1024 ** 2],
    ["1.5g", 1.5 * 1024 ** 3],
    ["64MiB", 64 * 1024 ** 2],
    ["10kb", 10_240],
    ["5b", 5],
    ["x", undefined],
    ["-1", undefined],
    [".5g", 512 * 1024 ** 2],
    ["1e9g", undefined],
  ];
  for (const [text, expected] of sizes) {
    it(`size ${text}`, () => expect(parseSize(text)).to.equal(expected));
  }

  it("counts CPUs in billionths", () => {
    expect(parseNanoCpus("0.5")).to.equal(500_000_000);
    expect(parseNanoCpus("2")).to.equal(2_000_000_000);
    expect(parseNanoCpus(".5")).to.equal(500_000_000);
    expect(parseNanoCpus("half")).to.equal(undefined);
  });

  const lines: readonly (readonly [string, readonly string[] | undefined])[] = [
    ["node server.js", ["node", "server.js"]],
    ["  a   'b c' \"d e\"f ", ["a", "b c", "d ef"]],
    ["echo '' \"\"", ["echo", "", ""]],
    ['a\\ b \'\\n\' "\\n \\""', ["a b", "\\n", '\\n "']],
    ["'open", undefined],
    ["", []],
  ];
  for (const [line, words] of lines) {
    it(`words of ${JSON.stringify(line)}`, () => {
      const split = splitShellWords(line);
      expect(split.ok ? split.value : undefined).to.deep.equal(words);
    });
  }
});
