/**
 * File operations for standbys. None blocks on a sync: with a large copy in the page cache, that
 * would delay the agent's heartbeats.
 */
import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { dirname, join } from "node:path";
import { getFloor } from "@skein/common/disk-policy";
import type { Log } from "@skein/common/io/log";
import type { Result } from "@skein/common/result";
import { measureDiskSpace, requireRoom } from "@skein/common/system/fs/disk-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { syncPath } from "@skein/common/system/fs/replace-file";
import { INCOMING } from "../../engine/volumes/store.ts";
import type { VolumeCopier } from "../copy/interfaces.ts";

/** A file that is being received checks the free space again after this many bytes. */
const ROOM_CHECK_BYTES = 4 * 1024 * 1024;

export interface StandbyDeps {
  /** The node's directory of volumes. */
  readonly root: string;
  readonly nodeName: string;
  readonly bootId: string;
  readonly copier: VolumeCopier;
  readonly stallMs: number;
  readonly log: Log;
}

export function unwrap<Value>(result: Result<Value, string>): Value {
  if (result.ok) return result.value;
  throw new Error(result.error);
}

/** `id` comes from another process. The schema of IDs allows "..". */
export function joinId(directory: string, id: string): string {
  if (/^[\w-][\w.:-]*$/.test(id)) return join(directory, id);
  throw new Error(`${JSON.stringify(id)} is not a valid ID`);
}

export async function writeDurably(path: string, content: string): Promise<void> {
  await fs.writeFile(`${path}.new`, content, { mode: 0o600, flush: true });
  await fs.rename(`${path}.new`, path);
  await syncPath(dirname(path));
}

/** Makes the path durable up to the parent of `root`. A standby may hold setuid programs. */
export async function createDirectory(root: string, path: string): Promise<void> {
  await fs.mkdir(path, { recursive: true, mode: 0o700 });
  for (let at = path; at.startsWith(root); at = dirname(at)) await syncPath(dirname(at));
}

/** Gives `use` an unused path, and deletes it afterwards. After a crash, the store deletes it. */
export async function withTemporaryPath<Value>(
  root: string,
  use: (path: string) => Promise<Value>,
): Promise<Value> {
  const path = join(root, `${INCOMING}${randomBytes(8).toString("hex")}`);
  try {
    return await use(path);
  } finally {
    await removeTree(path);
  }
}

/** Like `requireRoom`, for a transfer whose floor was set when it began. */
export function requireRoomAbove(root: string, bytes: number, floor: number): Promise<void> {
  const aboveUrgent = floor - getFloor(measureDiskSpace(root), "urgent").bytes;
  return requireRoom(root, { bytes: bytes + aboveUrgent, priority: "urgent" });
}

/** Writes and syncs a new file. */
export async function saveFile(
  pieces: AsyncIterable<Buffer>,
  path: string,
  reserveBytes: number,
): Promise<void> {
  const file = await fs.open(path, "wx", 0o600);
  try {
    let room = 0;
    for await (const piece of pieces) {
      if (room < piece.length) {
        await requireRoomAbove(dirname(path), ROOM_CHECK_BYTES, reserveBytes);
        room = ROOM_CHECK_BYTES;
      }
      room -= piece.length;
      await file.appendFile(piece);
    }
    await file.sync();
  } finally {
    await file.close();
  }
}
