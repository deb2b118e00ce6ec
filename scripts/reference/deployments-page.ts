/** Renders the table of an automatic rollback's rules on the page of deployments. */
import { type Result, RULES } from "@skein/manager/leader/deployments/rules";

const TABLE = /^(\| Rule \| The service \| Result \|\n.*\n)(?:\|.*\n)*/m;

const RESULTS: Readonly<Record<Result, string>> = {
  "roll-back": "It is rolled back",
  discard: "It stays on its old version. A held change is discarded",
  keep: "It is kept, and finishes its update",
  "keep-paused": "It is kept, and its update pauses",
  block: "It is blocked",
};

export function updateRollbackTable(page: string): string {
  if (!TABLE.test(page)) throw new Error("the page of deployments has no table of rules");
  const rows = RULES.map(
    ({ name, when, result }) => `| \`${name}\` | ${when} | ${RESULTS[result]} |\n`,
  );
  return page.replace(TABLE, (_table, heading: string) => heading + rows.join(""));
}
