/** Parsers for flag values. An invalid value is refused with an example of a valid one. */

import { splitAssignment } from "@skein/common/dockerfile/instructions";
import { parseDuration } from "@skein/common/duration";
import { parseAddressedPort } from "@skein/common/model/port-address";
import { InvalidArgumentError } from "commander";

export function parseCountFlag(value: string): number {
  if (!/^\d{1,9}$/.test(value))
    throw new InvalidArgumentError("it must be a non-negative integer.");
  return Number(value);
}

/** Parses "10s", "1m30s" or "500ms" into milliseconds. */
export function parseDurationFlag(value: string): number {
  const milliseconds = parseDuration(value, "ms");
  if (milliseconds !== undefined) return milliseconds;
  throw new InvalidArgumentError("it must be a duration such as 10s, 1m30s or 500ms.");
}

/** Parses "512m", "1.5g" or "1024" into bytes. */
export function parseSizeFlag(value: string): number {
  const match = /^(\d+(?:\.\d+)?)\s*([kmgt]?)i?b?$/i.exec(value);
  if (match === null) throw new InvalidArgumentError("it must be a size such as 512m or 2g.");
  const power = " kmgt".indexOf((match[2] ?? "").toLowerCase() || " ");
  return Math.round(Number(match[1]) * 1024 ** power);
}

/** Parses a number of CPUs such as "0.5" into Docker's NanoCPUs. */
export function parseCpusFlag(value: string): number {
  if (!/^\d+(\.\d{1,9})?$/.test(value)) {
    throw new InvalidArgumentError("it must be a number of CPUs such as 0.5.");
  }
  return Math.round(Number(value) * 1e9);
}

export function parseRatioFlag(value: string): number {
  const number = Number(value);
  if (value.trim() !== "" && number >= 0 && number <= 1) return number;
  throw new InvalidArgumentError("it must be between 0 and 1.");
}

/** Collects the values of a repeatable flag. */
export function collectValues(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value];
}

export interface PublishedPortSpec {
  /** The Engine API has no such field, so it goes into a label. */
  readonly HostIP?: string;
  readonly PublishedPort?: number;
  readonly TargetPort: number;
  readonly Protocol: string;
  readonly PublishMode: string;
}

/** "8080:3000", "3000", "127.0.0.1:8080:3000", "published=8080,target=3000,protocol=tcp". */
export function parsePublishFlag(
  value: string,
  previous: readonly PublishedPortSpec[] = [],
): readonly PublishedPortSpec[] {
  return [...previous, value.includes("=") ? longPublish(value) : shortPublish(value)];
}

function addressedPublish(value: string): PublishedPortSpec {
  const port = parseAddressedPort(value);
  if (!port.ok) throw new InvalidArgumentError(`${port.error}.`);
  const { hostAddress: HostIP, publishedPort, targetPort, protocol } = port.value;
  const base = { HostIP, TargetPort: targetPort, Protocol: protocol, PublishMode: "ingress" };
  return publishedPort === 0 ? base : { ...base, PublishedPort: publishedPort };
}

function shortPublish(value: string): PublishedPortSpec {
  if (/^(?:\[|\d+\.).*:.*:/.test(value)) return addressedPublish(value);
  const match = /^(?:(\d+):)?(\d+)(?:\/(tcp|udp|sctp))?$/.exec(value);
  if (match === null) throw new InvalidArgumentError('it must be like "8080:3000" or "3000".');
  const [, published, target = "", protocol = "tcp"] = match;
  const base = { TargetPort: parsePortFlag(target), Protocol: protocol, PublishMode: "ingress" };
  return published === undefined ? base : { ...base, PublishedPort: parsePortFlag(published) };
}

const LONG_KEYS = ["target", "published", "protocol", "mode"];

function longPublish(value: string): PublishedPortSpec {
  const parts = new Map(
    value.split(",").map((part) => {
      const at = part.indexOf("=");
      return at < 0 ? ([part, ""] as const) : ([part.slice(0, at), part.slice(at + 1)] as const);
    }),
  );
  const unknown = [...parts.keys()].find((key) => !LONG_KEYS.includes(key));
  if (unknown !== undefined) {
    throw new InvalidArgumentError(
      `unknown key ${unknown} (choose one of ${LONG_KEYS.join(", ")}).`,
    );
  }
  const target = parts.get("target");
  if (target === undefined) throw new InvalidArgumentError("target=<port> is required.");
  const published = parts.get("published");
  const base = {
    TargetPort: parsePortFlag(target),
    Protocol: parts.get("protocol") ?? "tcp",
    PublishMode: parts.get("mode") ?? "ingress",
  };
  return published === undefined ? base : { ...base, PublishedPort: parsePortFlag(published) };
}

export function parsePortFlag(text: string): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= 1 && value <= 65_535) return value;
  throw new InvalidArgumentError(`${text} is not a port (1 to 65535).`);
}

/** "key=value" or "key". */
export function splitKeyValue(text: string): readonly [string, string] {
  const [key, value = ""] = splitAssignment(text);
  return [key, value];
}

/** Parses a timestamp, or a duration ago such as "5m", into milliseconds since 1970. */
export function parseTimeFlag(text: string): number {
  // As in Docker, 0 is no duration here: `--since 0` shows everything.
  const agoMs = text === "0" ? undefined : parseDuration(text, "ms");
  if (agoMs !== undefined) return Date.now() - agoMs;
  const time = Date.parse(text);
  if (!Number.isNaN(time)) return time;
  throw new InvalidArgumentError(
    "it must be a duration such as 5m, or a time such as 2026-01-31T12:00:00Z.",
  );
}
