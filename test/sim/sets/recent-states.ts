/**
 * The states on which the leader may have based the entry that is being applied. It decides while
 * earlier entries are still in flight, so a decision is wrong only if it is wrong in all of them.
 */
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "@skein/manager/store/view";

/** The entries in flight are the last few, or all of a burst that took this long. */
const ENTRIES_MIN = 4;
const BURST_MS = 100;

export interface State {
  readonly index: number;
  readonly at: number;
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly sets: readonly VolumeSet[];
}

export class RecentStates {
  /** Oldest first. */
  readonly #states: State[] = [];

  record({ index, nodes, services, volumeSets }: ClusterView, at: number): void {
    const live = services.list().filter(({ removed }) => !removed);
    this.#states.push({ index, at, nodes: nodes.list(), services: live, sets: volumeSets.list() });
    // A state was current until the next one came.
    const isOver = (): boolean => (this.#states[1]?.at ?? at) < at - BURST_MS;
    while (this.#states.length > ENTRIES_MIN && isOver()) this.#states.shift();
  }

  /**
   * What `find` gives for the newest state, if it finds something in all of them. The leader is
   * known to have applied the entry `since`.
   */
  findThroughout<Found>(find: (state: State) => Found | undefined, since = 0): Found | undefined {
    const found = this.#states.filter(({ index }) => index >= since).map(find);
    return found.includes(undefined) ? undefined : found.at(-1);
  }

  findNow<Found>(find: (state: State) => Found | undefined): Found | undefined {
    const state = this.#states.at(-1);
    return state && find(state);
  }
}
