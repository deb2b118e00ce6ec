import { expect } from "chai";
import * as fc from "fast-check";
import { decodeText } from "./decode-text.ts";

const TEXT = "name: Käse\r\n# 🧀\n";

describe("text files as people save them", () => {
  const read: readonly (readonly [string, Uint8Array])[] = [
    ["UTF-8", Buffer.from(TEXT)],
    ["UTF-8 with a byte order mark", Buffer.from(`\uFEFF${TEXT}`)],
    ["UTF-16, as Windows PowerShell 5 writes it", Buffer.from(`\uFEFF${TEXT}`, "utf16le")],
    ["UTF-16 with the larger byte first", Buffer.from(`\uFEFF${TEXT}`, "utf16le").swap16()],
  ];
  for (const [name, bytes] of read) {
    it(`reads ${name}`, () => expect(decodeText(bytes)).to.deep.equal({ ok: true, value: TEXT }));
  }

  it("treats CR as the line end in a file that has no LF", () => {
    expect(decodeText(Buffer.from("A=1\rB=2\r"))).to.deep.equal({ ok: true, value: "A=1\nB=2\n" });
    expect(decodeText(Buffer.from("A=1\r2\n"))).to.deep.equal({ ok: true, value: "A=1\r2\n" });
  });

  const refused: readonly (readonly [string, Uint8Array, RegExp])[] = [
    ["Latin-1", Buffer.from("a: 1\nb: Käse\n", "latin1"), /^is not UTF-8 .*Latin-1/],
    ["half a character of UTF-16", Buffer.from([0xff, 0xfe, 0x61]), /^is damaged UTF-16: save it/],
    ["UTF-16 without a mark", Buffer.from("a: 1", "utf16le"), /^has a zero character .*UTF-16/],
    ["the same with the larger byte first", Buffer.from("a: 1", "utf16le").swap16(), /^has a zero/],
    ["the same with an umlaut", Buffer.from(TEXT, "utf16le"), /^is not UTF-8/],
    ["UTF-32", Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /^has a zero character/],
    ["a zero in UTF-8", Buffer.from("a: 1\n\0"), /^has a zero character .*binary/],
  ];
  for (const [name, bytes, reason] of refused) {
    it(`refuses ${name}, with the cause and the remedy`, () => {
      const done = decodeText(bytes);
      expect(done.ok ? "" : done.error)
        .to.match(reason)
        .and.match(/: save it as UTF-8$/);
    });
  }

  it("(property) never throws on any bytes", () => {
    fc.assert(fc.property(fc.uint8Array(), (bytes) => void decodeText(bytes)));
  });
});
