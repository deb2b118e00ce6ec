/** Renders the table of releases on the page of versions. */
import { FEATURES } from "@skein/common/model/features";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import { getFormats, RELEASES, type Release } from "./releases.ts";

const TABLE = /^(\| Version \| Command version \|.*\n.*\n)(?:\|.*\n)*/m;

export function updateReleaseTable(page: string): string {
  if (!TABLE.test(page)) throw new Error("the page of versions has no table of releases");
  const rows = RELEASES.map((release, at) => {
    const { version, build, features } = release;
    const name = build === undefined ? version : `${version} build ${build}`;
    const { COMMAND_VERSION } = getFormats(RELEASES.slice(0, at + 1));
    const labels = listLabels(release).join(", ");
    const needs = [features.join("; ") || "None", ...(labels ? [`Labels: ${labels}`] : [])];
    return `| ${name} | ${COMMAND_VERSION} | ${needs.join(". ")} |\n`;
  });
  return page.replace(TABLE, (_table, heading: string) => heading + rows.toReversed().join(""));
}

/** The labels that are refused, or have no effect, until all managers run this release. */
function listLabels(release: Release): readonly string[] {
  return [...LABEL_ROWS].flatMap(([name, { needs, awaits }]) => {
    const feature = needs ?? awaits;
    const first =
      feature &&
      RELEASES.find(({ formats }) => (formats["COMMAND_VERSION"] ?? 0) >= FEATURES[feature]);
    return first === release ? [`\`${name.replace(/\.$/, ".*")}\``] : [];
  });
}
