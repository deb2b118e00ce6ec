/**
 * The paths of a task's output in the state directory. The process engine writes the two streams.
 */
import type { TaskId } from "@skein/common/ids";

export const OUTPUT_STREAMS = ["stdout", "stderr"] as const;
export type OutputStreamName = (typeof OUTPUT_STREAMS)[number];

/** The directory of the tasks, relative to the node's state directory. */
export const TASKS_DIRECTORY = "tasks";

export function taskOutputPath(task: TaskId, stream: OutputStreamName): string {
  return `${TASKS_DIRECTORY}/${task}/${stream}`;
}

/** The file with the output's timestamps (log-time-index.ts). */
export function logTimestampsPath(task: TaskId, stream: OutputStreamName): string {
  return `${taskOutputPath(task, stream)}.times`;
}

/** Access logs of published services, in the node's state directory. */
export const ACCESS_LOG_DIRECTORY = "access";

/** The newest file of the log that has this service's name (shell/access-files.ts). */
export function accessLogPath(service: string): string {
  return `${ACCESS_LOG_DIRECTORY}/${toFileName(service)}.log`;
}

/** The file with the ID of the service that this log belongs to. */
export function accessOwnerPath(service: string): string {
  return `${ACCESS_LOG_DIRECTORY}/${toFileName(service)}.id`;
}

/** Valid service names are unchanged. Any other name is sanitised to stay in the directory. */
export function toFileName(name: string): string {
  return name.replaceAll(/[^\w.-]/g, "_").replace(/^\.+/, "_");
}

export function logStreamKey(task: TaskId, stream: OutputStreamName): string {
  return `${task} ${stream}`;
}
