/** Finds the tasks and the copies that a name stands for in a request for logs. */
import { type Checked, notFound } from "@skein/common/api/api-error";
import type { LogQuery } from "@skein/common/api/log-frame";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { ok } from "@skein/common/result";
import type { LogCopyFile } from "../../../log-copies/retention.ts";
import type { ClusterView } from "../../../store/view.ts";
import {
  isAtPlace,
  resolveService,
  resolveSlotName,
  resolveTask,
  type SlotName,
} from "../../resolve.ts";

export type DeletedTaskCopy = Required<LogCopyFile>;

export interface LogSelection {
  /** Called repeatedly while following, since a service gets new tasks. */
  readonly tasks: () => readonly Task[];
  /** The manager's copies of tasks that are no longer in the store. */
  readonly deleted: readonly DeletedTaskCopy[];
  /** True when no more output can come, apart from what the nodes are still sending. */
  readonly isOver: () => boolean;
  /** The tasks run in terminals. Docker's clients then expect raw output, without frames. */
  readonly tty: boolean;
}

export interface LogScope {
  readonly view: ClusterView;
  readonly query: LogQuery;
  /** Undefined if the client wants no deleted tasks. */
  readonly copies: readonly DeletedTaskCopy[] | undefined;
}

const ONLY_DELETED = { tasks: () => [], isOver: () => true, tty: false };

/** A task's id, its short id, or a name such as "web.1" or "agent.worker-2". */
const MAYBE_TASK = /^[a-z0-9]{12,25}$|\./;
/** If nothing has such a name, the error speaks of a task. */
const LIKELY_TASK = /^[a-z0-9]{25}$|\.\d+$/;

/** Each name is a service, or else a stack, or else a task. */
export function selectNamedLogs(scope: LogScope, names: readonly string[]): Checked<LogSelection> {
  const parts: LogSelection[] = [];
  for (const name of names) {
    const stack = listStackServices(scope.view, name);
    for (const service of stack) parts.push(selectService(scope, service));
    if (stack.length > 0) continue;
    const found = selectServiceOrTask(scope, name);
    if (!found.ok) return found;
    parts.push(found.value);
  }
  const deleted = new Set(parts.flatMap((part) => part.deleted));
  return ok({
    tasks: () => parts.flatMap((part) => part.tasks()),
    deleted: scope.copies?.filter((copy) => deleted.has(copy)) ?? [],
    isOver: () => parts.every((part) => part.isOver()),
    tty: false,
  });
}

function listStackServices(view: ClusterView, name: string): readonly Service[] {
  const named = view.serviceByName(name);
  if (named !== undefined && named.removed !== true) return [];
  return view.services
    .list()
    .filter(({ spec, removed }) => removed !== true && spec.labels[STACK_LABEL] === name);
}

function selectServiceOrTask(scope: LogScope, name: string): Checked<LogSelection> {
  const service = selectServiceLogs(scope, name);
  if (service.ok || service.error.status !== 404 || !MAYBE_TASK.test(name)) return service;
  const task = selectTaskLogs(scope, name);
  return task.ok || task.error.status !== 404 || LIKELY_TASK.test(name) ? task : service;
}

export function selectServiceLogs(scope: LogScope, reference: string): Checked<LogSelection> {
  const { view, copies } = scope;
  const found = resolveService(view, reference);
  if (found.ok) return ok(selectService(scope, found.value));
  if (copies === undefined) return found;
  const deleted = copies.filter((copy) => copy.deleted.serviceName === reference);
  // The tasks of a removed service stay in the store until they have stopped.
  const stopping = view.tasks.list().filter(({ serviceName }) => serviceName === reference);
  if (deleted.length + stopping.length === 0) return found;
  return ok({ ...ONLY_DELETED, tasks: () => stopping, deleted });
}

export function selectTaskLogs(scope: LogScope, reference: string): Checked<LogSelection> {
  const { view, copies = [] } = scope;
  const slot = resolveSlotName(view, reference);
  if (slot !== undefined) return selectSlot(scope, slot, reference);

  const deleted = copies.filter(({ taskId }) => taskId === reference);
  if (deleted.length > 0) return ok({ ...ONLY_DELETED, deleted });
  const task = resolveTask(view, reference);
  if (!task.ok) return task;
  const { id, spec } = task.value;
  const tasks = (): readonly Task[] => {
    const row = view.tasks.get(id);
    return row === undefined ? [] : [row];
  };
  const isOver = (): boolean => tasks().every(({ status }) => isTerminal(status.state));
  return ok({ tasks, isOver, tty: spec.process.tty === true, deleted });
}

/** "web.1" stands for every task that has or had that name, so following survives a replacement. */
function selectSlot(
  scope: LogScope,
  { service, place }: SlotName,
  reference: string,
): Checked<LogSelection> {
  const { view, copies = [] } = scope;
  const tasks = (): readonly Task[] =>
    view.tasksOfService(service.id).filter((task) => isAtPlace(task, place));
  const own = copies.filter(
    ({ deleted }) => deleted.serviceId === service.id && deleted.name.endsWith(`.${place}`),
  );
  if (tasks().length + own.length === 0) return notFound("task", reference);
  return ok({ ...selectService({ ...scope, copies: own }, service), tasks });
}

/** All tasks of a service, until the service is removed. */
function selectService({ view, query, copies = [] }: LogScope, service: Service): LogSelection {
  // `tail` counts per task, so it would show the end of every task of the last days.
  const isRecent = query.tail !== undefined && (query.since ?? query.until) === undefined;
  return {
    tasks: () => view.tasksOfService(service.id),
    deleted: isRecent ? [] : copies.filter(({ deleted }) => deleted.serviceId === service.id),
    isOver: () => view.services.get(service.id) === undefined,
    tty: service.spec.task.process.tty === true,
  };
}
