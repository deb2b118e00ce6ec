/**
 * Keeps what the command line has learned about a directory's files, by their stamps. The cache may
 * be lost or unwritable at any time. The files are then read and sent again.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { hashCacheKey } from "@skein/common/system/cache-key";
import { findHomeDirectory, isOwnPath } from "../api/home.ts";

/** Less is quick to read and send, and leaves nothing in the cache. */
export const CACHED_BYTES_MIN = 256 * 1024;
/** Records of 10,000 files take 1 MB each. The oldest are deleted. */
const RECORDS_MAX = 64;
const CHECKSUM_LENGTH = 64;

/** The caller knows the type of what it has written. Another version's record has another name. */
export function readStampRecord<T>(key: readonly unknown[]): T | undefined {
  try {
    const path = locateRecord(key);
    if (path === undefined || !isOwnPath(path)) return undefined;
    const bytes = fs.readFileSync(path);
    const json = bytes.subarray(CHECKSUM_LENGTH);
    const isIntact = bytes.toString("latin1", 0, CHECKSUM_LENGTH) === computeChecksum(json);
    return isIntact ? JSON.parse(json.toString()) : undefined;
  } catch {
    return undefined;
  }
}

/** A crash or a second writer may tear the record, which its checksum shows. */
export function writeStampRecord(key: readonly unknown[], record: unknown): void {
  try {
    const path = locateRecord(key);
    if (path === undefined || !isOwnPath(dirname(path))) return;
    fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const json = JSON.stringify(record);
    fs.writeFileSync(path, computeChecksum(json) + json, { mode: 0o600 });
    deleteOldRecords(dirname(path));
  } catch {
    // The home directory may be full or read-only.
  }
}

/** In `$XDG_CACHE_HOME/skein/stamps`, else in `~/.cache/skein/stamps`. */
function locateRecord(key: readonly unknown[]): string | undefined {
  const { XDG_CACHE_HOME: given = "", HOME } = process.env;
  const home = findHomeDirectory(HOME);
  const base = isAbsolute(given) ? given : home && join(home, ".cache");
  return base && join(base, "skein", "stamps", hashCacheKey(SKEIN_VERSION, ...key));
}

function computeChecksum(json: string | Buffer): string {
  return createHash("sha256").update(json).digest("hex");
}

function deleteOldRecords(directory: string): void {
  const records = fs.readdirSync(directory).map((name) => {
    const path = join(directory, name);
    return { path, writtenMs: fs.statSync(path).mtimeMs };
  });
  records.sort((a, b) => b.writtenMs - a.writtenMs);
  for (const { path } of records.slice(RECORDS_MAX)) fs.rmSync(path);
}
