/**
 * `skein backup --verify`: restores what a rebuild would restore to private scratch space, one
 * repository at a time. It writes nothing to the destination, not even a lock.
 */

import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import {
  CLUSTER_REPOSITORY,
  type Destination,
  locateRepository,
} from "@skein/common/model/offsite";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { runAboveReserve } from "@skein/common/system/fs/disk-space";
import {
  downloadClusterBackup,
  listClusterSnapshots,
} from "@skein/common/system/restic/cluster-history";
import { checkPacks } from "@skein/common/system/restic/repair";
import {
  hashLocation,
  isSnapshotSuspect,
  listResticSnapshots,
  requireRoomForSnapshot,
} from "@skein/common/system/restic/repository";
import { type Restic, withRestic } from "@skein/common/system/restic/restic";
import {
  ignoreResticError,
  isResticError,
  MISSING_PACK,
  ResticError,
} from "@skein/common/system/restic/restic-error";
import { buildRestoreArgs, listSetSnapshots } from "@skein/common/system/restic/set-history";
import { findBackupSource } from "../../leader/volumes/sets/coverage.ts";
import { toShortText } from "../../leader/volumes/sets/rows.ts";
import { findLastUpload } from "../../store/backups/offsite-plan.ts";
import { listKnownRepositories } from "../../store/rebase-sets.ts";
import type { ClusterView } from "../../store/view.ts";
import { isSetDeleted } from "../deleted-sets.ts";

export interface VerificationDeps {
  readonly view: ClusterView;
  readonly scratch: string;
  readonly destination: Destination;
  onDamage(error: string): void;
  onSetDamage(setId: string, error: string): Promise<void>;
}

const VANISHED = "its newest snapshot has vanished from the destination";
const NOT_SAVED = "it is not in the backup yet\nRun: skein backup --now";

export class Verification {
  readonly requests = new Set<string>();
  readonly state = {
    isDone: false,
    items: [] as { name: string; node: string; takenAt?: number; error?: string }[],
    skipped: [] as { name: string; node: string; setId: string }[],
    progress: { name: "", number: 0, count: 0, bytes: 0, total: 0 },
  };
  readonly ended: Promise<void>;
  readonly #deps: VerificationDeps;
  /** The sets that the cluster's backup lists. A rebuild finds no others. */
  #listed: readonly string[] | undefined;

  constructor(deps: VerificationDeps) {
    this.#deps = deps;
    this.ended = this.#run();
  }

  async #run(): Promise<void> {
    const { view, onDamage, onSetDamage } = this.#deps;
    const all = [undefined, ...view.volumeSets.list().filter(({ owner }) => owner)];
    for (const [index, set] of all.entries()) {
      const item = { name: set?.volumes.join() ?? "(cluster)", node: set?.owner?.nodeName ?? "" };
      if (set && isSetDeleted(view, view.volumeSets.get(set.id) ?? set)) {
        if (set.offsite || set.earlierRepositories)
          this.state.skipped.push({ ...item, setId: set.id });
        continue;
      }

      this.state.progress = {
        name: item.name,
        number: index + 1,
        count: all.length,
        bytes: 0,
        total: 0,
      };
      const restore = () =>
        set
          ? this.#restoreSet(set)
          : this.#open(CLUSTER_REPOSITORY, (restic) => this.#restoreCluster(restic));
      try {
        // Without a lock, a backup that prunes meanwhile looks like damage.
        const takenAt = await restore().catch(restore);
        if (takenAt !== undefined) this.state.items.push({ ...item, takenAt });
      } catch (cause) {
        const error = toShortText(errorMessage(cause));
        this.state.items.push({ ...item, error });
        if (!isResticError(cause, "damaged", "no-repository", "wrong-password")) continue;
        await (set ? onSetDamage(set.id, error) : onDamage(error));
      }
    }
    this.state.isDone = true;
  }

  readonly #onProgress = (bytes: number, total: number): void => {
    Object.assign(this.state.progress, { bytes: Math.min(bytes, total), total });
  };

  #open<T>(repository: string, use: (restic: Restic) => Promise<T>): Promise<T> {
    const { destination, scratch } = this.#deps;
    // The manager itself must read the cluster's files, so only a set's keep their owners.
    const options = { scratch, inUserNamespace: repository !== CLUSTER_REPOSITORY };
    return runAboveReserve(scratch, (signal) =>
      withRestic(locateRepository(destination, repository), { signal, ...options }, use),
    );
  }

  async #restoreCluster(restic: Restic): Promise<number> {
    const { view, destination } = this.#deps;
    const last = findLastUpload(view);
    const newest = (await listClusterSnapshots(restic)).find(
      ({ clusterId }) => clusterId === view.cluster?.id,
    );
    if (last?.location === hashLocation(restic.url) && (newest?.takenAt ?? 0) < last.at) {
      throw new ResticError("damaged", VANISHED);
    }
    if (newest === undefined) throw new Error(NOT_SAVED);
    await checkStructure(restic);
    const wanted = { snapshotId: newest.id, passphrase: destination.password };
    const { head } = await downloadClusterBackup(restic, wanted, this.#onProgress);
    this.#listed = head.offsite?.sets.map(({ id }) => id);
    if (head.missingBundles) throw new Error(`it lacks files of ${head.missingBundles.join(", ")}`);
    return newest.takenAt;
  }

  /** Undefined if it has no snapshot, and is not meant to. */
  async #restoreSet(set: VolumeSet): Promise<number | undefined> {
    const { view } = this.#deps;
    const isCovered = findBackupSource(view, set) !== undefined;
    for (const repository of listKnownRepositories(view.cluster?.id ?? "", set)) {
      const takenAt = await this.#open(repository, async (restic) => {
        const all =
          (await listSetSnapshots(restic).catch(ignoreResticError("no-repository"))) ?? [];
        const [[newest], last] = [all, set.offsite];
        if (
          last?.stored?.location === hashLocation(restic.url) &&
          all.every(({ takenAt }) => takenAt < last.takenAt)
        ) {
          throw new ResticError("damaged", VANISHED);
        }
        if (newest === undefined) return undefined;
        const isPartial = isCovered && set.volumes.some((name) => !newest.volumes.includes(name));
        if (isPartial || this.#listed?.includes(set.id) === false) throw new Error(NOT_SAVED);
        await checkStructure(restic);
        const total = await requireRoomForSnapshot(restic, newest.id);
        const args = await buildRestoreArgs(restic, newest.id, join(restic.directory, "files"));
        await restic.run(args, { onProgress: (bytes) => this.#onProgress(bytes, total) });
        return newest.takenAt;
      });
      if (takenAt !== undefined) return takenAt;
    }
    if (isCovered) throw new Error(NOT_SAVED);
    return undefined;
  }
}

/** A restore's own errors do not tell a missing pack from one that it cannot reach. */
async function checkStructure(restic: Restic): Promise<void> {
  // Suspect snapshots are reported already, and would fail the full check.
  const hasSuspects = (await listResticSnapshots(restic)).some(isSnapshotSuspect);
  if (hasSuspects) await checkPacks(restic);
  else await restic.run(["check", "--no-lock"], { stopsAt: MISSING_PACK });
}
