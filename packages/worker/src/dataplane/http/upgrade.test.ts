import { expect } from "chai";
import fc from "fast-check";
import { parseRequestHeadText, parseResponseHeadText, type RequestHead } from "./http-head.ts";
import { formatUpstreamRequest } from "./http-rewrite.ts";
import { findSwitchError } from "./upgrade.ts";

const HTTP = "h2c h2 h2c-14 h3 HTTP/2.0 HTTP/2 HTTP/1.1 SHTTP/1.3 TLS/1.0 TLS/1.3 TLS".split(" ");
const OTHERS = "websocket WebSocket tcp ssh2 DERP SPDY/3.1 tailscale-control-protocol".split(" ");

function offer(values: readonly string[], more = ""): RequestHead {
  const lines = values.map((value) => `Upgrade: ${value}\r\n`).join("");
  const parsed = parseRequestHeadText(
    `POST / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\n${lines}${more}`,
  );
  return parsed.kind === "head" ? parsed.head : expect.fail(lines);
}

/** The Connection and Upgrade lines that the task gets. */
function listForwarded(head: RequestHead): readonly string[] {
  const text = formatUpstreamRequest(head, { client: "192.0.2.7", proto: "http", trusted: true });
  return text.split("\r\n").filter((line) => /^(?:connection|upgrade):/i.test(line));
}

describe("an upgrade", () => {
  it("to another protocol than HTTP reaches the task as it was offered", () => {
    for (const value of [...OTHERS, "tcp, websocket"]) {
      expect(listForwarded(offer([value]))).to.eql(["Connection: Upgrade", `Upgrade: ${value}`]);
    }
  });

  it("to HTTP is dropped, in any case, list or field (U1)", () => {
    const other = fc.constantFrom(...OTHERS);
    const list = fc
      .tuple(
        fc.array(other, { maxLength: 2 }),
        fc.mixedCase(fc.constantFrom(...HTTP)),
        fc.array(other, { maxLength: 2 }),
        fc.constantFrom(",", " , ", ",,\t", " ", ";", "\r\nupgrade:"),
      )
      .map(([before, http, after, separator]) => [...before, http, ...after].join(separator));
    const property = fc.property(list, (value) => {
      expect(listForwarded(offer([value]))).to.eql([]);
    });
    fc.assert(property, { seed: 1, numRuns: 500 });
  });

  it("with a body is the last request of its connection to the task", () => {
    for (const framing of ["Content-Length: 1\r\n", "Transfer-Encoding: chunked\r\n"]) {
      expect(listForwarded(offer(["tcp"], framing))).to.include("Connection: Upgrade, close");
    }
  });

  it("is followed only if the task got an offer, and does not switch to HTTP (U1)", () => {
    const findError = (offered: readonly string[], lines: string): string | undefined => {
      const parsed = parseResponseHeadText(`HTTP/1.1 101 OK\r\n${lines}`, "GET");
      return findSwitchError(offer(offered), parsed.kind === "head" ? parsed.head : expect.fail());
    };
    expect(findError(["websocket"], "Upgrade: WebSocket\r\n")).to.equal(undefined);
    expect(findError(["tcp"], "")).to.equal(undefined);
    expect(findError([], "Upgrade: websocket\r\n")).to.include("without an offer");
    expect(findError(["h2c"], "Upgrade: h2c\r\n")).to.include("without an offer");
    expect(findError(["tcp"], "Upgrade: H2C\r\nUpgrade: tcp\r\n")).to.include("version of HTTP");
  });
});
