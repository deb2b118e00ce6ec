/** The files that `crun` keeps for a task's container, and the arguments that name them. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { CONTAINER_DIRECTORY } from "../task-files.ts";

/** All containers use this id, since each has its own `crun` state directory. */
export const CRUN_CONTAINER_ID = "task";
/** The `crun` state directory, and the file with the pid that holds the container's mounts. */
export const CRUN_STATE_DIRECTORY = "run";
export const CONTAINER_PID_FILE = "pid";
/** `crun` writes this file when the container is complete and its program starts. */
export const PROGRAM_PID_FILE = "program-pid";
export const CRUN_LOG_FILE = "crun.log";

export const CRUN_GLOBAL_ARGS = ["--cgroup-manager=disabled", "--root"];

/**
 * The arguments with which `crun` runs the container whose files are in `container`. `config`
 * replaces the `config.json` there.
 */
export function buildCrunRunArgs(container: string, config?: string): readonly string[] {
  return [
    ...["--log", join(container, CRUN_LOG_FILE)],
    ...[...CRUN_GLOBAL_ARGS, join(container, CRUN_STATE_DIRECTORY), "run"],
    ...(config === undefined ? [] : ["--config", config]),
    ...["--pid-file", join(container, PROGRAM_PID_FILE), "--bundle", ".", CRUN_CONTAINER_ID],
  ];
}

/** `directory` is the task's directory. */
export function isContainerTask(directory: string): boolean {
  return existsSync(join(directory, CONTAINER_DIRECTORY, "config.json"));
}

/** The pid of the container's first process. Undefined until `crun` has created it. */
export function readContainerPid(directory: string): number | undefined {
  const read = (...path: string[]): unknown => {
    try {
      return JSON.parse(readFileSync(join(directory, CONTAINER_DIRECTORY, ...path), "utf8"));
    } catch {
      return undefined;
    }
  };
  // A container of an earlier release has only the status, which `crun` deletes when it exits.
  const pid =
    read(PROGRAM_PID_FILE) ?? Object(read(CRUN_STATE_DIRECTORY, CRUN_CONTAINER_ID, "status")).pid;
  return Number.isInteger(pid) && pid > 1 ? pid : undefined;
}

/** A part of the `config.json` that `crun` gets. */
export const ociMountsSchema = v.object({
  mounts: v.array(
    v.object({
      destination: v.string(),
      source: v.string(),
      options: v.optional(v.array(v.string()), []),
    }),
  ),
});
