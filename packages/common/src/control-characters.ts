/** Makes control characters visible, so that a terminal does not obey them. */
import { UNSAFE_CHARACTERS } from "./json.ts";

const CONTROL = new RegExp(`[\\0-\\u001f${UNSAFE_CHARACTERS}]`, "g");

/** Writes the first character of `text` as `\x1b` or `\u202e`. */
export function escapeFirst(text: string): string {
  const code = text.charCodeAt(0);
  const hex = code.toString(16);
  return (
    (code > 0xff ? `\\u${hex.padStart(4, "0")}` : `\\x${hex.padStart(2, "0")}`) + text.slice(1)
  );
}

/** Escapes a name for a client that prints it as it is, such as the docker CLI. */
export function escapeName(name: string): string {
  return name.replace(CONTROL, (found) => (found === "\n" ? "\\n" : escapeFirst(found)));
}
