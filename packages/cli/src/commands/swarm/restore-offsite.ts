/** `skein swarm init --from-backup DESTINATION`. It writes nothing there, not even a lock. */
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import {
  CLUSTER_REPOSITORY,
  type Destination,
  encodeDestination,
  locateRepository,
  type OffsiteSnapshot,
} from "@skein/common/model/offsite";
import {
  isRepositoryPassphrase,
  parseDestination,
  parseDestinationUrl,
} from "@skein/common/model/offsite-destination";
import {
  downloadClusterBackup,
  joinClusterDownload,
  listClusterSnapshots,
} from "@skein/common/system/restic/cluster-history";
import { removeAbandonedSessions } from "@skein/common/system/restic/leftovers";
import { checkPacks } from "@skein/common/system/restic/repair";
import { readRepositoryId } from "@skein/common/system/restic/repository";
import { type Restic, withRestic } from "@skein/common/system/restic/restic";
import { ignoreResticError, isResticError } from "@skein/common/system/restic/restic-error";
import { listIntactSetSnapshots } from "@skein/common/system/restic/set-history";
import type { BackupHeader, BackupSource, SetRestore } from "@skein/common/wire/backup";
import type { ApiClient } from "../../api/client.ts";
import { createProgressLine, type ProgressLine } from "../../output/progress.ts";
import { formatSize } from "../../output/text.ts";
import { readTextFile } from "../../read-text.ts";
import { callRoute } from "../shared/requests.ts";
import { CommandError, orFail } from "../shared/target.ts";
import { readPassphraseCandidates } from "./passphrase.ts";
import { buildRestoreReport, type FoundSet, type RestoreReport } from "./restore-report.ts";
import { type BackupChoice, isTakenBy, selectClusterSnapshot } from "./select-backup.ts";

export interface OffsiteRestoreFlags extends BackupChoice {
  readonly passphraseFile?: string;
  readonly credentialsFile?: string;
}

/** Repositories that are opened at once. Each restic takes 50 MB or more. */
const LOOKUPS_MAX = 4;

interface Download {
  readonly source: BackupSource;
  readonly report: RestoreReport;
}

/** The downloaded file exists until `restore` has settled. */
export async function restoreFromDestination(
  api: ApiClient,
  url: string,
  flags: OffsiteRestoreFlags,
  restore: (source: BackupSource) => Promise<unknown>,
): Promise<{ readonly nodeId: unknown; readonly report: RestoreReport }> {
  // This comes first, so that no later message repeats a URL that has a password in it.
  const what = `restore from ${orFail(parseDestinationUrl(url), "restore the cluster")}`;
  const candidates = await readDestinations(url, flags, what);
  const progress = createProgressLine(process.stderr, true);
  try {
    const workspace = await chooseWorkspace(api);
    await removeAbandonedSessions(workspace.scratch);
    const destination = await chooseDestination(candidates, workspace);
    return await withRestic(
      locateRepository(destination, CLUSTER_REPOSITORY),
      workspace,
      async (restic) => {
        const { source, report } = await download(
          restic,
          destination,
          { ...flags, ...workspace },
          progress,
        );
        progress.done();
        return { nodeId: await restore(source), report };
      },
    );
  } catch (error) {
    progress.done();
    if (error instanceof CommandError) throw error;
    const remedy = isResticError(error, "no-repository")
      ? "\nGive the destination as it was given to skein backup --to."
      : "";
    throw new CommandError(`Cannot ${what}: ${errorMessage(error)}${remedy}`);
  }
}

interface Workspace {
  readonly scratch: string;
  /** The node can take the archives from there without copying them. */
  readonly isInStateDir: boolean;
}

/** Another user's state directory must stay as it is. */
async function chooseWorkspace(api: ApiClient): Promise<Workspace> {
  const info = await callRoute(api, "GET /info", "restore the cluster");
  const stateDir = String(info["DockerRootDir"] ?? "");
  const stats = await fs.stat(stateDir).catch(() => undefined);
  return stats && stats.uid === process.getuid?.()
    ? { scratch: join(stateDir, "restic"), isInStateDir: true }
    : { scratch: process.env["TMPDIR"] || "/var/tmp", isInStateDir: false };
}

type Candidates = readonly [Destination, ...Destination[]];

/** The destination with each passphrase that may open it. */
async function readDestinations(
  url: string,
  { credentialsFile, passphraseFile: file }: OffsiteRestoreFlags,
  what: string,
): Promise<Candidates> {
  const credentials =
    credentialsFile === undefined ? undefined : orFail(readTextFile(credentialsFile), what);
  const [passphrase, ...others] = await readPassphraseCandidates({ file, what });
  const parse = (passphrase: string | undefined): Destination =>
    orFail(parseDestination({ url, credentials, passphrase }), what);
  return [parse(passphrase), ...others.filter(isRepositoryPassphrase).map(parse)];
}

