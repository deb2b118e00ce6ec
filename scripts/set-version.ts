/**
 * `npm run set-version X.Y.Z` begins the next release, or renames it if it has begun. It neither
 * commits nor tags.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { must } from "@skein/common/assert";
import { RELEASES as RELEASED_BUILDS } from "../test/support/last-release.ts";
import { RELEASES } from "./reference/releases.ts";
import { planVersionChange, VERSIONED_FILES } from "./release/version.ts";
import { findFiles } from "./test/find-files.ts";

const paths = [...VERSIONED_FILES, ...findFiles("*.md", "docs/**/*.md")];
const plan = planVersionChange(new Map(paths.map((path) => [path, readFileSync(path, "utf8")])), {
  released: must(RELEASES[RELEASED_BUILDS.length - 1], "a release").version,
  current: SKEIN_VERSION,
  next: process.argv.slice(2).join(" "),
});
if (!plan.ok) {
  console.error(`Cannot set the version: ${plan.error}\nRun: npm run set-version X.Y.Z`);
  process.exit(2);
}

for (const [path, text] of plan.value) {
  writeFileSync(path, text);
  console.log(path);
}
// Another process, because this one has loaded the old table.
execFileSync(process.execPath, ["--import", "tsx", "scripts/reference.ts"], { stdio: "inherit" });
