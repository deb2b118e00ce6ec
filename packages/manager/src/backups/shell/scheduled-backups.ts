/** Writes this manager's scheduled backups, and reports each result to the leader. */
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import type { BackupReport, OffsiteReport } from "@skein/common/model/backup-schedule";
import type { NodeConfig } from "@skein/common/model/node-config";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import type { Result } from "@skein/common/result";
import { findZoneError } from "@skein/common/schedule";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { writeBackup } from "@skein/common/system/backup/backup-file";
import { createSealedFileKey } from "@skein/common/system/crypto/sealed-file";
import { requireRoom } from "@skein/common/system/fs/disk-space";
import { requestLocalManager } from "@skein/common/system/image/manager-request";
import type { BundleStore } from "../../bundles/bundle-store.ts";
import {
  type BackupPlan,
  formatBackupName,
  getBackupRetryMs,
  isBackupDue,
  listExpiredBackups,
  readBackupPlan,
} from "../../store/backups/schedule.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { CaServer } from "../../trust/ca-server.ts";
import { type BackupSourceDeps, fetchMissingArchives, openClusterBackup } from "./contents.ts";

/** How often a manager reads the settings and compares the time with the schedule. */
const BACKUP_POLL_MS = 2000;
/** A backup that takes longer is reported as failed until it ends. Its disk may hang. */
const BACKUP_STALLED_MS = 2 * 3_600_000;

export interface ScheduledBackupDeps extends BackupSourceDeps {
  readonly config: Pick<NodeConfig, "nodeId" | "apiSocket">;
  readonly bundles: BundleStore;
  readonly log: Log;
  linearize(): Promise<Result<void, unknown>>;
}

export class ScheduledBackups {
  readonly #deps: ScheduledBackupDeps;
  readonly #defaultDirectory: string;
  /** The latest result of this process. Before there is one, the store's copy counts. */
  #report: BackupReport | undefined;
  #attempt: { readonly settings: string; readonly since: number } | undefined;
  #isReporting = false;
  #failures = 0;
  #retryAt = performance.now() + getBackupRetryMs(1);

  constructor(deps: ScheduledBackupDeps, stateDir: string) {
    this.#deps = deps;
    this.#defaultDirectory = join(stateDir, "backups");
  }

  start(): void {
    setInterval(() => this.#poll(), BACKUP_POLL_MS).unref();
  }

  #poll(): void {
    if (this.#attempt === undefined) {
      const plan = this.#findDuePlan();
      if (plan !== undefined) void this.#run(plan.id);
    } else if (performance.now() - this.#attempt.since > BACKUP_STALLED_MS) {
      const hours = BACKUP_STALLED_MS / 3_600_000;
      this.#fail(this.#attempt.settings, `it has not finished in ${hours} hours`);
    }
    void this.#sendReport();
  }

