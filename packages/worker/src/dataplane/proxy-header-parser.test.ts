import { formatIpAddress, unmapIpAddress } from "@skein/common/ip-ranges";
import { expect } from "chai";
import fc from "fast-check";
import { encodeProxyHeader, PROXY_SIGNATURE } from "./proxy-header.ts";
import { parseProxyHeader } from "./proxy-header-parser.ts";

const CLIENT = { address: "192.0.2.7", port: 51_234 };
const ADDRESSES = "c00002077f000104c8221f90";

function binary(commandAndFamily: string, body: string): Buffer {
  const length = (body.length / 2).toString(16).padStart(4, "0");
  const rest = Buffer.from(`${commandAndFamily}${length}${body}`, "hex");
  return Buffer.concat([Buffer.from(PROXY_SIGNATURE), rest]);
}

function read(bytes: Buffer | string) {
  const parsed = parseProxyHeader(Buffer.from(bytes));
  return parsed.kind === "header" ? parsed.header : parsed.kind;
}

describe("an incoming PROXY header", () => {
  it("names no client for LOCAL, UNKNOWN and other protocols", () => {
    const texts = ["PROXY UNKNOWN\r\n", "PROXY UNKNOWN ::1 ::1 1 2\r\n"];
    const others = [binary("2000", ""), binary("2011", ADDRESSES), binary("2112", ADDRESSES)];
    for (const bytes of [...texts, ...others]) expect(read(bytes)).to.deep.equal({ isTls: false });
  });

  it("skips extensions, except the one that reports TLS", () => {
    const withExtensions = (hex: string) => read(binary("2111", `${ADDRESSES}040002ffff${hex}`));
    expect(withExtensions("2000050100000000")).to.deep.equal({ client: CLIENT, isTls: true });
    for (const hex of ["", "2000050000000000", "200000010000", "20"]) {
      expect(withExtensions(hex), hex).to.deep.equal({ client: CLIENT, isTls: false });
    }
  });

  it("is rejected as soon as it is malformed or too large", () => {
    const bad = [
      "G",
      "PROXY TCP4 192.0.2.7 192.0.2.1 1\r\n",
      "PROXY TCP4 192.0.2.777 192.0.2.1 1 2\r\n",
      "PROXY TCP4 192.0.2.7 192.0.2.1 65536 2\r\n",
      `PROXY UNKNOWN ${"x".repeat(100)}`,
      binary("2211", ADDRESSES),
      binary("2141", ADDRESSES),
      binary("2121", ADDRESSES),
      binary("2111", "00".repeat(5000)).subarray(0, 16),
    ];
    for (const bytes of bad) expect(read(bytes), bytes.toString()).to.equal("bad");
  });

  it("gives the same client in both versions, wherever a read ends", () => {
    const ipv6 = fc.bigInt(0n, 2n ** 128n - 1n).map((n) => formatIpAddress(unmapIpAddress(n)));
    const end = fc.record({ address: fc.oneof(fc.ipV4(), ipv6), port: fc.nat(65_535) });
    const property = fc.property(end, end, fc.uint8Array(), (client, server, rest) => {
      const family = client.address.includes(":") ? 6 : 4;
      const line = `PROXY TCP${family} ${client.address} ${client.address} ${client.port} 80\r\n`;
      for (const sent of [Buffer.from(line), Buffer.from(encodeProxyHeader(client, server))]) {
        const { length } = sent;
        for (let at = 0; at < length; at += 1) expect(read(sent.subarray(0, at))).to.equal("more");
        const expected = { kind: "header", header: { client, isTls: false }, length };
        expect(parseProxyHeader(Buffer.concat([sent, rest]))).to.deep.equal(expected);
      }
    });
    fc.assert(property);
  });

  it("ends within its bytes, whatever they are", () => {
    const start = fc.constantFrom("2111", "2121", "2131", "2000");
    const property = fc.property(start, fc.uint8Array({ maxLength: 80, size: "max" }), (a, b) => {
      const bytes = binary(a, Buffer.from(b).toString("hex"));
      expect(parseProxyHeader(bytes)).to.satisfy(
        (parsed: { kind: string; length?: number }) =>
          parsed.kind === "bad" || parsed.length === bytes.length,
      );
    });
    fc.assert(property);
  });
});
