/**
 * Reads a PROXY header of version 1 or 2 (HAProxy's proxy-protocol.txt, sections 2.1 and 2.2). The
 * result does not depend on how the bytes were split into reads.
 */
import { formatIpAddress, parseIpAddress, unmapIpAddress } from "@skein/common/ip-ranges";
import { PROXY_HEADER_BYTES_MAX } from "./http/limits.ts";
import { PROXY_SIGNATURE, type ProxyHeader } from "./proxy-header.ts";

export type ProxyHeaderResult =
  | { readonly kind: "more" }
  | { readonly kind: "bad"; readonly reason: string }
  | { readonly kind: "header"; readonly header: ProxyHeader; readonly length: number };

const MORE = { kind: "more" } as const;
const MALFORMED = { kind: "bad", reason: "the PROXY header is malformed" } as const;
const TEXT_PREFIX = [...Buffer.from("PROXY ")];
const TEXT_BYTES_MAX = 107;
const TEXT_LINE = /^PROXY (?:UNKNOWN(?: .*)?|TCP([46]) (\S+) (\S+) (\d{1,5}) (\d{1,5}))$/;
const FIXED_BYTES = 16;
/** The size of one address, for TCP over IPv4 and over IPv6. */
const ADDRESS_BYTES: ReadonlyMap<number, number> = new Map([
  [0x11, 4],
  [0x21, 16],
]);
const TLV_SSL = 0x20;

export function parseProxyHeader(bytes: Buffer): ProxyHeaderResult {
  const begins = (prefix: readonly number[]): boolean =>
    prefix.every((byte, at) => at >= bytes.length || bytes[at] === byte);
  if (begins(PROXY_SIGNATURE)) return parseBinary(bytes);
  if (begins(TEXT_PREFIX)) return parseText(bytes);
  return { kind: "bad", reason: "the connection does not begin with a PROXY header" };
}

function parseText(bytes: Buffer): ProxyHeaderResult {
  const text = bytes.toString("latin1", 0, TEXT_BYTES_MAX);
  const end = text.indexOf("\r\n");
  if (end < 0) return text.length < TEXT_BYTES_MAX ? MORE : MALFORMED;
  const line = TEXT_LINE.exec(text.slice(0, end));
  if (line === null) return MALFORMED;
  const [, family, from = "", to = "", ...ports] = line;
  const length = end + 2;
  if (family === undefined) return { kind: "header", header: { isTls: false }, length };
  const address = parseIpAddress(from);
  if (address === undefined || parseIpAddress(to) === undefined) return MALFORMED;
  if (ports.some((port) => Number(port) > 65_535)) return MALFORMED;
  const client = { address: formatIpAddress(address), port: Number(ports[0]) };
  return { kind: "header", header: { client, isTls: false }, length };
}

function parseBinary(bytes: Buffer): ProxyHeaderResult {
  if (bytes.length < FIXED_BYTES) return MORE;
  const [command, family] = [bytes.readUInt8(12), bytes.readUInt8(13)];
  const length = FIXED_BYTES + bytes.readUInt16BE(14);
  const isLocal = command === 0x20;
  if (!isLocal && (command !== 0x21 || family >> 4 > 3 || (family & 15) > 2)) return MALFORMED;
  if (length > PROXY_HEADER_BYTES_MAX) {
    return { kind: "bad", reason: `the PROXY header exceeds ${PROXY_HEADER_BYTES_MAX} bytes` };
  }
  if (bytes.length < length) return MORE;
  const size = isLocal ? undefined : ADDRESS_BYTES.get(family);
  if (size === undefined) return { kind: "header", header: { isTls: false }, length };
  const body = bytes.subarray(FIXED_BYTES, length);
  if (body.length < 2 * size + 4) return MALFORMED;
  const address =
    size === 4
      ? body.readUInt32BE(0)
      : unmapIpAddress(BigInt(`0x${body.toString("hex", 0, size)}`));
  const client = { address: formatIpAddress(address), port: body.readUInt16BE(2 * size) };
  return { kind: "header", header: { client, isTls: hasTls(body.subarray(2 * size + 4)) }, length };
}

/** Every other extension (TLV) is skipped, also the checksum. */
function hasTls(extensions: Buffer): boolean {
  for (let at = 0; at + 3 < extensions.length; at += 3 + extensions.readUInt16BE(at + 1)) {
    if (extensions[at] !== TLV_SSL || extensions.readUInt16BE(at + 1) === 0) continue;
    return (extensions.readUInt8(at + 3) & 1) === 1;
  }
  return false;
}
