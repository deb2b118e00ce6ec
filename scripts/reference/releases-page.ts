/** Renders the table of releases on the page of versions. */
import { getFormats, RELEASES } from "./releases.ts";

const TABLE = /^(\| Version \| Command version \|.*\n.*\n)(?:\|.*\n)*/m;

export function updateReleaseTable(page: string): string {
  if (!TABLE.test(page)) throw new Error("the page of versions has no table of releases");
  const rows = RELEASES.map(({ version, build, features }, at) => {
    const name = build === undefined ? version : `${version} build ${build}`;
    const { COMMAND_VERSION } = getFormats(RELEASES.slice(0, at + 1));
    return `| ${name} | ${COMMAND_VERSION} | ${features.join("; ") || "None"} |\n`;
  });
  return page.replace(TABLE, (_table, heading: string) => heading + rows.toReversed().join(""));
}
