/** Gossips the tasks of the node's plane, and tells it which tasks of any node have ended. */

import type { NodeId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { Gossip } from "@skein/gossip/gossip";
import { STORE_NAMESPACES } from "@skein/gossip/protocol";
import type { EndedFlows, TaskRun } from "../dataplane/protocol.ts";
import type { EndpointWrite } from "./endpoints.ts";
import { decodeTaskRuns, NamespacePublisher } from "./namespace-keys.ts";
import { TaskEnds } from "./task-ends.ts";

export interface FlowPlane {
  /** Registers a listener for the list of all tasks in namespaces, from `adopt` on. */
  onRuns(listener: (runs: readonly TaskRun[]) => void): void;
  endFlows(flows: EndedFlows): void;
}

export class TaskEndWatcher {
  readonly #clock: Clock;
  readonly #plane: FlowPlane;
  readonly #ends = new TaskEnds();
  readonly #changed = new Set<NodeId>();
  #timer: Timer | undefined;

  constructor(clock: Clock, plane: FlowPlane, write: (write: EndpointWrite) => void) {
    this.#clock = clock;
    this.#plane = plane;
    const publisher = new NamespacePublisher();
    plane.onRuns((runs) => {
      for (const each of publisher.publish(runs)) write(each);
    });
  }

  /** The next `update` reads the keys of these nodes. */
  changed(owners: readonly NodeId[]): void {
    for (const owner of owners) if (!STORE_NAMESPACES.includes(owner)) this.#changed.add(owner);
  }

  update(gossip: Gossip, routes: readonly ServiceRoute[]): void {
    const { self, members, spaces } = gossip.inspect();
    const now = this.#clock.now();
    for (const node of this.#changed) {
      const runs = decodeTaskRuns(spaces.values(node));
      if (runs !== undefined) this.#ends.observe(now, node, spaces.version(node)[1], runs);
    }
    this.#changed.clear();
    const getNodeState = (node: NodeId) => {
      const state = node === self ? "alive" : members.get(node)?.state;
      if (state === undefined) return "removed";
      return state === "alive" ? "responds" : "silent";
    };
    const flows = this.#ends.decide(now, { routes, getNodeState });
    if (flows !== undefined) this.#plane.endFlows(flows);
    this.#timer?.cancel();
    const wakeAt = this.#ends.wakeAt();
    if (wakeAt === undefined) return;
    this.#timer = this.#clock.after(wakeAt - now, () => this.update(gossip, routes));
  }

  close(): void {
    this.#timer?.cancel();
  }
}
