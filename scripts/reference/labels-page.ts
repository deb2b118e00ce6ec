/** Writes the table of labels into its reference page. Only the descriptions are edited there. */
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import type { LabelRow } from "@skein/common/model/labels/row";
import { updateRows } from "./table-page.ts";

const ROW = /^\| (`([^`<]+)(?:<\w+>)?`) \|(?:[^|\n]*\|){3}/gm;

export function updateLabelsPage(page: string): string {
  return updateRows(page, new Set(LABEL_ROWS.keys())).replaceAll(ROW, (line, cell, name) => {
    const row = LABEL_ROWS.get(name);
    return row === undefined ? line : `| ${[cell, ...listCells(row)].join(" | ")} |`;
  });
}

function listCells(row: LabelRow): readonly string[] {
  return [
    row.flag ? `${row.on} (\`${row.flag}\`)` : row.on,
    row.default && `\`${row.default}\``,
    row.protects,
  ].map((cell) => cell ?? "-");
}
