/** Parsers of the cluster's settings in the table of labels. */
import { parseIpRange } from "../../ip-ranges.ts";
import { fail, ok, type Result } from "../../result.ts";
import { SHORT_TEXT_MAX } from "../../schema.ts";
import { LETS_ENCRYPT } from "../acme-settings.ts";

/** Each request from a proxy is compared with all entries. */
const TRUSTED_PROXIES_MAX = 500;
const PROXY_PROTOCOL_PORTS_MAX = 100;
/** Bytes of the PEM certificates that are trusted for the authority's API. */
const ACME_CA_BYTES_MAX = 16 * 1024;
/** Files that a manager keeps at most: six weeks of hourly backups. */
const BACKUP_KEEP_MAX = 1000;

const URL_SHAPE = /^https:\/\/(?:[\w.-]+|\[[\da-f:.]+\])(?::\d{1,5})?(?:\/[\x21-\x7e]*)?$/i;

export function parseAcmeDirectory(text: string): Result<string, string> {
  if (LETS_ENCRYPT.has(text) || (text.length <= SHORT_TEXT_MAX && URL_SHAPE.test(text)))
    return ok(text);
  return fail("it must be production, staging or an https:// URL");
}

export function parseAcmeCa(text: string): Result<string, string> {
  if (text.length > ACME_CA_BYTES_MAX) return fail(`it is larger than ${ACME_CA_BYTES_MAX} bytes`);
  const isPem = text.includes("-----BEGIN CERTIFICATE-----") && !text.includes("PRIVATE KEY");
  return isPem ? ok(text) : fail("it must hold certificates in PEM format, and no key");
}

export function parseBackupCount(text: string): Result<number, string> {
  const count = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= BACKUP_KEEP_MAX) return ok(count);
  return fail(`the number of backups to keep must be from 1 to ${BACKUP_KEEP_MAX}`);
}

/** Splits at commas and white space. A list from a file may have comments. */
export function splitSettingList(text: string): readonly string[] {
  const entries = text.replaceAll(/#.*/g, "").split(/[\s,]+/);
  return [...new Set(entries.filter((entry) => entry !== ""))];
}

export function parseTrustedProxies(value: string): Result<string[], string> {
  const trustedProxies = [...splitSettingList(value)];
  if (trustedProxies.length === 0 || trustedProxies.length > TRUSTED_PROXIES_MAX) {
    return fail(`expected 1 to ${TRUSTED_PROXIES_MAX} entries, got ${trustedProxies.length}`);
  }
  for (const entry of trustedProxies) {
    if (parseIpRange(entry) === undefined) {
      return fail(`${JSON.stringify(entry.slice(0, 60))} is not an IP address or a CIDR prefix`);
    }
    if (/\/0+$/.test(entry)) {
      return fail(`${entry} would let every client forge its address: list only your proxies`);
    }
  }
  return ok(trustedProxies);
}

export function parseProxyProtocolPorts(value: string): Result<number[], string> {
  if (value === "all") return ok([]);
  const ports = splitSettingList(value).map((entry) => (/^\d+$/.test(entry) ? Number(entry) : 0));
  const isValid = ports.length > 0 && ports.every((port) => port > 0 && port < 65_536);
  if (isValid && ports.length <= PROXY_PROTOCOL_PORTS_MAX) return ok(ports);
  return fail(`it must be all, or up to ${PROXY_PROTOCOL_PORTS_MAX} ports, such as 80,443`);
}

export function parseHealthPath(healthPath: string): Result<string, string> {
  if (!/^\/[\w.~/-]{1,200}$/.test(healthPath)) {
    return fail("it must be a path of letters, digits and ._~-/, such as /skein-health");
  }
  const isChallenge = healthPath.startsWith("/.well-known/acme-challenge/");
  return isChallenge ? fail("that path is for ACME challenges") : ok(healthPath);
}
