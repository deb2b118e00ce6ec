/** `skein install` and `skein uninstall`: set this machine up as a node that starts at boot. */

import { spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { nodeConfigSchema } from "@skein/common/model/node-config";
import {
  explainRemovedSwitch,
  listReinstallOptions,
  listRemovedSwitches,
  omitRemovedOptions,
  stopsNodeStart,
} from "@skein/common/model/removed-switches";
import { isBelowFloor, OLD_CLUSTER_STEPS } from "@skein/common/model/version-floor";
import type { NodeProbeResult } from "@skein/common/preflight/node-apis";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import {
  DOCKER_SOCKET_LINK,
  linkDockerSocket,
  unlinkDockerSocket,
} from "@skein/common/system/install/docker-socket";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import {
  CLI_SCRIPT_PATH,
  findPackageRoot,
  readPackageDirectory,
  WORKER_BUNDLE_PATH,
} from "@skein/common/system/install/program-package";
import { checkNodeRestart, probeNodeApis } from "@skein/common/system/preflight/node-probe";
import { hasSystemd } from "@skein/common/system/process/systemd";
import * as v from "valibot";
import { ApiClient } from "../../api/client.ts";
import { shellQuote } from "../../output/text.ts";
import {
  defaultDataDirectory,
  findInstallation,
  getCommandLinkPath,
  getInstalledSocketPath,
  getSupervisorFiles,
  getSystemdUnitPath,
  isSystemWideInstall,
} from "../../server/paths.ts";
import { renderStartScript } from "../../server/start-script.ts";
import { findSupervisor, stopSupervisor, writeSupervisorScript } from "../../server/supervisor.ts";
import { ensureLingering, removeSystemdUnit, startSystemdUnit } from "../../server/systemd.ts";
import {
  checkFutureNode,
  checkThisMachine,
  formatMachineFindings,
} from "../diagnose/machine-checks.ts";
import type { SkeinCommand } from "../shared/command.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
} from "../shared/target.ts";
import { parseManagerAddress, reportJoined, requestJoin } from "../swarm/join-request.ts";
import { explainRunningNode, formatOwnCommand, startInstalledNode } from "./running-node.ts";

interface InstallFlags extends GlobalFlags {
  readonly prefix?: string;
  readonly service: boolean;
  readonly join?: string;
  readonly token?: string;
  readonly advertiseAddr?: string;
}

export const PREFIX_HELP = "Installation prefix (default: /usr/local for root, otherwise ~/.local)";

export function addInstallCommands(program: SkeinCommand): void {
  program
    .command("install")
    .argument("[option...]", "Options for skein-worker, after --")
    .summary("Install a node that starts at boot")
    .description(
      "Install a node that starts at boot. It stores its data in --state-dir " +
        "(default: /var/lib/skein for root, otherwise ~/.local/state/skein-node).",
    )
    .option("--prefix <dir>", PREFIX_HELP)
    .option("--no-service", "Do not create a systemd unit")
    .option("--join <host:port>", "Join a cluster through this manager")
    .option("--token <token>", "Join token, for --join")
    .option(
      "--advertise-addr <host[:port]>",
      "Address that other nodes use to reach this node, for --join",
    )
    .examples("skein install", "skein install -- --plane kernel")
    .run((options: string[], flags: InstallFlags) =>
      install(options, flags).catch(rethrowAs("install Skein")),
    );
  program
    .subcommand("uninstall", "Uninstall the node and keep its data")
    .option("--prefix <dir>", PREFIX_HELP)
    .examples("skein swarm leave && skein uninstall")
    .run((flags: InstallFlags) => uninstall(flags).catch(rethrowAs("uninstall Skein")));
}

export function rethrowAs(what: string): (error: Error) => never {
  return (error) => {
    if (error instanceof CommandError) throw error;
    throw new CommandError(`Cannot ${what}: ${error.message}`);
  };
}

