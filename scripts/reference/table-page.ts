/**
 * A page whose tables have one row per name in the code. The code decides which rows exist.
 * The other cells are written in the page itself, and are kept.
 */

/** `skein.volume.<name>` documents the prefix `skein.volume.`. */
const ROW = /^\| `([^`<]+)(?:<\w+>)?` \|/;

/** Removes the rows of names that are gone, and adds empty rows for new names at the end. */
export function updateRows(page: string, names: ReadonlySet<string>): string {
  const lines = page.split("\n").filter((line) => {
    const name = ROW.exec(line)?.[1];
    return name === undefined || names.has(name);
  });
  const documented = new Set(lines.map((line) => ROW.exec(line)?.[1]));
  const separator = lines.findLast((line) => line.startsWith("|---")) ?? "";
  const emptyCells = " |".repeat(separator.split("---").length - 2);
  const added = [...names].filter((name) => !documented.has(name)).sort();
  const end = lines.findLastIndex((line) => line.startsWith("|")) + 1;
  return lines.toSpliced(end, 0, ...added.map((name) => `| \`${name}\` |${emptyCells}`)).join("\n");
}

/** Returns the names whose row has an empty cell. */
export function findUndescribed(page: string): readonly string[] {
  return page
    .split("\n")
    .filter((line) => /\|\s*\|/.test(line))
    .flatMap((line) => ROW.exec(line)?.[1] ?? []);
}
