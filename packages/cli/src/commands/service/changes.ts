/** Prints the differences between two specs for `plan`, `service history` and `run`. */
import type { SpecChange } from "@skein/common/api/skein-responses";
import { hideChangedValues } from "@skein/common/api/spec-changes";
import { print } from "../shared/target.ts";

export function printSpecChanges(changes: readonly SpecChange[], show = print): void {
  for (const change of changes) {
    const { path, summary, before = "(none)", after = "(none)" } = hideChangedValues(change);
    show(`  ${path}: ${summary ?? `${before} -> ${after}`}`);
  }
}

/** Prepares a plan or a version for `--json`. */
export function withHiddenValues<Row extends { readonly changes: readonly SpecChange[] }>(
  row: Row,
): Row {
  return { ...row, changes: row.changes.map(hideChangedValues) };
}
