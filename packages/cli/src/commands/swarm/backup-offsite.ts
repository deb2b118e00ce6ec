/** `skein backup --to` and `--now`: backups of the cluster and its volumes to another site. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { MachineInfo } from "@skein/common/api/machine-info";
import { BACKUP_SCHEDULE_OFF } from "@skein/common/model/backup-schedule";
import { isWrongPassphrase } from "@skein/common/model/message-codes";
import {
  OFFSITE_SCHEDULE_DEFAULT,
  OFFSITE_SECRET,
  type OffsiteResponse,
  type OffsiteVolume,
} from "@skein/common/model/offsite";
import {
  isRepositoryPassphrase,
  parseDestinationUrl,
} from "@skein/common/model/offsite-destination";
import type { ApiClient } from "../../api/client.ts";
import { formatAge } from "../../output/age.ts";
import { createProgressLine } from "../../output/progress.ts";
import { formatSize } from "../../output/text.ts";
import { readTextFile } from "../../read-text.ts";
import { fetchMachineReport } from "../../server/machines.ts";
import { updateClusterLabels } from "../shared/cluster-labels.ts";
import { callRoute, connectApi, findCallError } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
  printTable,
} from "../shared/target.ts";
import { hasPassphraseSource, readPassphrase } from "./passphrase.ts";

export interface OffsiteFlags extends GlobalFlags {
  readonly to?: string;
  readonly credentialsFile?: string;
  readonly passphraseFile?: string;
  readonly schedule?: string;
  readonly coverage?: string;
}

const ROUTE = "GET /skein/v1/backup/offsite";
const POLL_MS = 250;
/** The command stops waiting when nothing has changed for this long. The backups continue. */
const UNCHANGED_MS_MAX = 15 * 60_000;

const COSTS = `Every named volume that is written gets a standby, from which it is backed up:
- Each snapshot pauses the volume's tasks, by default for at most 2 s.
- The standby takes as much disk as the volume, on another node if its tasks may run there.
- After a reboot, those tasks wait for a leader.
To opt out, label a service skein.backup.uncovered=ignore, or use --coverage labeled.`;
const UNUSED_STANDBYS =
  "Automatic standbys stay on disk, unused. skein volume ls lists them, " +
  "and skein volume discard deletes one.";

/** Says what the change means, and returns the value of the label. */
function announceCoverage(before: OffsiteResponse, flags: OffsiteFlags): string | undefined {
  const usual = before.coverage === "unset" && !before.schedule ? "all" : undefined;
  const { coverage = usual } = flags;
  const wasAll = before.coverage === "all" && before.schedule;
  if ((coverage ?? before.coverage) === "all" && !wasAll) printNotice(COSTS);
  if (coverage === "labeled" && wasAll) printNotice(UNUSED_STANDBYS);
  return coverage;
}

export async function configureOffsite(to: string, flags: OffsiteFlags): Promise<void> {
  if (to === BACKUP_SCHEDULE_OFF) return turnOff(flags);
  const what = "back up off site";
  const url = orFail(parseDestinationUrl(to), what);
  if (flags.schedule === BACKUP_SCHEDULE_OFF) {
    throw new CommandError(
      `Cannot ${what}: it needs a schedule\nTo stop, run: skein backup --to off`,
    );
  }
  const { credentialsFile: file } = flags;
  const credentials = file === undefined ? undefined : orFail(readTextFile(file), what);
  const api = await connectApi(flags, what);
  const before = await callRoute(api, ROUTE, what);
  const coverage = announceCoverage(before, flags);
  const isSame = before.destination === url;
  const passphrases = await listPassphrases(flags, isSame, what);
  const schedule = flags.schedule ?? before.schedule?.cron ?? OFFSITE_SCHEDULE_DEFAULT;
  await storeDestination(api, { url, credentials, schedule }, passphrases);
  if (before.destination !== null && !isSame) {
    printNotice(
      `Earlier backups stay at ${before.destination}. Skein no longer reads or expires them.`,
    );
  }
  await requestBackups(api, flags, {
    "skein.backup.offsite": schedule,
    "skein.backup.coverage": coverage,
  });
}

