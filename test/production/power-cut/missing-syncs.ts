/** Syncs that are removed from a copy of the built package, to show that a power cut finds that. */
import { join } from "node:path";
import {
  findPackageRoot,
  readPackageDirectory,
  type SkeinPackage,
  writePackage,
} from "@skein/common/system/install/program-package";
import type { OperationName } from "./operations.ts";

const WORKER = "packages/worker/dist/skein-worker.cjs";
const MANAGER = "packages/manager/dist/skein-manager.cjs";

export interface MissingSync {
  readonly name: string;
  readonly file: string;
  /** The bundler numbers its variables and wraps its lines, so this is a pattern. */
  readonly from: RegExp;
  readonly to: string;
  /** The power goes after the last of these. */
  readonly operations: readonly OperationName[];
  /** How the test must then fail. */
  readonly failure: RegExp;
}

export const MISSING_SYNCS: readonly MissingSync[] = [
  {
    name: "a replaced file",
    file: WORKER,
    from: /\.fsyncSync\)\(\s*file\d*\s*\)(?=;\s*blockForFsyncDelay)/,
    to: ".fsyncSync)",
    operations: ["install", "init"],
    failure: /exits after the cut/,
  },
  {
    name: "the Raft log",
    file: MANAGER,
    from: /SYNCED\s*\?\s*O_DSYNC\s*:\s*0/,
    to: "0",
    operations: ["install", "init", "createConfig"],
    failure: /the config|exits after the cut/,
  },
  {
    name: "an unpacked layer",
    file: WORKER,
    from: /await\s+runLayerTool\(\s*"sync",\s*\[\s*"-f",\s*\w+\s*\]\s*\)(?=;\s*const\s+list)/,
    to: "",
    operations: ["install", "init", "pull", "deploy"],
    failure: /the image's files|exec format error/i,
  },
  {
    name: "a volume that the image fills",
    file: WORKER,
    from: /sync -f "\$1"/,
    to: "true",
    operations: ["install", "init", "pull", "fillVolume"],
    failure: /the filled volume: expected/,
  },
  {
    name: "a standby",
    file: "packages/worker/dist/volume-copy.mjs",
    from: /(?<=openSync\(handle, "r"\), )fs\d*\.fsyncSync/,
    to: "() => {}",
    operations: ["install", "init", "pull", "deployVolume", "snapshot", "promote"],
    failure: /the volume: expected/,
  },
  {
    name: "a new version",
    file: WORKER,
    from: /(?<=\.\.\.directories\d*\s*\]\s*\)\s*\{?\s*)await\s+syncPath\(\s*\w+\s*\)/,
    to: ";",
    operations: ["install", "init", "upgrade"],
    failure: /exits after the cut/,
  },
];

/** Throws unless the pattern matches exactly once. */
export function removeSync(program: SkeinPackage, sync: MissingSync): SkeinPackage {
  const parts = String(program.files.get(sync.file)).split(sync.from);
  if (parts.length !== 2)
    throw new Error(`${sync.file} has ${sync.from} ${parts.length - 1} times`);
  const files = new Map(program.files).set(sync.file, Buffer.from(parts.join(sync.to)));
  return { ...program, files };
}

/** Returns the root of the package. */
export async function writePackageWithout(sync: MissingSync, directory: string): Promise<string> {
  const root = join(directory, "package");
  await writePackage(removeSync(readPackageDirectory(findPackageRoot()), sync), root);
  return root;
}
