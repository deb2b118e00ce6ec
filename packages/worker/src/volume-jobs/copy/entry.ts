/**
 * What a patch or an index says about one path. Paths, link targets and attributes are bytes, held
 * as Latin-1 strings. A path starts with the volume's name.
 */
import { validateVolumeName } from "@skein/common/model/volume-name";
import { count } from "@skein/common/schema";
import * as v from "valibot";
import { SET_BYTES_MAX, SET_DEPTH_MAX, SET_PATH_BYTES_MAX } from "./limits.ts";

/** Largest `volume.json`, because it is read into memory. */
const VOLUME_FILE_BYTES_MAX = 4 * 1024 * 1024;

const ID = v.pipe(count, v.maxValue(2 ** 32 - 2));
const NAME = /^[^\0/\u0100-\uffff]{1,255}$/;

export const entrySchema = v.object({
  path: v.string(),
  /** Of several names of one inode, the first has its kind, and the others are a `link` to it. */
  kind: v.picklist(["file", "directory", "symlink", "fifo", "character", "block", "link"]),
  mode: v.pipe(count, v.maxValue(0o7777)),
  uid: ID,
  gid: ID,
  mtimeUs: v.pipe(v.number(), v.safeInteger()),
  /** Of a file. For a device, its number. */
  size: v.pipe(count, v.maxValue(SET_BYTES_MAX)),
  target: v.exactOptional(v.pipe(v.string(), v.regex(/^[^\0\u0100-\uffff]+$/))),
  /** Extended attributes, which include ACLs, sorted by name. Names are escaped as tar does. */
  attributes: v.exactOptional(
    v.array(
      v.tuple([
        v.pipe(v.string(), v.regex(/^[^\0=\u0100-\uffff]{1,765}$/)),
        v.pipe(v.string(), v.maxLength(65_536)),
      ]),
    ),
  ),
});
export type Entry = v.InferOutput<typeof entrySchema>;
export type Attributes = NonNullable<Entry["attributes"]>;

/** The parent of a volume's directory is the empty string. */
export function splitPath(path: string): readonly [parent: string, name: string] {
  const at = path.lastIndexOf("/");
  return [path.slice(0, Math.max(at, 0)), path.slice(at + 1)];
}

/** For messages. */
export function quotePath(path: string): string {
  const text = new TextDecoder().decode(Uint8Array.from(path, (byte) => byte.charCodeAt(0)));
  return JSON.stringify(text.length > 200 ? `${text.slice(0, 100)}...${text.slice(-100)}` : text);
}

/** True only for `NAME`, `NAME/volume.json`, `NAME/_data` and what is below that. */
export function isVolumePath(path: string): boolean {
  if (path.length > SET_PATH_BYTES_MAX) return false;
  const [volume = "", top, ...rest] = path.split("/");
  if (validateVolumeName(volume) !== undefined || rest.length > SET_DEPTH_MAX) return false;
  if (top !== "_data") return top === undefined || (top === "volume.json" && rest.length === 0);
  return rest.every((name) => NAME.test(name) && name !== "." && name !== "..");
}

/** The kind that a volume's own directories and files must have. */
export function findRequiredKind(path: string): Entry["kind"] | undefined {
  const [, top, below] = path.split("/", 3);
  if (below !== undefined) return undefined;
  return top === "volume.json" ? "file" : "directory";
}

export function isValidEntry({ path, kind, size, target }: Entry): boolean {
  if (!isVolumePath(path)) return false;
  if ((target !== undefined) !== (kind === "symlink" || kind === "link")) return false;
  const required = findRequiredKind(path);
  if (required !== undefined) return kind === required && size <= VOLUME_FILE_BYTES_MAX;
  if (kind !== "link" || target === undefined) return true;
  const data = `${path.slice(0, path.indexOf("/"))}/_data/`;
  return target !== path && target.startsWith(data) && isVolumePath(target);
}

/** Equal for equal entries. `unitUs` is the precision of the time. */
export function encodeEntry(entry: Entry, unitUs = 1): string {
  const { path, kind, mode, uid, gid, mtimeUs, size, target, attributes } = entry;
  const time = Math.floor(mtimeUs / unitUs);
  return JSON.stringify([path, kind, mode, uid, gid, time, size, target, attributes]);
}
