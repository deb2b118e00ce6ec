/** `skein up` and `skein down` start and stop a local cluster. */

import { resolve } from "node:path";
import { PLANE_CHOICES, type PlaneChoice } from "@skein/common/model/cluster";
import { parseRecordingRetention } from "@skein/common/system/telemetry/node-recording";
import { Option } from "commander";
import { resolveAdvertiseAddress } from "../../local/advertise.ts";
import { readClusterFile } from "../../local/cluster-file.ts";
import { isBackgroundLauncher, sendToParent, startDetachedCluster } from "../../local/detached.ts";
import { stopLocalCluster } from "../../local/down.ts";
import { fetchJoinedNotice } from "../../local/joined-notice.ts";
import { getLogoutWarning } from "../../local/logout.ts";
import { hasMachineAddress, listMachineAddresses } from "../../local/machine-addresses.ts";
import { getSocketDirectory } from "../../local/paths.ts";
import { checkRunningBuild, readOwnBuild } from "../../local/running-build.ts";
import {
  isClusterDirectory,
  listRunningClusters,
  listStoredVolumes,
} from "../../local/state-directory.ts";
import {
  type ClusterStartOptions,
  type ClusterStartResult,
  type LocalClusterHandle,
  startLocalCluster,
} from "../../local/up.ts";
import { createProgressLine } from "../../output/progress.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseCountFlag, parseDurationFlag } from "../shared/flag-parsers.ts";
import {
  CommandError,
  colours,
  formatClusterFlag,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
  printText,
  resolveNewStateDir,
  resolveStateDir,
} from "../shared/target.ts";
import { printClusterReady, type ReadyCluster, type ReadyFlags } from "./ready.ts";

interface UpFlags extends ReadyFlags {
  readonly managers?: number;
  readonly workers?: number;
  readonly plane?: PlaneChoice;
  readonly detach?: boolean;
  readonly restartAfter?: number;
  readonly apiPort?: number;
}
type DownFlags = GlobalFlags & { readonly purge?: boolean };

export function addUpAndDownCommands(program: SkeinCommand): void {
  program
    .subcommand("up", "Start a local cluster, or repair or grow a running one")
    .option("--managers <n>", "Number of managers (default: 3)", parseCountFlag)
    .option("--workers <n>", "Number of workers (default: 3)", parseCountFlag)
    .addOption(
      new Option("--plane <plane>", "Plane for task traffic, loopback by default").choices(
        PLANE_CHOICES,
      ),
    )
    .option("-d, --detach", "Run the cluster in the background")
    .option(
      "--restart-after <duration>",
      "Restart node processes that exit after this delay, such as 10s",
      parseDurationFlag,
    )
    .option(
      "--api-port <port>",
      "Also serve the API on this TCP port, with TLS (see skein context create)",
      parseCountFlag,
    )
    .option(
      "--advertise-addr <address[:port]>",
      "Let other machines join at this address of this machine, or none",
    )
    .option(
      "--listen <address>",
      "Also serve published ports and the dashboard here, such as 0.0.0.0 in a container",
    )
    .option(
      "--allow-host <host[:port]>",
      "Let the dashboard accept this host, for a forwarded port (repeatable)",
      (host: string, previous: readonly string[] = []) => [...previous, host],
    )
    .option("--no-dashboard", "Do not start the dashboard")
    .examples(
      "skein up",
      "skein up --managers 5 --workers 5 --detach",
      "skein up --cluster two --detach",
      "skein up --detach --advertise-addr 192.168.1.10",
    )
    .run(up);
  program
    .subcommand("down", "Stop the local cluster and keep its data")
    .option("--purge", "Also delete the cluster's data, with its volumes and backups")
    .examples("skein down", "skein down --purge")
    .run(down);
}

