/**
 * Notes which tables of the store some code reads. That code then needs to run again only after a
 * change of those tables, and nobody keeps a list of them that could miss one.
 */
import type { ClusterView, RowChange, TableName } from "./view.ts";

/** The tables behind each member of the view. A reader of the time needs its own timer. */
const TABLES_BEHIND: Readonly<Record<keyof ClusterView, readonly TableName[]>> = {
  index: [],
  time: [],
  cluster: ["cluster"],
  nodes: ["node"],
  services: ["service"],
  serviceByName: ["service"],
  slots: ["slot"],
  slotsOfService: ["slot"],
  tasks: ["task"],
  tasksOfService: ["task"],
  tasksOfNode: ["task"],
  pendingTasks: ["task"],
  configs: ["config"],
  configByName: ["config"],
  networks: ["network"],
  networkByName: ["network"],
  stacks: ["stack"],
  secrets: ["secret"],
  secretByName: ["secret"],
  bundles: ["bundle"],
  images: ["image"],
  volumes: ["volume"],
  copiesOfVolume: ["volume"],
  volumesOfNode: ["volume"],
  volumeSets: ["volume-set"],
  addressesHeld: ["task", "service", "node"],
  networkAddresses: ["task", "service", "node", "network"],
};

/** Returns a view that adds each table that is read through it to `tablesRead`. */
export function trackReads(view: ClusterView, tablesRead: Set<TableName>): ClusterView {
  return new Proxy(view, {
    get: (_view, member: keyof ClusterView) => {
      for (const table of TABLES_BEHIND[member] ?? []) tablesRead.add(table);
      const value = view[member];
      return typeof value === "function" ? value.bind(view) : value;
    },
  });
}

export class ReadTracker {
  readonly #tablesRead = new Set<TableName>();
  /** The tracked code must read the store through this view. */
  readonly view: ClusterView;

  constructor(view: ClusterView) {
    this.view = trackReads(view, this.#tablesRead);
  }

  isAffectedBy(changes: readonly RowChange[]): boolean {
    return changes.some(({ table }) => this.#tablesRead.has(table));
  }
}

export interface WatchedStore {
  readonly view: ClusterView;
  watch(onChange: (changes: readonly RowChange[]) => void): unknown;
}

/** Calls `react` now, and again after each change of a table that it has read. */
export function watchReads(store: WatchedStore, react: (view: ClusterView) => void): void {
  const tracker = new ReadTracker(store.view);
  store.watch((changes) => {
    if (tracker.isAffectedBy(changes)) react(tracker.view);
  });
  react(tracker.view);
}
