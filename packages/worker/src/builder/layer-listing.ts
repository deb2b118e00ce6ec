/** Lists a writable layer with GNU tar, which reads no content for an archive at /dev/null. */
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { decodeFilePath } from "@skein/common/system/fs/file-names";
import { waitForToolError } from "./archives.ts";

export interface LayerEntry {
  readonly kind: "directory" | "file" | "link" | "whiteout" | "device";
  readonly permissions: number;
  readonly uid: number;
  readonly gid: number;
  readonly bytes: number;
  readonly linkTarget: string;
  /** An opaque directory hides the one of the image. */
  readonly isOpaque: boolean;
}

/** By absolute path in the container. A directory comes before its entries. */
export type LayerListing = ReadonlyMap<string, LayerEntry>;

const OPAQUE_ATTRIBUTE = "user.overlay.opaque";
/** Whiteouts are hard links to each other. The status 1 means that a file changed meanwhile. */
const LIST = `LC_ALL=C tar -cvvvf /dev/null --quoting-style=c --numeric-owner --hard-dereference \
--sort=name --xattrs --xattrs-include=${OPAQUE_ATTRIBUTE} . || [ $? = 1 ]`;

/** Type and permissions, owner, size or device number, time, name, and a link's target. */
const ENTRY_LINE =
  /^(.)(.{9})\S* +(\d+)\/(\d+) +([\d,]+) [^"]*"\.((?:[^"\\]|\\.)*?)\/?"(?: -> "(.*)")?$/;
const KINDS: Readonly<Record<string, LayerEntry["kind"]>> = {
  d: "directory",
  "-": "file",
  l: "link",
};
const ESCAPES: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

export async function listLayer(directory: string): Promise<LayerListing> {
  const tar = spawn("sh", ["-c", LIST], { cwd: directory });
  const [output, failure] = await Promise.all([text(tar.stdout), waitForToolError(tar)]);
  if (failure !== undefined) throw new BuildError(failure);
  const lines = output.split("\n").filter((line) => line !== "");
  const isAttribute = (line = ""): boolean => line.endsWith(` ${OPAQUE_ATTRIBUTE}`);
  return new Map(
    lines.flatMap((line, at) =>
      isAttribute(line) ? [] : [parseEntry(line, isAttribute(lines[at + 1]))],
    ),
  );
}

function parseEntry(line: string, isOpaque: boolean): readonly [string, LayerEntry] {
  const fields = ENTRY_LINE.exec(line);
  if (fields === null) throw new BuildError(`tar listed a file in an unknown form: ${line}`);
  const [, type = "", permissions = "", uid, gid, size = "", path = "", target = ""] = fields;
  const isWhiteout = type === "c" && size === "0,0";
  const entry: LayerEntry = {
    kind: isWhiteout ? "whiteout" : (KINDS[type] ?? "device"),
    permissions: parsePermissions(permissions),
    uid: Number(uid),
    gid: Number(gid),
    bytes: Number.parseInt(size, 10),
    linkTarget: unquote(target),
    isOpaque,
  };
  return [unquote(path) || "/", entry];
}

/** Reads a text such as `rwxr-sr-T`. */
function parsePermissions(letters: string): number {
  const special = `${letters[2]}${letters[5]}${letters[8]}`;
  const toBits = (part: string, set: RegExp): string =>
    Array.from(part, (letter) => Number(set.test(letter))).join("");
  return Number.parseInt(toBits(special, /[st]/i) + toBits(letters, /[a-z]/), 2);
}

function unquote(quoted: string): string {
  if (!quoted.includes("\\")) return quoted;
  const bytes = quoted.replaceAll(/\\([0-7]{3}|.)/g, (_, code: string) =>
    code.length === 3 ? String.fromCharCode(Number.parseInt(code, 8)) : (ESCAPES[code] ?? code),
  );
  return decodeFilePath(Buffer.from(bytes, "latin1"));
}