async function up(flags: UpFlags): Promise<void> {
  const what = "start the cluster";
  const stateDir = resolveNewStateDir(flags, what);
  orFail(parseRecordingRetention(), what);
  resolveAddresses(flags);
  if (isBackgroundLauncher()) return launchInBackground(flags, stateDir);
  const startedAt = process.hrtime.bigint();
  const name = flags.cluster ?? "default";
  const progress = createProgressLine(process.stderr, flags.json !== true);
  progress.update(`Starting cluster ${name} …`);
  const onProgress = (ready: number, all: number): void =>
    progress.update(
      ready < all
        ? `Starting cluster ${name}: ${ready} of ${all} processes running …`
        : `Starting cluster ${name}: electing a leader and registering nodes …`,
    );
  const note = (line: string): void => {
    progress.done();
    printNotice(line);
  };
  if (flags.detach === true) {
    const started = await startDetachedCluster({
      stateDir,
      args: process.argv.slice(2),
      onMessage: (message) => {
        if (message.kind === "progress") onProgress(message.ready, message.all);
        if (message.kind === "remark") note(message.line);
      },
    });
    progress.done();
    const { file, attached, shortfall } = orFail(started, what);
    const logout = getLogoutWarning();
    if (logout !== undefined) printNotice(logout);
    return attached
      ? showAttached(flags, { file, stateDir, shortfall })
      : printClusterReady(flags, { stateDir, file, shortfall, startedAt });
  }
  await runInForeground(flags, {
    stateDir,
    startedAt,
    note,
    onProgress,
    end: () => progress.done(),
  });
}

interface ForegroundRun {
  readonly stateDir: string;
  readonly startedAt: bigint;
  readonly note: (line: string) => void;
  readonly onProgress: (ready: number, all: number) => void;
  /** Clears the progress line. */
  readonly end: () => void;
}

/** Runs the cluster in the foreground until it is taken down or this process is interrupted. */
async function runInForeground(flags: UpFlags, run: ForegroundRun): Promise<void> {
  const { stateDir, startedAt, note, onProgress, end } = run;
  outliveTheTerminal();
  let handle: LocalClusterHandle | undefined;
  let interrupted = false;
  let hungUp = false;
  process.on("SIGHUP", () => {
    hungUp = true;
  });
  onStopSignal(async (reason) => {
    if (interrupted) return;
    interrupted = true;
    note("Stopping … (data is preserved)");
    // Nothing is running yet: the process just ends.
    if (handle === undefined) process.exit(130);
    const joined = await fetchJoinedNotice(stateDir);
    if (joined !== undefined) note(joined);
    void handle.stop(reason);
  });
  const started = await startLocalCluster({
    ...upOptions(flags, stateDir),
    warn: (line) => note(`${new Date().toISOString().slice(11, 23)}  ${line}`),
    progress: onProgress,
    started: (held) => {
      handle = held;
    },
  });
  end();
  if (interrupted) {
    await handle?.ended;
    process.exitCode = 130;
    return printNotice("Stopped before it was ready.");
  }
  const result: ClusterStartResult = orFail(started, "start the cluster");
  if (result.kind === "attached") return showAttached(flags, { ...result, stateDir });
  const { shortfall } = result;
  const cluster = { stateDir, file: result.handle.file, shortfall, startedAt };
  // This process is the launcher, which the repairs need. So it fails only when it ends.
  await printClusterReady(flags, cluster).catch((error: unknown) => {
    if (!(error instanceof CommandError)) throw error;
    printNotice(error.message);
    process.exitCode = 1;
  });
  if (flags.json !== true) {
    print(colours.dim("Run these in another terminal, in this directory."));
    print(colours.dim("Ctrl-C stops the cluster and keeps its data."));
  }
  await result.handle.ended;
  // After `skein down` the state may be deleted, so promise to keep it only after a signal.
  const isOurs = interrupted || hungUp;
  printNotice(isOurs ? "Stopped. To resume the cluster, run: skein up" : "Stopped by skein down.");
  if (hungUp) exitBySighup();
}

/** The background launcher of `--detach`. It reports progress to its parent, then disconnects. */
async function launchInBackground(flags: UpFlags, stateDir: string): Promise<void> {
  outliveTheTerminal();
  let handle: LocalClusterHandle | undefined;
  onStopSignal((reason) => {
    if (handle === undefined) process.exit(130);
    void handle.stop(reason);
  });
  const options = upOptions(flags, stateDir);
  // Do not keep the caller's working directory busy for as long as the cluster runs.
  process.chdir("/");
  const started = await startLocalCluster({
    ...options,
    warn: (line) => {
      printNotice(`${new Date().toISOString()} ${line}`);
      sendToParent({ kind: "remark", line });
    },
    progress: (ready, all) => sendToParent({ kind: "progress", ready, all }),
    started: (held) => {
      handle = held;
    },
  });
  if (!started.ok) {
    sendToParent({ kind: "failed", reason: started.error });
    throw new CommandError(`Cannot start the cluster: ${started.error}`);
  }
  const { value } = started;
  sendToParent({ kind: "ready", attached: value.kind === "attached", shortfall: value.shortfall });
  if (process.connected) process.disconnect();
  if (value.kind === "started") await value.handle.ended;
}

