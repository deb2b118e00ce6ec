/** Builds one image from Debian's packages: the programs, their libraries, and busybox. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { BUSYBOX } from "../images/busybox.ts";
import { runDownload } from "../support/download.ts";

export const { SKEIN_PROGRAMS_DIR: CACHE = "/var/cache/skein-real-programs" } = process.env;
export const TRIPLET = `${process.arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu`;
/** Other libraries come from the machine. */
const PACKAGES = (
  "mariadb-server-core mariadb-client-core libaio1 liburing2 libnuma1 libedit2 libncurses6 " +
  "libbsd0 nginx etcd-server etcd-client collectd-core"
).split(" ");
const PROGRAMS = (
  "sbin/mariadbd bin/mariadb sbin/nginx bin/etcd bin/etcdctl sbin/collectd " +
  "lib/collectd/statsd.so lib/collectd/csv.so"
).split(" ");
/** Unlike busybox, it can send UDP. */
const BASH = "/bin/bash";
const DATA = ["share/mysql", "share/collectd/types.db"];
const TOOLS = "cat chown hostname httpd mkdir mkfifo sh sleep".split(" ");
const FILES = {
  passwd: "root:x:0:0::/:\nmysql:x:999:999::/:\nnobody:x:65534:65534::/:\n",
  group: "root:x:0:\nmysql:x:999:\nnogroup:x:65534:\n",
};

/** Returns the path of an archive for `docker import`. */
export function buildProgramsImage(directory: string): string {
  const unpacked = join(directory, "packages");
  const root = join(directory, "root");
  for (const file of downloadPackages(PACKAGES)) execFileSync("dpkg", ["-x", file, unpacked]);
  const copy = (from: string, to: string) => {
    fs.cpSync(from, join(root, to), { recursive: true, dereference: true });
  };
  for (const path of [...PROGRAMS, ...DATA]) copy(join(unpacked, "usr", path), join("usr", path));
  const programs = [BASH, ...PROGRAMS.map((path) => join(unpacked, "usr", path))];
  for (const path of listLibraries(programs, unpacked)) copy(path, path.replace(unpacked, ""));
  copy(BUSYBOX, "bin/busybox");
  copy(BASH, "bin/bash");
  for (const tool of TOOLS) fs.symlinkSync("busybox", join(root, "bin", tool));
  copy(fileURLToPath(new URL("files", import.meta.url)), "etc");
  for (const [name, text] of Object.entries(FILES)) fs.writeFileSync(join(root, "etc", name), text);
  for (const path of ["tmp", "var/lib/nginx"]) fs.mkdirSync(join(root, path), { recursive: true });
  fs.chmodSync(join(root, "tmp"), 0o1777);
  execFileSync("tar", ["-cf", `${root}.tar`, "-C", root, "."]);
  return `${root}.tar`;
}

export function downloadPackages(names: readonly string[]): readonly string[] {
  fs.mkdirSync(CACHE, { recursive: true });
  const find = (name: string) => fs.readdirSync(CACHE).find((file) => file.startsWith(`${name}_`));
  const missing = names.filter((name) => find(name) === undefined);
  if (missing.length > 0) runDownload(["apt-get", "download", ...missing], { cwd: CACHE });
  return names.map((name) => join(CACHE, find(name) ?? name));
}

export function listLibraries(programs: readonly string[], unpacked: string): ReadonlySet<string> {
  const LD_LIBRARY_PATH = ["lib", "usr/lib"].map((lib) => join(unpacked, lib, TRIPLET)).join(":");
  const listed = String(
    execFileSync("ldd", programs, { env: { ...process.env, LD_LIBRARY_PATH } }),
  );
  const [, missing] = /(\S+) => not found/.exec(listed) ?? [];
  if (missing !== undefined) throw new Error(`${missing} is missing: add its package to PACKAGES`);
  return new Set([...listed.matchAll(/(\/\S+) \(0x/g)].map(([, path = ""]) => path));
}
