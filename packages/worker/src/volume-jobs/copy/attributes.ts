/**
 * Extended attributes, for which Node.js has no calls. GNU tar reads them, and creates inodes that
 * have them. ACLs and file capabilities are attributes too.
 */
import { spawnSync } from "node:child_process";
import { TAR_BLOCK_BYTES } from "@skein/common/system/fs/tar-entry";
import type { Attributes, Entry } from "./entry.ts";
import { getHandlesPathForChild, runTool } from "./handles.ts";

/** An SELinux label belongs to the machine that set it. */
const OPTIONS = ["--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux"];
const KEY_PREFIX = "SCHILY.xattr.";
/** tar is stopped after this much output, and started again behind the file that it was in. */
const ARCHIVE_BYTES_MAX = 2 * 1024 * 1024;

/** A file may vanish or change, which its ctime shows. No other failure may pass for "none". */
const HARMLESS = [
  ...["No such file", "Not a directory", "levels of symbolic links", "readlink: Invalid"],
  ...["changed as we read", "removed before", "shrank", "socket ignored", "No data available"],
  ...["not supported", "previous errors"],
];

/** No two have the same descriptor, because that identifies them in tar's output. */
export interface NameInDirectory {
  readonly directory: number;
  readonly name: string;
}

/** Returns the attributes by descriptor. A name that has vanished is left out. */
export function readAttributes(names: readonly NameInDirectory[]): Map<number, Attributes> {
  const found = new Map<number, Attributes>();
  // With this output tar reads no contents. It marks the files that have attributes.
  const listing = runReader(["-vvf", "/dev/null"], names).output.toString("latin1");
  const marked = new Set<number>();
  for (const [, mark, directory] of listing.matchAll(/^\S{10}(.)[^@\n]*@(\d+)/gm)) {
    if (mark === "*") marked.add(Number(directory));
    else found.set(Number(directory), []);
  }
  for (let rest = names.filter(({ directory }) => marked.has(directory)); rest.length > 0; ) {
    const { output, isCut } = runReader(["-f", "-"], rest);
    parseArchive(output, found);
    const last = rest.findLastIndex(({ directory }) => found.has(directory));
    rest = isCut ? rest.slice(Math.max(last, 0) + 1) : [];
  }
  return found;
}

function runReader(options: readonly string[], names: readonly NameInDirectory[]) {
  const list = names.map(({ directory, name }) => `${directory}/${name}\0`).join("");
  const args = [
    ...["-c", ...options, ...OPTIONS, "--numeric-owner", "--no-recursion", "--hard-dereference"],
    ...[String.raw`--transform=s,^\([0-9]*\)/.*,@\1,S`, "--show-transformed-names"],
    ...["-C", getHandlesPathForChild(), "--null", "--no-unquote", "-T", "-"],
  ];
  const { stdout, stderr, status, error } = spawnSync("tar", args, {
    input: Buffer.from(list, "latin1"),
    maxBuffer: options.includes("-") ? ARCHIVE_BYTES_MAX : Number.POSITIVE_INFINITY,
    killSignal: "SIGKILL",
  });
  const isCut = error !== undefined && "code" in error && error.code === "ENOBUFS";
  const lines = (stderr?.toString() ?? "").split("\n").slice(0, -1);
  const fault = lines.find((line) => !HARMLESS.some((text) => line.includes(text)));
  if (fault !== undefined || (status === null && !isCut)) {
    const reason = fault ?? error?.message ?? "tar was killed";
    throw new Error(`GNU tar cannot read the extended attributes (${reason})`);
  }
  return { output: stdout, isCut };
}

/** The archive may end anywhere. */
function parseArchive(archive: Buffer, found: Map<number, Attributes>): void {
  let pax = new Map<string, string>();
  for (let at = 0; at + TAR_BLOCK_BYTES <= archive.length && archive[at] !== 0; ) {
    const header = archive.toString("latin1", at, at + TAR_BLOCK_BYTES);
    let size = Number.parseInt(header.slice(124, 136), 8);
    at += TAR_BLOCK_BYTES;
    if (header[156] === "x") pax = parsePax(archive.toString("latin1", at, at + size));
    else {
      const attributes: Attributes = [...pax]
        .filter(([key]) => key.startsWith(KEY_PREFIX))
        .map(([key, value]) => [key.slice(KEY_PREFIX.length), value]);
      attributes.sort(([a], [b]) => (a < b ? -1 : 1));
      found.set(Number.parseInt(header.slice(1), 10), attributes);
      size = Number(pax.get("size") ?? size);
      pax = new Map();
    }
    at += Math.ceil(size / TAR_BLOCK_BYTES) * TAR_BLOCK_BYTES;
  }
}

/** Each record is `LENGTH KEY=VALUE\n`, and its length includes all of that. */
function parsePax(text: string): Map<string, string> {
  const records = new Map<string, string>();
  for (let at = 0; at < text.length; ) {
    const [space, equals] = [text.indexOf(" ", at), text.indexOf("=", at)];
    const end = at + Number(text.slice(at, space));
    if (space < 0 || !(end > at)) break;
    records.set(text.slice(space + 1, equals), text.slice(equals + 1, end - 1));
    at = end;
  }
  return records;
}

const TYPES = { file: 0, link: 0, symlink: 2, character: 3, block: 4, directory: 5, fifo: 6 };

/** Creates an empty inode of each entry's kind, with its attributes and the given name. */
export function createStubs(directory: string, stubs: readonly (readonly [string, Entry])[]): void {
  const members = stubs.map(([name, { kind, size, target, attributes = [] }]) => {
    const pax = attributes.map(([key, value]) => encodePax(KEY_PREFIX + key, value)).join("");
    const isDevice = kind === "character" || kind === "block";
    return (
      (pax === "" ? "" : encodeMember(name, "x", pax)) +
      (target === undefined ? "" : encodeMember(name, "K", `${target}\0`)) +
      encodeMember(name, String(TYPES[kind]), "", isDevice ? size : 0)
    );
  });
  const archive = Buffer.from(members.join("") + "\0".repeat(2 * TAR_BLOCK_BYTES), "latin1");
  runTool("tar", ["-xpmf", "-", "--no-same-owner", ...OPTIONS, "-C", directory], archive);
}

function encodePax(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`;
  const digits = String(rest.length + String(rest.length).length).length;
  return `${rest.length + digits}${rest}`;
}

function encodeMember(name: string, type: string, content: string, device = 0): string {
  const header = Buffer.alloc(TAR_BLOCK_BYTES);
  const put = (at: number, digits: number, value: number): number =>
    header.write(value.toString(8).padStart(digits, "0"), at);
  header.write(name);
  put(100, 7, 0o700);
  for (const at of [108, 116, 136]) put(at, 7, 0);
  put(124, 11, content.length);
  header.write(`        ${type}`, 148);
  header.write("ustar\u000000", 257);
  // Linux keeps the major number in bits 8 to 19, and the minor number around it.
  put(329, 7, (device >>> 8) & 0xfff);
  put(337, 7, (device & 0xff) | ((device >>> 12) & 0xfff00));
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  put(148, 7, checksum);
  const blocks = Math.ceil(content.length / TAR_BLOCK_BYTES);
  return header.toString("latin1") + content.padEnd(blocks * TAR_BLOCK_BYTES, "\0");
}
