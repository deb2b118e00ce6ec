/**
 * The tasks of one node, as a versioned stream (swarmkit manager/dispatcher/assignments.go). The
 * complete set is sent once, then increments that each build on the previous version. A task's
 * files follow the increment that names them.
 *
 * A worker stops every task that the complete set omits, so that message cannot be split. If the
 * specs do not all fit, the message lists the tasks that the worker already knows, without specs.
 * The other tasks follow in increments.
 *
 * Invariants:
 *   D1. Once everything is flushed, a worker that applied every message has exactly
 *       `listAssignments(view, node)`.
 *   D2. A change causes work only for the nodes that it affects.
 *   D3. At most `DISPATCH_UNACKED_MAX` messages and about `DISPATCH_UNACKED_BYTES` are
 *       unacknowledged. Further changes are coalesced: the next message has each task's latest
 *       state.
 */
import { compareIds, type NodeId, type TaskId } from "@skein/common/ids";
import { isLastingAndWritable } from "@skein/common/model/mount";
import type { AttachedNetwork, NetworkAddress } from "@skein/common/model/network";
import type { Node } from "@skein/common/model/node";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { type DesiredState, isTerminal, TASK_STATES } from "@skein/common/model/task-state";
import { withVolumeClaims } from "@skein/common/model/volume-claims";
import type { ValueRecorder } from "@skein/common/recording/draws";
import { type Instant, later } from "@skein/common/time";
import { countEncodedBytes } from "@skein/common/wire/codec";
import {
  type Assignment,
  type HelloTaskReport,
  type MessageToWorker,
} from "@skein/common/wire/dispatch-messages";
import { resolveDrainTimeoutMs } from "../../store/drain-timeout.ts";
import { STOP_GRACE_MS_DEFAULT } from "../../store/limits.ts";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import { resolveStopGraceMs } from "../../store/task-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { mayUseReserve } from "../scheduler/disk-room.ts";
import { buildVolumeRules } from "../volumes/assignment.ts";
import { listTaskSets, mayChangeOwner } from "../volumes/sets/holds.ts";
import { mayServeUntilKill } from "./last-tasks.ts";
import { DISPATCH_BATCH_BYTES, DISPATCH_UNACKED_MAX } from "./limits.ts";
import { TaskFileQueue } from "./task-files.ts";

/** Most bytes sent to a worker and not yet acknowledged: a quarter of a link's send queue. */
export const DISPATCH_UNACKED_BYTES = 4 * 1024 * 1024;
/** A worker that sends heartbeats but acknowledges no assignment for this long must reconnect. */
const DISPATCH_ACK_TIMEOUT_MS = 30_000;

/**
 * Returns the node's tasks, sorted by id. Ended tasks are included while the store keeps them: the
 * agent deletes a task's output once the task is no longer listed, and users need that output after
 * a crash.
 */
export function listAssignments(view: ClusterView, nodeId: NodeId): readonly Assignment[] {
  const node = view.nodes.get(nodeId);
  if (node === undefined) return [];
  return view
    .tasksOfNode(nodeId)
    .filter(isAssignable)
    .map((task) => buildAssignment(view, task, node));
}

export class AssignmentStream {
  private readonly nodeId: NodeId;
  /** For each task, a fingerprint of the assignment that was sent last (see `fingerprint`). */
  private readonly stamps = new Map<TaskId, string>();
  private readonly dirty = new Set<TaskId>();
  private readonly files: TaskFileQueue;
  private readonly noted: ValueRecorder;
  private version = 0;
  private takenVersion = 0;
  /** Total bytes sent up to each version. Versions above `takenVersion` are unacknowledged. */
  private readonly bytesAt = new Map<number, number>();
  private bytesSent = 0;
  private bytesTaken = 0;
  /**
   * True if files were just sent. A worker acknowledges assignment increments but not files, so an
   * increment, even an empty one, must follow.
   */
  private owesIncrement = false;
  /** When the wait for the next acknowledgement began. Undefined if none is outstanding. */
  private untakenSince: Instant | undefined;

  constructor(nodeId: NodeId, open: SecretDecryptor, noted: ValueRecorder) {
    this.nodeId = nodeId;
    this.files = new TaskFileQueue(open, noted);
    this.noted = noted;
  }

  /** Builds the session's first message. `known` lists the tasks from the worker's hello. */
  complete(now: Instant, view: ClusterView, known: readonly HelloTaskReport[]): MessageToWorker {
    const all = listAssignments(view, this.nodeId);
    const states = new Map(known.map(({ taskId, status }) => [taskId, status.state]));
    const lacking = new Set(known.filter((one) => one.needsFiles).map(({ taskId }) => taskId));
    const bytes = all.reduce((sum, item) => sum + encodedSize(item), 0);
    const fits = this.noted(bytes <= DISPATCH_BATCH_BYTES);
    const put: Assignment[] = [];
    for (const item of all) {
      const state = states.get(item.taskId);
      if (!fits && state === undefined) {
        this.dirty.add(item.taskId);
        continue;
      }
      put.push(fits ? item : withoutSpec(item));
      this.stamps.set(item.taskId, fingerprint(item));
      // A task that has reached `preparing` has its files. In an earlier state it still needs them.
      const isPrepared = state !== undefined && TASK_STATES[state] >= TASK_STATES.preparing;
      if (!isPrepared || lacking.has(item.taskId)) this.files.enqueue(item);
    }
    return this.message(now, true, { put, remove: [] }, fits ? bytes : undefined);
  }