  #findDuePlan(): BackupPlan | undefined {
    const plan = readBackupPlan(this.#deps.view);
    if (!plan.ok || plan.value === undefined) return undefined;
    const report = this.#report ?? this.#storedReport();
    if (report?.settings === plan.value.id && performance.now() < this.#retryAt) return undefined;
    return isBackupDue(plan.value, report, this.#deps.wall()) ? plan.value : undefined;
  }

  #storedReport(): BackupReport | undefined {
    return this.#deps.view.nodes.get(this.#deps.config.nodeId)?.backup;
  }

  async #run(settings: string): Promise<void> {
    this.#attempt = { settings, since: performance.now() };
    // Without a leader the replica may be stale, and the backup stays due. So does its report.
    const plan = (await this.#deps.linearize()).ok ? this.#findDuePlan() : undefined;
    if (plan !== undefined) {
      await this.#save(plan).catch((error: unknown) => this.#fail(plan.id, errorMessage(error)));
      const { error, saved } = this.#report ?? {};
      this.#failures = error === undefined ? 0 : this.#failures + 1;
      const pauseMs = getBackupRetryMs(this.#failures);
      this.#retryAt = error === undefined ? 0 : performance.now() + pauseMs;
      if (error === undefined) this.#deps.log.write("info", "backup written", { ...saved });
      else this.#deps.log.write("error", "scheduled backup failed", { reason: error });
    }
    this.#attempt = undefined;
    await this.#sendReport();
  }

  async #save(plan: BackupPlan): Promise<void> {
    const zoneError = findZoneError(plan.schedule.zone);
    if (zoneError !== undefined) throw new Error(zoneError);
    const { bundles, config, view, trust } = this.#deps;
    const at = this.#deps.wall();
    const { directory = this.#defaultDirectory, keep } = plan;
    const latest = formatBackupName(new Date(at).toISOString(), config.nodeId);
    const deleteExpired = async (): Promise<void> => {
      for (const name of listExpiredBackups(await fs.readdir(directory), { latest, keep }))
        await fs.rm(join(directory, name), { force: true });
    };
    await fs.mkdir(directory, { recursive: true, mode: 0o700 });
    // Also before writing, because a lower `keep` is the remedy for a full disk.
    await deleteExpired();
    for (const { digest } of bundles.missing()) await bundles.fetch(digest);
    const archiveBytes = bundles.archives().reduce((sum, { bytes }) => sum + bytes, 0);
    await requireRoom(directory, { bytes: archiveBytes });
    const key = await createSealedFileKey(readPassphrase(trust, plan));
    await fetchMissingArchives(bundles);
    if (view.cluster === undefined) throw new Error("the cluster is still initializing");
    const { head, chunks } = unwrap(openClusterBackup(this.#deps, view.cluster, key));
    const file = join(directory, latest);
    const { bytes } = unwrap(await writeBackup(file, key, chunks));
    this.#report = { settings: plan.id, saved: { at, file: file.slice(0, SHORT_TEXT_MAX), bytes } };
    await deleteExpired();
    const [missing] = head.missingBundles ?? [];
    // The file is worth keeping, and a retry would only displace complete ones.
    if (missing !== undefined) this.#report = { ...this.#report, missing };
  }

  #fail(settings: string, error: string): void {
    const { saved } = this.#report ?? this.#storedReport() ?? {};
    this.#report = { settings, ...(saved && { saved }), error: error.slice(0, SHORT_TEXT_MAX) };
  }

  /** Repeated at every poll until the store has it, so no report is lost with a leader. */
  async #sendReport(): Promise<void> {
    const report = this.#report;
    if (report === undefined || this.#isReporting) return;
    if (isDeepEqual(report, this.#storedReport())) return;
    this.#isReporting = true;
    await sendBackupReport(this.#deps, { report });
    this.#isReporting = false;
  }
}

/** Never rejects. The caller repeats it until it finds the report in its node's row. */
export async function sendBackupReport(
  { config, log }: ScheduledBackupDeps,
  result: { readonly report: BackupReport } | { readonly offsite: OffsiteReport },
): Promise<void> {
  const body = JSON.stringify({ nodeId: config.nodeId, ...result });
  await requestLocalManager(config.apiSocket, "/skein/v1/backup/report", [body]).then(
    (response) => response.resume(),
    (error) => log.write("debug", "backup not reported yet", { reason: errorMessage(error) }),
  );
}

/** Like `--passphrase-file`, it uses the first line, so the same file opens the backup. */
function readPassphrase(trust: CaServer | undefined, { passphrase }: BackupPlan): string {
  if (trust === undefined) throw new Error("this manager holds no keys");
  const { id, spec } = passphrase;
  const value = unwrap(trust.keyring.unseal(getSecretAssociatedData(id), spec.data));
  const [line = ""] = Buffer.from(value).toString("utf8").split(/\r?\n/, 1);
  if (line === "") throw new Error(`the first line of secret ${spec.name} is empty`);
  return line;
}

function unwrap<T>(result: Result<T, string>): T {
  if (result.ok) return result.value;
  throw new Error(result.error);
}