/** The passphrases to try. With none, the stored one stays. */
async function listPassphrases(
  { passphraseFile: file }: OffsiteFlags,
  isSame: boolean,
  what: string,
): Promise<readonly string[]> {
  if (isSame && !hasPassphraseSource(file)) return [];

  const { visible, candidates } = await readPassphrase({ file, what }, { isNew: true });
  const usable = candidates.filter(isRepositoryPassphrase);
  // The first one would protect a new repository, so it must be the one that the user sees.
  if (isSame && usable.length > 0) return usable;
  const first = orFail(visible, what);
  return [first, ...usable.filter((other) => other !== first)];
}

/** A manager stores a passphrase only if it opens the repository, so none is ever changed. */
async function storeDestination(
  api: ApiClient,
  destination: { url: string; credentials: string | undefined; schedule: string },
  [passphrase, ...others]: readonly string[],
): Promise<void> {
  const what = "back up off site";
  const { url } = destination;
  const body = { id: createId(), ...destination, passphrase };
  try {
    await poll(
      async () => {
        const { isStored } = await callRoute(api, "POST /skein/v1/backup/offsite", what, { body });
        return isStored ? undefined : `checking ${url}`;
      },
      () => {
        throw new CommandError(
          `Cannot ${what}: the check of ${url} does not end\nRun: skein status`,
        );
      },
    );
  } catch (error) {
    if (others.length === 0 || !isWrongPassphrase(findCallError(error) ?? {})) throw error;
    await storeDestination(api, destination, others);
  }
}

export async function backUpOffsiteNow(flags: OffsiteFlags): Promise<void> {
  const what = "back up off site";
  const api = await connectApi(flags, what);
  const before = await callRoute(api, ROUTE, what);
  if (before.schedule === null) {
    const remedy = "Run: skein backup --to DESTINATION";
    throw new CommandError(`Cannot ${what}: this cluster writes no off-site backups\n${remedy}`);
  }
  await requestBackups(api, flags, { "skein.backup.coverage": announceCoverage(before, flags) });
}

async function turnOff(flags: GlobalFlags): Promise<void> {
  const what = "stop the off-site backups";
  const api = await connectApi(flags, what);
  const { destination, coverage } = await callRoute(api, ROUTE, what);
  await updateClusterLabels(api, what, { "skein.backup.offsite": BACKUP_SCHEDULE_OFF });
  if (coverage === "all") printNotice(UNUSED_STANDBYS);
  if (flags.json === true) return printJson(await callRoute(api, ROUTE, what));
  print("Off-site backups are off.");
  if (destination === null) return;
  print(`Those at ${destination} stay, and can still be restored.`);
  print(`To delete the stored credentials, run: skein secret rm ${OFFSITE_SECRET}`);
}

async function requestBackups(
  api: ApiClient,
  flags: GlobalFlags,
  labels: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  const what = "back up off site";
  let state = await callRoute(api, ROUTE, what);
  // A volume that counts as empty may have files by now. Its node reports them when it measures.
  await measureVolumes(api, state, 0);
  await updateClusterLabels(api, what, { ...labels, "skein.backup.offsite-request": createId() });
  await poll(
    async () => {
      state = await callRoute(api, ROUTE, what);
      const pending = listItems(state).filter((item) => item.state === "pending");
      return pending.length === 0
        ? undefined
        : `backing up: ${pending.map(describeProgress).join(", ")}`;
    },
    () => printNotice("The backups continue. Run: skein backup --status"),
  );
  state = await measureVolumes(api, state);
  if (flags.json === true) printJson(state);
  else printOffsite(state);
  const isDone = ({ state }: Item): boolean => state === "ok" || state === "uncovered";
  // A follower that is down keeps no backup from being written.
  const isAbsent = ({ kind, state }: Item): boolean => kind === "manager" && state === "waiting";
  if (!listItems(state).every((item) => isDone(item) || isAbsent(item))) process.exitCode = 1;
}

