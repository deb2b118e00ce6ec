/** Writes the table of labels into its reference page. Only the descriptions are edited there. */
import { FEATURES } from "@skein/common/model/features";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import type { LabelRow } from "@skein/common/model/labels/row";
import { RELEASES } from "./releases.ts";
import { updateRows } from "./table-page.ts";

const ROW = /^\| (`([^`<]+)(?:<\w+>)?`) \|(?:[^|\n]*\|){4}/gm;

export function updateLabelsPage(page: string): string {
  return updateRows(page, new Set(LABEL_ROWS.keys())).replaceAll(ROW, (line, cell, name) => {
    const row = LABEL_ROWS.get(name);
    return row === undefined ? line : `| ${[cell, ...listCells(row)].join(" | ")} |`;
  });
}

function listCells(row: LabelRow): readonly string[] {
  const feature = row.needs ?? row.awaits;
  const release =
    feature &&
    RELEASES.find(({ formats }) => (formats["COMMAND_VERSION"] ?? 0) >= FEATURES[feature]);
  return [
    row.flag ? `${row.on} (\`${row.flag}\`)` : row.on,
    row.default && `\`${row.default}\``,
    release && `${release.version}${release.build ? ` build ${release.build}` : ""}`,
    row.protects,
  ].map((cell) => cell ?? "-");
}