  mark(taskId: TaskId): void {
    this.dirty.add(taskId);
  }

  /** Marks all assignments as changed. Each contains the node's labels and hostname. */
  markAll(): void {
    for (const taskId of this.stamps.keys()) this.dirty.add(taskId);
  }

  isDirty(): boolean {
    return this.dirty.size > 0 || this.files.hasPending() || this.owesIncrement;
  }

  /** Returns the pending increments and files, as many as the worker has room for (D3). */
  flush(now: Instant, view: ClusterView): readonly MessageToWorker[] {
    const messages: MessageToWorker[] = [];
    while (this.isDirty() && this.hasRoom()) {
      const { bytes, ...changes } = this.changes(view);
      const hasChanges = changes.put.length > 0 || changes.remove.length > 0;
      if (hasChanges || this.owesIncrement) messages.push(this.message(now, false, changes, bytes));
      const files = this.files.next(view, DISPATCH_BATCH_BYTES);
      this.owesIncrement = files.length > 0;
      for (const file of files) this.bytesSent += file.data.length;
      messages.push(...files);
    }
    return messages;
  }

  acknowledged(now: Instant, version: number): void {
    if (version <= this.takenVersion || version > this.version) return;
    for (let each = this.takenVersion + 1; each <= version; each += 1) {
      this.bytesTaken = this.bytesAt.get(each) ?? this.bytesTaken;
      this.bytesAt.delete(each);
    }
    this.takenVersion = version;
    this.untakenSince = version === this.version ? undefined : now;
  }

  /** The deadline for the worker's next acknowledgement. The session is closed after it. */
  ackDeadline(): Instant | undefined {
    const since = this.untakenSince;
    return since === undefined ? undefined : later(since, DISPATCH_ACK_TIMEOUT_MS);
  }

  /** The latest versions sent and acknowledged, for `describe` and the invariants. */
  versions(): { readonly sent: number; readonly acknowledged: number } {
    return { sent: this.version, acknowledged: this.takenVersion };
  }

  private hasRoom(): boolean {
    const untaken = this.version - this.takenVersion;
    const bytes = this.bytesSent - this.bytesTaken;
    return untaken < DISPATCH_UNACKED_MAX && this.noted(bytes < DISPATCH_UNACKED_BYTES);
  }

  private message(
    now: Instant,
    complete: boolean,
    changes: { readonly put: readonly Assignment[]; readonly remove: readonly TaskId[] },
    bytes = changes.put.reduce((sum, item) => sum + encodedSize(item), 0),
  ): MessageToWorker {
    this.untakenSince ??= now;
    this.bytesSent += bytes;
    const base = this.version;
    this.version += 1;
    this.bytesAt.set(this.version, this.bytesSent);
    return { kind: "assignments", complete, base, version: this.version, ...changes };
  }

  /** Collects the current state of the changed tasks, up to about `DISPATCH_BATCH_BYTES`. */
  private changes(view: ClusterView): {
    readonly put: Assignment[];
    readonly remove: TaskId[];
    readonly bytes: number;
  } {
    const put: Assignment[] = [];
    const remove: TaskId[] = [];
    const node = view.nodes.get(this.nodeId);
    let bytes = 0;
    for (const taskId of [...this.dirty].sort(compareIds)) {
      if (this.noted(bytes >= DISPATCH_BATCH_BYTES)) break;
      this.dirty.delete(taskId);
      const task = view.tasks.get(taskId);
      if (node === undefined || task?.nodeId !== this.nodeId || !isAssignable(task)) {
        if (this.stamps.delete(taskId)) remove.push(taskId);
        continue;
      }
      const assignment = buildAssignment(view, task, node);
      const stamp = fingerprint(assignment);
      if (this.noted(this.stamps.get(taskId) === stamp)) continue;
      this.stamps.set(taskId, stamp);
      put.push(assignment);
      this.files.enqueue(assignment);
      bytes += encodedSize(assignment);
    }
    return { put, remove, bytes };
  }
}

function isAssignable({ status }: Task): boolean {
  return TASK_STATES[status.state] >= TASK_STATES.assigned;
}

/** An ended task is sent as `shutdown`, so that an agent with no record of it does not start it. */
function getDesiredState({ desired, status }: Task): DesiredState {
  return isTerminal(status.state) && desired !== "remove" ? "shutdown" : desired;
}

