/**
 * Receives and unpacks the archives and files that a build takes in.
 *
 * For `ADD`, an archive with sparse files is unpacked by GNU tar and then copied. Directories that
 * exist in the image then keep their modes.
 */

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { BUILD_CONTEXT_BYTES_MAX } from "@skein/common/dockerfile/limits";
import { splitPath } from "@skein/common/dockerfile/wildcard";
import { readBlocks, toBlocks } from "@skein/common/system/fs/blocks";
import { decodeFileName, encodeFileName } from "@skein/common/system/fs/file-names";
import { tar } from "@skein/common/system/fs/tar";
import {
  startsWithTarHeader,
  TAR_BLOCK_BYTES,
  type TarHeader,
} from "@skein/common/system/fs/tar-entry";
import { findHostTool } from "@skein/common/system/process/host-tool";

type Bytes = AsyncIterable<Uint8Array>;

/** Resolves with the program's error output if it failed, and with undefined otherwise. */
export function waitForToolError(
  child: ChildProcessWithoutNullStreams,
): Promise<string | undefined> {
  let stderr = "";
  child.stderr.on("data", (text) => {
    stderr = `${stderr}${text}`.slice(0, 16_000);
  });
  return new Promise((resolve) => {
    child.on("error", (error) => resolve(error.message));
    child.on("close", (code) =>
      resolve(code === 0 ? undefined : stderr.trim() || `${child.spawnfile} failed`),
    );
  });
}

/** Throws the program's error output after its last byte, if it failed. */
export async function* readToolOutput(child: ChildProcessWithoutNullStreams): Bytes {
  const ended = waitForToolError(child);
  yield* child.stdout;
  const stderr = await ended;
  if (stderr !== undefined) throw new BuildError(stderr);
}

/** Returns the number of bytes. */
async function* bounded(source: Bytes): AsyncGenerator<Uint8Array, number> {
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    if (bytes > BUILD_CONTEXT_BYTES_MAX) {
      const limit = `${BUILD_CONTEXT_BYTES_MAX / 2 ** 30} GiB`;
      throw new BuildError(`a context, archive or download may have at most ${limit}`);
    }
    yield chunk;
  }
  return bytes;
}

export function saveWithSizeLimit(source: Bytes, file: string): Promise<void> {
  const output = createWriteStream(file, { mode: 0o600 });
  const closed = new Promise<void>((resolve) => output.once("close", resolve));
  // A pipeline can fail before the file is open, which would then appear during the cleanup.
  return pipeline(bounded(source), output).finally(() => closed);
}

const MAGIC = { gzip: "1f8b08", bzip2: "425a683", xz: "fd377a585a00", zstd: "28b52ffd" };

async function* decompressed(archive: string | Bytes): Bytes {
  const blocks = toBlocks(
    typeof archive === "string" ? readBlocks(encodeFileName(archive)) : bounded(archive),
  );
  const { done, value: first } = await blocks.next();
  if (done) return;
  async function* replay(): Bytes {
    try {
      yield first;
      yield* blocks;
    } finally {
      await blocks.return(undefined);
    }
  }

  const head = first.toString("hex", 0, 6);
  const [tool] = Object.entries(MAGIC).find(([, magic]) => head.startsWith(magic)) ?? [];
  if (tool === undefined) return yield* replay();
  if (findHostTool(tool) === "")
    throw new BuildError(`${tool} is not installed on this node\nInstall its package.`);
  const child = spawn(tool, ["-dc"]);
  // If the tool stops reading, its exit status gives the cause.
  pipeline(replay(), child.stdin).catch(() => undefined);
  yield* readToolOutput(child);
}

/** Decides by the file's content, not its name. */
export async function isTarArchive(file: string): Promise<boolean> {
  let head = Buffer.alloc(0);
  for await (const chunk of decompressed(file)) {
    head = Buffer.concat([head, chunk]);
    if (head.length >= TAR_BLOCK_BYTES) break;
  }
  return startsWithTarHeader(head);
}

export interface ArchiveEntry {
  /** Relative, and without `..`. Empty for the top directory. */
  readonly name: string;
  readonly type: "file" | "directory" | "symlink" | "link";
  readonly link: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtime: Date;
  readonly content: Bytes;
}

/** The archive needs GNU tar: it has sparse files, or extended headers that are not UTF-8. */
export class UnusualArchiveError extends Error {}

/** Leaves out devices, pipes and ignored names. Read each entry's content before the next. */
export async function* readTarEntries(
  file: string,
  ignores: (name: string) => boolean,
): AsyncGenerator<ArchiveEntry> {
  const options = { filenameEncoding: "latin1", allowUnknownFormat: true } as const;
  const reader = tar.extract(options);
  // A failure destroys `reader`, and so reaches the loop.
  pipeline(readPadded(file), reader).catch(() => undefined);
  for await (const content of reader) {
    const entry = toArchiveEntry(content.header, content);
    if (entry !== undefined && !ignores(entry.name)) yield entry;
    content.resume();
  }
}

function toArchiveEntry(header: TarHeader, content: Bytes): ArchiveEntry | undefined {
  const pax: Readonly<Record<string, string>> = Object(Reflect.get(header, "pax"));
  const isSparse = Object.keys(pax).some((key) => key.startsWith("GNU.sparse."));
  if (!header.type || isSparse || `${pax["path"]}${pax["linkpath"]}`.includes("\ufffd"))
    throw new UnusualArchiveError();
  const type = header.type === "contiguous-file" ? "file" : header.type;
  if (type !== "file" && type !== "directory" && type !== "symlink" && type !== "link")
    return undefined;
  const decode = (text: string) => decodeFileName(Buffer.from(text, "latin1"));
  const link = pax["linkpath"] ?? decode(header.linkname ?? "");
  return {
    name: toRelativeName(pax["path"] ?? decode(header.name)),
    type,
    link: type === "link" ? toRelativeName(link) : link,
    mode: header.mode ?? 0,
    uid: Number(pax["uid"] ?? header.uid),
    gid: Number(pax["gid"] ?? header.gid),
    mtime: header.mtime ?? new Date(0),
    content,
  };
}

function toRelativeName(name: string): string {
  if (name.split("/").includes("..")) throw new BuildError(`${name} is outside its archive`);
  return splitPath(name).join("/");
}

/** Pads to a whole tar block. With a Dockerfile outside the context, the docker CLI does not. */
async function* readPadded(archive: string | Bytes): Bytes {
  const bytes = yield* bounded(decompressed(archive));
  yield Buffer.alloc(-bytes & (TAR_BLOCK_BYTES - 1));
}

/** `directory` must be new and empty: GNU tar then writes nothing outside it. */
export async function extractTar(archive: string | Bytes, directory: string, owners: string) {
  const always = [
    "-xpf",
    "-",
    "-b128",
    "--numeric-owner",
    "--ignore-zeros",
    "--delay-directory-restore",
  ];
  const child = spawn("tar", [...always, owners], { cwd: directory });
  const ended = waitForToolError(child);
  await pipeline(readPadded(archive), child.stdin).catch((error: unknown) => {
    // Ignore a broken pipe: tar reports the cause below.
    if (error instanceof BuildError) throw error;
  });
  const stderr = await ended;
  // Only the machine's root can make devices, and no step copies them.
  const harmless = /Cannot mknod: Operation not permitted|Exiting with failure status/;
  if (stderr?.split("\n").some((line) => !harmless.test(line))) throw new BuildError(stderr);
}