async function install(options: string[], flags: InstallFlags): Promise<void> {
  if (process.platform !== "linux")
    throw new Error("servers require Linux\nFor a local cluster, run: skein up");
  if ((flags.join === undefined) !== (flags.token === undefined)) {
    throw new Error(
      "--join and --token must be used together\nTo get both, run: skein swarm join-token worker",
    );
  }
  const remote = flags.join && orFail(parseManagerAddress(flags.join), "install Skein");
  const installation = findInstallation(flags.prefix);
  const settings = planSettings(installation, options, flags);
  const { dataDir, socket, unit } = settings;
  const probed = await requireUsableNodeJs(dataDir);
  // A node that joins checks its machine itself, with its ports.
  const joins = remote !== undefined && (unit !== undefined || flags.service);
  if (joins) await warnBeforeJoin(dataDir, probed);
  if (unit !== undefined) ensureLingering();
  const build = await writeFiles(installation, settings);
  const checking = joins ? undefined : checkFutureNode(dataDir, settings.options, probed);
  // A node that `skein join` started is restarted, under systemd if there is a unit now.
  const starts = (await stopSupervisor(installation)) || joins || unit !== undefined;
  if (unit !== undefined) await startSystemdUnit(installation, settings, unit);
  if (starts) await startInstalledNode(installation, settings);
  const host = `unix://${socket}`;
  if (flags.json === true) printJson({ build, dataDir, host, unit, run: installation.runFile });
  else print(`Skein ${build} is installed, with its data in ${dataDir}.`);
  if (linkDockerSocket(socket))
    printNotice(`Linked ${DOCKER_SOCKET_LINK}, so docker uses this node`);
  else printNotice(`For docker: export DOCKER_HOST=${host}`);
  if (checking !== undefined)
    for (const line of formatMachineFindings(await checking)) printNotice(line);
  if (!starts) return explainStart(installation, flags);
  explainRunningNode(installation, settings);
  if (remote !== undefined) {
    const api = new ApiClient([socket]);
    await requestJoin(api, remote, flags);
    await reportJoined(api, flags, formatOwnCommand(installation));
  } else if (!isMember(settings)) printNotice("Next, run skein swarm init or skein swarm join.");
}

/** Refuses a Node.js that would break what the node does now. The rest is warned of later. */
async function requireUsableNodeJs(dataDir: string): Promise<NodeProbeResult> {
  const probed = await probeNodeApis();
  const refusal = await checkNodeRestart(probed, dataDir);
  if (refusal === undefined) return probed;
  throw new Error(`${refusal.problem}\nThe node was left as it is. ${refusal.remedy}`);
}

/** Plain programs need none of this, so the join goes on. Lingering may still bring cgroups. */
async function warnBeforeJoin(dataDir: string, probed: NodeProbeResult): Promise<void> {
  const checked = await checkThisMachine(dataDir, { isKernelPlane: false }, probed);
  const findings = checked.findings.filter(({ check }) => check !== "cgroups");
  formatMachineFindings({ findings, notes: [] }).forEach(printNotice);
}

/** Installs the program, and starts nothing. */
export async function installFiles(
  installation: Installation,
  flags: InstallFlags,
): Promise<InstallSettings> {
  const settings = planSettings(installation, [], flags);
  await writeFiles(installation, settings);
  if (linkDockerSocket(settings.socket))
    printNotice(`Linked ${DOCKER_SOCKET_LINK}, so docker uses this node`);
  return settings;
}

/** A reinstall keeps the previous settings unless they are given again. */
function planSettings(
  installation: Installation,
  options: string[],
  flags: InstallFlags,
): InstallSettings {
  const previous = installation.settings();
  const dataDir = resolve(flags.stateDir ?? previous?.dataDir ?? defaultDataDirectory());
  if (previous !== undefined && isMember(previous) && previous.dataDir !== dataDir) {
    throw new Error(
      `the node is in a cluster, with its data in ${previous.dataDir}\nRun: skein swarm leave`,
    );
  }
  if (`${dataDir}/`.startsWith(`${installation.directory}/`)) {
    throw new Error(`${dataDir} is inside the installation directory\nChoose another --state-dir.`);
  }
  const { directory } = installation;
  // A power cut during the first install may have left the temporary file of the settings.
  const found = existsSync(directory) ? readdirSync(directory) : [];
  if (previous === undefined && found.some((name) => name !== "installation.json.new")) {
    throw new Error(`${directory} is not empty\nChoose another --prefix.`);
  }
  const holder = findLockHolder(dataDir);
  if (holder !== undefined && holder !== installation.worker()) {
    throw new Error(
      `process ${holder} already runs a node in ${dataDir}\nStop and disable it first.`,
    );
  }
  checkOptions(options);
  return {
    schema: 1,
    dataDir,
    socket: findMemberSocket(dataDir) ?? getInstalledSocketPath(dataDir),
    options: options.length > 0 ? options : keepStoredOptions(previous?.options ?? []),
    unit: flags.service && hasSystemd() ? getSystemdUnitPath() : previous?.unit,
  };
}

/** Drops the options that were removed, unless the node would not start with them. */
function keepStoredOptions(options: readonly string[]): string[] {
  const kept = listReinstallOptions(options).map(shellQuote).join(" ");
  for (const used of listRemovedSwitches({ options })) {
    if (stopsNodeStart(used, isSystemWideInstall()))
      throw new Error(explainRemovedSwitch(used, `repeat this command with: -- ${kept}`));
    printNotice(`Dropped the worker option ${used.name}, which was removed in 0.17.0.`);
  }
  return [...omitRemovedOptions(options)];
}

