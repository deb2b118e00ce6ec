/**
 * Renders text for a terminal. Names, requests and logs come from other people and programs, so
 * their control characters are shown, as `\x1b` or `\u202e`, and never obeyed.
 *
 * The CLI's own colours are added long before a line is printed. They carry a random mark until
 * then, which tells them from colours in a name.
 */
import { escapeFirst } from "@skein/common/control-characters";
import { UNSAFE_CHARACTERS } from "@skein/common/json";
import pc from "picocolors";

/** Three more parameters of a colour code, so that a marked code still takes no room in a table. */
const MARK = Array.from({ length: 3 }, () => `;${1000 + Math.floor(Math.random() * 9000)}`).join(
  "",
);
const CSI = "\\u001b\\[";
const OWN_COLOUR = new RegExp(`(${CSI}\\d+)${MARK}m`, "g");
const ANY_COLOUR = new RegExp(`${CSI}[\\d;:]*m`, "g");
/** Colours and styles, and "erase to the end of the line", which grep and gcc print with them. */
const CONTROL = new RegExp(
  `${CSI}[\\d;:]*m|${CSI}0?K|[\\0-\\u0008\\u000b-\\u001f${UNSAFE_CHARACTERS}]`,
  "g",
);
const ESCAPE = "\u001b";
const RESET = "\u001b[0m";

/** Colours on a terminal, or with FORCE_COLOR. picocolors alone colours pipes where CI is set. */
const hasColours =
  pc.isColorSupported && (process.stdout.isTTY === true || Boolean(process.env["FORCE_COLOR"]));

type ColourName = "bold" | "dim" | "red" | "green" | "yellow" | "cyan";

/** Text in these colours must pass `renderLine` or `renderText`, as all printed text does. */
export function createColours(isEnabled: boolean): Record<ColourName, (text: string) => string> {
  const style = (open: number, close: number) => {
    const [on, off] = [`${ESCAPE}[${open}${MARK}m`, `${ESCAPE}[${close}${MARK}m`];
    // The end of an inner style must not end this one.
    return (text: string) => (isEnabled ? `${on}${text.replaceAll(off, off + on)}${off}` : text);
  };
  return {
    bold: style(1, 22),
    dim: style(2, 22),
    red: style(31, 39),
    green: style(32, 39),
    yellow: style(33, 39),
    cyan: style(36, 39),
  };
}

export const colours = createColours(hasColours);

/** Escapes text that must stay on one line, such as a table's cell. Own colours stay marked. */
export function escapeLine(text: string): string {
  return escapeText(text).replaceAll("\n", "\\n");
}

/** Returns one line, ready to be written. */
export function renderLine(text: string): string {
  return escapeLine(text).replaceAll(OWN_COLOUR, "$1m");
}

/** Returns text that may have several lines, ready to be written. */
export function renderText(text: string): string {
  return escapeText(text).replaceAll(OWN_COLOUR, "$1m");
}

/** Returns a line of a program's output, ready to be written. Its colours end with the line. */
export function renderProgramLine(text: string): string {
  const shown = escapeControls(text).replaceAll("\n", "\\n");
  return shown.includes(ESCAPE) ? `${shown}${RESET}` : shown;
}

/** Escapes a program's output. Colours, tabs and line ends stay, but text cannot be concealed. */
export function escapeControls(text: string): string {
  return text.replaceAll(CONTROL, (found) =>
    found.length > 1 && !conceals(found) ? found : escapeFirst(found),
  );
}

/** For a program's output that is quoted in the CLI's own text. */
export function removeColours(text: string): string {
  return text.replaceAll(ANY_COLOUR, "");
}

function escapeText(text: string): string {
  return text.replaceAll(CONTROL, (found) =>
    found.endsWith(`${MARK}m`) ? found : escapeFirst(found),
  );
}

/** True if a colour code has the parameter 8. After 38, 48 or 58 it would be part of a colour. */
function conceals(code: string): boolean {
  const parameters = code.slice(2, -1).split(";");
  for (let at = 0; at < parameters.length; at += 1) {
    const parameter = parameters[at] ?? "";
    if (Number.parseInt(parameter, 10) === 8) return true;
    if (!/^0*[345]8$/.test(parameter)) continue;
    const kind = Number(parameters[at + 1]);
    if (kind === 5) at += 2;
    if (kind === 2) at += 4;
  }
  return false;
}
