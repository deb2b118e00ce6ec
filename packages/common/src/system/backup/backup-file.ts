/** Writes and reads backup files. Both operations succeed completely or not at all. */
import { createHash, type Hash } from "node:crypto";
import { closeSync, promises as fs, openSync, readSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";
import { errorMessage } from "../../error-message.ts";
import { fail, ok, type Result } from "../../result.ts";
import { type BackupHeader, backupHeaderSchema } from "../../wire/backup.ts";
import { decodeJsonHeader, readJsonHeaderLength } from "../../wire/json-header.ts";
import {
  deriveSealedFileKey,
  SEALED_FILE_HEADER_BYTES,
  type SealedFileKey,
  StreamDecryptor,
} from "../crypto/sealed-file.ts";

export interface BackupContents {
  readonly head: BackupHeader;
  /** The replicated state, in the managers' own encoding. */
  readonly state: Uint8Array;
  readonly bytes: number;
}

/** A backup file that has been verified by reading it to the end. */
export interface VerifiedBackupFile extends BackupContents {
  /** Reads the file again to extract its archives. The error completes "Cannot …: ". */
  readonly unpack: (archive: ArchiveChunkHandler) => Result<BackupContents, string>;
}

/**
 * Writes the backup that a manager sends, and decrypts it on the way to prove that the file is
 * readable. The error completes "Cannot back up the cluster: ".
 */
export async function writeBackup(
  path: string,
  key: SealedFileKey,
  chunks: AsyncIterable<Uint8Array>,
): Promise<Result<BackupContents, string>> {
  const temporary = `${path}.new-${process.pid}`;
  let file: FileHandle | undefined;
  try {
    file = await fs.open(temporary, "wx", 0o600);
    const written = await copy(file, key, chunks);
    if (!written.ok) return written;
    await file.sync();
    await fs.rename(temporary, path);
    const directory = await fs.open(dirname(path), "r");
    await directory.sync().finally(() => directory.close());
    return written;
  } catch (error) {
    return fail(`${path} cannot be written (${errorText(error)})`);
  } finally {
    await file?.close();
    if (file !== undefined) await fs.rm(temporary, { force: true });
  }
}

/** Returns the passphrase, or several to try in order. */
type PassphraseReader = () => Promise<string | readonly string[]>;

/** The error completes "Cannot …: " and distinguishes a wrong passphrase from a damaged file. */
export async function readBackup(
  path: string,
  passphrase: PassphraseReader,
): Promise<Result<VerifiedBackupFile, string>> {
  const key = await deriveBackupKey(path, passphrase);
  return key.ok ? openBackup(path, key.value) : key;
}

/** Derives the key for this one file. The key does not reveal the passphrase. */
export async function deriveBackupKey(
  path: string,
  passphrase: PassphraseReader,
): Promise<Result<SealedFileKey, string>> {
  let header: Buffer;
  try {
    header = withOpenFile(path, "r", (file) => readPart(file, SEALED_FILE_HEADER_BYTES));
  } catch (error) {
    return fail(`${path} cannot be read (${errorText(error)})`);
  }
  let reason = "";
  for (const candidate of [await passphrase()].flat()) {
    const key = await deriveSealedFileKey(header, candidate);
    if (key.ok) return key;
    reason = key.error.reason;
  }
  return fail(`${path}: ${reason}`);
}

/** Verifies the file by reading it to the end. */
export function openBackup(path: string, key: SealedFileKey): Result<VerifiedBackupFile, string> {
  const unpack = (archive: ArchiveChunkHandler): Result<BackupContents, string> => {
    const backup = withOpenFile(path, "r", (file) => readAll(file, key, archive));
    return backup.ok ? backup : fail(`${path}: ${backup.error}`);
  };
  try {
    const backup = unpack(() => undefined);
    return backup.ok ? ok({ ...backup.value, unpack }) : backup;
  } catch (error) {
    return fail(`${path} cannot be read (${errorText(error)})`);
  }
}

function readAll(
  file: number,
  key: SealedFileKey,
  archive: ArchiveChunkHandler,
): Result<BackupContents, string> {
  const decoder = new BackupDecoder(key, archive);
  readPart(file, SEALED_FILE_HEADER_BYTES);
  for (;;) {
    const chunk = readPart(file, CHUNK_BYTES);
    if (chunk.length === 0) return decoder.end();
    const pushed = decoder.push(chunk);
    if (!pushed.ok) return pushed;
  }
}

export function withOpenFile<T>(path: string, flags: string, use: (file: number) => T): T {
  const file = openSync(path, flags, 0o600);
  try {
    return use(file);
  } finally {
    closeSync(file);
  }
}

const CHUNK_BYTES = 256 * 1024;
/** Synced in steps, because one large sync would delay a manager's log on the same disk. */
const SYNC_STEP_BYTES = 16 * 1024 * 1024;

async function copy(
  file: FileHandle,
  key: SealedFileKey,
  chunks: AsyncIterable<Uint8Array>,
): Promise<Result<BackupContents, string>> {
  const decoder = new BackupDecoder(key, () => undefined);
  // The stream begins with the encryption header that this client sent to the manager.
  let header = SEALED_FILE_HEADER_BYTES;
  let unsynced = 0;
  for await (const chunk of chunks) {
    await file.writeFile(chunk);
    unsynced += chunk.length;
    if (unsynced >= SYNC_STEP_BYTES) {
      await file.datasync();
      unsynced = 0;
    }
    const skipped = Math.min(header, chunk.length);
    header -= skipped;
    const pushed = decoder.push(chunk.subarray(skipped));
    if (!pushed.ok) return fail(`the manager sent an unreadable backup (${pushed.error})`);
  }
  const backup = decoder.end();
  return backup.ok ? backup : fail(`the connection was lost (${backup.error})\nTry again.`);
}

class BackupDecoder {
  readonly #unsealer: StreamDecryptor;
  readonly #parts: BackupParser;
  #bytes = SEALED_FILE_HEADER_BYTES;

  constructor(key: SealedFileKey, archive: ArchiveChunkHandler) {
    this.#unsealer = new StreamDecryptor(key);
    this.#parts = new BackupParser(archive);
  }

  push(chunk: Uint8Array): Result<void, string> {
    this.#bytes += chunk.length;
    const opened = this.#unsealer.push(chunk);
    if (!opened.ok) return fail(opened.error.reason);
    for (const plain of opened.value) {
      const parsed = this.#parts.push(plain);
      if (!parsed.ok) return parsed;
    }
    return ok(undefined);
  }

  end(): Result<BackupContents, string> {
    const last = this.#unsealer.end();
    if (!last.ok) return fail(last.error.reason);
    const parsed = this.#parts.push(last.value);
    const complete = parsed.ok ? this.#parts.end() : parsed;
    return complete.ok ? ok({ ...complete.value, bytes: this.#bytes }) : complete;
  }
}

function readPart(file: number, length: number): Buffer {
  const buffer = Buffer.alloc(length);
  let filled = 0;
  while (filled < length) {
    const count = readSync(file, buffer, filled, length - filled, null);
    if (count === 0) break;
    filled += count;
  }
  return buffer.subarray(0, filled);
}

/** Returns the system error's message without the syscall and the path. */
function errorText(error: unknown): string {
  return errorMessage(error).replace(/, \w+ '.*$/, "");
}

/** Largest backup read into memory: the largest snapshot that a manager accepts, plus a header. */
const BACKUP_BYTES_MAX = 513 * 1024 * 1024;

/** Receives the next piece of the archive with this digest. */
type ArchiveChunkHandler = (digest: string, chunk: Uint8Array) => void;

interface ParsedBackup {
  readonly head: BackupHeader;
  readonly state: Uint8Array;
}

/**
 * Parses a decrypted backup stream: a header, the bundle archives that it lists, and the state.
 * Archives may be larger than memory, so they are passed on in chunks.
 */
class BackupParser {
  readonly #archive: ArchiveChunkHandler;
  /** Buffers the head until it is complete, and then the state. */
  readonly #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  #head: BackupHeader | undefined;
  /** The number of complete archives, then the byte count and hash of the current archive. */
  #done = 0;
  #received = 0;
  #hash: Hash = createHash("sha256");

  constructor(archive: ArchiveChunkHandler) {
    this.#archive = archive;
  }

  push(chunk: Uint8Array): Result<void, string> {
    if (this.#head !== undefined) return this.#readBody(chunk);
    const buffered = this.#buffer(chunk);
    if (!buffered.ok) return buffered;
    const bytes = Buffer.concat(this.#buffered);
    if (bytes.length < readJsonHeaderLength(bytes)) return ok(undefined);
    const decoded = decodeJsonHeader(backupHeaderSchema, bytes);
    if (!decoded.ok) return fail(`invalid backup header (${decoded.error.reason})`);
    this.#buffered.length = 0;
    this.#bufferedBytes = 0;
    this.#head = decoded.value.head;
    return this.#readBody(decoded.value.rest);
  }

  end(): Result<ParsedBackup, string> {
    if (this.#head === undefined) return fail("invalid backup header (truncated)");
    const { archives = [] } = this.#head;
    if (this.#done < archives.length) return fail("the file is truncated inside a bundle archive");
    return ok({ head: this.#head, state: Buffer.concat(this.#buffered) });
  }

  #readBody(bytes: Uint8Array): Result<void, string> {
    let rest = bytes;
    for (;;) {
      const archive = this.#head?.archives?.[this.#done];
      if (archive === undefined) return this.#buffer(rest);
      const chunk = rest.subarray(0, archive.bytes - this.#received);
      rest = rest.subarray(chunk.length);
      this.#received += chunk.length;
      this.#hash.update(chunk);
      this.#archive(archive.digest, chunk);
      if (this.#received < archive.bytes) return ok(undefined);
      if (`sha256:${this.#hash.digest("hex")}` !== archive.digest) {
        return fail(`archive ${archive.digest} does not match its digest`);
      }
      this.#done += 1;
      this.#received = 0;
      this.#hash = createHash("sha256");
    }
  }

  #buffer(chunk: Uint8Array): Result<void, string> {
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes > BACKUP_BYTES_MAX) {
      return fail(`the cluster state is larger than ${BACKUP_BYTES_MAX} bytes`);
    }
    this.#buffered.push(chunk);
    return ok(undefined);
  }
}
