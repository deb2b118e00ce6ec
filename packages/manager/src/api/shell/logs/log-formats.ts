/** The two forms of a log stream: Docker's, with a frame per line, and Skein's, with blocks. */
import { containerId } from "@skein/common/api/container";
import { encodeLogBlockFrame } from "@skein/common/api/log-block-frame";
import {
  DELETED_TASK_ATTRIBUTE,
  encodeStreamFrame,
  formatLogFrame,
  formatLogLine,
  type LogLine,
  type LogQuery,
  listOriginAttributes,
} from "@skein/common/api/log-frame";
import { formatNanoTime } from "@skein/common/api/time";
import { type LogAttribute, listLogAttributes } from "@skein/common/model/log-attributes";
import { type Task, taskName } from "@skein/common/model/task";
import { splitLogBlock } from "@skein/common/wire/log-blocks";
import type { ClusterView } from "../../../store/view.ts";
import type { LogLineMask } from "./line-mask.ts";
import type { DeletedTaskCopy } from "./log-selection.ts";

/** Frames are made as they are written, because a block of short lines grows a hundredfold. */
export type BlockFormatter = (block: LogLine) => Iterable<Uint8Array>;

export interface LogFormat {
  forTask(task: Task, nodeId: string): BlockFormatter;
  forDeletedTask(copy: DeletedTaskCopy): BlockFormatter;
  /** The last frame. It says which output is missing, or why a search was given up. */
  formatEnd(kind: "incomplete" | "failed", message: string): Uint8Array;
  /** Absent if the format has no watermarks. */
  formatWatermark?(atMs: number): Uint8Array;
}

export interface DockerFormatOptions {
  readonly query: LogQuery;
  readonly tty: boolean;
  /** The details leave out what log options add, which can be values of variables. */
  readonly isOriginOnly: boolean;
  /** Undefined: the lines are sent unchanged. */
  readonly mask: LogLineMask | undefined;
}

export function createDockerFormat(view: ClusterView, options: DockerFormatOptions): LogFormat {
  const { query, tty, isOriginOnly, mask } = options;
  const format = tty ? formatLogLine : formatLogFrame;
  const createFormatter = (task: Parameters<LogLineMask>[1], details: readonly LogAttribute[]) =>
    function* (block: LogLine): Generator<Uint8Array> {
      for (const line of splitLogBlock(block)) {
        yield format(mask?.(line, task) ?? line, details, query);
      }
    };
  return {
    forTask: (task, nodeId) =>
      createFormatter(task, [
        ...listOriginAttributes({ nodeId, serviceId: task.serviceId, taskId: task.id }),
        ...(isOriginOnly ? [] : listOptionAttributes(task, view)),
      ]),
    forDeletedTask: ({ nodeId, taskId, deleted }) =>
      createFormatter(deleted, [
        ...listOriginAttributes({ nodeId, serviceId: deleted.serviceId, taskId }),
        [DELETED_TASK_ATTRIBUTE, `${deleted.name}@${deleted.nodeName}`],
      ]),
    formatEnd: (_kind, message) => {
      const bytes = Buffer.from(`${message}\n`);
      return tty ? bytes : encodeStreamFrame("system-error", bytes);
    },
  };
}

export function createBlockFormat(view: ClusterView): LogFormat {
  const createFormatter =
    (origin: { readonly nodeId: string; readonly name?: string; readonly deletedTask?: string }) =>
    ({ stream, taskId, atNs, line, offset, skipped, notice }: LogLine): readonly Uint8Array[] => [
      encodeLogBlockFrame(
        {
          kind: "block",
          stream,
          time: formatNanoTime(atNs),
          taskId,
          ...origin,
          ...(offset !== undefined && { offset }),
          ...(skipped && { skipped }),
          ...(notice && { notice }),
        },
        line,
      ),
    ];
  return {
    forTask: (task, nodeId) => createFormatter({ nodeId, name: describeTask(task, view) }),
    forDeletedTask: ({ nodeId, deleted }) =>
      createFormatter({ nodeId, deletedTask: `${deleted.name}@${deleted.nodeName}` }),
    formatEnd: (kind, message) => encodeLogBlockFrame({ kind, message }),
    formatWatermark: (atMs) =>
      encodeLogBlockFrame({ kind: "watermark", time: formatNanoTime(`${atMs}999999`) }),
  };
}

/** "web.1@worker-2". As in `skein ps`, the run of a global job has slot 0. */
function describeTask(task: Task, { nodes }: ClusterView): string {
  const isGlobalJob = task.iteration !== undefined && task.pinnedTo !== undefined;
  const node = task.nodeId === undefined ? undefined : nodes.get(task.nodeId);
  const name = isGlobalJob ? `${task.serviceName}.0` : taskName(task);
  return `${name}@${node?.description.hostname ?? ""}`;
}

/** The attributes that the log options `tag`, `labels` and `env` add. */
function listOptionAttributes(task: Task, { services }: ClusterView): readonly LogAttribute[] {
  const { id, serviceId, spec } = task;
  const serviceName = services.get(serviceId)?.spec.name ?? serviceId;
  const name = `${taskName({ ...task, serviceName })}.${id}`;
  const source = { id: containerId(id), name, process: spec.process };
  return listLogAttributes(spec.log?.options ?? {}, source);
}
