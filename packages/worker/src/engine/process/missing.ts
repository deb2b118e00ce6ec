/**
 * Finds the part of a task's command that is missing on this node: its directory, its program, or
 * the script that an interpreter is to run. Typos and programs of another machine both end here, so
 * the message names both remedies. A file is reported only when it is certainly missing.
 */

import { promises as fs } from "node:fs";
import { basename, resolve } from "node:path";
import { findScriptArgument, hideMisplacedWords } from "@skein/common/model/command-words";
import type { MessageCode } from "@skein/common/model/message-codes";
import type { RunSpec, TaskMount } from "../engine.ts";
import { getSearchPath } from "./resolve.ts";

/** Shells also search PATH for a script name without a slash. */
const SHELLS = /^(ba|da|z|k)?sh$/;

interface Missing {
  readonly what: string;
  /** A `file` is looked for in the working directory, a `program` in PATH. */
  readonly kind: "directory" | "file" | "program" | "absolute-path";
}

/** Why a task is rejected, and the remedy. */
export interface Rejection {
  readonly error: string;
  readonly errorCode?: MessageCode;
}

/** `program` is the first word of the task's command, which the error may quote. */
export function toShownRejection(cause: string | Rejection, program: string): Rejection {
  const rejection = typeof cause === "string" ? { error: cause } : cause;
  return { ...rejection, error: hideMisplacedWords(rejection.error, program) };
}

/** Returns undefined if nothing is certainly missing. */
export async function findMissingProgramOrDir(spec: RunSpec): Promise<Rejection | undefined> {
  const { bundle, nodeName, files = [], directory = "/" } = spec;
  const missing = nodeName === undefined ? undefined : await find(spec);
  if (missing === undefined) return undefined;
  const { what, kind } = missing;
  // A secret or config may be mounted there.
  if (files.some(({ target }) => basename(target) === basename(what))) return undefined;
  if (bundle !== undefined && (kind === "file" || kind === "directory")) {
    return {
      error: `${what} is not in bundle ${bundle.name}; push the directory that contains it`,
    };
  }
  const details = {
    directory: "no such directory; set another --workdir, or use --bundle",
    file: `no such file in ${directory}; check the name and --workdir, or use --bundle`,
    program: "no such program in PATH; check the name, install it, or use a constraint",
    "absolute-path": "no such file; check the path, install it, or use a constraint",
  };
  const errorCode = kind === "absolute-path" ? "missing-file" : (`missing-${kind}` as const);
  return { error: `${what} is not on ${nodeName}: ${details[kind]}`, errorCode };
}

/** Docker's error for the first bind mount whose source does not exist. */
export async function findMissingBindSource(
  mounts: readonly { readonly kind: string; readonly source?: string }[],
): Promise<string | undefined> {
  for (const { kind, source = "" } of mounts) {
    if (kind !== "bind" || !(await isAbsent(source))) continue;
    return `invalid mount config for type "bind": bind source path does not exist: ${source}`;
  }
  return undefined;
}

/** The error for the first mount of a subpath that its bundle lacks. */
export async function findMissingBundlePath(
  mounts: readonly TaskMount[],
): Promise<string | undefined> {
  for (const mount of mounts) {
    if (mount.kind !== "bind" || !mount.bundle || !(await isAbsent(mount.source))) continue;
    return `the subpath to mount at ${mount.target} is not in bundle ${mount.bundle.name}`;
  }
  return undefined;
}

async function find({ argv, directory = "/", env }: RunSpec): Promise<Missing | undefined> {
  if (await isAbsent(directory)) return { what: directory, kind: "directory" };
  const [program = "", first = ""] = argv;
  const folders = getSearchPath(env)
    .split(":")
    .filter((folder) => folder.startsWith("/"));
  if (program.includes("/")) {
    if (await isAbsent(resolve(directory, program))) return missingFile(program);
  } else if (await isNowhere(program, folders)) return { what: program, kind: "program" };
  if (findScriptArgument(argv) === undefined) return undefined;
  const isSearched = SHELLS.test(basename(program)) && !first.includes("/");
  const directories = isSearched ? [directory, ...folders] : [directory];
  return (await isNowhere(first, directories)) ? missingFile(first) : undefined;
}

function missingFile(path: string): Missing {
  return { what: path, kind: path.startsWith("/") ? "absolute-path" : "file" };
}

async function isNowhere(name: string, folders: readonly string[]): Promise<boolean> {
  for (const folder of folders) if (!(await isAbsent(resolve(folder, name)))) return false;
  return true;
}

/** A path that we have no permission to look at does not count as absent. */
async function isAbsent(path: string): Promise<boolean> {
  try {
    await fs.stat(path);
    return false;
  } catch (error) {
    return ["ENOENT", "ENOTDIR"].includes(String(Reflect.get(Object(error), "code")));
  }
}
