/** Places tasks on the node that has their volumes, or explains why they wait. */
import type { NodeId } from "@skein/common/ids";
import type { MessageCode } from "@skein/common/model/message-codes";
import type { Node } from "@skein/common/model/node";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { maySucceed, type VolumeCopy } from "@skein/common/model/volume";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { isActiveTask } from "../../store/task-writes.ts";
import type { ClusterView } from "../../store/view.ts";
import {
  describeData,
  listPinningData,
  listRecordedData,
  listTaskBinds,
  listTaskData,
} from "../../store/volumes/binds.ts";
import {
  createCopy,
  getCopyNodeName,
  getVolumeSlot,
  listCopies,
} from "../../store/volumes/copies.ts";
import { findOwnerSpec, needsExclusiveVolumes } from "../../store/volumes/policy.ts";
import { addSlots } from "../../store/volumes/writes.ts";
import { explainNodeRejection } from "../scheduler/explain-node.ts";
import type { NodeCandidate } from "../scheduler/filter.ts";
import { buildPipeline, passesFilters } from "../scheduler/pipeline.ts";
import {
  type PlacementExplanation,
  scheduleTaskGroup,
  type TaskGroup,
} from "../scheduler/place-group.ts";
import type { PlacementTracker, TaskPlacement } from "../scheduler/placement-tracker.ts";
import { listBindPreferences, type NodeTest } from "./bind-preferences.ts";
import { isFailoverRun } from "./failover-jobs.ts";
import type { CopyChoices, CopyLookup } from "./select-copies.ts";
import {
  keepsReplicasTogether,
  listCommonNodes,
  listNodePreferences,
  selectCopies,
} from "./select-copies.ts";

interface Obstacle {
  readonly why: string;
  readonly errorCode?: MessageCode;
}

/** Lasts for one scheduler run, in which each placement counts for the later ones. */
export class VolumePlacer {
  readonly #waiting: Task[] = [];
  /** Tasks that could use any node, but each node that fits has lost its directory. */
  readonly #blocked = new Map<Task, CopyChoices>();
  readonly #tracker: PlacementTracker;
  readonly #view: ClusterView;
  readonly #planned = new Map<string, readonly VolumeCopy[]>();
  readonly #lookup: CopyLookup = (name) => this.#planned.get(name) ?? listCopies(this.#view, name);

  constructor(tracker: PlacementTracker) {
    this.#tracker = tracker;
    this.#view = tracker.view;
  }

