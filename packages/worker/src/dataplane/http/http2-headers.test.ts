import { expect } from "chai";
import fc from "fast-check";
import { parseRequestHeadText, parseResponseHeadText } from "./http-head.ts";
import { copyHeaders, translateRequest, translateResponse } from "./http2-headers.ts";

const PSEUDO = [":method", "POST", ":path", "/x", ":authority", "shop.example"];

describe("an HTTP/2 request as HTTP/1.1", () => {
  it("has one host, one cookie field and one length", () => {
    const raw = [...PSEUDO, "host", "other", "cookie", "a=1", "cookie", "b=2", "te", "trailers"];
    expect(translateRequest(raw, true)?.text).to.equal(
      "POST /x HTTP/1.1\r\nHost: shop.example\r\ncookie: a=1; b=2\r\n" +
        "Transfer-Encoding: chunked\r\nConnection: close\r\n",
    );
    expect(translateRequest([...PSEUDO, "content-length", "1"], true)?.isChunked).to.equal(false);
  });

  it("is gRPC by its content type, but gRPC-Web is not", () => {
    const types = ["application/grpc", "application/grpc+proto", "application/grpc-web"];
    const found = types.map((type) => translateRequest([...PSEUDO, "content-type", type], true));
    expect(found.map((request) => request?.isGrpc)).to.deep.equal([true, true, false]);
  });

  it("is rejected, or is one request whose framing is the stream's", () => {
    const names = ["host", "cookie", "content-length", "transfer-encoding", "connection", "a"];
    const values = ["1", "chunked", "a\r\nb: c", "a\nb", "upgrade", " ", ""];
    const field = fc.tuple(fc.constantFrom(...names), fc.constantFrom(...values));
    const property = fc.property(fc.array(field), fc.boolean(), (fields, hasBody) => {
      const request = translateRequest([...PSEUDO, ...fields.flat()], hasBody);
      const parsed = request && parseRequestHeadText(request.text);
      if (parsed?.kind !== "head") return;
      expect(parsed.head.host).to.equal("shop.example");
      expect(parsed.head.fields.connection).to.deep.equal(["close"]);
      expect(parsed.head.fields.list.map(({ lower }) => lower)).to.not.include("b");
      expect(parsed.head.framing.kind === "chunked").to.equal(request?.isChunked);
    });
    fc.assert(property, { numRuns: 500 });
  });
});

describe("a response in HTTP/2", () => {
  it("keeps fields that are named like the properties of an object", () => {
    const lines = "constructor: a\r\n__proto__: b\r\n__proto__: c\r\nContent-Length: 0\r\n";
    const parsed = parseResponseHeadText(`HTTP/1.1 204 No Content\r\n${lines}`, "GET");
    expect(parsed.kind === "head" && Object.entries(translateResponse(parsed.head))).to.deep.equal([
      [":status", "204"],
      ["constructor", "a"],
      ["__proto__", "b, c"],
    ]);
  });
});

describe("trailers between HTTP/1.1 and HTTP/2", () => {
  it("are not announced in either direction, because they are dropped", () => {
    const request = translateRequest([...PSEUDO, "trailer", "digest", "a", "1"], true);
    expect(request?.text).to.include("a: 1").and.not.include("digest");
    const lines = "Trailer: Digest\r\nA: 1\r\nTransfer-Encoding: chunked\r\n";
    const parsed = parseResponseHeadText(`HTTP/1.1 200 OK\r\n${lines}`, "GET");
    const headers = parsed.kind === "head" && translateResponse(parsed.head);
    expect(headers).to.deep.equal({ ":status": "200", a: "1" });
  });

  it("stay announced in a gRPC response, which keeps them", () => {
    expect(copyHeaders(["trailer", "grpc-status"])).to.deep.equal({ trailer: "grpc-status" });
  });
});

describe("a repeated response field in HTTP/2", () => {
  const cases = [
    ["location", ["/a", "/a"], "/a"],
    ["etag", ['"1"', '"2"'], '"1"'],
    ["content-type", ["text/plain", "text/html"], "text/html"],
    ["content-encoding", ["gzip", "gzip"], "gzip, gzip"],
    ["content-disposition", ["inline", "inline"], ["inline", "inline"]],
    ["set-cookie", ["a=1", "b=2"], ["a=1", "b=2"]],
  ] as const;
  for (const [name, values, sent] of cases) {
    it(`keeps the meaning of ${name}`, () => {
      const lines = values.map((value) => `${name}: ${value}\r\n`).join("");
      const parsed = parseResponseHeadText(`HTTP/1.1 200 OK\r\n${lines}`, "GET");
      expect(parsed.kind === "head" && translateResponse(parsed.head)[name]).to.deep.equal(sent);
    });
  }
});
