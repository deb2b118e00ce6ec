/** Finds the bind mounts and anonymous volumes that hold data (docs/internals/volumes.md). */
import { lstatSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { serviceId } from "@skein/common/ids";
import { isWritableBind } from "@skein/common/model/mount";
import {
  type NodeDescription,
  UNNAMED_MOUNTS_MAX,
  type UnnamedMount,
} from "@skein/common/model/node";
import { isTerminal } from "@skein/common/model/task-state";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { withTaskImages } from "@skein/common/system/image/task-images";
import { msUntilNextTick } from "@skein/common/system/system-clock";
import { containsData, locateAnonymousVolume } from "../engine/mounts/anonymous-volumes.ts";
import { listImageVolumes } from "../images/image-defaults.ts";
import { getContainer } from "./containers/lookup.ts";
import type { ContainerDeps, ContainerTask } from "./deps.ts";

const POLL_MS = 2000;
/** The pause after a search, for each file that it read. A large tree is so searched seldom. */
const FILE_PAUSE_MS = 200;
/** A volume with at most this many paths is searched again only after one of them has changed. */
const STAMPED_PATHS_MAX = 16;

export interface WatchedMount {
  readonly mount: UnnamedMount;
  readonly path: string;
  /** The image's files had been copied by then. 0 for a bind mount, where every file counts. */
  readonly filledAt: number;
  searchAt: number;
  hasData?: boolean;
  /** What the last search read, if that was little, and the stamp from before it. */
  searched?: { readonly paths: readonly string[]; readonly stamp: string | undefined } | undefined;
}

const known = new WeakMap<ContainerTask, readonly WatchedMount[]>();

/** Those of running tasks, and of standalone containers, which keep theirs while stopped. */
export async function listUnnamedMounts(deps: ContainerDeps): Promise<readonly WatchedMount[]> {
  const all: WatchedMount[] = [];
  for (const task of deps.worker.tasks()) {
    const { state } = task.status();
    if (state !== "running" && !(task.describe && isTerminal(state))) continue;
    const mounts = known.get(task) ?? (await readMounts(deps, task));
    known.set(task, mounts);
    all.push(...mounts);
  }
  return all;
}

async function readMounts(deps: ContainerDeps, { taskId }: ContainerTask): Promise<WatchedMount[]> {
  const found = getContainer(deps, taskId);
  const [container] = await withTaskImages(found ? [found] : [], deps.images.readConfig);
  if (container === undefined) return [];
  const { serviceId: id, serviceName, spec, image, status } = container;
  const { mounts = [] } = spec.process;
  const watch = (target: string, path: string, isBind = false): WatchedMount => {
    const name = (isBind ? path : `${serviceName}:${target}`).slice(0, SHORT_TEXT_MAX);
    const mount = { name, ...(id && { serviceId: serviceId(id) }) };
    return { mount, path, filledAt: isBind ? 0 : status.at, searchAt: 0 };
  };
  const watchAnonymous = ({ target }: { readonly target: string }): WatchedMount =>
    watch(target, locateAnonymousVolume(deps.engine.directory(taskId), target));
  const own = mounts.flatMap((mount) => {
    const { kind, source, target } = mount;
    if (kind !== "volume") return isWritableBind(mount) ? watch(target, source, true) : [];
    if (source === "") return watchAnonymous(mount);
    const { inventory, root } = deps.volumes;
    return inventory.isUnusedAnonymous(source) ? watch(target, join(root, source, "_data")) : [];
  });
  return [...own, ...(image ? listImageVolumes(image, mounts) : []).map(watchAnonymous)];
}

export async function searchMount(watched: WatchedMount): Promise<boolean> {
  const stamp = readStamp(watched);
  const paths = [watched.path];
  const onFile = (path: string): void => {
    watched.searchAt += FILE_PAUSE_MS;
    if (paths.length <= STAMPED_PATHS_MAX) paths.push(path);
  };
  watched.searchAt = performance.now();
  watched.searched = undefined;

  try {
    if (await containsData(watched.path, watched.filledAt, onFile)) return true;
  } catch (error) {
    // A directory that a container has closed to this user counts as filled.
    return error instanceof Error && "code" in error && error.code === "EACCES";
  }

  // A stamp is read synchronously, and a bind mount may be on a server that hangs.
  const isBind = watched.filledAt === 0;
  if (!isBind && paths.length <= STAMPED_PATHS_MAX) watched.searched = { paths, stamp };
  return false;
}

export function isSearchDue(watched: WatchedMount): boolean {
  if (performance.now() < watched.searchAt) return false;
  const stamp = readStamp(watched);
  return stamp === undefined || stamp !== watched.searched?.stamp;
}

function readStamp({ searched }: WatchedMount): string | undefined {
  try {
    const files = searched?.paths.map((path) => lstatSync(path));
    return files?.map(({ ctimeMs, size }) => `${ctimeMs} ${size}`).join();
  } catch {
    return undefined;
  }
}

export type MountReport = Pick<NodeDescription, "mounts" | "retiredMounts">;

/** Reports each change of the list. Returns the function that stops it. */
export function watchUnnamedMounts(
  deps: ContainerDeps,
  report: (mounts: MountReport) => void,
): () => void {
  let last: MountReport = {};
  let isStopped = false;
  const poll = async (): Promise<void> => {
    const found = new Map<string, UnnamedMount>();
    for (const one of await listUnnamedMounts(deps)) {
      one.hasData ||= isSearchDue(one) && (await searchMount(one));
      if (one.hasData) found.set(JSON.stringify(one.mount), one.mount);
    }
    if (isStopped) return;
    const mounts = [...found.values()].slice(0, UNNAMED_MOUNTS_MAX);
    const retired = deps.anonymousCopies?.list().map(({ mount }) => mount.slice(0, SHORT_TEXT_MAX));
    const retiredMounts = [...new Set(retired)].slice(-UNNAMED_MOUNTS_MAX);
    const next = {
      ...(mounts.length > 0 && { mounts }),
      ...(retiredMounts.length > 0 && { retiredMounts }),
    };
    if (!isDeepStrictEqual(next, last)) report(next);
    last = next;
    setTimeout(() => poll().catch(deps.bug), msUntilNextTick(POLL_MS)).unref();
  };
  poll().catch(deps.bug);
  return () => {
    isStopped = true;
  };
}