/** Asks the nodes for the volumes whose size is `bytes`. A node that fails gives no sizes. */
export async function measureVolumes(
  api: ApiClient,
  state: OffsiteResponse,
  bytes?: 0,
): Promise<OffsiteResponse> {
  const sizes = new Map<string, Promise<MachineInfo["data"]>>();
  const ask = async (id: string): Promise<MachineInfo["data"]> => {
    const info = await fetchMachineReport(api, id, "data");
    return info.ok ? info.value.data : undefined;
  };
  const volumes = state.volumes.map(async (volume) => {
    const { nodeId, name } = volume;
    if (nodeId === undefined || volume.bytes !== bytes) return volume;
    if (!sizes.has(nodeId)) sizes.set(nodeId, ask(nodeId));
    return { ...volume, bytes: (await sizes.get(nodeId))?.find((one) => one.name === name)?.bytes };
  });
  return { ...state, volumes: await Promise.all(volumes) };
}

/** Shows the lines that `step` returns, until it returns none. */
async function poll(step: () => Promise<string | undefined>, giveUp: () => void): Promise<void> {
  const progress = createProgressLine(process.stderr, true);
  let last = { line: "", at: performance.now() };
  try {
    for (let line = await step(); line !== undefined; line = await step()) {
      if (line !== last.line) last = { line, at: performance.now() };
      if (performance.now() - last.at > UNCHANGED_MS_MAX) return giveUp();
      progress.update(line);
      await sleep(POLL_MS);
    }
  } finally {
    progress.done();
  }
}

interface Item extends OffsiteVolume {
  readonly kind: "cluster" | "manager" | "volume";
}

function listItems({ cluster, managers, volumes }: OffsiteResponse): readonly Item[] {
  return [
    { ...cluster, kind: "cluster", name: "(cluster)", node: "" },
    ...managers.map((item) => ({ ...item, kind: "manager" as const, node: "" })),
    ...volumes.map((item) => ({ ...item, kind: "volume" as const })),
  ];
}

function describeProgress({ name, progress }: Item): string {
  if (progress === undefined) return name;
  const total = progress.total === undefined ? "" : ` of ${formatSize(progress.total)}`;
  return `${name} (${formatSize(progress.bytes)}${total})`;
}

export function printOffsite(state: OffsiteResponse): void {
  const { destination, schedule } = state;
  if (!destination && !schedule)
    print("Nothing is backed up off site. Run: skein backup --to DESTINATION");
  else if (schedule === null) print(`Off-site backups to ${destination} are off.`);
  else {
    const next = new Date(schedule.nextAt).toISOString().slice(0, 16).replace("T", " ");
    print(`Off-site backups go to ${destination} at "${schedule.cron}", next at ${next} UTC.`);
  }
  print("");
  const items = listItems(state);
  const age = (at?: number): string => (at ? `${formatAge(Date.now() - at)} ago` : "never");
  const rows = items
    .filter(({ kind }) => kind !== "manager")
    .map(({ name, node, state, takenAt, standbyAt, bytes }) => {
      const size = bytes === undefined ? "" : formatSize(bytes);
      return [name, node, state, age(takenAt), age(standbyAt), size];
    });
  printTable(["DATA", "NODE", "STATE", "LATEST", "STANDBY", "SIZE"], rows);
  for (const { name, node, reason } of items) {
    if (reason === undefined) continue;
    print("");
    const [cause, ...remedy] = reason.split("\n");
    print(`${name}${node && ` on ${node}`}: ${cause}`);
    for (const line of remedy) print(`  ${line}`);
  }
}

function createId(): string {
  return randomBytes(8).toString("hex");
}
