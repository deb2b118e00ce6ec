import type { CompressionMode } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import {
  chooseCompressionMode,
  isSharedAsset,
  planCompression,
  restoreEntityTags,
} from "./compression.ts";
import { parseRequestHeadText, parseResponseHeadText, type RequestHead } from "./http-head.ts";

const GZIP = "Accept-Encoding: gzip";
const SCRIPT = "Content-Type: text/javascript; charset=utf-8";
const VARY = { Vary: "Accept-Encoding" };
const REMOVED = { "Content-Length": "", "Accept-Ranges": "" };
const HEAD_ENCODED = { ...VARY, ...REMOVED, "Content-Encoding": "gzip" };
const ENCODED = { ...HEAD_ENCODED, "Transfer-Encoding": "chunked" };

function toRequest(fields: readonly string[], line = "GET / HTTP/1.1"): RequestHead {
  const parsed = parseRequestHeadText([line, "Host: a", ...fields, ""].join("\r\n"));
  return parsed.kind === "head" ? parsed.head : expect.fail(line);
}

interface Exchange {
  readonly mode?: CompressionMode;
  readonly line?: string;
  readonly asked?: readonly string[];
  readonly status?: number;
  readonly isBusy?: boolean;
}

/** The changes to a response with these fields. */
function plan(fields: readonly string[], exchange: Exchange = {}) {
  const { mode = "assets", line, asked = [GZIP], status = 200, isBusy = false } = exchange;
  const request = toRequest(asked, line);
  const text = [`HTTP/1.1 ${status} X`, ...fields, ""].join("\r\n");
  const parsed = parseResponseHeadText(text, request.method);
  if (parsed.kind !== "head") return expect.fail(text);
  const planned = planCompression(mode, request, parsed.head, () => !isBusy);
  if (planned === undefined) return undefined;

  const changes = Object.fromEntries(planned.changes.map(({ name, value }) => [name, value]));
  expect(planned.encodesBody).to.equal("Transfer-Encoding" in changes);
  return changes;
}

