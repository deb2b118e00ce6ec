/** Generates the reference pages. Run it from the repository's root. */
import { readFileSync } from "node:fs";
import { createProgram } from "@skein/cli/program";
import { PARITY_PAGE, updateParityPage } from "../parity/page.ts";
import { renderCliPage } from "./cli-page.ts";
import { updateRollbackTable } from "./deployments-page.ts";
import { updateLabelsPage } from "./labels-page.ts";
import { findErrorCodes, findMetrics, findVariables, readSource } from "./names.ts";
import { RELEASES } from "./releases.ts";
import { updateReleaseTable } from "./releases-page.ts";
import { updateRows } from "./table-page.ts";

const DEPLOYMENTS_PAGE = "docs/reference/deployments.md";
const LABELS_PAGE = "docs/reference/labels.md";
const VERSIONS_PAGE = "docs/operations/versions.md";

const program = await createProgram();

/** Returns the text that each page should have, by its path. */
export function generatePages(): ReadonlyMap<string, string> {
  const source = readSource();
  const tablePage = (name: string, names: ReadonlySet<string>): readonly [string, string] => {
    const path = `docs/reference/${name}.md`;
    return [path, updateRows(readFileSync(path, "utf8"), names)];
  };
  return new Map([
    ["docs/reference/cli.md", renderCliPage(program)],
    [VERSIONS_PAGE, updateReleaseTable(readFileSync(VERSIONS_PAGE, "utf8"), RELEASES)],
    [DEPLOYMENTS_PAGE, updateRollbackTable(readFileSync(DEPLOYMENTS_PAGE, "utf8"))],
    [LABELS_PAGE, updateLabelsPage(readFileSync(LABELS_PAGE, "utf8"))],
    [PARITY_PAGE, updateParityPage(readFileSync(PARITY_PAGE, "utf8"))],
    tablePage("environment", findVariables(source)),
    tablePage("errors", findErrorCodes(source)),
    tablePage("metrics", findMetrics(source)),
  ]);
}
