/**
 * Decides who may enter the bundle that a plain process runs from. Its top directory is closed, and
 * its POSIX ACL names the users of its tasks. Node.js cannot read or write an ACL, but GNU tar can.
 */
import { execFile } from "node:child_process";
import { promises as fs } from "node:fs";
import { promisify } from "node:util";
import { tar } from "@skein/common/system/fs/tar";
import { BoundedCache } from "@skein/common/system/image/bounded-cache";
import { HOST_TOOL_TIMEOUT_MS } from "../limits.ts";
import type { FileOwner } from "./mounts/secrets.ts";

export const CLOSED_BUNDLE_MODE = 0o500;
const OPEN_BUNDLE_MODE = 0o555;
const BASE_ACL = ["user::r-x", "group::---", "mask::r-x", "other::---"];
/** The file system has no ACLs, or there is no tar that knows them. */
const UNSUPPORTED = /not supported|not available|unrecognized option|spawn tar ENOENT/;

/** The directory's ctime after each recent grant, so that a service's next task starts no tar. */
const GRANTED = new BoundedCache<number>(1000);
/** A grant reads the ACL and writes it back, so grants take turns. */
let lastGrant: Promise<unknown> = Promise.resolve();

/** Adds users to a bundle's ACL. Without ACLs it opens the bundle to all, so that the tasks run. */
export async function grantBundleAccess(path: string, users: readonly FileOwner[]): Promise<void> {
  const entries = users.flatMap(toAclEntry);
  if (entries.length === 0) return;

  const key = `${path} ${entries}`;
  const grant = lastGrant.then(async () => {
    if (GRANTED.get(key) === (await fs.stat(path)).ctimeMs) return;
    await extendAcl(path, entries).catch((error: unknown) => {
      if (!UNSUPPORTED.test(String(error))) throw error;
      return fs.chmod(path, OPEN_BUNDLE_MODE);
    });
    GRANTED.set(key, (await fs.stat(path)).ctimeMs);
  });
  lastGrant = grant.catch(() => undefined);
  await grant;
}

/** True if a grant had to open the bundle to all. */
export async function isBundleOpen(path: string): Promise<boolean> {
  return process.getuid?.() === 0 && ((await fs.stat(path)).mode & 0o777) === OPEN_BUNDLE_MODE;
}

/** Root needs no entry. Its group gets one, for a program that switches users by itself. */
function toAclEntry({ uid, gid }: FileOwner): readonly string[] {
  if (process.getuid?.() !== 0) return [];
  if (uid !== 0) return [`user:${uid}:r-x`];
  return gid === 0 ? [] : [`group:${gid}:r-x`];
}

async function extendAcl(path: string, entries: readonly string[]): Promise<void> {
  const before = await runTar(path, ["-cf", "-", "--no-recursion", "."]);
  const named = before.match(/^(user|group):[^:\n]+:r-x/gm) ?? [];
  const acl = [...new Set([...BASE_ACL, ...named, ...entries])].join("\n");

  // tar sets the mode before the ACL. Another mode would lock running tasks out for a moment.
  const { mode } = await fs.stat(path);
  const header = { name: ".", type: "directory", mode, pax: { "SCHILY.acl.access": acl } } as const;
  const archive = tar.pack();
  archive.entry(header);
  archive.finalize();
  await runTar(path, ["-xmf", "-"], archive);
}

async function runTar(cwd: string, args: readonly string[], input?: NodeJS.ReadableStream) {
  const options = { cwd, env: { PATH: process.env["PATH"] }, timeout: HOST_TOOL_TIMEOUT_MS };
  const running = promisify(execFile)("tar", ["--acls", "--numeric-owner", ...args], options);
  const { stdin } = running.child;
  if (stdin) input?.pipe(stdin.on("error", () => undefined));

  const { stdout, stderr } = await running;
  // For tar, an ACL that it cannot set is only a warning.
  if (stderr !== "") throw new Error(`cannot set the ACL of ${cwd}: ${stderr.trim()}`);
  return stdout;
}