describe("compression of responses", () => {
  it("keeps the blocks only of assets that have a length and are for everyone", () => {
    const isShared = (...fields: string[]) => {
      const parsed = parseResponseHeadText(["HTTP/1.1 200 X", ...fields, ""].join("\r\n"), "GET");
      return parsed.kind === "head" && isSharedAsset(parsed.head);
    };
    const [css, length] = ["Content-Type: text/css", "Content-Length: 900"];
    expect(isShared(css, length)).to.equal(true);
    expect(isShared(css, "Transfer-Encoding: chunked")).to.equal(false);
    expect(isShared(css, length, "Cache-Control: private")).to.equal(false);
    expect(isShared("Content-Type: application/json", length)).to.equal(false);
  });

  it("is on for the assets of a domain, unless the label says otherwise", () => {
    const domain = { thumbprint: undefined };
    expect(chooseCompressionMode({ options: {}, domain })).to.equal("assets");
    expect(chooseCompressionMode({ options: {} })).to.equal("off");
    expect(chooseCompressionMode({ options: { compress: "off" }, domain })).to.equal("off");
    expect(chooseCompressionMode({ options: { compress: "all" } })).to.equal("all");
  });

  it("covers the types of its mode", () => {
    const assets = ["application/javascript", "TEXT/CSS ;a=b", "image/svg+xml"];
    const text = ["text/html", "text/plain", "application/json", "application/ld+json", "font/ttf"];
    const never = ["text/event-stream", "application/grpc-web+json", "image/png", "font/woff2", ""];
    const covered = (mode: CompressionMode) =>
      [...assets, ...text, ...never].filter((type) => plan([`Content-Type: ${type}`], { mode }));
    expect(covered("assets")).to.deep.equal(assets);
    expect(covered("all")).to.deep.equal([...assets, ...text]);
  });

  it("covers personal responses only with `all`", () => {
    const controls = ["max-age=1, Private", 'private="x"', "no-store"];
    for (const field of ["Set-Cookie: a=b", ...controls.map((it) => `Cache-Control: ${it}`)]) {
      expect(plan([SCRIPT, field]), field).to.equal(undefined);
      expect(plan([SCRIPT, field], { mode: "all" }), field).to.deep.equal(ENCODED);
    }
  });

  it("never touches a response that must keep its bytes, or has few", () => {
    const fields = [
      "Content-Encoding: br",
      "Cache-Control: public, no-transform",
      "Trailer: Server-Timing",
      "Content-Digest: sha-256=:a:",
      "Content-MD5: a",
      "Content-Length: 511",
      "Content-Length: 0",
    ];
    expect(fields.filter((field) => plan([SCRIPT, field], { mode: "all" }))).to.deep.equal([]);
    expect(plan([SCRIPT], { status: 204 })).to.equal(undefined);
    expect(plan([SCRIPT, "Content-Length: 512"])).to.deep.equal(ENCODED);
  });

  it("only adds Vary if this request gets plain bytes (Z1)", () => {
    const exchanges: readonly Exchange[] = [
      { asked: [] },
      { asked: [GZIP, "Cache-Control: no-transform"] },
      { asked: [GZIP, "Range: bytes=0-"] },
      { line: "GET / HTTP/1.0" },
      { status: 206 },
      { isBusy: true },
    ];
    for (const it of exchanges) expect(plan([SCRIPT, 'ETag: "a"'], it)).to.deep.equal(VARY);
    expect(plan([SCRIPT, "Content-Length: 1"], { status: 206 })).to.deep.equal(VARY);
    expect(plan([SCRIPT, "Content-Range: bytes */9"], { status: 416 })).to.deep.equal(VARY);
  });

  it("keeps the task's Vary", () => {
    const vary = (...fields: string[]) => plan([SCRIPT, ...fields], { asked: [] });
    expect(vary("Vary: Origin", "vary: Cookie")).to.deep.equal({
      Vary: "Origin, Cookie, Accept-Encoding",
    });
    expect(vary("Vary: Origin,accept-encoding")).to.deep.equal({});
    expect(vary("Vary: *")).to.deep.equal({});
  });

  it("gives HEAD the headers of GET", () => {
    const line = "HEAD / HTTP/1.1";
    expect(plan([SCRIPT, "Content-Length: 600"], { line })).to.deep.equal(HEAD_ENCODED);
    expect(plan([SCRIPT, "Content-Length: 6"], { line })).to.equal(undefined);
  });

  it("changes a strong ETag, and keeps a weak one (Z2)", () => {
    expect(plan([SCRIPT, 'ETag: "a"'])).to.deep.equal({ ...ENCODED, ETag: '"a-skein-gzip"' });
    expect(plan([SCRIPT, "ETag: a"])).to.deep.equal({ ...ENCODED, ETag: "a-skein-gzip" });
    expect(plan([SCRIPT, 'ETag: W/"a"'])).to.deep.equal(ENCODED);
  });

  it("gives a 304 the tag of the client's copy, and Vary", () => {
    const line = "GET /app.js?v=1 HTTP/1.1";
    const revalidate = (tags: string, ...fields: string[]) =>
      plan(['ETag: "a"', ...fields], {
        line,
        status: 304,
        asked: [GZIP, `If-None-Match: ${tags}`],
      });
    const marked = { ...VARY, ...REMOVED, ETag: '"a-skein-gzip"' };
    expect(revalidate('"b", "a-skein-gzip"')).to.deep.equal(marked);
    expect(revalidate('W/"a-skein-gzip"')).to.deep.equal(marked);
    expect(revalidate('"a", "b-skein-gzip"')).to.deep.equal(VARY);
    expect(revalidate('"a"', "Content-Type: image/png")).to.equal(undefined);
  });

  it("does not replace the cached Vary of a page that it never compresses", () => {
    expect(plan([], { status: 304 })).to.equal(undefined);
    expect(plan([], { status: 304, mode: "all" })).to.deep.equal(VARY);
    expect(plan(["Vary: Origin"], { status: 304 })).to.deep.equal({
      Vary: "Origin, Accept-Encoding",
    });
  });

  it("gives a task its own tags, but none for a range or for a copy that is of no use (Z3)", () => {
    const restore = (fields: string[], line?: string) =>
      restoreEntityTags(toRequest(fields, line)).fields.forwarded.split("\r\n").at(-2);
    expect(restore([GZIP, 'If-None-Match: "a-skein-gzip", W/"b-skein-gzip","c-gzip"'])).to.equal(
      'If-None-Match: "a", W/"b","c-gzip"',
    );
    expect(restore(['if-match: "a-skein-gzip"'], "PUT / HTTP/1.1")).to.equal('if-match: "a"');
    expect(restore(["If-None-Match: a-skein-gzip"], "PUT / HTTP/1.1")).to.equal("If-None-Match: a");
    for (const name of ["If-Range", "X-If-Match"]) {
      expect(restore([GZIP, `${name}: "a-skein-gzip"`])).to.equal(`${name}: "a-skein-gzip"`);
    }
    expect(restore(['If-None-Match: "a-skein-gzip"'])).to.equal('If-None-Match: "a-skein-gzip"');
  });
});
