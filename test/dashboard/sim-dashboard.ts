/** The dashboard's server model and page model, fed by the managers of a simulated cluster. */
import { DashboardModel } from "@skein/cli/dashboard/model";
import { chooseRowSource, isManagerCurrent } from "@skein/cli/dashboard/row-source";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { applyStateChange, withoutPrototypes } from "@skein/dashboard/model/tables";
import type { DashboardState } from "@skein/dashboard/protocol";
import { ChangedRowTracker } from "@skein/manager/api/live/cluster-rows";
import { toLiveRaftStatus } from "@skein/manager/api/live/raft-watch";
import { replicationStatus } from "@skein/manager/api/shell/manager-backend";
import { buildClusterStatus } from "@skein/manager/api/status/cluster-status";
import type { Manager } from "@skein/manager/manager";
import type { SimNode } from "../sim/world/sim-node.ts";

const STATUS_POLL_MS = 1000;

export function readSimStatus({
  config,
  liveManager: manager,
}: SimNode): ManagerStatusResponse | undefined {
  if (manager === undefined) return undefined;
  const { view, ready } = manager;
  const raft = replicationStatus(config, manager);
  return buildClusterStatus({
    config,
    view,
    raft,
    stale: !ready,
    missingBundles: [],
    now: manager.storeNow(),
  });
}

interface Stream {
  readonly id: string;
  readonly node: SimNode;
}

/** Takes the place of `ClusterWatch` and its sockets. */
export class SimDashboard {
  /** The page's state. It gets only the changes, as JSON. */
  state: DashboardState;
  /** The managers whose API it can reach. */
  readonly managers: readonly SimNode[];
  statusSource: SimNode | undefined;
  readonly #model = new DashboardModel({ name: "sim", local: false }, 0);
  readonly #sentRaft = new Map<string, string>();
  #source: { manager: Manager; changed: ChangedRowTracker; cancel: () => void } | undefined;
  readonly #streams: readonly Stream[];
  #chosen: Stream | undefined;
  #committed = 0;
  #polledAt = 0;

  constructor(managers: readonly SimNode[]) {
    this.managers = managers;
    this.#streams = managers.map((node) => ({ id: node.config.nodeId, node }));
    this.state = withoutPrototypes(structuredClone(this.#model.tracker.state()));
  }

  get rowSource(): Manager | undefined {
    return this.#chosen?.node.liveManager;
  }

  update(now: number): void {
    for (const node of this.managers) this.#streamRaft(node, now);
    const { tracker } = this.#model;
    const input = { tracker, committed: this.#committed };
    this.#chosen = chooseRowSource(this.#streams, this.#chosen, input);
    this.#committed = tracker.cluster.commit;
    const { rowSource } = this;
    if (this.#chosen !== undefined && rowSource !== undefined)
      this.#model.applyLine(this.#chosen.id, { at: now, ...this.#takeRows(rowSource) }, now);
    const live = this.#streams.filter(({ node }) => node.liveManager !== undefined);
    const asked =
      live.find(({ id }) => id === tracker.cluster.leader) ??
      live.find(({ id }) => isManagerCurrent(id, input));
    this.statusSource = (asked ?? live[0])?.node;
    if (this.statusSource !== undefined) this.#pollStatus(this.statusSource, now);
    const change = this.#model.tracker.takeChanges(now);
    if (change) this.state = applyStateChange(this.state, JSON.parse(JSON.stringify(change)));
  }

  #streamRaft({ config: { nodeId }, liveManager }: SimNode, now: number): void {
    if (liveManager === undefined) return this.#model.markSilent(nodeId, now);
    const raft = toLiveRaftStatus(liveManager.status().raft);
    const isNew = this.#sentRaft.get(nodeId) !== JSON.stringify(raft);
    this.#sentRaft.set(nodeId, JSON.stringify(raft));
    this.#model.applyLine(nodeId, { at: now, ...(isNew && { raft }) }, now);
  }

  #takeRows(manager: Manager) {
    if (this.#source?.manager === manager)
      return this.#source.changed.take(manager.view, manager.storeNow());
    this.#source?.cancel();
    const changed = new ChangedRowTracker();
    this.#source = { manager, changed, cancel: manager.store.onChange((all) => changed.add(all)) };
    return { whole: true as const, ...changed.takeAll(manager.view, manager.storeNow()) };
  }

  #pollStatus(source: SimNode, now: number): void {
    if (now - this.#polledAt < STATUS_POLL_MS || !this.#model.isStatusDue(now)) return;
    this.#polledAt = now;
    const status = readSimStatus(source);
    if (status !== undefined) this.#model.applyStatus(status, now, now);
  }
}
