import { expect } from "chai";
import * as fc from "fast-check";
import { decodeText } from "./decode-text.ts";

const TEXT = "name: Käse\r\n# 🧀\n";
const little = Buffer.from(TEXT, "utf16le");
const big = Buffer.from(little).swap16();

describe("text files as people save them", () => {
  const read: readonly (readonly [string, Uint8Array])[] = [
    ["UTF-8", Buffer.from(TEXT)],
    ["UTF-8 with a byte order mark", Buffer.from(`\uFEFF${TEXT}`)],
    ["UTF-16, as Windows PowerShell 5 writes it", Buffer.from(`\uFEFF${TEXT}`, "utf16le")],
    ["UTF-16 without a mark", little],
    ["UTF-16 with the larger byte first", Buffer.from(`\uFEFF${TEXT}`, "utf16le").swap16()],
    ["the same without a mark", big],
  ];
  for (const [name, bytes] of read) {
    it(`reads ${name}`, () => expect(decodeText(bytes)).to.deep.equal({ ok: true, value: TEXT }));
  }

  it("treats CR as the line end in a file that has no LF", () => {
    expect(decodeText(Buffer.from("A=1\rB=2\r"))).to.deep.equal({ ok: true, value: "A=1\nB=2\n" });
    expect(decodeText(Buffer.from("A=1\r2\n"))).to.deep.equal({ ok: true, value: "A=1\r2\n" });
  });

  const refused: readonly (readonly [string, Uint8Array, RegExp])[] = [
    ["Latin-1", Buffer.from("a: 1\nb: Käse\n", "latin1"), /^is not UTF-8 in line 2 .*Latin-1/],
    ["half a character of UTF-16", Buffer.from([0xff, 0xfe, 0x61]), /^is damaged UTF-16: save it/],
    ["UTF-32", Buffer.from([0x61, 0, 0, 0, 0x62, 0, 0, 0]), /^is UTF-32: save it as UTF-8/],
  ];
  for (const [name, bytes, reason] of refused) {
    it(`refuses ${name} by name`, () => {
      const done = decodeText(bytes);
      expect(done.ok ? "" : done.error).to.match(reason);
    });
  }

  it("(property) never throws on any bytes", () => {
    fc.assert(fc.property(fc.uint8Array(), (bytes) => void decodeText(bytes)));
  });
});
