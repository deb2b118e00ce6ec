/** Deletes what no task of this node needs: after a while, or earlier if the disk is short. */

import { listProcessBundles } from "@skein/common/bundle/reference";
import { parsePinnedImage } from "@skein/common/image/reference";
import { type EvictionSource, setEvictor } from "@skein/common/system/fs/disk-space";
import type { AgentTask } from "../agent/task.ts";
import type { Worker } from "../agent/worker.ts";
import { Evictor } from "../eviction/shell/evictor.ts";
import { EVICTION_GRACE_MS } from "../limits.ts";
import type { NodeContext } from "./context.ts";
import type { Content, TaskRuntime } from "./task-runtime.ts";

/** How often a node looks for unused bundles. */
const BUNDLE_SWEEP_MS = 60_000;

export function startCleanup(
  { clock, log }: NodeContext,
  { bundles, images, builder, fetcher }: Content,
  { anonymousCopies, endedLayers }: TaskRuntime,
  { worker, accessLogs }: { readonly worker: Worker; readonly accessLogs: EvictionSource },
): () => void {
  let tasks = () => worker.tasks();
  const live = () => tasks().filter(isLive);
  images.hold(() => [...live().flatMap(listImages), ...fetcher.listHeld()]);
  const withHeld = (users: readonly AgentTask[]) =>
    new Set([...users.flatMap(listBundles), ...fetcher.listHeld()]);
  const sweep = () =>
    bundles
      .sweep(withHeld(live()))
      .catch((error) => log.write("warn", "bundles were not swept", { error: String(error) }));
  const timer = setInterval(sweep, BUNDLE_SWEEP_MS).unref();

  const kept = () => [...live(), ...listPredecessors(tasks())];
  const sources: readonly EvictionSource[] = [
    ...images.listEvictionSources(() => kept().flatMap(listImages)),
    {
      kind: "unpacked",
      directory: bundles.directory,
      evict: ({ remove }) => bundles.sweep(withHeld(kept()), EVICTION_GRACE_MS, remove),
    },
    ...builder.listEvictionSources(),
    accessLogs,
  ];
  const data = [
    endedLayers.toDataSource(
      () => tasks(),
      () => worker.info().connected,
    ),
    anonymousCopies.toDataSource(),
  ];
  const stopEvicting = setEvictor(new Evictor({ sources, data, clock, log }).evict);

  return () => {
    stopEvicting();
    clearInterval(timer);
    tasks = () => [];
  };
}

/** Without a leader an ended task may start again, and then no manager may have its image. */
function isLive(task: AgentTask): boolean {
  return !task.isTerminal() || task.desired() === "running";
}

/** For each service, the task with other files that was stopped last. A rollback needs them. */
export function listPredecessors(tasks: readonly AgentTask[]): readonly AgentTask[] {
  const toFiles = (task: AgentTask) => [...listImages(task), ...listBundles(task)].join();
  const current = new Set(tasks.filter(isLive).map(toFiles));
  const stopped = tasks
    .filter((task) => task.status().state === "shutdown" && !current.has(toFiles(task)))
    .sort((a, b) => a.status().at - b.status().at);
  return [...new Map(stopped.map((task) => [task.assignment()?.serviceId, task])).values()];
}

function listImages(task: AgentTask): readonly string[] {
  const digest = parsePinnedImage(task.assignment()?.spec.process.image ?? "")?.digest;
  return digest === undefined ? [] : [digest];
}

function listBundles(task: AgentTask): readonly string[] {
  const process = task.assignment()?.spec.process;
  return process ? listProcessBundles(process).flatMap(({ digest }) => digest ?? []) : [];
}