/** The first that opens the cluster's repository. The last is not tried: the download does that. */
async function chooseDestination(
  [destination, next, ...rest]: Candidates,
  workspace: Workspace,
): Promise<Destination> {
  if (next === undefined) return destination;
  const access = locateRepository(destination, CLUSTER_REPOSITORY);
  const id = await withRestic(access, workspace, readRepositoryId).catch(
    ignoreResticError("wrong-password"),
  );
  return id === undefined ? chooseDestination([next, ...rest], workspace) : destination;
}

async function download(
  restic: Restic,
  destination: Destination,
  choice: BackupChoice & Workspace,
  progress: ProgressLine,
): Promise<Download> {
  const chosen = selectClusterSnapshot(await listClusterSnapshots(restic), choice);
  if (!chosen.ok) throw new Error(chosen.error);

  const wanted = { snapshotId: chosen.value.id, passphrase: destination.password };
  const repositoryId = await readRepositoryId(restic);
  const files = await downloadClusterBackup(restic, wanted, (bytes, total) =>
    progress.update(
      `downloading the cluster's backup: ${formatSize(bytes)} of ${formatSize(total)}`,
    ),
  ).catch(async (error: unknown) => {
    throw await explainFailedDownload(restic, error);
  });
  const { path, head, directory } = files;
  const key = choice.isInStateDir ? files.key : await joinClusterDownload(files, wanted.passphrase);

  progress.update("looking for the snapshots of volumes");
  const found = await findSets(destination, head, choice);
  const report = buildRestoreReport(head, chosen.value, found);
  const encode = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  const offsite = {
    destination: encode(encodeDestination({ ...destination, repositoryId })),
    sets: [...found].flatMap(([setId, set]) => toSetRestore(head, setId, set)),
  };
  const source = { path, header: encode(key.header), key: encode(key.key), offsite };
  return { report, source: choice.isInStateDir ? { ...source, archives: directory } : source };
}

/** A restore's own errors do not tell a missing pack from one that it cannot reach. */
async function explainFailedDownload(restic: Restic, error: unknown): Promise<unknown> {
  const cause = isResticError(error, "failed")
    ? await checkPacks(restic).catch((found: unknown) => found)
    : error;
  if (!isResticError(cause, "damaged")) return error;
  const [reason] = errorMessage(error).split("\n");
  return new Error(`the backup is damaged: ${reason}\nChoose an earlier one with --backup-time.`);
}

function toSetRestore(head: BackupHeader, setId: string, found: FoundSet): SetRestore[] {
  if (!("snapshot" in found)) return [];
  const { repository, snapshot } = found;
  const volumes = snapshot.volumes.filter((name) =>
    head.offsite?.volumes.some((volume) => volume.setId === setId && volume.name === name),
  );
  if (volumes.length === 0) return [];
  return [{ setId, repository, snapshotId: snapshot.id, epoch: snapshot.epoch, volumes }];
}

async function findSets(
  destination: Destination,
  head: BackupHeader,
  choice: BackupChoice & Workspace,
): Promise<ReadonlyMap<string, FoundSet>> {
  const found = new Map<string, FoundSet>();
  const queue = (head.offsite?.sets ?? []).values();
  const work = async (): Promise<void> => {
    for (const { id, repositories } of queue) {
      found.set(id, await findSet(destination, repositories, choice));
    }
  };
  await Promise.all(Array.from({ length: LOOKUPS_MAX }, work));
  return found;
}

/** An unreadable repository is not replaced by an earlier one, whose data would be older. */
async function findSet(
  destination: Destination,
  repositories: readonly string[],
  { backupTime, scratch }: BackupChoice & Workspace,
): Promise<FoundSet> {
  let isLater = false;
  for (const repository of repositories) {
    let snapshots: readonly OffsiteSnapshot[] = [];
    try {
      snapshots = await withRestic(
        locateRepository(destination, repository),
        { scratch },
        listIntactSetSnapshots,
      );
    } catch (error) {
      if (!isResticError(error, "no-repository")) return { error: errorMessage(error) };
    }
    const snapshot = snapshots.find((candidate) => isTakenBy(candidate, backupTime));
    if (snapshot !== undefined) return { repository, snapshot };
    isLater ||= snapshots.length > 0;
  }
  return isLater ? { error: "all its snapshots are later than --backup-time" } : {};
}
