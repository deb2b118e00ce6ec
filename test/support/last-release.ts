/** The programs of earlier releases, built from the repository's history with today's tools. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@skein/common/assert";
import { skip } from "@skein/common/system/skip.testing";

const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));

export interface Release {
  readonly commit: string;
  /** The highest command version that its managers support. */
  readonly commandVersion: number;
}

export const FIRST_RELEASE: Release = {
  commit: "a78643f15f2130ecdc713a281eaf92d96b325f51",
  commandVersion: 2,
};
export const RELEASE_0_2: Release = {
  commit: "933a52118baa7c42a8f86b61aae9ea7495c59b7e",
  commandVersion: 7,
};
export const RELEASE_0_9: Release = {
  commit: "abd893ffc304ab86ad83c69e8b4dc4fd6ecb8527",
  commandVersion: 11,
};
export const RELEASE_0_14: Release = {
  commit: "dac70de202340037370bf368683ba6ccad5068c2",
  commandVersion: 15,
};
const RELEASE_0_15: Release = {
  commit: "2ba40aeef66f7eb956d93f1afac966fef6b055f4",
  commandVersion: 16,
};
export const RELEASE_0_16: Release = {
  commit: "11a631e87173e3497ed4243428cede88b2d7ff16",
  commandVersion: 17,
};
export const RELEASE_0_17: Release = {
  commit: "f98824feb00fa4bf036e23b0dab3790cef3705c5",
  commandVersion: 18,
};
/** Oldest first. Adding a commit here freezes its row in scripts/reference/releases.ts. */
export const RELEASES: readonly Release[] = [
  FIRST_RELEASE,
  { commit: "1810f6bf3773e4255cf2052d0b7596d6aaddb708", commandVersion: 4 },
  RELEASE_0_2,
  RELEASE_0_9,
  RELEASE_0_14,
  RELEASE_0_15,
  RELEASE_0_16,
  RELEASE_0_17,
];
/** This checkout has its command version, or the next one. */
export const LAST_RELEASE = must(RELEASES.at(-1), "a release");

export interface BuiltRelease {
  /** A built checkout. */
  readonly root: string;
  remove(): void;
}

/** Whether git has the release's commit. A shallow clone or a tarball lacks it. */
export function hasRelease({ commit }: Release): boolean {
  return spawnSync("git", ["cat-file", "-e", commit], { cwd: REPOSITORY }).status === 0;
}

export function needRelease(context: Mocha.Context, release: Release): void {
  if (!hasRelease(release)) skip(context, `it needs commit ${release.commit} in git's history`);
}

export function buildRelease({ commit }: Release): BuiltRelease {
  const root = mkdtempSync(join(tmpdir(), "skein-release-"));
  const remove = (): void => rmSync(root, { recursive: true, force: true });
  try {
    chmodSync(root, 0o755);
    const archive = join(root, "source.tar");
    const unused = [":!test", ":!docs", ":!*.test.ts"];
    execFileSync("git", ["archive", "--output", archive, commit, ...unused], { cwd: REPOSITORY });
    execFileSync("tar", ["-xf", archive], { cwd: root });
    linkDependencies(root);
    execFileSync(process.execPath, ["--import", "tsx", "scripts/build.ts"], { cwd: root });
  } catch (error) {
    remove();
    throw error;
  }
  return { root, remove };
}

/** Links the release's own packages nearer to its sources, so they shadow this checkout's. */
function linkDependencies(root: string): void {
  const packages = readdirSync(join(root, "packages"));
  const own = join(root, "packages/node_modules/@skein");
  mkdirSync(own, { recursive: true });
  for (const name of packages) symlinkSync(join(root, "packages", name), join(own, name));
  for (const place of [".", ...packages.map((name) => `packages/${name}`)]) {
    const installed = join(REPOSITORY, place, "node_modules");
    if (existsSync(installed)) symlinkSync(installed, join(root, place, "node_modules"));
  }
}
