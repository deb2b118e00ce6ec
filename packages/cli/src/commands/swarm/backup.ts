/** `skein backup` saves a cluster to an encrypted file. `skein restore` makes a cluster from it. */

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { getLabelDefault } from "@skein/common/model/labels/read";
import { describeRehearsal } from "@skein/common/model/rehearsal";
import type { BackupContents } from "@skein/common/system/backup/backup-file";
import { readBackup, writeBackup } from "@skein/common/system/backup/backup-file";
import { createSealedFileKey } from "@skein/common/system/crypto/sealed-file";
import { parseErrorMessage } from "../../api/client.ts";
import { restoreLocalCluster } from "../../local/restore.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseCountFlag } from "../shared/flag-parsers.ts";
import { connectApi, toCommandError } from "../shared/requests.ts";
import {
  CommandError,
  orFail,
  print,
  printJson,
  printNotice,
  resolveNewStateDir,
} from "../shared/target.ts";
import { backUpOffsiteNow, configureOffsite, type OffsiteFlags } from "./backup-offsite.ts";
import {
  type BackupScheduleFlags,
  scheduleBackups,
  showBackupSchedule,
} from "./backup-schedule.ts";
import { verifyOffsite } from "./backup-verify.ts";
import { readNewPassphrase, readPassphraseCandidates } from "./passphrase.ts";

interface BackupFlags extends BackupScheduleFlags, OffsiteFlags {
  readonly now?: boolean;
  readonly verify?: boolean;
  readonly status?: boolean;
  readonly force?: boolean;
  readonly allowOutbound?: boolean;
}

export const PASSPHRASE_FILE_OPTION = [
  "--passphrase-file <file>",
  "Read the passphrase from a file (default: SKEIN_BACKUP_PASSPHRASE, or a prompt)",
] as const;

export const ALLOW_OUTBOUND_OPTION = [
  "--allow-outbound",
  "Let a rehearsal's containers connect outside, and its plain processes start",
] as const;

export function addBackupCommands(program: SkeinCommand): void {
  const command = program.subcommand(
    "backup [file]",
    "Back up the cluster to an encrypted file, or with its volumes to another site",
  );
  command
    .option(...PASSPHRASE_FILE_OPTION)
    .option("-f, --force", "Overwrite an existing file")
    .option(
      "--to <destination>",
      "Back up the cluster and its volumes to s3:URL, sftp:USER@HOST:/PATH or /DIRECTORY, or off",
    )
    .option("--credentials-file <file>", "Credentials for an S3 or SFTP destination")
    .option(
      "--coverage <mode>",
      "Written volumes to back up: all (default at first), or those labeled with a schedule",
    )
    .option("--now", "Back up off site now")
    .option("--verify", "Restore the newest off-site backup to scratch space, and check it")
    .option(
      "--schedule <cron>",
      "Let every manager write backups on this schedule (UTC, unless CRON_TZ=ZONE precedes it), or off. With --to, its schedule (default: hourly)",
    )
    .option(
      "--keep <n>",
      "Number of scheduled backups that each manager keeps " +
        `(default: ${getLabelDefault("skein.backup.keep")})`,
      parseCountFlag,
    )
    .option(
      "--dir <path>",
      "Directory for scheduled backups on each manager (default: backups in its state directory)",
    )
    .option("--status", "Show the schedules, the latest backups, and what is not covered")
    .examples(
      "skein backup --to s3:https://s3.example/backups --credentials-file s3.env",
      "skein backup cluster.bak",
      "skein backup --schedule '0 3 * * *' --keep 14",
      "skein backup --status",
    )
    .run((path: string | undefined, flags: BackupFlags) => runBackup(command, path, flags));
  program
    .subcommand("restore <file>", "Restore a backup as a new local cluster")
    .option(...PASSPHRASE_FILE_OPTION)
    .option(...ALLOW_OUTBOUND_OPTION)
    .examples(
      "skein restore cluster.bak --cluster again",
      "skein up --cluster again",
      "skein swarm init --from-backup cluster.bak   # on a server",
    )
    .run(restore);
}

function runBackup(
  command: SkeinCommand,
  path: string | undefined,
  flags: BackupFlags,
): Promise<void> {
  const { to, now, coverage } = flags;
  if (coverage !== undefined && (to === "off" || !["all", "labeled"].includes(coverage))) {
    command.error("--coverage must be all or labeled, and cannot be combined with --to off");
  }
  if (to === undefined && flags.credentialsFile !== undefined) {
    command.error("--credentials-file needs --to");
  }

  const isOffsite = [to, now, coverage].some(isGiven);
  if (!isOffsite) return runOtherMode(command, path, flags);

  // With --to, the schedule is that of the off-site backups.
  const localSchedule = to === undefined ? flags.schedule : undefined;
  if ([path, flags.keep, flags.dir, flags.status, flags.verify, localSchedule].some(isGiven)) {
    command.error(
      "--coverage, --to and --now cannot be combined with a file, local schedule options, --status or --verify",
    );
  }
  return to === undefined ? backUpOffsiteNow(flags) : configureOffsite(to, flags);
}

