/** Renders the table of command versions on the page of versions. */
import { must } from "@skein/common/assert";
import { FEATURES } from "@skein/common/model/features";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import { getFormats, type Release } from "./releases.ts";

const TABLE = /^(\| Upgrade \| Command version \|.*\n.*\n)(?:\|.*\n)*/m;

/** The table has one row, because only the last two releases run side by side. */
export function updateReleaseTable(page: string, releases: readonly Release[]): string {
  if (!TABLE.test(page)) throw new Error("the page of versions has no table of command versions");
  const previous = must(releases.at(-2), "a previous release");
  const { version, features = [] } = must(releases.at(-1), "a release");
  const { COMMAND_VERSION: from = 0 } = getFormats(releases.slice(0, -1));
  const { COMMAND_VERSION: to = 0 } = getFormats(releases);
  const labels = listLabelsAbove(from).join(", ");
  const needs = [features.join("; ") || "None", ...(labels ? [`Labels: ${labels}`] : [])];
  const change = from === to ? `Stays ${to}` : `${from} to ${to}`;
  const row = `| ${previous.version} to ${version} | ${change} | ${needs.join(". ")} |\n`;
  return page.replace(TABLE, (_table, heading: string) => heading + row);
}

/** The labels that are refused, or have no effect, at this command version. */
function listLabelsAbove(commandVersion: number): readonly string[] {
  return [...LABEL_ROWS].flatMap(([name, { needs, awaits }]) => {
    const feature = needs ?? awaits;
    if (feature === undefined || FEATURES[feature] <= commandVersion) return [];
    return [`\`${name.replace(/\.$/, ".*")}\``];
  });
}
