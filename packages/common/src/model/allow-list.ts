/** Parses the label `skein.lb.allow`: `ADDRESSES`, or `PATHS=ADDRESSES`. */
import { formatIpAddress, type IpRange, parseIpAddress, parseIpRange } from "../ip-ranges.ts";
import { fail, ok, type Result } from "../result.ts";
import { ALLOWED_ADDRESSES_MAX } from "./limits.ts";
import { parsePasswordPaths } from "./password-paths.ts";

export interface AllowList {
  /** Addresses and CIDR prefixes. */
  readonly addresses: string[];
  /** The path prefixes that the list is for. Absent if it is for the whole service. */
  readonly paths?: string[];
}

const FORMS = 'Write "203.0.113.7,10.0.0.0/8", or for some paths "/admin,/metrics=10.0.0.0/8"';
/** The bits before the IPv4 address in `::ffff:192.0.2.7`. */
const MAPPED_BITS = 96;

export function parseAllowList(text: string): Result<AllowList, string> {
  const [first = "", second, third] = text.split("=", 3);
  if (third !== undefined) return fail(`all paths share one list of addresses. ${FORMS}`);
  const addresses = parseAddresses(second ?? first);
  if (!addresses.ok) return addresses;
  if (second === undefined) return ok({ addresses: addresses.value });

  const paths = parsePasswordPaths(first);
  if (!paths.ok) return fail(`before "=", ${paths.error}`);
  return ok({ addresses: addresses.value, paths: paths.value });
}

/** The entries are those of an `AllowList`. */
export function toIpRanges(addresses: readonly string[]): readonly IpRange[] {
  return addresses.flatMap((entry) => parseIpRange(entry) ?? []);
}

function parseAddresses(text: string): Result<string[], string> {
  const entries = text.split(/[\s,]+/, ALLOWED_ADDRESSES_MAX + 2).filter((entry) => entry !== "");
  if (entries.length === 0) {
    return fail(`it lists no address. ${FORMS}. To admit everyone, remove the label`);
  }
  if (entries.length > ALLOWED_ADDRESSES_MAX) {
    return fail(`it lists more than ${ALLOWED_ADDRESSES_MAX} addresses. Join them into prefixes`);
  }

  const addresses: string[] = [];
  for (const entry of entries) {
    const parsed = parseEntry(entry);
    if (!parsed.ok) return fail(`${JSON.stringify(entry.slice(0, 60))} ${parsed.error}`);
    addresses.push(parsed.value);
  }
  return ok(addresses);
}

/** Returns the standard spelling, in which an IPv4-mapped address is IPv4. */
function parseEntry(entry: string): Result<string, string> {
  const invalid = fail(`is not an IP address or a CIDR prefix. ${FORMS}`);
  const [, host = "", length] = /^([\da-f:.]{2,45})(?:\/(\d{1,3}))?$/i.exec(entry) ?? [];
  const address = parseIpAddress(host);
  if (address === undefined) return invalid;
  const spelled = formatIpAddress(address);
  if (length === undefined) return ok(spelled);

  const isMapped = typeof address === "number" && host.includes(":");
  const bits = Number(length) - (isMapped ? MAPPED_BITS : 0);
  const range = parseIpRange(`${spelled}/${bits}`);
  if (range === undefined) return invalid;
  if (range.first === address) return ok(`${spelled}/${bits}`);
  // A slip such as /2 for /32 would admit a quarter of all addresses.
  const whole = `${formatIpAddress(range.first)}/${bits}`;
  return fail(`is not the start of its prefix. Write ${spelled} for one address, or ${whole}`);
}
