/** The options of `skein swarm init` that restore a cluster, from a file or from a destination. */
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { isRemoteDestination } from "@skein/common/model/offsite-destination";
import { deriveBackupKey } from "@skein/common/system/backup/backup-file";
import type { BackupSource } from "@skein/common/wire/backup";
import type { ApiClient } from "../../api/client.ts";
import { printMigrations } from "../resource/volume-migrations.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseTimeFlag } from "../shared/flag-parsers.ts";
import { CommandError, orFail } from "../shared/target.ts";
import { ALLOW_OUTBOUND_OPTION, PASSPHRASE_FILE_OPTION, printRehearsalNotice } from "./backup.ts";
import { readPassphraseCandidates } from "./passphrase.ts";
import type { OffsiteRestoreFlags } from "./restore-offsite.ts";
import type { RestoreReport } from "./restore-report.ts";

export interface FromBackupFlags extends OffsiteRestoreFlags {
  readonly fromBackup?: string;
  readonly rehearsal?: boolean;
  readonly allowOutbound?: boolean;
}

export function addFromBackupOptions(command: SkeinCommand): SkeinCommand {
  return command
    .option(
      "--from-backup <source>",
      "Restore the cluster from a file, or from the destination of skein backup --to",
    )
    .option(...PASSPHRASE_FILE_OPTION)
    .option("--credentials-file <file>", "Credentials for an S3 or SFTP destination")
    .option("--backup-cluster <id>", "The cluster to restore, if several use the destination")
    .option("--backup-time <time>", "Use the backups as of this time or age", parseTimeFlag)
    .option("--rehearsal", "Restore for practice, without touching anything outside")
    .option(...ALLOW_OUTBOUND_OPTION);
}

/** Calls `create` with the request's `Backup`. The node reads the file, and gets only its key. */
export async function createWithBackup(
  api: ApiClient,
  flags: FromBackupFlags,
  create: (backup?: BackupSource) => Promise<unknown>,
): Promise<{ readonly nodeId: unknown; readonly report?: RestoreReport }> {
  const { fromBackup: source, rehearsal, allowOutbound = false } = flags;
  const isDestination =
    source !== undefined && (isRemoteDestination(source) || isDirectory(source));
  if (
    !isDestination &&
    (flags.credentialsFile ?? flags.backupCluster ?? flags.backupTime) !== undefined
  ) {
    throw new CommandError(
      "Cannot create a cluster: --credentials-file, --backup-cluster and --backup-time need a " +
        "destination\nUse --from-backup with s3:URL, sftp:USER@HOST:/PATH or a directory.",
    );
  }
  if (allowOutbound && rehearsal !== true) {
    throw new CommandError(
      "Cannot create a cluster: --allow-outbound is for a rehearsal\nAdd --rehearsal, or omit it.",
    );
  }
  if (source === undefined) {
    if (rehearsal !== true) return { nodeId: await create() };
    throw new CommandError("Cannot create a rehearsal without a backup\nAdd --from-backup.");
  }
  const restore = async (backup: BackupSource): Promise<unknown> => {
    if (rehearsal !== true) return create(backup);
    const outbound = allowOutbound && { allowsOutbound: allowOutbound };
    const nodeId = await create({ ...backup, isRehearsal: true, ...outbound });
    printRehearsalNotice(allowOutbound);
    return nodeId;
  };
  if (isDestination) {
    const { restoreFromDestination } = await import("./restore-offsite.ts");
    const url = isRemoteDestination(source) ? source : resolve(source);
    return restoreFromDestination(api, url, flags, restore);
  }
  const what = `restore ${source}`;
  const prompt = () => readPassphraseCandidates({ file: flags.passphraseFile, what });
  const { header, key } = orFail(await deriveBackupKey(source, prompt), "restore");
  const encode = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  return {
    nodeId: await restore({ path: resolve(source), header: encode(header), key: encode(key) }),
  };
}

/** A volume's snapshot may be older than the cluster's state, which has its migrations as done. */
export async function printRestoredMigrations(
  api: ApiClient,
  report: RestoreReport,
): Promise<void> {
  for (const { name, snapshot } of report.volumes) {
    if (snapshot === undefined) continue;
    // The report has whole seconds.
    await printMigrations({ api }, { volumes: [name], since: Date.parse(snapshot.at) + 999 });
  }
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}
