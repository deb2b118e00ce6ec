/** Which features of docs/reference/swarm-differences.md a run of tests has shown. */
import { PARITY, type ParityRow } from "./table.ts";

interface PassedTest {
  readonly title: string;
  readonly file: string;
}

/** Features whose test is in one of the files that ran, and did not pass there. */
export function notShown(
  files: readonly string[],
  passes: readonly PassedTest[],
  rows: readonly ParityRow[] = PARITY.flatMap((section) => section.rows),
): readonly string[] {
  const ran = new Set(files);
  return rows
    .filter(({ file }) => ran.has(file))
    .filter((row) => !passes.some((test) => test.file === row.file && isShownBy(row, test)))
    .map(({ feature }) => feature);
}

/** The title of a parameterised test begins with the case's name, so match its end. */
function isShownBy(row: ParityRow, test: PassedTest): boolean {
  const [start = "", end = ""] = row.title.split("${order}");
  return end === "" ? test.title.startsWith(start) : test.title.endsWith(end);
}
