/**
 * Rewrites a response head that is malformed but has one clear reading (RFC 9112, 2.2, 5.1, 5.2 and
 * 6.3). The result goes through the strict parser, and only that form reaches the client. Requests
 * are never repaired.
 *
 * Invariants:
 * R1. A field that sets the body's length is not repaired, except that equal lengths become one.
 * R2. A repaired head closes its connection. If the task meant the response to end elsewhere, the
 *     rest cannot pass as the response to another client (response smuggling).
 */
import { HTTP_FIELDS_MAX } from "../../limits.ts";

/** Folded lines count too, so that a head of tiny lines costs no more than one of many fields. */
const LINES_MAX = 2 * HTTP_FIELDS_MAX;
const FRAMING_FIELD = /^(?:content-length|transfer-encoding)[\t ]*:/i;
const LENGTH_FIELD = /^content-length:[\t ]*(\d+)[\t ]*$/i;
const BLANK_BEFORE_COLON = /^([^\t :]+)[\t ]+:/;
const FOLD = /^[\t ]+/;

/**
 * `text` is a head without the end of its last line. Returns it with CRLF after each line, or
 * undefined if it has no clear reading.
 */
export function repairResponseHead(text: string): string | undefined {
  const [status = "", ...lines] = text.split(/\r?\n/, LINES_MAX + 2);
  const fields = lines.length > LINES_MAX ? undefined : unfoldLines(lines);
  if (fields === undefined) return undefined;
  const kept = [status];
  const lengths = new Set<string>();
  for (const field of fields) {
    const trimmed = field.replace(BLANK_BEFORE_COLON, "$1:");
    if (trimmed !== field && FRAMING_FIELD.test(field)) return undefined; // R1
    const length = LENGTH_FIELD.exec(field)?.[1];
    if (length === undefined || !lengths.has(length)) kept.push(trimmed);
    if (length !== undefined) lengths.add(length);
  }
  return `${kept.join("\r\n")}\r\nConnection: close\r\n`; // R2
}

function unfoldLines(lines: readonly string[]): readonly string[] | undefined {
  const fields: string[] = [];
  for (const line of lines) {
    const rest = line.replace(FOLD, "");
    if (rest === line) {
      if (!line.includes(":")) return undefined;
      fields.push(line);
      continue;
    }
    const field = fields.pop();
    if (field === undefined || FRAMING_FIELD.test(field) || FRAMING_FIELD.test(rest)) {
      return undefined; // R1
    }
    fields.push(`${field} ${rest}`);
  }
  return fields;
}
