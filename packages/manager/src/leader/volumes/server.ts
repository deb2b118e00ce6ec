/**
 * Serves the nodes' calls about their volumes. A node's id comes from its certificate, so it
 * reports only its own copies.
 */
import type { NodeId } from "@skein/common/ids";
import { isTerminal } from "@skein/common/model/task-state";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeCall, VolumeResponse } from "@skein/common/wire/volume-messages";
import type { ProposalCallback } from "../../replication/proposals.ts";
import type { ReadCallback } from "../../replication/reads.ts";
import type { Command } from "../../store/command.ts";
import type { ClusterView } from "../../store/view.ts";
import { planVolumeReport } from "../../store/volumes/commands.ts";
import { listVolumeServices, mayMountVolume } from "../../store/volumes/mounts.ts";
import { planRelease } from "./sets/removal.ts";

/** A release may conflict with another write of its set. If all attempts do, the standby stays. */
const RELEASE_ATTEMPTS_MAX = 5;

export interface VolumeServerDeps {
  readonly view: ClusterView;
  linearize(done: ReadCallback): void;
  propose(command: Command, done: ProposalCallback): void;
}

type Report = Extract<VolumeCall, { readonly kind: "report-volumes" }>;

export class VolumeServer {
  readonly #deps: VolumeServerDeps;
  /** The nodes with a report in flight. Their further reports fail, and are repeated. */
  readonly #busy = new Set<NodeId>();

  constructor(deps: VolumeServerDeps) {
    this.#deps = deps;
  }

  request(nodeId: NodeId, call: VolumeCall, respond: (response: VolumeResponse) => void): void {
    const head = { kind: "volume-response", sequence: call.sequence } as const;
    if (call.kind === "report-volumes") {
      return this.#store(nodeId, call, (ok) => respond({ ...head, ok }));
    }
    // A deposed leader may not know of a new service.
    this.#deps.linearize(({ ok }) => {
      if (!ok) return respond({ ...head, ok });
      const unused = call.names.filter((name) => !isVolumeKept(this.#deps.view, nodeId, name));
      respond({ ...head, ok, unused });
    });
  }

  #store(nodeId: NodeId, { session, report }: Report, done: (ok: boolean) => void): void {
    const { view } = this.#deps;
    const node = view.nodes.get(nodeId);
    if (node === undefined || this.#busy.has(nodeId)) return done(false);
    // Every node reports after an election, and nearly all have nothing new. A removal is always
    // written, because the node forgets it afterwards.
    const isKnown = planVolumeReport(view, node, report, 0).size === 0;
    if (isKnown && report.removed.length === 0) return done(true);
    this.#busy.add(nodeId);
    this.#release(nodeId, report, () =>
      this.#deps.propose({ kind: "report-volumes", nodeId, session, report }, (result) => {
        this.#busy.delete(nodeId);
        done(result.ok && result.value.skipped.length === 0);
      }),
    );
  }

  #release(nodeId: NodeId, report: Report["report"], done: () => void, attempts = 0): void {
    const command = planRelease(this.#deps.view, nodeId, report);
    if (command === undefined || attempts === RELEASE_ATTEMPTS_MAX) return done();
    this.#deps.propose(command, () => this.#release(nodeId, report, done, attempts + 1));
  }
}

/** Whether `docker volume prune` must keep the node's copy. The node checks its own containers. */
function isVolumeKept(view: ClusterView, nodeId: NodeId, name: string): boolean {
  if (view.volumes.get(volumeCopyKey(name, nodeId))?.isRetired) return true;
  if (listVolumeServices(view, name).length > 0) return true;
  const tasks = [...view.tasksOfNode(nodeId), ...view.pendingTasks()];
  return tasks.some((task) => !isTerminal(task.status.state) && mayMountVolume(task, name));
}