function buildAssignment(view: ClusterView, task: Task, node: Node): Assignment {
  const assignment = buildFullAssignment(view, task, node);
  const isWanted = assignment.desired === "ready" || assignment.desired === "running";
  if (isWanted) return assignment;
  const stopGraceMs = resolveStopGraceMs(view, task);
  const isLonger = stopGraceMs > (task.spec.process.stopGraceMs ?? STOP_GRACE_MS_DEFAULT);
  const drainTimeoutMs = isTerminal(task.status.state) ? 0 : resolveDrainTimeoutMs(view, task);
  const spec = view.services.get(task.serviceId)?.spec;
  const uncovered = spec && (isOneOffJob(spec) ? "ignore" : spec.labels["skein.backup.uncovered"]);
  return {
    ...withoutSpec(assignment),
    ...(uncovered && { uncovered }),
    ...(isLonger ? { stopGraceMs } : {}),
    ...(drainTimeoutMs > 0 ? { drainTimeoutMs } : {}),
    ...(mayServeUntilKill(view, task) && { mayServeUntilKill: true }),
  };
}

/**
 * A placeholder that runs nothing. An agent that knows the task keeps the spec that it got first.
 */
const NO_SPEC: TaskSpec = {
  process: { image: "host", command: [], args: [], env: [], labels: {} },
  constraints: [],
  spread: [],
  forceUpdate: 0,
};

/** Strips the spec. An agent needs none for a task that it already knows or must not start. */
function withoutSpec(assignment: Assignment): Assignment {
  const { taskId, serviceId, serviceName, slot, desired, nodeId, nodeHostname } = assignment;
  const task = { taskId, serviceId, serviceName, slot, desired, nodeId, nodeHostname };
  const rule = assignment.reportsUnhealthy && { reportsUnhealthy: assignment.reportsUnhealthy };
  const { restartable, hasStandby } = assignment;
  const restart =
    restartable === undefined ? {} : { restartable, ...(hasStandby && { hasStandby }) };
  return { ...task, spec: NO_SPEC, ports: [], nodeLabels: {}, ...rule, ...restart };
}

/** Caches the encoded size of each spec, since the tasks of a service share one. */
const specBytes = new WeakMap<TaskSpec, number>();

/** The encoded size of an assignment. */
function encodedSize({ spec, ...rest }: Assignment): number {
  const known = specBytes.get(spec) ?? countEncodedBytes(spec);
  specBytes.set(spec, known);
  return known + countEncodedBytes(rest);
}

function buildFullAssignment(view: ClusterView, task: Task, node: Node): Assignment {
  const { id: taskId, serviceId, serviceName, slot, spec, ports, address } = task;
  return {
    taskId,
    serviceId,
    serviceName,
    slot,
    ...(task.pinnedTo === undefined ? {} : { pinnedTo: task.pinnedTo }),
    spec,
    ports,
    desired: getDesiredState(task),
    reportsUnhealthy: true,
    restartable: task.iteration === undefined,
    ...(listTaskSets(view, task).some(mayChangeOwner) && { hasStandby: true }),
    ...(spec.process.mounts?.some(isLastingAndWritable) && { taskIndex: task.taskIndex }),
    ...(mayUseReserve(view, task) && { mayUseReserve: true }),
    // Without an address, a worker runs the task in the node's network.
    ...(address === undefined || spec.hostNetwork === true ? {} : { address }),
    ...(task.generic === undefined ? {} : { generic: task.generic }),
    ...(view.services.get(serviceId)?.dockerDefaults && { dockerDefaults: true }),
    ...(view.services.get(serviceId)?.composeDefaults && { composeDefaults: true }),
    ...(task.networks === undefined ? {} : { networks: task.networks.map(attachedTo(view)) }),
    ...buildVolumeRules(view, task, node.id),
    nodeId: node.id,
    nodeHostname: node.description.hostname,
    // Omit the labels that record volume claims. They grow with the node's tasks, so each new task
    // would cause all assignments to be resent.
    nodeLabels: withVolumeClaims(node.spec.labels, []),
  };
}

/** Adds what a node needs to know about the network of an address. */
export function attachedTo({ networks }: ClusterView) {
  return (own: NetworkAddress): AttachedNetwork => {
    const network = networks.get(own.networkId);
    if (network === undefined) return own;
    const { internal, encrypted, mtu } = network.spec;
    return {
      ...own,
      name: network.spec.name,
      subnet: network.subnet,
      ...(network.subnet6 === undefined ? {} : { subnet6: network.subnet6 }),
      ...(internal ? { internal } : {}),
      ...(encrypted ? { encrypted } : {}),
      ...(mtu === undefined ? {} : { mtu }),
    };
  };
}

/** A fingerprint of the fields that can change. The assignment is resent when it differs. */
function fingerprint(assignment: Assignment): string {
  const { desired, address, nodeHostname, nodeLabels } = assignment;
  const labels = Object.entries(nodeLabels).sort(([a], [b]) => compareIds(a, b));
  const fields: unknown[] = [desired, address ?? "", nodeHostname, labels];
  if (assignment.ports.length > 0) fields.push("ports");
  if (assignment.hasStandby) fields.push(true);
  if (assignment.mayServeUntilKill) fields.push("serves");
  return JSON.stringify(fields);
}