/** A node that is already in a cluster keeps the socket that it joined with. */
function findMemberSocket(dataDir: string): string | undefined {
  const path = join(dataDir, "node.json");
  if (!existsSync(path)) return undefined;
  return v.parse(nodeConfigSchema, JSON.parse(readFileSync(path, "utf8"))).apiSocket;
}

/** Validates options with a real worker. */
function checkOptions(options: readonly string[]): void {
  if (options.length === 0) return;
  const fixed = options.find((arg) =>
    /^--(state-dir|api-socket|ready-file|check-options|help)|^-h$/.test(arg),
  );
  if (fixed !== undefined)
    throw new Error(`${fixed} is not allowed after --\nRun: skein install --help`);
  const args = [join(findPackageRoot(), WORKER_BUNDLE_PATH), "--check-options", ...options];
  const { status, stderr } = spawnSync(process.execPath, ["--", ...args], { encoding: "utf8" });
  if (status !== 0) throw new CommandError(stderr.trim());
}

/** Installs the program's files and returns the name of the build. */
async function writeFiles(installation: Installation, settings: InstallSettings): Promise<string> {
  const program = readPackageDirectory(findPackageRoot());
  const current = installation.linked("current") ?? program.build;
  if (current !== program.build && isMember(settings) && installation.readyWorker() !== undefined) {
    const remedy = isBelowFloor(current) ? OLD_CLUSTER_STEPS : "Run: skein upgrade";
    throw new Error(`this node runs ${current} in a cluster\n${remedy}`);
  }
  mkdirSync(installation.directory, { recursive: true, mode: 0o755 });
  installation.writeSettings(settings);
  mkdirSync(settings.dataDir, { recursive: true, mode: 0o700 });
  await installation.add(program);
  installation.link("current", program.build);
  installation.endTrials();
  replaceFile(installation.runFile, renderStartScript(installation, settings));
  chmodSync(installation.runFile, 0o755);
  writeSupervisorScript(installation, settings);
  linkCommand(installation);
  // For the modes, the command's link and the new directories.
  spawnSync("sync", ["-f", installation.directory, settings.dataDir]);
  return program.build;
}

/** Links the `skein` command, unless one exists there already, such as npm's. */
function linkCommand(installation: Installation): void {
  const link = getCommandLinkPath(installation);
  if (lstatSync(link, { throwIfNoEntry: false }) !== undefined) return;
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(join(installation.directory, "current", CLI_SCRIPT_PATH), link);
  printNotice(`Linked the skein command at ${link}`);
}

function explainStart(installation: Installation, flags: InstallFlags): void {
  const { runFile } = installation;
  printNotice(
    `The node has no systemd unit and was not started. Have your init system run ${runFile}`,
  );
  printNotice("at boot and whenever it exits, and signal only that process. To start it manually:");
  printNotice(`    ${shellQuote(getSupervisorFiles(installation).script)}`);
  if (flags.join === undefined) return;
  const line = `skein swarm join --token ${flags.token} ${flags.join}`;
  throw new CommandError(
    `Cannot join the cluster: the node is not running\nStart it, then run: ${line}`,
  );
}

async function uninstall(flags: InstallFlags): Promise<void> {
  const installation = findInstallation(flags.prefix);
  const settings = installation.settings();
  if (settings === undefined) throw new Error(`no installation found in ${installation.directory}`);
  await checkUnused(installation, settings);
  await stopSupervisor(installation);
  if (settings.unit !== undefined && existsSync(settings.unit))
    await removeSystemdUnit(settings.unit);
  const link = getCommandLinkPath(installation);
  const isLink = lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === true;
  if (isLink && readlinkSync(link).startsWith(`${installation.directory}/`)) rmSync(link);
  unlinkDockerSocket(settings.socket);
  rmSync(installation.directory, { recursive: true });
  if (flags.json === true) return printJson({ dataDir: settings.dataDir });
  print(`Skein is uninstalled. Volumes and other data remain in ${settings.dataDir}.`);
}

/** Refuses while the node is in use: tasks outlive it, and nothing could stop them afterwards. */
async function checkUnused(installation: Installation, settings: InstallSettings): Promise<void> {
  // `swarm leave` returns early on a manager. The request below blocks until the node has left.
  const api = new ApiClient([settings.socket]);
  const running = await api.call({ method: "GET", path: "/containers/json", once: true });
  if (isMember(settings)) throw new Error("this node is in a cluster\nRun: skein swarm leave");
  if (installation.worker() === undefined) return;
  if (running.ok && Array.isArray(running.value) && running.value.length > 0) {
    throw new Error("containers are still running\nStop them first; docker ps lists them.");
  }
  if (settings.unit === undefined && findSupervisor(installation) === undefined)
    throw new Error("the node is running\nStop it in your init system.");
}

function isMember({ dataDir }: InstallSettings): boolean {
  return existsSync(join(dataDir, "node.json"));
}
