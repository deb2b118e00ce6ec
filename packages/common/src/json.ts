/** Parses JSON. Returns undefined if the text is not valid JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * The contents of a character class: what steers a terminal or reorders text, apart from the C0
 * controls. These are DEL, the C1 controls, the line separators and the bidirectional controls.
 */
export const UNSAFE_CHARACTERS =
  "\\u007f-\\u009f\\u061c\\u200e\\u200f\\u2028-\\u202e\\u2066-\\u2069";
const UNSAFE = new RegExp(`[${UNSAFE_CHARACTERS}]`, "g");

/** Makes JSON safe to show in a terminal. `JSON.stringify` escapes only the C0 controls. */
export function escapeJsonText(json: string): string {
  return json.replace(UNSAFE, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
