/**
 * A manager's part in off-site backups. The leader uploads the cluster's backup. Every other
 * manager opens the destination once, so that a fault shows before that manager leads.
 */

import { promises as fs } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { OffsiteReport } from "@skein/common/model/backup-schedule";
import {
  CLUSTER_REPOSITORY,
  type Destination,
  locateRepository,
} from "@skein/common/model/offsite";
import { listExpiredSnapshots } from "@skein/common/model/offsite-retention";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { writeBackup } from "@skein/common/system/backup/backup-file";
import { createSealedFileKey } from "@skein/common/system/crypto/sealed-file";
import { requireRoom } from "@skein/common/system/fs/disk-space";
import { runCheckedBackup } from "@skein/common/system/restic/checked-backup";
import { CLUSTER_FILES } from "@skein/common/system/restic/cluster-history";
import {
  hashLocation,
  listOrderTags,
  listResticSnapshots,
  type ResticSnapshot,
  saveSnapshot,
} from "@skein/common/system/restic/repository";
import { type Restic, withRestic } from "@skein/common/system/restic/restic";
import { getRemainingMs } from "@skein/common/time";
import {
  type ClusterUpload,
  findLastUpload,
  hashSets,
  isUploadDue,
  type OffsitePlan,
  readOffsitePlan,
} from "../../store/backups/offsite-plan.ts";
import { getBackupRetryMs } from "../../store/backups/schedule.ts";
import { isDeepEqual } from "../../store/compare.ts";
import { fetchMissingArchives, openClusterBackup } from "./contents.ts";
import { OffsiteAccess } from "./offsite-access.ts";
import { type ScheduledBackupDeps, sendBackupReport } from "./scheduled-backups.ts";

const OFFSITE_POLL_MS = 500;
/** The shortest pause between uploads, so that a deployment of many volumes causes few. */
const UPLOAD_PAUSE_MS = 3000;
/**
 * 32 MB, like the key of restic, which encrypts the file again. The 128 MB of a backup file would
 * exhaust a small server's memory at every upload.
 */
const STAGED_SCRYPT_LOG_N = 15;
const DAY_MS = 86_400_000;
/** How long lost history is reported. */
const LOSS_REPORT_MS = 7 * DAY_MS;
/** Longer than a set's default, so that a set's oldest snapshot has a cluster that lists it. */
const CLUSTER_RETENTION = { hourly: 24, daily: 14, weekly: 12 };

export interface OffsiteBackupDeps extends ScheduledBackupDeps {
  isLeader(): boolean;
}

export class OffsiteBackups {
  readonly access: OffsiteAccess;
  readonly #deps: OffsiteBackupDeps;
  readonly #scratch: string;
  #timer: NodeJS.Timeout | undefined;
  /** The latest result of this process. Nothing else begins until the store has it. */
  #report: OffsiteReport | undefined;
  #attempt: { readonly settings: string; readonly stop: AbortController } | undefined;
  #isReporting = false;
  /** What an upload found to be lost. It is kept until one succeeds. */
  #loss: string | undefined;
  #failures = 0;
  #retryAt = 0;

  constructor(deps: OffsiteBackupDeps, scratch: string) {
    this.#deps = deps;
    this.#scratch = scratch;
    this.access = new OffsiteAccess({
      view: deps.view,
      trust: deps.trust,
      scratch,
      onDamage: (error) => this.#markDamaged(error),
    });
  }

