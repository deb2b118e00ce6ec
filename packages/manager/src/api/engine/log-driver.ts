/** Converts Docker's `LogDriver` of a task to ours. */

import type { LogDriver } from "@skein/common/model/log-driver";
import { checkLogOptions, LOG_DRIVERS } from "@skein/common/model/log-options";
import type { EngineTaskSpec } from "./service-shape.ts";

interface SentDriver {
  readonly name: string;
  readonly options: Readonly<Record<string, string>>;
}

/** Names the unsupported driver or option, or returns undefined if all are supported. */
export function findUnsupportedLogOption(task: EngineTaskSpec | undefined): string | undefined {
  const sent = decodeDriver(task);
  if (sent === undefined) return undefined;
  if (sent.name !== "" && !LOG_DRIVERS.includes(sent.name)) return `log driver ${sent.name}`;
  return checkLogOptions(sent.options, sent.name);
}

/** Options without a driver name apply to the default driver, `local`. */
export function readLogDriver(task: EngineTaskSpec): LogDriver | undefined {
  const sent = decodeDriver(task);
  if (sent === undefined) return undefined;
  const { name, options } = sent;
  if (name === "none" || name === "json-file" || name === "syslog") return { name, options };
  return name === "" && Object.keys(options).length === 0 ? undefined : { name: "local", options };
}

function decodeDriver(task: EngineTaskSpec | undefined): SentDriver | undefined {
  const driver = task?.LogDriver;
  if (typeof driver !== "object" || driver === null) return undefined;
  const fields = new Map(Object.entries(driver).map(([key, value]) => [key.toLowerCase(), value]));
  const name = fields.get("name");
  const options: unknown = fields.get("options");
  const pairs = typeof options === "object" && options !== null ? Object.entries(options) : [];
  return {
    name: typeof name === "string" ? name : "",
    options: Object.fromEntries(pairs.map(([key, value]) => [key, String(value)])),
  };
}
