/**
 * Builds a small `docker save` image from this machine's shell, a few tools, and their libraries.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { IMAGE_MEDIA_TYPES } from "@skein/common/image/manifest";

const TOOLS = ["sh", "cat", "id", "sleep", "env", "touch", "chown", "ls", "hostname"];

export interface TestImage {
  /** The path of an archive in `docker save` format. */
  readonly archive: string;
  readonly config: Buffer;
  /** Uncompressed tar archives, lowest layer first. */
  readonly layers: readonly Buffer[];
}

export interface TestImageOptions {
  readonly name?: string;
  /** File contents by path, added to the second layer. */
  readonly files?: Readonly<Record<string, string>>;
  /** The uid and gid of the second layer's files. The default is root. */
  readonly owner?: number;
  /** More programs of this machine, by their names on PATH. */
  readonly programs?: readonly string[];
  readonly config?: object;
  readonly architecture?: string;
}

/** Builds the image in `directory`, which must be empty. The caller removes it. */
export function makeImage(directory: string, options: TestImageOptions = {}): TestImage {
  const { name = "tools:v1", files = {}, config = {}, architecture = goArchitecture() } = options;
  const base = join(directory, "base");
  const above = join(directory, "above");
  for (const tool of [...TOOLS, ...(options.programs ?? [])]) addProgram(base, tool);
  writeAll(base, {
    "etc/passwd": "root:x:0:0:root:/root:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\n",
    "etc/group": "root:x:0:\napp:x:1000:\nmore:x:7:app\n",
    "etc/gone": "deleted above",
    "old/file": "hidden above",
  });
  writeAll(above, { "etc/.wh.gone": "", "old/.wh..wh..opq": "", "old/new": "", ...files });
  const layers = [buildArchive(base), buildArchive(above, options.owner)];
  const text = JSON.stringify({
    architecture,
    os: "linux",
    created: "2026-01-02T03:04:05Z",
    config: {
      Env: ["PATH=/bin", "GREETING=hello"],
      Cmd: ["sh", "-c", "echo $GREETING"],
      ...config,
    },
    rootfs: { type: "layers", diff_ids: layers.map(computeDigest) },
  });
  const names = layers.map((_, at) => `${at}/layer.tar`);
  const saved = join(directory, "saved");
  for (const [at, layer] of layers.entries()) write(join(saved, names[at] ?? ""), layer);
  write(join(saved, "config.json"), text);
  const manifest = [{ Config: "config.json", RepoTags: [name], Layers: names }];
  write(join(saved, "manifest.json"), JSON.stringify(manifest));
  const archive = join(directory, "image.tar");
  execFileSync("tar", ["-cf", archive, "-C", saved, "."]);
  return { archive, config: Buffer.from(text), layers };
}

export function computeDigest(bytes: Buffer): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

/** Converts an image to registry form: manifests by tag or digest, and blobs by digest. */
export function asRegistry({ config, layers }: Pick<TestImage, "config" | "layers">) {
  const packed = layers.map((layer) => gzipSync(layer));
  const blobs = new Map([config, ...packed].map((blob) => [computeDigest(blob), blob]));
  const manifest = Buffer.from(
    JSON.stringify({
      schemaVersion: 2,
      config: {
        mediaType: IMAGE_MEDIA_TYPES.config,
        digest: computeDigest(config),
        size: config.length,
      },
      layers: packed.map((layer) => ({
        mediaType: "application/vnd.oci.image.layer.v1.tar+gzip",
        digest: computeDigest(layer),
        size: layer.length,
      })),
    }),
  );
  const platform = { os: "linux", architecture: goArchitecture() };
  const other = { os: "linux", architecture: "s390x" };
  const index = Buffer.from(
    JSON.stringify({
      schemaVersion: 2,
      manifests: [
        { digest: `sha256:${"0".repeat(64)}`, platform: other },
        { digest: computeDigest(manifest), platform },
      ].map((entry) => ({
        ...entry,
        mediaType: IMAGE_MEDIA_TYPES.manifest,
        size: manifest.length,
      })),
    }),
  );
  return {
    blobs,
    manifests: new Map([
      ["v1", index],
      [computeDigest(index), index],
      [computeDigest(manifest), manifest],
    ]),
  };
}

function goArchitecture(): string {
  return process.arch === "x64" ? "amd64" : process.arch;
}

function buildArchive(root: string, id = 0): Buffer {
  const owner = [`--owner=${id}`, `--group=${id}`, "--numeric-owner", "--mtime=@0", "--sort=name"];
  return execFileSync("tar", [...owner, "-cf", "-", "-C", root, "."], { maxBuffer: 2 ** 30 });
}

function addProgram(root: string, tool: string): void {
  const program = execFileSync("sh", ["-c", `command -v ${tool}`], { encoding: "utf8" }).trim();
  // `ldd` fails for a static program.
  const loaded = spawnSync("ldd", [program], { encoding: "utf8" }).stdout;
  const libraries = [...loaded.matchAll(/(\/\S+) \(0x/g)].map(([, path = ""]) => path);
  copy(realpathSync(program), join(root, "bin", tool));
  for (const path of libraries) copy(realpathSync(path), join(root, path));
}

function copy(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  copyFileSync(from, to);
}

function writeAll(root: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) write(join(root, path), text);
}

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}
