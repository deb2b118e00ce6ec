/**
 * Checks the changes that `Store.onChange` reports in each manager process. Changes must come in
 * index order, each exactly once. All managers must report the same changes for an index. A watch
 * that resumes from an index must get exactly the later changes.
 */
import { assert } from "@skein/common/assert";
import { logIndex } from "@skein/common/ids";
import { slotKey } from "@skein/common/model/task";
import type { Manager } from "@skein/manager/manager";
import type { ClusterView, RowChange } from "@skein/manager/store/view";

/** Versions of rows by "table id". */
type Versions = Map<string, number>;

interface Watched {
  readonly name: string;
  readonly manager: Manager;
  /** The row versions at the process's start, updated only from the reported changes. */
  readonly copy: Versions;
  /** The changes reported since the process started or last restored a snapshot. */
  told: readonly RowChange[][];
  /** A watch must be able to resume from this index or any later one. */
  since: number;
  last: number;
  /** True while a snapshot is being restored. */
  isRestoring: boolean;
}

export class WatchChecks {
  readonly #toldAt = new Map<number, string>();
  readonly #watched = new Map<string, Watched>();
  #deliveries = 0;

  /** Starts to watch a new manager process, in place of any earlier process with this name. */
  follow(name: string, manager: Manager): void {
    const { view, store } = manager;
    const copy = listVersions(view);
    const at = { since: view.index, last: view.index };
    const watched: Watched = { name, manager, copy, told: [], ...at, isRestoring: false };
    this.#watched.set(name, watched);
    watchRestores(watched);
    store.onChange((changes) => this.#told(watched, changes));
  }

  /** The final check: the versions built from reported changes match each store; watches resume. */
  checkComplete(): void {
    for (const watched of this.#watched.values()) {
      const { name, manager, copy } = watched;
      const grown = formatRow(copy);
      const held = formatRow(listVersions(manager.view));
      assert(grown === held, () => `${name}: a watch holds\n${grown}\nand the store\n${held}`);
      checkResume(watched);
    }
  }

  counts(): { readonly deliveries: number } {
    return { deliveries: this.#deliveries };
  }

  #told(watched: Watched, changes: readonly RowChange[]): void {
    const { name } = watched;
    const index = changes[0]?.index ?? 0;
    assert(index > watched.last, () => `${name}: a watch was told ${index} after ${watched.last}`);
    const mixed = changes.some((change) => change.index !== index);
    assert(!mixed, () => `${name}: changes of several indexes in one delivery at ${index}`);
    watched.last = index;
    this.#deliveries += 1;
    for (const change of changes) follow(watched, change);
    if (watched.isRestoring) return;
    watched.told = [...watched.told, [...changes]];
    const text = changes.map(describe).join(", ");
    const known = this.#toldAt.get(index) ?? text;
    assert(
      known === text,
      () => `${name} tells of ${index}: ${text}; another manager told: ${known}`,
    );
    this.#toldAt.set(index, text);
  }
}

/** Wraps `store.restore` to detect restores, because one that changes no row is not reported. */
function watchRestores(watched: Watched): void {
  const { store } = watched.manager;
  const restore = store.restore.bind(store);
  store.restore = (index, bytes) => {
    watched.isRestoring = true;
    const restored = restore(index, bytes);
    watched.isRestoring = false;
    // A watch cannot resume from before the snapshot.
    watched.told = [];
    watched.since = index;
    return restored;
  };
}

function follow({ name, copy, isRestoring }: Watched, change: RowChange): void {
  const key = `${change.table} ${change.id}`;
  const held = copy.get(key);
  const before = getVersion(change.before);
  const after = getVersion(change.after);
  const what = `${name}: ${describe(change)} at ${change.index}`;
  assert(held === before, () => `${what}: it was at version ${before}, the watch knows ${held}`);
  const written = after ?? change.index;
  const isNew = isRestoring ? written <= change.index : written === change.index;
  assert(isNew, () => `${what}: it has version ${after}`);
  if (after === undefined) copy.delete(key);
  else copy.set(key, after);
}

/** Checks resuming from the first, a middle and the last index. */
function checkResume({ name, manager, told, since, last }: Watched): void {
  const middle = told[Math.floor(told.length / 2)]?.[0]?.index ?? last;
  for (const from of [since, middle, last]) {
    const expected = told.flat().filter((change) => change.index > from);
    const resumed = manager.store.changesSince(logIndex(from));
    const same =
      resumed?.length === expected.length && resumed.every((c, at) => c === expected[at]);
    assert(
      same,
      () => `${name}: resumed from ${from}: ${resumed?.length} of ${expected.length} changes`,
    );
  }
}

function listVersions(view: ClusterView): Versions {
  const versions: Versions = new Map();
  if (view.cluster !== undefined) versions.set(`cluster ${view.cluster.id}`, view.cluster.version);
  for (const { id, version } of view.nodes.list()) versions.set(`node ${id}`, version);
  for (const { id, version } of view.services.list()) versions.set(`service ${id}`, version);
  for (const { id, version } of view.tasks.list()) versions.set(`task ${id}`, version);
  for (const { id, version } of view.configs.list()) versions.set(`config ${id}`, version);
  for (const { id, version } of view.volumes.list()) versions.set(`volume ${id}`, version);
  for (const { id, version } of view.volumeSets.list()) versions.set(`volume-set ${id}`, version);
  for (const { id, version } of view.secrets.list()) versions.set(`secret ${id}`, version);
  for (const { id, version } of view.networks.list()) versions.set(`network ${id}`, version);
  for (const { id, version } of view.stacks.list()) versions.set(`stack ${id}`, version);
  for (const { serviceId, slot, version } of view.slots.list()) {
    versions.set(`slot ${slotKey(serviceId, slot)}`, version);
  }
  return versions;
}

/** Every row of every table has a version. */
function getVersion(row: unknown): number | undefined {
  if (typeof row !== "object" || row === null || !("version" in row)) return undefined;
  return Number(row.version);
}

function describe({ action, table, id }: RowChange): string {
  return `${action} ${table} ${id}`;
}

function formatRow(versions: Versions): string {
  return [...versions]
    .map(([key, version]) => `${key} v${version}`)
    .toSorted()
    .join("\n");
}
