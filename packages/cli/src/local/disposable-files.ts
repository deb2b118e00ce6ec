/** Tells a task's caches and logs from its data (docs/reference/projects.md lists the cases). */

export interface WrittenFile {
  /** From the task's working directory. A directory's ends with a slash. */
  readonly path: string;
  /** The first bytes, as Latin-1. */
  readonly head: string;
  /** A directory above it has a `CACHEDIR.TAG`. */
  readonly isInCache: boolean;
}

/** SQLite's database, its write-ahead log and its rollback journal. */
const SQLITE_HEADS = [
  "SQLite format 3\0",
  "\x37\x7f\x06\x82",
  "\x37\x7f\x06\x83",
  "\xd9\xd5\x05\xf9",
];
/** The word stands alone, as in `tmp/cache/`, `.parcel-cache/` and `templates.cache`. */
const CACHE_PATH = /(^|[^a-z])(py)?caches?([^a-z/][^/]*)?\/|\.cache$/i;
const LOG_PATH = /(^|\/)logs?\/|\.log([.-][\d.-]+)?$/i;
/** They describe a process, and end with it. SQLite rebuilds its `-shm` index. */
const PROCESS_PATH = /\.(pid|lock)$|-shm$/;

export function isSqliteFile(head: string): boolean {
  return SQLITE_HEADS.some((start) => head.startsWith(start));
}

/** The first case that fits decides. Git's ignore rules say nothing: they list databases too. */
export function isDisposableFile({ path, head, isInCache }: WrittenFile): boolean {
  if (isSqliteFile(head)) return false;
  if (isInCache || CACHE_PATH.test(path)) return true;
  // A database's own log is binary, as LevelDB's 000003.log is.
  if (LOG_PATH.test(path)) return !head.includes("\0");
  return PROCESS_PATH.test(path);
}
