/** Checks the parts of the reference tables that are written by hand. */

interface Row {
  readonly heading: readonly string[];
  readonly cells: readonly string[];
}

function readRows(page: string): readonly Row[] {
  const prose = page.replace(/```[\s\S]*?```/g, "");
  return (prose.match(/(?:^\|.*\n)+/gm) ?? []).flatMap((table) => {
    const [heading = [], , ...rows] = table.trimEnd().split("\n").map(splitCells);
    return rows.map((cells) => ({ heading, cells }));
  });
}

function splitCells(line: string): readonly string[] {
  return line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim());
}

/** Returns the first cell of each row that has more or fewer cells than its table's heading. */
export function findRaggedRows(page: string): readonly string[] {
  return readRows(page)
    .filter(({ heading, cells }) => cells.length !== heading.length)
    .map(({ cells }) => cells[0] ?? "");
}

/** Separates a message's fixed texts: a placeholder such as NAME, an omission, or punctuation. */
const VARIABLE_PART = /\b[A-Z][A-Z-]*\b(?<!\bA)|\d+|…|[;:,.]/;

/** Returns the fixed texts in the Message columns that the source does not contain. */
export function findStaleMessages(page: string, source: string): readonly string[] {
  const joined = source.replace(/["`] \+\s+["`]/g, "");
  return readRows(page).flatMap(({ heading, cells }) => {
    const message = cells[heading.indexOf("Message")] ?? "";
    const texts = message.split(VARIABLE_PART).map((text) => text.replace(/^\W+|\W+$/g, ""));
    return texts.filter((text) => !joined.includes(text)).map((text) => `${cells[0]}: ${text}`);
  });
}