function isGiven(option: unknown): boolean {
  return option !== undefined;
}

/** Runs the one mode that was given: a file, a local schedule, `--status` or `--verify`. */
function runOtherMode(
  command: SkeinCommand,
  path: string | undefined,
  flags: BackupFlags,
): Promise<void> {
  const isSetting = [flags.schedule, flags.keep, flags.dir].some(isGiven);
  const modes = [path !== undefined, isSetting, flags.status, flags.verify].filter(Boolean);
  if (modes.length === 0) command.error("missing required argument 'file'");
  if (modes.length > 1)
    command.error("use only one of a file, schedule options, --status and --verify");
  if (path !== undefined) return backUp(path, flags);
  if (flags.verify) return verifyOffsite(flags);
  return isSetting ? scheduleBackups(flags) : showBackupSchedule(flags);
}

async function backUp(path: string, flags: BackupFlags): Promise<void> {
  const what = "back up the cluster";
  if (flags.force !== true && existsSync(path)) {
    throw new CommandError(
      `Cannot ${what}: ${path} already exists\nChoose another file, or add --force.`,
    );
  }
  const api = await connectApi(flags, what);
  const key = await createSealedFileKey(
    await readNewPassphrase({ file: flags.passphraseFile, what }),
  );
  const opened = await api.stream({
    method: "POST",
    path: "/skein/v1/backup",
    body: { header: base64(key.header), key: base64(key.key) },
  });
  if (!opened.ok) throw toCommandError(opened.error, what);
  const response = opened.value;
  const status = response.statusCode ?? 0;
  if (status >= 400) {
    const message = parseErrorMessage(await text(response), status);
    throw toCommandError({ status, message }, what);
  }
  const backup = orFail(await writeBackup(resolve(path), key, response), what);
  for (const name of backup.head.missingBundles ?? []) {
    printNotice(
      `Bundle ${name} is incomplete in the backup: an archive is missing\nRun: skein doctor`,
    );
  }
  if (flags.json === true) return printJson(summarizeBackup(backup, path));
  print(`Backed up ${describeBackup(backup)} to ${path} (${backup.bytes} bytes, encrypted).`);
}

async function restore(path: string, flags: BackupFlags): Promise<void> {
  const what = `restore ${path}`;
  const prompt = () => readPassphraseCandidates({ file: flags.passphraseFile, what });
  const backup = orFail(await readBackup(path, prompt), "restore");
  const stateDir = resolveNewStateDir(flags, what);
  const own = flags.stateDir === undefined ? "default" : backup.head.cluster.name;
  const name = flags.cluster ?? own;
  const allowsOutbound = flags.allowOutbound === true;
  const options = { stateDir, name, directory: resolve("."), allowsOutbound };
  const file = orFail(await restoreLocalCluster(backup, options), what);
  if (flags.json === true) {
    return printJson({
      ...summarizeBackup(backup, path),
      stateDir,
      clusterId: file.clusterId,
      name,
    });
  }
  print(`Restored ${describeBackup(backup)} as cluster ${name} in ${stateDir}.`);
  const named = flags.cluster === undefined ? "" : ` --cluster ${flags.cluster}`;
  const placed = flags.stateDir === undefined ? "" : ` --state-dir ${flags.stateDir}`;
  print(`To start it, run: skein up${named}${placed}`);
  if (backup.head.offsite !== undefined) printRehearsalNotice(allowsOutbound, `${named}${placed}`);
}

/** `flags` select the cluster. */
export function printRehearsalNotice(allowsOutbound: boolean, flags = ""): void {
  printNotice(`This is a rehearsal: ${describeRehearsal(!allowsOutbound)}.`);
  if (!allowsOutbound) {
    printNotice(`To let its services out, run: skein swarm update --allow-outbound${flags}`);
  }
  printNotice(`To replace the original with it, run: skein swarm update --end-rehearsal${flags}`);
}

function describeBackup({ head }: BackupContents): string {
  const { cluster, services, nodes, index } = head;
  const plural = services === 1 ? "1 service" : `${services} services`;
  return `cluster ${cluster.name} (${plural}, ${nodes.length} nodes, index ${index})`;
}

function summarizeBackup({ head, bytes }: BackupContents, file: string): object {
  const { cluster, services, nodes, index, at } = head;
  const from = { cluster: cluster.name, clusterId: cluster.id, index };
  return { file, bytes, at: new Date(at).toISOString(), from, services, nodes: nodes.length };
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
