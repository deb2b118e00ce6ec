import { expect } from "chai";
import * as fc from "fast-check";
import { HTTP_FIELDS_MAX, HTTP_HEAD_BYTES_MAX } from "../../limits.ts";
import {
  HTTP_DETECT_BYTES_MAX,
  looksLikeHttp,
  parseRequestHead,
  parseResponseHead,
} from "./http-head.ts";

const request = (text: string) => parseRequestHead(Buffer.from(text, "latin1"));
const response = (text: string, method = "GET") =>
  parseResponseHead(Buffer.from(text, "latin1"), method);

describe("HTTP heads", () => {
  it("reads a request", () => {
    const text =
      "GET /a?b HTTP/1.1\r\nHost: x:80\r\nConnection: Keep-Alive, X-Hop\r\nA:  b \r\n\r\n";
    const result = request(`${text}rest`);
    expect(result.kind === "head" && result.length).to.equal(text.length);
    expect(result.kind === "head" && result.head).to.deep.include({
      method: "GET",
      target: "/a?b",
      host: "x:80",
      minor: 1,
      framing: { kind: "none" },
    });
    const fields = result.kind === "head" ? result.head.fields : undefined;
    expect(fields?.connection).to.deep.equal(["keep-alive", "x-hop"]);
    expect(fields?.list[2]).to.deep.equal({
      name: "A",
      lower: "a",
      value: "b",
    });
  });

  it("wants more until the head is whole", () => {
    const text = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
    for (let at = 0; at < text.length; at += 1) {
      expect(request(text.slice(0, at)).kind, `${at}`).to.equal("more");
    }
    expect(request(text).kind).to.equal("head");
  });

  it("takes a URL's host for the host, and its path for the target", () => {
    for (const [rest, target] of Object.entries({ "/p?q": "/p?q", "?q=1": "/?q=1", "": "/" })) {
      const result = request(`GET http://b.example${rest} HTTP/1.1\r\nHost: a\r\n\r\n`);
      const head = result.kind === "head" ? result.head : undefined;
      expect(head).to.deep.include({ target, host: "b.example" });
    }
  });

  const bad: readonly (readonly [string, string, number])[] = [
    ["no host", "GET / HTTP/1.1\r\n\r\n", 400],
    ["two hosts", "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400],
    ["a host with a path", "GET / HTTP/1.1\r\nHost: a/b\r\n\r\n", 400],
    ["a signed length", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: +1\r\n\r\n", 400],
    ["a list of lengths", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1, 1\r\n\r\n", 400],
    ["a hexadecimal length", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0x1\r\n\r\n", 400],
    ["an empty length", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length:\r\n\r\n", 400],
    ["chunks in 1.0", "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 400],
    [
      "gzip, chunked",
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n",
      400,
    ],
    ["two spaces", "GET  / HTTP/1.1\r\nHost: a\r\n\r\n", 400],
    ["a tunnel", "CONNECT a:443 HTTP/1.1\r\nHost: a\r\n\r\n", 400],
    ["a tunnel at a path", "CONNECT /a HTTP/1.1\r\nHost: a\r\n\r\n", 400],
    ["a fragment of a field", "GET / HTTP/1.1\r\nHost: a\r\nX\r\n\r\n", 400],
    ["a carriage return", "GET / HTTP/1.1\r\nHost: a\rb\r\n\r\n", 400],
    ["a long target", `GET /${"x".repeat(HTTP_HEAD_BYTES_MAX)} HTTP/1.1\r\nHost: a\r\n\r\n`, 414],
    ["many fields", `GET / HTTP/1.1\r\nHost: a\r\n${"X: y\r\n".repeat(HTTP_FIELDS_MAX)}\r\n`, 431],
    ["a long field", `GET / HTTP/1.1\r\nHost: a\r\nX: ${"y".repeat(HTTP_HEAD_BYTES_MAX)}`, 431],
    [
      "many options",
      `GET / HTTP/1.1\r\nHost: a\r\nConnection: ${",".repeat(500_000)}\r\n\r\n`,
      431,
    ],
    ["a mebibyte of fields", `GET / HTTP/1.1\r\n${"a:\r\n".repeat(260_000)}\r\n`, 431],
    ["HTTP/0.9", "GET / HTTP/0.9\r\n\r\n", 505],
  ];
  for (const [name, text, status] of bad) {
    it(`refuses ${name}`, () => {
      expect(request(text)).to.deep.include({ kind: "bad", status });
    });
  }

  it("knows where an answer's body ends", () => {
    const framing = (text: string, method = "GET") => {
      const result = response(text, method);
      return result.kind === "head" ? result.head.framing : result;
    };
    const ok = "HTTP/1.1 200 OK\r\n";
    expect(framing(`${ok}Content-Length: 5\r\n\r\n`)).to.deep.equal({ kind: "length", bytes: 5 });
    expect(framing(`${ok}Content-Length: 5\r\n\r\n`, "HEAD")).to.deep.equal({ kind: "none" });
    expect(framing("HTTP/1.1 304 x\r\nContent-Length: 5\r\n\r\n").kind).to.equal("none");
    expect(framing(`${ok}Transfer-Encoding: chunked\r\n\r\n`).kind).to.equal("chunked");
    expect(framing("HTTP/1.0 200 OK\r\n\r\n").kind).to.equal("until-close");
    expect(framing(`${ok}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`).kind).to.equal("bad");
    expect(framing("HTTP/2 200\r\n\r\n").kind).to.equal("bad");
  });

  it("reads a long target in raw UTF-8, with large cookies and many fields", () => {
    const target = Buffer.from(`/café/à?q=${"x".repeat(100_000)}`).toString("latin1");
    const fields = `Host: a\r\nCookie: ${"c".repeat(800_000)}\r\n${"X: y\r\n".repeat(900)}`;
    const result = request(`GET ${target} HTTP/1.1\r\n${fields}\r\n`);
    expect(result.kind === "head" && result.head.target === target).to.equal(true);
  });

  it("gives the same result when it skips the bytes that it has checked", () => {
    const piece = fc.constantFrom("X: y", "\r\n", "\r\n", "\r", "\n", "\0");
    const property = fc.property(
      fc.array(piece),
      fc.integer({ min: 1, max: 5 }),
      (pieces, step) => {
        const bytes = Buffer.from(`GET / HTTP/1.0\r\n${pieces.join("")}\r\n\r\n`);
        for (let checked = 0; ; checked += step) {
          const part = bytes.subarray(0, checked + step);
          const result = parseRequestHead(part, checked);
          expect(result).to.deep.equal(parseRequestHead(part));
          if (result.kind !== "more") return;
        }
      },
    );
    fc.assert(property, { numRuns: 500 });
  });

  it("never throws", () => {
    const text = fc.stringMatching(/^[GET /HTP1.\r\n:aHost]{0,60}$/);
    fc.assert(fc.property(text, (all) => void [request(all), response(all)]));
    fc.assert(fc.property(fc.uint8Array(), (all) => void parseRequestHead(Buffer.from(all))));
  });

  describe("tells whether a client speaks HTTP", () => {
    const detect = (text: string) => looksLikeHttp(Buffer.from(text, "latin1"));
    const requests = [
      "GET / HTTP/1.1\r\n",
      "GET /a b HTTP/1.0\nHost: a\n",
      "OPTIONS * HTTP/1.1\r\n",
      "POST http://x/ HTTP/1.1\r\nHost: x\r\n",
      "VERSION-CONTROL /\xe9 HTTP/1.1\r\n",
    ];
    for (const text of requests) {
      it(`by a whole line: ${JSON.stringify(text)}`, () => {
        const end = text.indexOf("\n");
        for (let at = 0; at <= end; at += 1) expect(detect(text.slice(0, at))).to.equal(undefined);
        expect(detect(text.slice(0, end + 1))).to.equal(true);
        expect(detect(text)).to.equal(true);
      });
    }

    const others = {
      Redis: ["ECHO hello\r\n", "SET /a 1\r\n", "GET /a\r\n", "*1\r\n$4\r\nPING\r\n"],
      IRC: ["NICK harry\r\n", "USER henry 0 * :I like HTTP/1.1\r\n"],
      RTSP: ["OPTIONS * RTSP/1.0\r\n", "DESCRIBE rtsp://x/ RTSP/1.0\r\n"],
      SMTP: ["EHLO me\r\n", "HELP\r\n"],
      "HTTP/2": ["PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"],
      TLS: ["\x16\x03\x01"],
      "an HTTP proxy's client": ["CONNECT x:443 HTTP/1.1\r\n"],
    };
    for (const [name, texts] of Object.entries(others)) {
      it(`and leaves ${name} alone`, () => {
        for (const text of texts) expect(detect(text), text).to.equal(false);
      });
    }

    it("and treats an endless target as a request", () => {
      expect(detect(`GET /${"x".repeat(HTTP_DETECT_BYTES_MAX)}`)).to.equal(true);
    });
  });
});
