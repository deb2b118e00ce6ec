/**
 * Writes and reads snapshot files. A file gets its final name only when its content is durable, so
 * a file with such a name is complete. Checksums detect later damage.
 */
import type { DiskCallback, DiskError, DiskFile } from "@skein/common/io/disk";
import { fail, ok, type Result } from "@skein/common/result";
import { SNAPSHOT_FILE_CHUNK_BYTES } from "../limits.ts";
import type { SnapshotMeta } from "../protocol.ts";
import {
  checkWalOwner,
  encodeWalFileHeader,
  FILE_HEADER_BYTES,
  readWalFileHeader,
} from "./layout.ts";
import {
  encodeSnapshotTrailer,
  formatSnapshotName,
  locateSnapshotTrailer,
  readSnapshotTrailer,
  SNAPSHOT_TAIL_BYTES,
  type SnapshotTrailer,
} from "./snapshot-trailer.ts";
import { corruptLogError, type StorageError, toStorageError } from "./storage-error.ts";
import type { WalDirectory } from "./wal-directory.ts";

export const TEMPORARY_SUFFIX = ".tmp";

export interface SnapshotFile {
  readonly meta: SnapshotMeta;
  readonly state: Uint8Array;
}

type Ended = (error: DiskError | undefined) => void;
type Read = (result: Result<SnapshotFile, StorageError>) => void;

/** A failure may leave a temporary file, which the next recovery removes. */
export function writeSnapshotFile(files: WalDirectory, snapshot: SnapshotFile, done: Ended): void {
  const { name } = formatSnapshotName(snapshot.meta);
  const temporary = `${name}${TEMPORARY_SUFFIX}`;
  const abandon = (error: DiskError) => files.remove(temporary, () => done(error));
  const publish = () =>
    files.rename(temporary, name, (error) => {
      if (error !== undefined) return abandon(error);
      files.syncDirectory(done);
    });
  files.replace(temporary, "create", (error, file) => {
    if (error !== undefined) return done(error);
    new Writer(files, file, snapshot).run((failed) =>
      file.close((closeFailed) => {
        const error = failed ?? closeFailed;
        if (error !== undefined) abandon(error);
        else publish();
      }),
    );
  });
}

/** Reads and verifies a whole file. Fails with `corrupt` if any part is damaged. */
export function readSnapshotFile(files: WalDirectory, name: string, done: Read): void {
  files.open(name, "read", (error, file) => {
    if (error !== undefined) return done(fail(toStorageError(`open ${files.path(name)}`, error)));
    new Reader(files, name, file).run((result) => file.close(() => done(result)));
  });
}

/** Writes header, chunks and trailer in order, then syncs. */
class Writer {
  readonly #files: WalDirectory;
  readonly #file: DiskFile;
  readonly #snapshot: SnapshotFile;
  readonly #sums: number[] = [];
  #done: Ended = () => undefined;

  constructor(files: WalDirectory, file: DiskFile, snapshot: SnapshotFile) {
    this.#files = files;
    this.#file = file;
    this.#snapshot = snapshot;
  }

  run(done: Ended): void {
    this.#done = done;
    const { index, term } = this.#snapshot.meta;
    const header = encodeWalFileHeader("snapshot", this.#files.owner, [index, term]);
    this.#file.write(
      0,
      header,
      this.#then(() => this.#writeChunk(0)),
    );
  }

  #writeChunk(from: number): void {
    const { state } = this.#snapshot;
    if (from >= state.length) return this.#writeTrailer();
    const chunk = state.subarray(from, from + SNAPSHOT_FILE_CHUNK_BYTES);
    this.#sums.push(this.#files.crc32(chunk));
    const next = this.#then(() => this.#writeChunk(from + chunk.length));
    this.#file.write(FILE_HEADER_BYTES + from, chunk, next);
  }

  #writeTrailer(): void {
    const { meta, state } = this.#snapshot;
    const trailer = encodeSnapshotTrailer(meta, state.length, this.#sums);
    const next = this.#then(() => this.#file.sync(this.#done));
    this.#file.write(FILE_HEADER_BYTES + state.length, trailer, next);
  }

  #then(next: () => void): Ended {
    return (error) => (error === undefined ? next() : this.#done(error));
  }
}

/** Reads header, tail, trailer and chunks, and checks each part before reading the next. */
class Reader {
  readonly #files: WalDirectory;
  readonly #name: string;
  readonly #file: DiskFile;
  #done: Read = () => undefined;

  constructor(files: WalDirectory, name: string, file: DiskFile) {
    this.#files = files;
    this.#name = name;
    this.#file = file;
  }

  run(done: Read): void {
    this.#done = done;
    this.#file.size(this.#then((size) => this.#readHeader(size)));
  }

  #readHeader(size: number): void {
    const next = this.#then<Uint8Array>((bytes) => {
      const error = this.#headerFault(bytes);
      if (error === undefined) this.#readTail(size);
      else this.#done(fail(error));
    });
    this.#file.read(0, FILE_HEADER_BYTES, next);
  }

  #readTail(size: number): void {
    const next = this.#then<Uint8Array>((tail) => {
      const location = locateSnapshotTrailer(tail, size);
      if (location === undefined) return this.#damaged("its end is missing");
      const read = this.#then<Uint8Array>((bytes) => this.#openTrailer(bytes));
      this.#file.read(location.at, location.bytes, read);
    });
    this.#file.read(Math.max(0, size - SNAPSHOT_TAIL_BYTES), SNAPSHOT_TAIL_BYTES, next);
  }

  #openTrailer(bytes: Uint8Array): void {
    const trailer = readSnapshotTrailer(bytes);
    if (!trailer.ok) return this.#damaged(trailer.error);
    const { meta, stateBytes } = trailer.value;
    if (formatSnapshotName(meta).name !== this.#name) {
      return this.#damaged(`it holds index ${meta.index} of term ${meta.term}`);
    }
    this.#readChunk(trailer.value, new Uint8Array(stateBytes), 0);
  }

  #readChunk(trailer: SnapshotTrailer, state: Uint8Array, chunkIndex: number): void {
    const from = chunkIndex * trailer.chunkBytes;
    if (from >= state.length) return this.#done(ok({ meta: trailer.meta, state }));
    const length = Math.min(trailer.chunkBytes, state.length - from);
    const next = this.#then<Uint8Array>((chunk) => {
      if (chunk.length !== length || this.#files.crc32(chunk) !== trailer.sums[chunkIndex]) {
        return this.#damaged(`${length} bytes from ${from} have a wrong checksum`);
      }
      state.set(chunk, from);
      this.#readChunk(trailer, state, chunkIndex + 1);
    });
    this.#file.read(FILE_HEADER_BYTES + from, length, next);
  }

  #headerFault(bytes: Uint8Array): StorageError | undefined {
    const path = this.#files.path(this.#name);
    const header = readWalFileHeader("snapshot", path, bytes);
    if (!header.ok) return header.error;
    if (header.value === undefined) return corruptLogError(path, "its header is damaged");
    return checkWalOwner(path, header.value.owner, this.#files.owner);
  }

  #damaged(reason: string): void {
    this.#done(fail(corruptLogError(this.#files.path(this.#name), reason)));
  }

  #then<T>(next: (value: T) => void): DiskCallback<T> {
    const what = `read ${this.#files.path(this.#name)}`;
    return (error, value) =>
      error === undefined ? next(value) : this.#done(fail(toStorageError(what, error)));
  }
}
