/** The anonymous volumes in a task's directory, and whether they hold data. */

import { createHash } from "node:crypto";
import { existsSync, promises as fs, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { type AnonymousCopy, isLossAccepted } from "@skein/common/model/anonymous-copy";
import { decodeJson } from "@skein/common/schema";
import { isAhead } from "@skein/common/time";
import * as v from "valibot";
import { ociMountsSchema, PROGRAM_PID_FILE } from "../container/container.ts";
import { CONTAINER_DIRECTORY } from "../task-files.ts";

/** A restart hides when the image's files were copied. They are taken to need no longer. */
const FILL_MS_MAX = 10_000;

/** In `VOLUME.json`, because the agent may have forgotten the task when its volume is retired. */
const originSchema = v.object({ task: v.string(), target: v.string() });

export interface EndedTask {
  readonly name: string;
  /** See `Assignment.uncovered`. */
  readonly uncovered?: string | undefined;
}

/** Named after its target, so that a task that starts again finds its files. */
export function locateAnonymousVolume(directory: string, target: string): string {
  const digest = createHash("sha256").update(target).digest("hex");
  return join(directory, "mounts", `volume-${digest.slice(0, 16)}`);
}

export function listAnonymousVolumes(directory: string): readonly string[] {
  const mounts = join(directory, "mounts");
  const entries = existsSync(mounts) ? readdirSync(mounts, { withFileTypes: true }) : [];
  return entries
    .filter((entry) => entry.isDirectory() && entry.name.startsWith("volume-"))
    .map(({ name }) => join(mounts, name));
}

/** Returns undefined for a cache, and for a volume without data. In doubt, it has data. */
export async function inspectEndedVolume(
  path: string,
  ended: EndedTask | undefined,
): Promise<Pick<AnonymousCopy, "task" | "mount" | "ranMs"> | undefined> {
  const directory = join(path, "../..");
  const { task, target } = decodeJson(originSchema, await readText(`${path}.json`)) ?? {
    task: ended?.name ?? basename(directory),
    target: await findTarget(directory, basename(path)),
  };
  const mount = `${task.replace(/\.\w+$/, "")}:${target}`;

  // The task's removal comes later, without the label.
  if (isLossAccepted(ended?.uncovered, mount)) await fs.writeFile(`${path}.cache`, "");
  if (existsSync(`${path}.cache`)) return undefined;

  const firstStart = await readBirthTime(join(directory, "status"));
  const lastStart = await readBirthTime(join(directory, CONTAINER_DIRECTORY, PROGRAM_PID_FILE));
  const filledAt = Math.min(lastStart, firstStart + FILL_MS_MAX);
  if (!(await containsData(path, filledAt).catch(() => true))) return undefined;
  return { task, mount, ranMs: Date.now() - (firstStart || (await readBirthTime(path))) };
}

/** Stops at the first file with data. An image's files keep their times, so they are older. */
export async function containsData(
  root: string,
  filledAt: number,
  onFile?: (path: string) => void,
): Promise<boolean> {
  const { birthtimeMs: createdAt } = await fs.stat(root);
  const search = async (directory: string): Promise<boolean> => {
    for await (const { name } of await fs.opendir(directory)) {
      const path = join(directory, name);
      onFile?.(path);
      const file = await fs.lstat(path);
      const isNew = file.mtimeMs >= createdAt || file.birthtimeMs >= filledAt;
      // No file has changed before its volume existed, unless the clock went back.
      const isInDoubt = isAhead(createdAt, file.ctimeMs, 0);
      if (file.isFile() && file.size > 0 && (isNew || isInDoubt)) return true;
      if (file.isDirectory() && (await search(path))) return true;
    }
    return false;
  };
  return search(root);
}

/** For a task that an earlier release has started. */
async function findTarget(directory: string, name: string): Promise<string> {
  const text = await readText(join(directory, CONTAINER_DIRECTORY, "config.json"));
  const mount = decodeJson(ociMountsSchema, text)?.mounts.find(({ source }) =>
    source.endsWith(name),
  );
  return mount?.destination ?? `/${name}`;
}

function readText(path: string): Promise<string> {
  return fs.readFile(path, "utf8").catch(() => "");
}

async function readBirthTime(path: string): Promise<number> {
  return (await fs.stat(path).catch(() => undefined))?.birthtimeMs ?? 0;
}
