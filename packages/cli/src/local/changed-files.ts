/** Finds the data that the tasks of a local cluster have written into their copies of a project. */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join, relative } from "node:path";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { findTaskCopy } from "@skein/common/system/bundle/task-copy";
import { encodeFileName, listFileNames } from "@skein/common/system/fs/file-names";
import { isDisposableFile, isSqliteFile } from "./disposable-files.ts";
import { getNodeDirectory } from "./paths.ts";
import { listRunningTasks } from "./processes.ts";

/** A larger file is not read to its end, and counts as changed once it was written to. */
const COMPARED_BYTES_MAX = 16 * 1024 * 1024;
/** The start of a file tells what kind it is. */
const HEAD_BYTES = 512;
const DELETED: ChangedFile = { digest: "deleted" };

export interface ChangedFile {
  readonly digest: string;
  readonly isSqlite?: boolean;
}

/** By the path from the task's working directory. */
export type ChangedFiles = ReadonlyMap<string, ChangedFile>;

export interface TaskChanges {
  readonly id: string;
  /** Such as `web.1`. */
  readonly name: string;
  readonly service: string;
  readonly node: string;
  /** A task that its node restarts keeps its ID, but gets a new process and a new copy. */
  readonly run: string;
  readonly files: ChangedFiles;
}

export interface LostFiles extends Omit<TaskChanges, "files"> {
  readonly paths: readonly string[];
  /** Those of the paths that belong to a SQLite database. */
  readonly databases: readonly string[];
}

/** Has every running task of these nodes. One without a copy has no files. */
export function readTaskChanges(
  stateDir: string,
  nodes: readonly Parameters<typeof listRunningTasks>[1][],
): readonly TaskChanges[] {
  return nodes.flatMap((node) =>
    listRunningTasks(stateDir, node).map(({ id, name, pid, startTime }) => ({
      id,
      name,
      service: name.replace(/\.[^.]*$/, ""),
      node: node.name,
      run: `${id} ${pid} ${startTime}`,
      files: listChangedFiles(join(getNodeDirectory(stateDir, node.name), "tasks", id)),
    })),
  );
}

/**
 * Compares the tasks before a fault with those after the recovery. A file is not lost if a new task
 * of the service has written the same bytes, as with the output of a compiler.
 */
export function listLostFiles(
  before: readonly TaskChanges[],
  after: readonly TaskChanges[],
): readonly LostFiles[] {
  const ended = before.filter(({ run }) => after.every((task) => task.run !== run));
  const started = after.filter(({ run }) => before.every((task) => task.run !== run));

  return ended.flatMap(({ files, ...task }) => {
    const successors = started.filter(({ service }) => service === task.service);
    const isLost = (path: string): boolean =>
      successors.every(
        (successor) => successor.files.get(path)?.digest !== files.get(path)?.digest,
      );
    const paths = [...files.keys()].filter(isLost);
    const databases = paths.filter((path) => files.get(path)?.isSqlite);
    return paths.length === 0 ? [] : [{ ...task, paths, databases }];
  });
}

/** The files that a task has added, changed or deleted, without the disposable ones. */
export function listChangedFiles(taskDirectory: string): ChangedFiles {
  const changed = new Map<string, ChangedFile>();
  const copy = findTaskCopy(taskDirectory);
  // The node writes this record after the copy, and before the command begins.
  const startedMs = readStats(join(taskDirectory, "task.json"))?.mtimeMs;
  if (copy === undefined || startedMs === undefined) return changed;

  const visit = (path: string, isInCache: boolean): void => {
    const [own, original] = [join(copy.root, path), join(copy.source, path)];
    const stats = readStats(own);
    if (stats === undefined || BUNDLE_PACKAGE_PATH.test(path)) return;
    const isTouched = stats.ctimeMs >= startedMs;

    if (stats.isDirectory()) {
      const names = new Set(listNames(own));
      const isCache = isInCache || names.has("CACHEDIR.TAG");
      for (const name of names) visit(join(path, name), isCache);

      const deleted = isTouched ? listNames(original).filter((name) => !names.has(name)) : [];
      for (const name of deleted) addDeleted(join(path, name), isCache);
    } else if (stats.isFile() && isTouched) {
      const change = readChange(own, original, { path: show(path), isInCache });
      if (change !== undefined) changed.set(show(path), change);
    }
  };

  const addDeleted = (path: string, isInCache: boolean): void => {
    const isDirectory = readStats(join(copy.source, path))?.isDirectory();
    const shown = isDirectory ? `${show(path)}/` : show(path);
    if (!isDisposableFile({ path: shown, isInCache, head: "" })) changed.set(shown, DELETED);
  };
  const show = (path: string): string => relative(copy.start, join(copy.root, path));

  visit("", false);
  return changed;
}

/** Undefined if the file is as it was, or is disposable. */
function readChange(
  own: string,
  original: string,
  place: { readonly path: string; readonly isInCache: boolean },
): ChangedFile | undefined {
  const head = readStart(own, HEAD_BYTES)?.toString("latin1");
  if (head === undefined || isDisposableFile({ ...place, head })) return undefined;

  const digest = digestChange(own, original);
  return digest === undefined ? undefined : { digest, isSqlite: isSqliteFile(head) };
}

function digestChange(own: string, original: string): string | undefined {
  const [size = 0, originalSize] = [own, original].map((path) => readStats(path)?.size);
  if (size === 0 && originalSize === undefined) return undefined;
  if (size > COMPARED_BYTES_MAX) return `written at ${readStats(own)?.ctimeMs}`;

  const digest = digestFile(own, size);
  return size === originalSize && digest === digestFile(original, size) ? undefined : digest;
}

function digestFile(path: string, size: number): string | undefined {
  const bytes = readStart(path, size);
  return bytes && createHash("sha256").update(bytes).digest("hex");
}

/** Here and below: the task still runs, so any file may go at any time. */
function readStart(path: string, bytesMax: number): Buffer | undefined {
  let descriptor: number | undefined;
  try {
    descriptor = fs.openSync(encodeFileName(path), fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    const buffer = Buffer.allocUnsafe(bytesMax);
    return buffer.subarray(0, fs.readSync(descriptor, buffer, 0, bytesMax, 0));
  } catch {
    return undefined;
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor);
  }
}

function readStats(path: string): fs.Stats | undefined {
  try {
    return fs.lstatSync(encodeFileName(path), { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

function listNames(directory: string): readonly string[] {
  try {
    return listFileNames(directory);
  } catch {
    return [];
  }
}
