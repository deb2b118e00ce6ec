/** Parsers of the values in the table of labels. An error completes "invalid label NAME: ". */

import { parseDuration } from "../../duration.ts";
import { fail, ok, type Result } from "../../result.ts";
import { parseSize } from "../../units.ts";
import { INGRESS_DURATION_FORM, readStoredDuration, toStoredDuration } from "../duration-label.ts";
import { RESPONSE_HEADER_VALUE_BYTES_MAX, SERVICE_CERTIFICATES_MAX } from "../limits.ts";

export type LabelParser<Value> = (text: string) => Result<Value, string>;

/** The part of a row that reads a duration as milliseconds. */
interface DurationValue {
  readonly parse: LabelParser<number>;
  readonly store: (text: string) => string;
}

export const SECRET_NAME_IN_LABEL = /^[\w.-]{1,64}$/;
export const SWITCH = { parse: oneOf("true", "false"), default: "false" };
export const STORED_DURATION = storedDuration();
export const INGRESS_DURATION = storedDuration(INGRESS_DURATION_FORM);

export function oneOf<const Value extends string>(...values: Value[]): LabelParser<Value> {
  const expected = values.join(", ").replace(/, (?!.*,)/, " or ");
  return (text) => {
    const found = values.find((value) => value === text);
    return found === undefined ? fail(`it must be ${expected}`) : ok(found);
  };
}

/** The part of a row that has two values. The first is the default. */
export function choice<const Value extends string>(
  usual: Value,
  other: Value,
): { readonly parse: LabelParser<Value>; readonly default: Value } {
  return { parse: oneOf(usual, other), default: usual };
}

export function matching(form: RegExp, expected: string): LabelParser<string> {
  return (text) => (form.test(text) ? ok(text) : fail(`it must be ${expected}`));
}

function storedDuration(form?: RegExp): DurationValue {
  return {
    store: (text) => toStoredDuration(text, form),
    parse: (text) => {
      const ms = readStoredDuration(text, form);
      return ms === undefined ? fail("it must be a duration such as 30s") : ok(ms);
    },
  };
}

export function durationBetween(least: string, most: string): LabelParser<number> {
  const toMs = (text: string): number => parseDuration(text, "ms") ?? Number.NaN;
  return (text) => {
    const ms = toMs(text);
    return ms >= toMs(least) && ms <= toMs(most)
      ? ok(ms)
      : fail(`it must be a duration from ${least} to ${most}`);
  };
}

export function splitLabelList(text = ""): string[] {
  return text === "" ? [] : text.split(",").map((entry) => entry.trim());
}

export function parseCertificateNames(text: string): Result<string[], string> {
  const names = splitLabelList(text);
  const isValid = names.length > 0 && names.every((name) => SECRET_NAME_IN_LABEL.test(name));
  if (isValid && names.length <= SERVICE_CERTIFICATES_MAX) return ok(names);
  return fail(
    `it must be names of secrets with commas between, at most ${SERVICE_CERTIFICATES_MAX}`,
  );
}

/** `off` is 0. That size itself is refused, because nginx takes it for no limit. */
export function parseBodySize(text: string): Result<number, string> {
  const bytes = parseSize(text) ?? 0;
  return bytes > 0 || text === "off" ? ok(bytes) : fail("it must be a size such as 100MB, or off");
}

export function parseHeaderValue(text: string): Result<string, string> {
  const value = text.trim();
  return /^[\t\x20-\x7e]*$/.test(value) && value.length <= RESPONSE_HEADER_VALUE_BYTES_MAX
    ? ok(value)
    : fail(`it must be one line of at most ${RESPONSE_HEADER_VALUE_BYTES_MAX} ASCII characters`);
}
