/** `healthcheck`, as the Engine API's HealthConfig. */
import type { ComposeField } from "./findings.ts";
import { isList, scalarText } from "./tree.ts";

const KEYS = [
  "test",
  "interval",
  "timeout",
  "retries",
  "start_period",
  "start_interval",
  "disable",
];

export interface EngineHealthConfig {
  readonly Test?: readonly string[];
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly Retries?: number;
  readonly StartPeriod?: number;
  readonly StartInterval?: number;
}

export function readHealthcheck(field: ComposeField): EngineHealthConfig | undefined {
  if (field.isAbsent) return undefined;
  field.onlyKeys(KEYS, "a health check");
  const test = readTest(field.at("test"));
  if (field.at("disable").flag() === true) {
    if (test !== undefined && test[0] !== "NONE") {
      field.at("test").reject("cannot be combined with disable: true");
    }
    return { Test: ["NONE"] };
  }
  const numbers = {
    Interval: field.at("interval").duration(),
    Timeout: field.at("timeout").duration(),
    Retries: field.at("retries").count(),
    StartPeriod: field.at("start_period").duration(),
    StartInterval: field.at("start_interval").duration(),
  };
  const given = Object.entries(numbers).filter(([, value]) => value !== undefined);
  // Filtered: every value that is left is a number.
  const rest = Object.fromEntries(given) as Omit<EngineHealthConfig, "Test">;
  return test === undefined ? rest : { Test: test, ...rest };
}

/** A string is a shell command. In a list, the first word gives the kind of test. */
function readTest(field: ComposeField): readonly string[] | undefined {
  if (field.isAbsent) return undefined;
  if (!isList(field.tree)) {
    const line = scalarText(field.tree);
    return line === undefined ? field.reject("must be a string or a list") : ["CMD-SHELL", line];
  }
  const args = field.texts();
  const [kind] = args;
  if (kind === "NONE" || kind === "CMD" || kind === "CMD-SHELL") return args;
  return field.reject("a list must begin with NONE, CMD or CMD-SHELL");
}
