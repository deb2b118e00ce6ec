/** The edits that give the next release its version. */
import { fail, ok, type Result } from "@skein/common/result";
import { compareVersions } from "../reference/releases.ts";

export interface Versions {
  /** Of the newest release. */
  readonly released: string;
  /** In package.json. If it is not released, the next version replaces it. */
  readonly current: string;
  readonly next: string;
}

/** Texts by their path from the root. */
type Files = ReadonlyMap<string, string>;
type Edit = (text: string, versions: Versions) => string;

const EDITS: Readonly<Record<string, Edit>> = {
  "package.json": editManifest,
  "package-lock.json": editManifest,
  "scripts/reference/releases.ts": editReleaseTable,
  "CHANGELOG.md": (text, { released, current, next }) =>
    current === released ? addSection(text, next) : text.replace(`## ${current}\n`, `## ${next}\n`),
  "docs/operations/versions.md": (text, versions) =>
    editTarballNames(beginUpgradeSteps(text, versions), versions),
};

/** Other pages have the version only in the name of the package's tarball. */
export const VERSIONED_FILES: readonly string[] = Object.keys(EDITS);

/** Returns the files that change. */
export function planVersionChange(files: Files, versions: Versions): Result<Files, string> {
  const { released, next } = versions;
  if (!/^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$/.test(next))
    return fail(`"${next}" is not three numbers`);
  if (compareVersions(next, released) <= 0)
    return fail(`it must be above ${released}, the newest release`);

  const changed = new Map<string, string>();
  for (const [path, text] of files) {
    const edited = (EDITS[path] ?? editTarballNames)(text, versions);
    if (edited !== text) changed.set(path, edited);
  }
  return ok(changed);
}

function editManifest(text: string, { next }: Versions): string {
  return text.replace(/(?<="name": "skein",\s+"version": ")[^"]+/g, next);
}

function editReleaseTable(text: string, { released, current, next }: Versions): string {
  if (current !== released) return text.replace(`version: "${current}"`, `version: "${next}"`);
  return text.replace(/^\];$/m, `  { version: "${next}", formats: {}, features: [] },\n];`);
}

function beginUpgradeSteps(page: string, { released, current }: Versions): string {
  if (current !== released) return page;
  return page.replace(/^## From /m, `## From ${released}\n\n## From `);
}

function editTarballNames(text: string, { current, next }: Versions): string {
  return text.replaceAll(`skein-${current}.tgz`, `skein-${next}.tgz`);
}

function addSection(page: string, title: string): string {
  return page.replace(/^## /m, `## ${title}\n\n## `);
}
