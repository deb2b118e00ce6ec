/**
 * Keeps the values of secrets and configs for restarts without a leader. A config is a file in the
 * state directory. A secret is a file beside the tasks' own in the tmpfs, so it outlives the agent
 * but not the boot. Only the worker's user can read them.
 *
 * A file is a checksum of the rest, a byte that marks a template, and the value. One that a crash
 * has cut off counts as missing.
 */
import { promises as fs, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import type { TaskFile } from "@skein/common/model/secret";
import {
  readSavedFile,
  saveFile,
  writeInBackground,
} from "@skein/common/system/fs/background-writes";
import { syncPath } from "@skein/common/system/fs/replace-file";
import { maybeCreateSecretRoot } from "@skein/common/system/fs/secret-directories";
import { crc32 } from "@skein/common/wire/crc32";
import type { TaskFileValue } from "../agent/file-values.ts";
import type { KeptFiles } from "../agent/restart-gate.ts";
import { KEPT_FILE_PREFIX } from "../engine/mounts/secrets.ts";

const CHECKSUM_BYTES = 4;

export interface KeptFilesOptions {
  readonly configDirectory: string;
  /** The node's directory in a tmpfs, if it has one. */
  readonly secretRoot: () => string | undefined;
  readonly log: Log;
}

export class KeptFileStore implements KeptFiles {
  readonly #options: KeptFilesOptions;
  readonly #paths = new Map<string, string>();

  constructor(options: KeptFilesOptions) {
    this.#options = options;
    const found = [options.configDirectory, options.secretRoot()].flatMap(listKeptFiles);
    for (const path of found) this.#paths.set(basename(path).slice(KEPT_FILE_PREFIX.length), path);
    for (const id of [...this.#paths.keys()]) if (this.read(id) === undefined) this.#remove(id);
  }

  has(id: string): boolean {
    return this.#paths.has(id);
  }

  isEmpty(): boolean {
    return this.#paths.size === 0;
  }

  read(id: string): TaskFileValue | undefined {
    const path = this.#paths.get(id);
    try {
      const bytes = readSavedFile(path ?? "");
      const body = bytes.subarray(CHECKSUM_BYTES);
      if (body.length === 0 || bytes.readUInt32LE(0) !== crc32(body)) return undefined;
      return { data: body.subarray(1), ...(body[0] === 1 && { isTemplate: true }) };
    } catch {
      return undefined;
    }
  }

  write({ id, kind }: Pick<TaskFile, "id" | "kind">, { data, isTemplate }: TaskFileValue): void {
    const { configDirectory, secretRoot, log } = this.#options;
    const directory = kind === "config" ? configDirectory : secretRoot();
    if (directory === undefined || !/^[\w-]{1,64}$/.test(id)) return;
    const path = join(directory, KEPT_FILE_PREFIX + id);
    const bytes = Buffer.concat([
      Buffer.alloc(CHECKSUM_BYTES),
      Buffer.of(isTemplate ? 1 : 0),
      data,
    ]);
    bytes.writeUInt32LE(crc32(bytes.subarray(CHECKSUM_BYTES)));
    if (kind === "config") {
      writeInBackground(directory, log, async () => {
        if (await fs.mkdir(directory, { recursive: true, mode: 0o700 }))
          await syncPath(dirname(directory));
      });
      saveFile(path, bytes, log);
      return void this.#paths.set(id, path);
    }
    try {
      if (!maybeCreateSecretRoot(directory)) return;
      writeFileSync(path, bytes, { mode: 0o600 });
      this.#paths.set(id, path);
    } catch (error) {
      this.#paths.delete(id);
      log.write("warn", "cannot keep a secret for restarts", { id, error: errorMessage(error) });
    }
  }

  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of [...this.#paths.keys()]) if (!ids.has(id)) this.#remove(id);
  }

  #remove(id: string): void {
    const { configDirectory, log } = this.#options;
    const path = this.#paths.get(id) ?? "";
    try {
      if (dirname(path) === configDirectory) saveFile(path, undefined, log);
      else rmSync(path, { force: true });
      this.#paths.delete(id);
    } catch {
      // The next call of `keepOnly` tries again.
    }
  }
}

function listKeptFiles(directory: string | undefined): readonly string[] {
  if (directory === undefined) return [];
  try {
    const names = readdirSync(directory).filter((name) => name.startsWith(KEPT_FILE_PREFIX));
    return names.map((name) => join(directory, name));
  } catch {
    return [];
  }
}
