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

const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));

export interface Release {
  readonly commit: string;
  /** The highest command version that its managers support. */
  readonly commandVersion: number;
  /** Its nodes carry the packets of tasks' own networks. Earlier ones relay TCP connections. */
  readonly carriesPackets?: true;
}

export const FIRST_RELEASE: Release = {
  commit: "a78643f15f2130ecdc713a281eaf92d96b325f51",
  commandVersion: 2,
};
export const LAST_WITHOUT_SNAPSHOTS: Release = {
  commit: "bb4cefae9ee2f699a30046400fc4b765ddad45d8",
  commandVersion: 10,
  carriesPackets: true,
};
export const LAST_WITHOUT_PASSWORD_PATHS: Release = {
  commit: "abd893ffc304ab86ad83c69e8b4dc4fd6ecb8527",
  commandVersion: 11,
  carriesPackets: true,
};
/** Oldest first. */
export const RELEASES: readonly Release[] = [
  FIRST_RELEASE,
  { commit: "1810f6bf3773e4255cf2052d0b7596d6aaddb708", commandVersion: 4 },
  { commit: "b35cce49c9f40448aa7680f7b36df60ac53b48d9", commandVersion: 5 },
  { commit: "2e10f1f1de8b06960b0adfd27bdda92f9f3981c6", commandVersion: 6, carriesPackets: true },
  { commit: "933a52118baa7c42a8f86b61aae9ea7495c59b7e", commandVersion: 7, carriesPackets: true },
  { commit: "2f626462a48878b860b2f5b5e6267adc1295e66c", commandVersion: 8, carriesPackets: true },
  { commit: "8b368171c4af9287098fc779b969034a02b0ca08", commandVersion: 9, carriesPackets: true },
  { commit: "4157a2ed26faa9dc4474455755fc64eaa442c0aa", commandVersion: 10, carriesPackets: true },
  LAST_WITHOUT_SNAPSHOTS,
  { commit: "fa01001fac28521212c8529ec830173934d98440", commandVersion: 11, carriesPackets: true },
  { commit: "a4ce477ede3b5debf8977c4ba240016a7b305495", commandVersion: 11, carriesPackets: true },
  LAST_WITHOUT_PASSWORD_PATHS,
  { commit: "dd31aa8b75291880980ada654dd6ff8e197934d5", commandVersion: 12, carriesPackets: true },
  { commit: "c9747a79bf3022dfe3df25ddfea1b2d566abf961", commandVersion: 13, carriesPackets: true },
  { commit: "deb532f15ef1d1ca17273d3007a93d637e0f2cc0", commandVersion: 14, carriesPackets: true },
  { commit: "ab5a9107ad21072728e2728e9cf9737675fc44c2", commandVersion: 14, carriesPackets: true },
  { commit: "d366731c3541dff865786895dcb8b8e1c4e502d8", commandVersion: 15, carriesPackets: true },
  { commit: "8f25f1d7b2887719914ff884182bf341ef386011", commandVersion: 15, carriesPackets: true },
  { commit: "3b88b8264a8087b5e9550518b2affc5c6aa8d823", commandVersion: 15, carriesPackets: true },
  { commit: "b2b6bd40b73166af3d44e4e9569a3dd56c0f6519", commandVersion: 15, carriesPackets: true },
  { commit: "7c88f0df50ea5dcea62b4970be25005d0822a1c3", commandVersion: 15, carriesPackets: true },
  { commit: "d0d4a32ca4a1c939c4ee43619dd1208d4f9c3084", commandVersion: 15, carriesPackets: true },
];

export interface BuiltRelease {
  /** A built checkout. */
  readonly root: string;
  remove(): void;
}

/** Whether git has the release's commit. A shallow clone or a tarball lacks it. */
export function hasRelease({ commit }: Release): boolean {
  return spawnSync("git", ["cat-file", "-e", commit], { cwd: REPOSITORY }).status === 0;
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
