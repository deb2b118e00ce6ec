/**
 * The file system calls that the log, snapshots and the agent's task database need. They take
 * callbacks, not promises, so the simulator need not drain microtasks and can crash between any two
 * calls.
 *
 * Durability: written bytes are durable after `sync` of the file; a created, renamed or removed
 * name is durable after `syncDirectory`. A failed `sync` poisons the file: it is never retried.
 *
 * Every implementation passes test/contract/disk.test.ts:
 *   K1. A callback is called exactly once, and never synchronously.
 *   K2. The caller leaves the `bytes` of a `write` unchanged until it completes. The caller owns
 *       the bytes that `read` returns.
 *   K3. A write past the end fills the gap with zeros.
 *   K4. An open file stays usable after its name was renamed over or removed.
 */
export interface DiskError {
  readonly code: "not-found" | "exists" | "no-space" | "io";
  /** The operating system's message, with the path. */
  readonly message: string;
}

/** `value` is present only when `error` is undefined. */
export type DiskCallback<T = void> = (error: DiskError | undefined, value: T) => void;

/** Lets an implementation report a failure. A failure has no value, hence the cast. */
export function failDiskCall<T>(done: DiskCallback<T>, error: DiskError): void {
  (done as (error: DiskError) => void)(error);
}

export interface DiskFile {
  /**
   * Writes all of `bytes` at `position` (no short writes). After an error any part may be written.
   */
  write(position: number, bytes: Uint8Array, done: DiskCallback): void;
  /** Fewer bytes than requested only at the end of the file. */
  read(position: number, length: number, done: DiskCallback<Uint8Array>): void;
  size(done: DiskCallback<number>): void;
  /** Shortens, or lengthens with zeros. */
  truncate(length: number, done: DiskCallback): void;
  /** fdatasync: covers the writes that completed before the call. */
  sync(done: DiskCallback): void;
  close(done: DiskCallback): void;
}

/**
 * `create` makes a new file or fails with `exists`. `read` and `read-write` open an existing file
 * or fail with `not-found`. In the `-synced` modes each write is durable when it completes,
 * which saves a call. A failed write then counts as a failed sync.
 */
export type FileOpenMode = "read" | "create" | "create-synced" | "read-write" | "read-write-synced";

/** Paths are relative to the adapter's root and never leave it. "." is the root. */
export interface Disk {
  open(path: string, mode: FileOpenMode, done: DiskCallback<DiskFile>): void;
  /** Lists the directory's names, sorted by code unit. */
  list(directory: string, done: DiskCallback<readonly string[]>): void;
  /** Not recursive. Fails with `exists` if the name is taken. */
  makeDirectory(path: string, done: DiskCallback): void;
  /** Replaces a file of the new name, atomically. */
  rename(from: string, to: string, done: DiskCallback): void;
  /** Removes a file. */
  remove(path: string, done: DiskCallback): void;
  syncDirectory(path: string, done: DiskCallback): void;
  /** Calls `changed` once, at the file's next change. Returns undefined if the caller must poll. */
  watchOnce(path: string, changed: () => void): { cancel(): void } | undefined;
}
