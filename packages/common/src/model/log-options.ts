/** Checks and reads the options of a log driver. */
import { checkLogTag } from "./log-attributes.ts";
import { logDriverSchema } from "./log-driver.ts";
import { parseSyslogOptions } from "./syslog-options.ts";

export const LOG_DRIVERS: readonly string[] = logDriverSchema.entries.name.options;

/**
 * `mode`, `max-buffer-size` and `compress` change nothing: a task writes to a file, so it never
 * blocks, and old output is dropped instead of rotated.
 */
const FILE_OPTIONS: readonly string[] = [
  ...["max-size", "max-file", "tag", "labels", "env"],
  ...["mode", "max-buffer-size", "compress"],
];

/** Returns the problem with a log driver's options, or undefined if they are supported. */
export function checkLogOptions(
  options: Readonly<Record<string, string>>,
  driver = "",
): string | undefined {
  if (driver === "syslog") {
    const read = parseSyslogOptions(options);
    return read.ok ? undefined : `log option ${read.error}`;
  }
  const unknown = Object.keys(options).find((name) => !FILE_OPTIONS.includes(name));
  if (unknown !== undefined) return `log option ${unknown} (supported: ${FILE_OPTIONS.join(", ")})`;
  const tagError = checkLogTag(options["tag"] ?? "");
  if (tagError !== undefined) return `log option ${tagError}`;
  const isLimited = "max-size" in options || "max-file" in options;
  if (!isLimited || getLogRetentionBytes(options) !== undefined) return undefined;
  if (options["max-size"] === undefined) return "max-file without max-size";
  return `log options ${JSON.stringify(options)}`;
}

/** Bytes to keep of each stream: `max-size` times `max-file`. Undefined if unset or invalid. */
export function getLogRetentionBytes(
  options: Readonly<Record<string, string>>,
): number | undefined {
  const size = /^(\d{1,9})([bkmg]?)b?$/i.exec(options["max-size"] ?? "");
  const files = /^[1-9]\d{0,3}$/.exec(options["max-file"] ?? "1");
  if (size === null || files === null) return undefined;
  const unit = UNITS[(size[2] ?? "").toLowerCase()] ?? 1;
  const bytes = Number(size[1]) * unit * Number(files[0]);
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
}

const UNITS: Readonly<Record<string, number>> = { b: 1, k: 1024, m: 1024 ** 2, g: 1024 ** 3 };
