/** Turns a shell's output into plain text by removing colours and cursor movements. */

const ESCAPE = "\u001b";
const BELL = "\u0007";
const COLOUR_OR_CURSOR = "\\[[0-?]*[ -/]*[@-~]";
const TITLE = `\\][^${BELL}${ESCAPE}]*(?:${BELL}|${ESCAPE}\\\\)`;
const SEQUENCES = new RegExp(`${ESCAPE}(?:${COLOUR_OR_CURSOR}|${TITLE}|[@-Z\\\\^_=>])`, "g");

/** A pattern has this many characters of the search, which bounds its size. */
const PATTERN_CHARACTERS_MAX = 12;

/** A regular expression for output that may contain `search` once its escapes are stripped. */
export function buildSearchPattern(search: string): string {
  const characters = search.slice(0, PATTERN_CHARACTERS_MAX).split("");
  const codes = characters.map((one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return codes.join(`(?:${SEQUENCES.source}|\\r)*`);
}

export function stripTerminalEscapes(output: string): string {
  return output.replace(SEQUENCES, "").replaceAll("\r\n", "\n").replaceAll("\r", "");
}