  /** Passes the tasks that no copy ties to a node on to `placeFreely`. */
  place(
    group: TaskGroup,
    placeFreely: (group: TaskGroup) => readonly TaskPlacement[],
  ): readonly TaskPlacement[] {
    const view = this.#view;
    if (listPinningData(view, group.first).length === 0) return this.#record(placeFreely(group));
    // The first replica creates the copy that the others follow.
    if (group.tasks.length > 1 && keepsReplicasTogether(view, findOwnerSpec(view, group.first)))
      return group.tasks.flatMap((task) => this.place({ ...group, tasks: [task] }, placeFreely));
    const pipeline = buildPipeline(view, group.first);
    const nodes = new Map(this.#tracker.candidates(group.first).map((row) => [row.info.id, row]));
    const placements: TaskPlacement[] = [];
    const free: Task[] = [];
    for (const task of group.tasks.toSorted((a, b) => a.slot - b.slot)) {
      const choices = selectCopies(view, task, this.#lookup);
      const candidate = listCommonNodes(choices)
        .flatMap((id) => nodes.get(id) ?? [])
        .find((row) => passesFilters(pipeline, row) && !this.#findObstacle(task, row.info.id));
      if (candidate) placements.push(...this.#record([this.#tracker.place(task, candidate)]));
      else (choices.length > 0 && !isFailoverRun(view, task) ? this.#waiting : free).push(task);
    }
    const [first] = free;
    if (first === undefined) return placements;
    const copies = [...new Set(free.flatMap((task) => listPinningData(view, task)))].flatMap(
      this.#lookup,
    );
    const missing = new Map(
      copies.filter((copy) => copy.isMissing).map((copy) => [copy.nodeId, copy]),
    );
    const fitting =
      missing.size === 0 ? [] : [...nodes.values()].filter((row) => passesFilters(pipeline, row));
    const blocking = fitting.flatMap(({ info }) => missing.get(info.id) ?? []);
    if (first.pinnedTo === undefined && blocking.length > 0 && blocking.length === fitting.length) {
      for (const task of free) this.#blocked.set(task, [blocking]);
      this.#waiting.push(...free);
      return placements;
    }
    const admits = ({ id }: Node): boolean => !missing.has(id);
    const preferred: TaskPlacement[] = [];
    const left = free.filter((task) => {
      const shared = task === first ? listNodePreferences(view, task, this.#lookup) : [];
      const own = listBindPreferences(view, task).map((test) => (n: Node) => test(n) && admits(n));
      const placed = this.#placePreferred(group, task, [...shared, ...own]);
      preferred.push(...placed);
      return placed.length === 0;
    });
    const rest = placeFreely({ ...group, tasks: left, admits });
    return [...placements, ...this.#record([...preferred, ...rest])];
  }

  /** Says why the tasks wait. Skips those whose status already says so. */
  explainWaiting(): readonly PlacementExplanation[] {
    return this.#waiting.flatMap((task) => {
      const reason = this.#explain(task);
      return task.status.error === reason.error ? [] : { taskId: task.id, ...reason };
    });
  }

  #explain(task: Task): Omit<PlacementExplanation, "taskId"> {
    const view = this.#view;
    const choices = this.#blocked.get(task) ?? selectCopies(view, task, this.#lookup);
    const [nodeId] = listCommonNodes(choices);
    const volumes = choices
      .flatMap((copies) => copies.find((copy) => copy.nodeId === nodeId) ?? copies.slice(0, 1))
      .map((copy) => `${describeData(copy.name)} on ${getCopyNodeName(view, copy)}`);
    if (volumes.length === 0) return { error: "waiting for its volumes" };
    const candidate = this.#tracker.candidates(task).find(({ info }) => info.id === nodeId);
    const obstacle: Obstacle | undefined = nodeId
      ? this.#explainNode(task, candidate)
      : { why: "the volumes must be on the same node" };
    const { why, errorCode = "volume-unavailable" } = obstacle ?? {};
    const text = `waiting for ${volumes.join(" and ")}${why ? ` (${why})` : ""}`;
    return { error: text.slice(0, SHORT_TEXT_MAX), errorCode };
  }

  #explainNode(task: Task, candidate: NodeCandidate | undefined): Obstacle | undefined {
    if (candidate === undefined) return { why: "the node was removed" };
    const unfit = explainNodeRejection(buildPipeline(this.#view, task), candidate);
    return unfit === undefined ? this.#findObstacle(task, candidate.info.id) : { why: unfit };
  }

  #placePreferred(
    group: TaskGroup,
    task: Task,
    tests: readonly NodeTest[],
  ): readonly TaskPlacement[] {
    for (const admits of tests) {
      const { placements } = scheduleTaskGroup(this.#tracker, { ...group, tasks: [task], admits });
      if (placements.length > 0) return placements;
    }
    return [];
  }

  #findObstacle(task: Task, nodeId: NodeId): Obstacle | undefined {
    const names = listPinningData(this.#view, task);
    if (names.flatMap(this.#lookup).some((copy) => copy.isMissing && copy.nodeId === nodeId)) {
      return { why: "its directory is missing there" };
    }
    // The node makes a successor wait too, but only on volumes. A task that is held at `ready`
    // may prepare: promote.ts starts it after its predecessor.
    const spec = this.#view.services.get(task.serviceId)?.spec;
    if (task.desired !== "running" || !spec) return undefined;
    const hasBinds = listTaskBinds(this.#view, task).length > 0;
    const isShared = spec.labels["skein.update.volumes"] === "shared";
    if (!needsExclusiveVolumes(spec) && (isShared || !hasBinds)) return undefined;
    const isInUse = this.#view
      .tasksOfNode(nodeId)
      .filter((other) => !isActiveTask(other) && !isTerminal(other.status.state))
      .filter((other) => maySucceed(task, other))
      .some((other) => listTaskData(this.#view, other).some((name) => names.includes(name)));
    if (!isInUse) return undefined;
    return { why: "the previous task is still stopping there", errorCode: "volume-in-use" };
  }

  /** Adds the copies that these placements will write to the table. */
  #record(placements: readonly TaskPlacement[]): readonly TaskPlacement[] {
    for (const { taskId, nodeId } of placements) {
      const task = this.#view.tasks.get(taskId);
      const node = task?.spec.process.mounts && this.#view.nodes.get(nodeId);
      const slot = task && node && getVolumeSlot(this.#view, task);
      if (!task || !node || !slot) continue;
      for (const name of listRecordedData(this.#view, task, node)) {
        const copies = this.#lookup(name);
        const copy = copies.find((other) => other.nodeId === nodeId) ?? createCopy(name, node, 0);
        if (copy.slots.includes(slot)) continue;
        this.#planned.set(name, [...copies.filter((row) => row !== copy), addSlots(copy, [slot])]);
      }
    }
    return placements;
  }
}