  /** The next upload reads all of the repository and repairs it, whichever manager leads then. */
  #markDamaged(error: string): void {
    const { view } = this.#deps;
    const [plan, last] = [readOffsitePlan(view), findLastUpload(view)];
    if (plan === undefined || last === undefined) return;
    this.#attempt?.stop.abort();
    this.#report = {
      settings: plan.id,
      error,
      saved: { ...last, index: view.index, verifiedAt: 0 },
    };
  }

  /** Polls until off-site backups are turned off. */
  start(): void {
    this.#timer ??= setInterval(() => this.#poll(), OFFSITE_POLL_MS).unref();
  }

  #poll(): void {
    const { view, config } = this.#deps;
    const plan = readOffsitePlan(view);
    if (plan?.id !== this.#attempt?.settings) this.#attempt?.stop.abort();
    if (plan === undefined) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    const stored = view.nodes.get(config.nodeId)?.offsite;
    if (this.#report !== undefined && !isDeepEqual(this.#report, stored)) {
      void this.#sendReport(this.#report);
      return;
    }
    const isTried = stored?.settings === plan.id;
    if (this.#attempt !== undefined || (isTried && performance.now() < this.#retryAt)) return;
    if (!isTried) this.#failures = 0;
    const uploads = this.#deps.isLeader() && isUploadDue(view, plan, this.#deps.wall());
    if (uploads || !isTried || stored.error !== undefined) void this.#run(plan, uploads, stored);
  }

  async #run(plan: OffsitePlan, uploads: boolean, last: OffsiteReport | undefined): Promise<void> {
    const { log } = this.#deps;
    const stop = new AbortController();
    this.#attempt = { settings: plan.id, stop };
    const report = { settings: plan.id, ...(last?.saved && { saved: last.saved }) };
    try {
      const destination = this.access.readDestination();
      await this.access.check(destination, stop.signal);
      const saved = uploads && (await this.#upload(plan, destination, stop.signal));
      stop.signal.throwIfAborted();
      if (saved) log.write("info", "cluster backed up off site", { index: saved.index });
      this.#report = saved ? { settings: plan.id, saved } : report;
      this.#failures = 0;
      this.#retryAt = saved ? performance.now() + UPLOAD_PAUSE_MS : 0;
    } catch (cause) {
      if (stop.signal.aborted) return;
      const error = errorMessage(cause).slice(0, SHORT_TEXT_MAX);
      log.write("error", "off-site backup failed", { reason: error });
      this.#report = { ...report, error };
      if (uploads && this.#loss) this.#markDamaged(error);
      this.#failures += 1;
      this.#retryAt = performance.now() + getBackupRetryMs(this.#failures);
    } finally {
      this.#attempt = undefined;
    }
  }

  /** Undefined if this manager cannot confirm that its state is the newest. */
  async #upload(
    plan: OffsitePlan,
    destination: Destination,
    signal: AbortSignal,
  ): Promise<ClusterUpload | undefined> {
    const { bundles } = this.#deps;
    if (!(await this.#deps.linearize()).ok) return undefined;
    const access = locateRepository(destination, CLUSTER_REPOSITORY);
    return withRestic(access, { scratch: this.#scratch, signal }, (restic) =>
      this.#send(restic, plan, destination.password).finally(bundles.pauseEviction()),
    );
  }

  async #send(restic: Restic, plan: OffsitePlan, passphrase: string): Promise<ClusterUpload> {
    const { view } = this.#deps;
    const { head, sets, cwd } = await this.#stage(restic, plan, passphrase);
    const { at, index, cluster, missingBundles: [missing] = [] } = head;
    const earlier = view.cluster?.labels?.["skein.backup.restored-from"]?.match(/\w+/g) ?? [];
    const name = `name=${cluster.name.replaceAll(",", " ")}`;
    const tags = [`cluster=${cluster.id}`, name, ...earlier.map((id) => `from=${id}`)];
    const listOwn = (all: readonly ResticSnapshot[]) =>
      all
        .filter(({ tags }) => tags.includes(`cluster=${cluster.id}`))
        .map((one) => ({ ...one, epoch: 0 }));
    const own = listOwn(await listResticSnapshots(restic));
    const [parent] = own;
    tags.push(...listOrderTags(own, at));
    const [last, location] = [findLastUpload(view), hashLocation(restic.url)];
    if (last?.location === location && (parent?.takenAt ?? 0) < last.at) {
      this.#loss ??= `${parent ? "its newest snapshot" : "all its earlier snapshots"} had vanished`;
    }
    const { verifiedAt = at, lostAt = 0 } = last ?? {};
    // A prune that failed is repeated with every upload, so its warning stays until it succeeds.
    const verifies =
      Math.floor(at / DAY_MS) !== Math.floor(verifiedAt / DAY_MS) || (!lostAt && !!last?.warning);
    const { warning: fault } = await runCheckedBackup(restic, {
      verifies,
      readsAll: verifiedAt === 0,
      isRequested: last?.settings !== plan.id,
      send: (more, isRepair) => {
        // An archive's name is its digest, so one that the parent has need not be read again.
        const flags = parent && !isRepair ? ["--ignore-inode", "--parent", parent.id] : ["--force"];
        const paths = Object.values(CLUSTER_FILES);
        const request = { takenAt: at, host: cluster.id, flags, paths };
        return saveSnapshot(restic, { ...request, tags: [...tags, ...more] }, { cwd });
      },
      listExpired: (all, sent) => {
        const saved = listOwn(all).find(({ takenAt }) => !sent || takenAt === at);
        if (sent && !saved) throw new Error("the repository does not list the new snapshot");
        return saved ? listExpiredSnapshots(listOwn(all), saved, CLUSTER_RETENTION, at) : [];
      },
      onLoss: (loss) => {
        this.#loss = loss;
      },
    });
    const loss =
      this.#loss ??
      (getRemainingMs(lostAt, LOSS_REPORT_MS, at) > 0 ? last?.warning?.split("; ")[0] : undefined);
    const history = { location, ...(loss && { lostAt: this.#loss ? at : lostAt }) };
    this.#loss = undefined;
    const lack = missing && `it lacks files of ${missing}, which no manager could supply`;
    const warning = [loss, lack, fault].filter(Boolean).join("; ").slice(0, SHORT_TEXT_MAX);
    return {
      ...{ settings: plan.id, at, index, sets, verifiedAt: verifies ? at : verifiedAt },
      ...history,
      ...(warning && { warning }),
    };
  }

  /**
   * Writes the files of one snapshot. The state is sealed, so the cluster's keys never lie on the
   * disk in the clear. The archives are links, so they stay if the store drops them meanwhile.
   */
  async #stage(restic: Restic, plan: OffsitePlan, passphrase: string) {
    const { bundles, view, trust } = this.#deps;
    const cwd = join(restic.directory, "files");
    await fs.mkdir(join(cwd, CLUSTER_FILES.archives), { recursive: true });
    const key = await createSealedFileKey(passphrase, STAGED_SCRYPT_LOG_N);
    await fetchMissingArchives(bundles);
    if (view.cluster === undefined) throw new Error("the cluster is still initializing");
    const source = {
      ...{ view, ...(trust && { trust }), wall: () => this.#deps.wall() },
      snapshot: () => this.#deps.snapshot(),
      bundles: { archives: () => [], missing: () => bundles.missing(), read: bundles.read },
    };
    // Nothing is awaited here, so these all describe one state.
    const backup = openClusterBackup(source, view.cluster, key);
    const [archives, sets] = [bundles.archives(), hashSets(view)];
    const index = view.volumeSets.list().flatMap(({ id, volumes, slots, earlierRepositories }) =>
      volumes.map((name) => ({
        name,
        slots,
        repository: plan.repositoryOf(id),
        earlierRepositories,
      })),
    );
    if (!backup.ok) throw new Error(backup.error);
    const written = await writeBackup(join(cwd, CLUSTER_FILES.state), key, backup.value.chunks);
    if (!written.ok) throw new Error(written.error);
    await fs.writeFile(join(cwd, CLUSTER_FILES.index), `${JSON.stringify(index, null, 2)}\n`);
    for (const { digest, bytes } of archives) {
      const link = join(cwd, CLUSTER_FILES.archives, digest.replace("sha256:", ""));
      const path = bundles.files.path(digest);
      // The archives may be on a file system of their own.
      await fs.link(path, link).catch(async () => {
        await requireRoom(cwd, { bytes });
        await fs.copyFile(path, link);
      });
    }
    return { head: backup.value.head, sets, cwd };
  }

  async #sendReport(offsite: OffsiteReport): Promise<void> {
    if (this.#isReporting) return;
    this.#isReporting = true;
    await sendBackupReport(this.#deps, { offsite });
    this.#isReporting = false;
  }
}
