import { expect } from "chai";
import * as fc from "fast-check";
import { HTTP_HEAD_BYTES_MAX } from "../../limits.ts";
import { parseResponseHead, parseResponseHeadText } from "./http-head.ts";
import { formatClientResponse } from "./http-rewrite.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const parse = (text: string, checked = 0) =>
  parseResponseHead(Buffer.from(text, "latin1"), "GET", checked);

describe("a malformed response head", () => {
  const repaired = [
    ["equal lengths", `${OK}Content-Length: 2\r\ncontent-length:2\r\n\r\n`, "Content-Length: 2"],
    ["LF line ends", "HTTP/1.1 200 OK\nA: b\nContent-Length: 2\n\n", "A: b\r\nContent-Length: 2"],
    ["mixed line ends", `${OK}A: b\n\r\n`, "A: b"],
    ["folded lines", `${OK}A: b;\r\n c\r\n\td\r\n\r\n`, "A: b; c d"],
    ["a space before a colon", `${OK}A \t: b : c\r\n\r\n`, "A: b : c"],
  ] as const;
  for (const [name, text, fields] of repaired) {
    it(`is repaired if it has ${name}, and closes the task's connection`, () => {
      const result = parse(`${text}ok\r\n\r\n`);
      if (result.kind !== "head") return expect.fail(JSON.stringify(result));
      expect(result.length).to.equal(text.length);
      expect(result.head.fields.forwarded).to.equal(`${fields}\r\n`);
      expect(result.head.fields.connection).to.include("close");
    });
  }

  const refused = {
    "different lengths": "Content-Length: 2\nContent-Length: 02",
    "a list of lengths": "Content-Length: 2, 2",
    "a length and chunks": "Content-Length: 2\nTransfer-Encoding: chunked",
    "chunks twice": "Transfer-Encoding: chunked\nTransfer-Encoding: chunked",
    "a space before the colon of a length": "Content-Length : 2",
    "a space before the colon of an encoding": "Transfer-Encoding\t: chunked",
    "a folded length": "Content-Length:\r\n 2",
    "a length in a folded line": "A: b\r\n Content-Length: 2",
    "a folded name": "Content-Length\r\n : 2",
    "a folded first field": " A: b",
    "a space in a name": "A b: c",
    "a lone CR": "A: b\rContent-Length: 2",
    "too many lines": `A: b${"\n c".repeat(3000)}`,
    "too many bytes": `A: b\nC: ${"d".repeat(HTTP_HEAD_BYTES_MAX)}`,
  };
  for (const [name, fields] of Object.entries(refused)) {
    it(`is refused if it has ${name}`, () => {
      expect(parse(`${OK}${fields}\r\n\r\n`).kind).to.equal("bad");
    });
  }

  const pieces = ["A: b", "Content-Length", "Transfer-Encoding", ": 2", ": chunked", " ", "\r"];
  const line = fc.array(fc.constantFrom(...pieces), { minLength: 1, maxLength: 3 });
  const common = fc.constantFrom(["A: b"], [" c"], ["Content-Length: 2"], ["A : b"]);
  const heads = fc
    .array(fc.tuple(fc.oneof(line, common, common), fc.constantFrom("\n", "\r\n")), {
      maxLength: 5,
    })
    .map((lines) => `${OK}${lines.map(([parts, end]) => parts.join("") + end).join("")}\n`);

  it("reaches the client in strict form, with the length that the ingress uses", () => {
    const property = fc.property(heads, (text) => {
      const result = parse(text);
      if (result.kind !== "head") return;
      const sent = formatClientResponse(result.head, { close: false, cookie: undefined });
      const again = parseResponseHeadText(sent.slice(0, -2), "GET");
      expect(again.kind === "head" && again.head.framing).to.deep.equal(result.head.framing);
      const isStrict =
        parseResponseHeadText(text.slice(0, result.length - 2), "GET").kind === "head";
      if (!isStrict) expect(result.head.fields.connection).to.include("close");
    });
    fc.assert(property, { numRuns: 1000 });
  });

  it("gives the same result however it is split into reads", () => {
    const property = fc.property(heads, fc.integer({ min: 1, max: 5 }), (text, step) => {
      let checked = 0;
      while (parse(text.slice(0, checked + step), checked).kind === "more") checked += step;
      const [split, whole] = [parse(text.slice(0, checked + step), checked), parse(text)];
      if (whole.kind === "bad") expect(split.kind).to.equal("bad");
      else expect(split).to.deep.equal(whole);
    });
    fc.assert(property, { numRuns: 1000 });
  });
});