function upOptions(
  flags: UpFlags,
  stateDir: string,
): Omit<ClusterStartOptions, "warn" | "progress" | "started"> {
  return {
    stateDir,
    sockets: getSocketDirectory(stateDir),
    name: flags.cluster,
    newName: flags.cluster ?? "default",
    managers: flags.managers,
    workers: flags.workers,
    plane: flags.plane,
    directory: resolve("."),
    restartAfterMs: flags.restartAfter,
    apiPort: flags.apiPort,
    ...resolveAddresses(flags),
  };
}

/** Fails the command unless the addresses are this machine's. */
function resolveAddresses({
  advertiseAddr,
  listen,
}: UpFlags): Pick<ClusterStartOptions, "advertise" | "listen"> {
  if (
    listen !== undefined &&
    !["0.0.0.0", "127.0.0.1"].includes(listen) &&
    !hasMachineAddress(listen)
  ) {
    throw new CommandError(
      `Cannot listen on ${listen}: it is not a network address of this machine\n` +
        "Use one of those, or 0.0.0.0 for all.",
    );
  }
  if (advertiseAddr === undefined) return { listen };
  const resolved = resolveAdvertiseAddress(advertiseAddr, listMachineAddresses());
  return { listen, advertise: orFail(resolved, "advertise the cluster") };
}

/** Exits by SIGHUP. A plain exit would abort, because Node resets a terminal that is gone. */
function exitBySighup(): void {
  process.removeAllListeners("SIGHUP");
  process.kill(process.pid, "SIGHUP");
}

function onStopSignal(end: (reason: string) => void): void {
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(name, () => end(`the launcher received ${name}`));
  }
}

/** A closed terminal or pipe must not kill the launcher that the nodes depend on. */
function outliveTheTerminal(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.removeAllListeners("error");
    stream.on("error", () => undefined);
  }
}

async function showAttached(flags: UpFlags, cluster: ReadyCluster): Promise<void> {
  const { file } = cluster;
  const pid = file.launcher?.pid;
  printNotice(`Cluster ${file.name} is already running (launcher pid ${pid ?? "unknown"}).`);
  const outdated = checkRunningBuild(file, readOwnBuild());
  if (outdated !== undefined) {
    const which = formatClusterFlag(flags);
    printNotice(`${outdated}\nRun: skein down${which} && skein up --detach${which}`);
  }
  await printClusterReady(flags, cluster);
}

async function down(flags: DownFlags): Promise<void> {
  const what = "stop the cluster";
  const stateDir = resolveStateDir(flags, what, "To take it out of its cluster, run: skein leave");
  const known = readClusterFile(stateDir);
  if (!known.ok && known.error.code === "not-found" && !isClusterDirectory(stateDir)) {
    const [other] = listRunningClusters();
    const remedy =
      other === undefined
        ? "Nothing needs to be stopped."
        : `To stop cluster ${other}, run: skein down${formatClusterFlag({ cluster: other })}`;
    throw new CommandError(`Cannot ${what}: there is no cluster in ${stateDir}\n${remedy}`);
  }
  const progress = createProgressLine(process.stderr, flags.json !== true);
  progress.update("Stopping tasks and nodes …");
  const deletedVolumes = flags.purge === true ? listStoredVolumes(stateDir) : [];
  const joined = await fetchJoinedNotice(stateDir);
  const done = await stopLocalCluster(stateDir, flags.purge === true);
  progress.done();
  const { name, wasUp, purged, left } = orFail(done, what);
  if (flags.json === true)
    return printJson({ name, down: true, wasUp, purged, left, deletedVolumes, notice: joined });
  const state = purged ? "its data is deleted" : `its data is in ${stateDir}`;
  print(`Cluster ${name} is ${wasUp ? "down" : "already down"}; ${state}.`);
  for (const volume of deletedVolumes) print(`Deleted volume ${volume.name} on ${volume.node}.`);
  if (joined !== undefined) printText(joined);
  if (left.length > 0) printNotice(`Unrelated files remain in ${stateDir}: ${left.join(", ")}`);
}
