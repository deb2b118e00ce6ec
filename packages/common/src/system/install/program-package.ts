/** Skein's npm package as a value: read from a directory, and written to one. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as v from "valibot";
import { syncPath } from "../fs/replace-file.ts";

export interface SkeinPackage {
  /**
   * The version plus a digest of the files: "0.1.0-3fa9c1d2e4b5". It is the same whether the
   * package came from a directory or a tarball.
   */
  readonly build: string;
  /** File contents, sorted by path. */
  readonly files: ReadonlyMap<string, Buffer>;
}

export const WORKER_BUNDLE_PATH = "packages/worker/dist/skein-worker.mjs";
export const CLI_SCRIPT_PATH = "packages/cli/bin/skein";
const MANIFEST = "package.json";

const manifestSchema = v.object({
  name: v.pipe(v.string(), v.regex(/^(@[\w.-]+\/)?skein$/)),
  version: v.pipe(v.string(), v.regex(/^\d[\w.+-]{0,63}$/)),
  files: v.array(v.string()),
});

/** The root of the package that this code runs from. Bundles are in `packages/NAME/dist`. */
export function findPackageRoot(): string {
  const file = fileURLToPath(import.meta.url);
  return file.slice(0, file.lastIndexOf("/packages/"));
}

/** Reads a checkout or an installed package. Throws with a message for the user. */
export function readPackageDirectory(root: string): SkeinPackage {
  const path = join(root, MANIFEST);
  const patterns = listPatterns(existsSync(path) ? readFileSync(path) : undefined);
  const files = new Map<string, Buffer>();
  const walk = (directory: string): void => {
    for (const name of readdirSync(join(root, directory))) {
      const file = join(directory, name);
      if (!isListed(file, patterns)) continue;
      if (statSync(join(root, file)).isDirectory()) walk(file);
      else files.set(file, readFileSync(join(root, file)));
    }
  };
  walk("");
  return buildPackage(files);
}

/**
 * Writes the files durably. It never blocks the event loop, because a worker that stops responding
 * would count as lost.
 */
export async function writePackage({ files }: SkeinPackage, root: string): Promise<void> {
  const directories = new Set([root]);
  for (const [path, content] of files) {
    await mkdir(dirname(join(root, path)), { recursive: true, mode: 0o755 });
    await writeFile(join(root, path), content, { mode: choosePackageFileMode(content) });
    for (let at = dirname(path); at !== "."; at = dirname(at)) directories.add(join(root, at));
  }
  for (const path of [...[...files.keys()].map((file) => join(root, file)), ...directories]) {
    await syncPath(path);
  }
}

export function choosePackageFileMode(content: Buffer): number {
  return content.toString("latin1", 0, 2) === "#!" ? 0o755 : 0o644;
}

/** Keeps the files that the manifest lists. Throws with a message for the user. */
export function buildPackage(found: ReadonlyMap<string, Buffer>): SkeinPackage {
  const patterns = listPatterns(found.get(MANIFEST));
  const listed = [...found].filter(([path]) => isListed(path, patterns));
  const files = new Map(listed.sort(([a], [b]) => (a < b ? -1 : 1)));
  if (!files.has(WORKER_BUNDLE_PATH))
    throw new Error(`${WORKER_BUNDLE_PATH} is missing\nRun: npm run build`);
  const hash = createHash("sha256");
  for (const [path, content] of files) hash.update(`${path}\0${content.length}\0`).update(content);
  const { version } = parseManifest(found.get(MANIFEST));
  return { build: `${version}-${hash.digest("hex").slice(0, 12)}`, files };
}

function parseManifest(bytes: Buffer | undefined): v.InferOutput<typeof manifestSchema> {
  try {
    return v.parse(manifestSchema, JSON.parse(String(bytes)));
  } catch {
    throw new Error(`not a Skein package: ${MANIFEST} is missing or invalid`);
  }
}

/** Excludes the examples: users may keep secrets there, and managers serve this package. */
function listPatterns(manifest: Buffer | undefined): readonly string[][] {
  const programs = parseManifest(manifest).files.filter((path) => path.startsWith("packages/"));
  return [MANIFEST, "LICENSE", ...programs].map((path) => path.split("/"));
}

/** True if the path is a parent of a pattern or inside one. A segment may begin with `*`. */
function isListed(path: string, patterns: readonly string[][]): boolean {
  const matches = (name: string, part = "*"): boolean =>
    part.startsWith("*") ? name.endsWith(part.slice(1)) : name === part;
  const names = path.split("/");
  if (names.some((name) => name.startsWith("."))) return false;
  return patterns.some((parts) => names.every((name, at) => matches(name, parts[at])));
}
