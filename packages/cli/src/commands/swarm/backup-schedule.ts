/** `skein backup --schedule` and `--status`: backups that every manager writes to its own disk. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  BACKUP_PASSPHRASE_SECRET,
  BACKUP_SCHEDULE_OFF,
  type BackupScheduleResponse,
} from "@skein/common/model/backup-schedule";
import { parseSchedule } from "@skein/common/schedule";
import type { ApiClient } from "../../api/client.ts";
import { formatAge } from "../../output/age.ts";
import { compareNames } from "../../output/order.ts";
import { createProgressLine } from "../../output/progress.ts";
import { formatSize } from "../../output/text.ts";
import { updateClusterLabels } from "../shared/cluster-labels.ts";
import { callApi, callRoute, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printTable,
} from "../shared/target.ts";
import { measureVolumes, printOffsite } from "./backup-offsite.ts";
import { hasPassphraseSource, readNewPassphrase } from "./passphrase.ts";

export interface BackupScheduleFlags extends GlobalFlags {
  readonly passphraseFile?: string;
  readonly schedule?: string;
  readonly keep?: number;
  readonly dir?: string;
}

/** How long the command waits for the first backups. The managers continue without it. */
const FIRST_BACKUP_WAIT_MS = 10 * 60_000;
const FIRST_BACKUP_POLL_MS = 250;

const ROUTE = "GET /skein/v1/backup/schedule";

export async function scheduleBackups(flags: BackupScheduleFlags): Promise<void> {
  const what = "schedule backups";
  const api = await connectApi(flags, what);
  const { Spec } = await callRoute(api, "GET /swarm", what);
  const cron = flags.schedule ?? Object(Spec["Labels"])["skein.backup.schedule"];
  const isOff = (cron ?? BACKUP_SCHEDULE_OFF) === BACKUP_SCHEDULE_OFF;
  if (isOff && flags.schedule === undefined) {
    throw new CommandError(`Cannot ${what}: there is no schedule\nAdd --schedule '0 3 * * *'.`);
  }
  // The cluster would take an empty schedule for a removal.
  if (!isOff) orFail(parseSchedule(cron), what);
  const savePassphrase = isOff ? undefined : await preparePassphrase(api, flags, what);
  // The labels go first: a command with an invalid setting must not change the passphrase.
  await updateClusterLabels(api, what, {
    "skein.backup.schedule": flags.schedule,
    "skein.backup.keep": flags.keep?.toString(),
    "skein.backup.directory": flags.dir,
  });
  await savePassphrase?.();
  const state = await waitForFirstBackups(api, what);
  printSchedule(state, flags);
  if (state.managers.some((manager) => manager.state === "failed")) process.exitCode = 1;
}

export async function showBackupSchedule(flags: GlobalFlags): Promise<void> {
  const what = "show the scheduled backups";
  const api = await connectApi(flags, what);
  const state = await callRoute(api, ROUTE, what);
  const found = await callRoute(api, "GET /skein/v1/backup/offsite", what);
  if (!found.destination && found.volumes.length === 0) return printSchedule(state, flags);
  const offsite = await measureVolumes(api, found);
  if (flags.json === true) return printJson({ ...state, offsite });
  printOffsite(offsite);
  const { schedule, managers } = state;
  if (schedule === null && managers.every(({ saved }) => saved === undefined)) return;
  print("");
  print("On the managers' disks:");
  printSchedule(state, flags);
}

/** Returns the step that stores the passphrase. A stored one stays unless another is given. */
async function preparePassphrase(
  api: ApiClient,
  { passphraseFile: file }: BackupScheduleFlags,
  what: string,
): Promise<(() => Promise<unknown>) | undefined> {
  const secrets = await callRoute(api, "GET /secrets", what);
  const stored = secrets.find(({ Spec }) => Spec.Name === BACKUP_PASSPHRASE_SECRET);
  if (stored !== undefined && !hasPassphraseSource(file)) return undefined;
  const passphrase = await readNewPassphrase({ file, what });
  if (passphrase.includes("\n")) {
    throw new CommandError(`Cannot ${what}: the passphrase must be one line`);
  }
  const body = { Name: BACKUP_PASSPHRASE_SECRET, Data: Buffer.from(passphrase).toString("base64") };
  const target =
    stored === undefined
      ? { path: "/secrets/create" }
      : { path: `/secrets/${stored.ID}/update`, query: { version: String(stored.Version.Index) } };
  return () => callApi(api, { method: "POST", ...target, body }, what);
}

async function waitForFirstBackups(api: ApiClient, what: string): Promise<BackupScheduleResponse> {
  const deadline = performance.now() + FIRST_BACKUP_WAIT_MS;
  const progress = createProgressLine(process.stderr, true);
  try {
    for (;;) {
      const state = await callRoute(api, ROUTE, what);
      const pending = state.managers.filter((manager) => manager.state === "pending");
      if (pending.length === 0 || performance.now() > deadline) return state;
      progress.update(`writing a backup on ${pending.map(({ name }) => name).join(", ")}`);
      await sleep(FIRST_BACKUP_POLL_MS);
    }
  } finally {
    progress.done();
  }
}

function printSchedule(response: BackupScheduleResponse, flags: GlobalFlags): void {
  if (flags.json === true) return printJson(response);
  const { schedule } = response;
  const managers = response.managers.toSorted((a, b) => compareNames(a.name, b.name));
  if (schedule === null) print("No backups are scheduled.");
  else {
    const next = new Date(schedule.nextAt).toISOString().slice(0, 16).replace("T", " ");
    const { cron, keep } = schedule;
    print(`Backups are scheduled for "${cron}", next at ${next} UTC. Each manager keeps ${keep}.`);
  }
  if (schedule === null && managers.every(({ saved }) => saved === undefined)) return;
  print("");
  const rows = managers.map(({ name, state, saved }) => [
    name,
    state,
    ...(saved === undefined
      ? ["never", "", ""]
      : [`${formatAge(Date.now() - saved.at)} ago`, formatSize(saved.bytes), saved.file]),
  ]);
  printTable(["MANAGER", "STATE", "LATEST", "SIZE", "FILE"], rows);
  for (const { name, error } of managers)
    if (error !== undefined) ["", `${name}: ${error}`].forEach(print);
}
