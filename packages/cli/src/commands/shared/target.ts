/** Shared by all commands: printing, and choosing the target cluster. */

import { existsSync } from "node:fs";
import { escapeJsonText } from "@skein/common/json";
import { toDialledAddress } from "@skein/common/model/port-map";
import {
  isBelowFloor,
  OLD_CLUSTER_STEPS,
  PREVIOUS_RELEASE,
} from "@skein/common/model/version-floor";
import { fail, ok, type Result } from "@skein/common/result";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { describeOwnNodeFailure } from "@skein/common/system/config/start-record";
import type { InstallSettings } from "@skein/common/system/install/installation";
import { pollUntil } from "@skein/common/system/poll";
import { ApiClient } from "../../api/client.ts";
import { findClientContext, readCurrentContextName } from "../../api/contexts.ts";
import { findHomeDirectory } from "../../api/home.ts";
import { parseApiHost } from "../../api/host.ts";
import {
  type ConnectOptions,
  connectRemote,
  formatRemoteApi,
  type RemoteApi,
  toRemoteApi,
} from "../../api/remote.ts";
import { READY_POLL_MS } from "../../limits.ts";
import {
  type ClusterFile,
  clusterFilePath,
  readClusterFile,
  toSocketPath,
} from "../../local/cluster-file.ts";
import { isClusterRunning, isSocketStale } from "../../local/is-running.ts";
import { listIntactManagers } from "../../local/lost-nodes.ts";
import { isManager } from "../../local/node-state.ts";
import {
  findStateDirectory,
  getDefaultStateDirectory,
  resolveStateDirectory,
} from "../../local/paths.ts";
import { isClusterDirectory } from "../../local/state-directory.ts";
import { formatTable } from "../../output/table.ts";
import { colours, renderLine, renderText } from "../../output/terminal.ts";
import { shellQuote } from "../../output/text.ts";
import { findInstallation } from "../../server/paths.ts";
import { suggestInstalledNode, suggestNodeStart } from "../../server/remedies.ts";

/** Longer than the pause before systemd or the supervisor restarts an installed node. */
const RESTART_WAIT_MS = 1500;

export interface GlobalFlags {
  readonly stateDir?: string;
  readonly host?: string;
  readonly context?: string;
  /** The local cluster's name. */
  readonly cluster?: string;
  readonly json?: boolean;
}

/** `Cannot <verb> <object>: <cause>`, with any remedy on the next line. Exits with 1. */
export class CommandError extends Error {
  override readonly name = "CommandError";
}

/** Prints one line. A line break in it, as in a name, is shown as `\n`. */
export function print(line: string): void {
  process.stdout.write(`${renderLine(line)}\n`);
}

/** Prints several lines. A name in them must pass `escapeLine` first. */
export function printText(text: string): void {
  process.stdout.write(`${renderText(text)}\n`);
}

/** Prints progress and notices to stderr, so that they never mix with what a script reads. */
export function printNotice(text: string): void {
  process.stderr.write(`${renderText(text)}\n`);
}

export function printJson(value: unknown): void {
  printJsonText(String(JSON.stringify(value)));
}

export function printJsonText(json: string): void {
  process.stdout.write(`${escapeJsonText(json)}\n`);
}

export { colours };

interface LocalTarget {
  readonly kind: "local";
  readonly stateDir: string;
  /** No flag, variable or context has named it. */
  readonly isDefault?: boolean;
}

type Target = LocalTarget | RemoteApi;

/**
 * Picks the target from the flags, then the environment, then the current context, then the
 * default local cluster.
 */
function resolveTarget(options: GlobalFlags): Result<Target, string> {
  const given = (["stateDir", "host", "context", "cluster"] as const).filter(
    (key) => options[key] !== undefined,
  );
  if (given.length > 1) {
    const names = given.map((key) => (key === "stateDir" ? "--state-dir" : `--${key}`));
    // --cluster may accompany --state-dir, because the name is checked against the directory.
    if (namesApi(options)) return fail(`${names.join(" and ")} cannot be used together`);
  }
  if (options.stateDir !== undefined) {
    return ok({ kind: "local", stateDir: resolveStateDirectory(options.stateDir) });
  }
  if (options.host !== undefined) return resolveHost(options.host, "--host");
  const context = getSelectedContextName(options);
  if (context !== undefined) return resolveContext(context);
  const host = hostVariable();
  if (options.cluster === undefined && host !== "") return resolveHost(host, "SKEIN_HOST");
  const directory = getDefaultStateDirectory(options.cluster ?? "default");
  if (!directory.ok) return directory;
  return ok({ kind: "local", stateDir: directory.value, isDefault: options.cluster === undefined });
}

function namesApi({ host, context }: GlobalFlags): boolean {
  return (host ?? context) !== undefined;
}

/** Returns undefined if there is no context, or if a flag or SKEIN_HOST overrides it. */
export function getSelectedContextName(options: GlobalFlags): string | undefined {
  const other = options.stateDir ?? options.cluster ?? options.host ?? hostVariable();
  if (options.context === undefined && other !== "") return undefined;
  const name = options.context ?? (process.env["SKEIN_CONTEXT"] || readCurrentContextName());
  return name === undefined || isDefaultContextName(name) ? undefined : name;
}

/** As in Docker, "default" selects no context, unless the user has made one with that name. */
export function isDefaultContextName(name: string): boolean {
  return name === "default" && findClientContext(name) === undefined;
}

function resolveContext(name: string): Result<Target, string> {
  const context = findClientContext(name);
  if (context !== undefined) return toRemoteApi(context);
  return fail(`context ${name} not found\nRun: skein context ls --local`);
}

/** Reads SKEIN_HOST, which `skein env` sets. In a task it holds the task's address instead. */
function hostVariable(): string {
  const { SKEIN_HOST = "", SKEIN_TASK_ID } = process.env;
  return SKEIN_TASK_ID === undefined || SKEIN_HOST.includes("://") ? SKEIN_HOST : "";
}

function resolveHost(host: string, from: string): Result<Target, string> {
  const parsed = parseApiHost(host, from);
  if (!parsed.ok) return parsed;
  if (parsed.value.kind === "tcp") return ok({ ...parsed.value, from });
  if (parsed.value.kind === "ssh") return ok({ kind: "ssh", hosts: [parsed.value], from });
  const socket = parsed.value.path;
  // `skein env` sets a local cluster's socket. Treat it as local, to use its cluster file.
  const stateDir = findStateDirectory(socket);
  const file = readClusterFile(stateDir);
  if (file.ok && toSocketPath(file.value.api) === socket) return ok({ kind: "local", stateDir });
  return ok({ kind: "socket", socket, from });
}

/** Returns the target cluster's state directory, for commands that act on this machine. */
export function resolveStateDir(
  options: GlobalFlags,
  what: string,
  serverRemedy: string = TRY_LOCALLY,
): string {
  const found = orFail(resolveTarget(options), what);
  const refuse = (reason: string): Error => new CommandError(`Cannot ${what}: ${reason}`);
  const onServer = `this machine has an installed node, not a local cluster\n${serverRemedy}`;
  const installed = findInstalledSettings();
  if (found.kind === "local") {
    const isServer = installed && !namesTarget(options) && !isClusterDirectory(found.stateDir);
    if (isServer) throw refuse(onServer);
    return found.stateDir;
  }
  if (found.kind === "socket") {
    if (found.socket === installed?.socket) throw refuse(onServer);
    const stateDir = findStateDirectory(found.socket);
    // SKEIN_HOST outlives a cluster that was deleted.
    const isDeleted = !namesApi(options) && !existsSync(stateDir);
    if (isDeleted || isClusterDirectory(stateDir)) return stateDir;
  }
  throw refuse(
    `${found.from} is ${formatRemoteApi(found)}, which is not a local cluster\n` +
      "Use --cluster or --state-dir.",
  );
}

/** A default cluster would take the commands that now go to the installed node. */
const TRY_LOCALLY =
  "To try it on a local cluster, run: " +
  'skein up --detach --cluster test && eval "$(skein env --cluster test)"';

function namesTarget(options: GlobalFlags): boolean {
  return namesApi(options) || (options.stateDir ?? options.cluster) !== undefined;
}

/** The leader lists a local node's loopback address. A joined machine is shown the one it dials. */
export function createAddressMapper(flags: GlobalFlags): (address: string) => string {
  const installed = findLocalCluster(flags) ? undefined : findInstalledSettings();
  const config = installed && readNodeConfigFile(installed.dataDir);
  return (address) => toDialledAddress(config ?? {}, address);
}

function findInstalledSettings(): InstallSettings | undefined {
  // Without a home directory there is no installation, and the search would throw.
  return findHomeDirectory(process.env["HOME"]) === undefined
    ? undefined
    : findInstallation().settings();
}

/** The flag that selects the same local cluster in a suggested command, after a space. */
export function formatClusterFlag({ stateDir, cluster }: GlobalFlags): string {
  if (stateDir !== undefined) return ` --state-dir ${shellQuote(resolveStateDirectory(stateDir))}`;
  return cluster === undefined ? "" : ` --cluster ${shellQuote(cluster)}`;
}

/** Like `resolveStateDir`, but only a flag may name a remote cluster. For `up` and `env`. */
export function resolveNewStateDir(options: GlobalFlags, what: string): string {
  const found = orFail(resolveTarget(options), what);
  if (found.kind === "local") return found.stateDir;
  const isOurs = found.kind === "socket" && isClusterDirectory(findStateDirectory(found.socket));
  if (!namesApi(options) && !isOurs) {
    return orFail(getDefaultStateDirectory("default"), what);
  }
  return resolveStateDir(options, what);
}

/** Returns the target cluster's file, or undefined if it is remote or the file is unreadable. */
export function findLocalCluster(
  options: GlobalFlags,
): { readonly stateDir: string; readonly file: ClusterFile } | undefined {
  const found = resolveTarget(options);
  if (!found.ok) return undefined;
  const { value } = found;
  if (value.kind === "tcp" || value.kind === "ssh") return undefined;
  const stateDir = value.kind === "local" ? value.stateDir : findStateDirectory(value.socket);
  const file = readClusterFile(stateDir);
  return file.ok ? { stateDir, file: file.value } : undefined;
}

export async function tryConnectApi(
  options: GlobalFlags,
  connect: ConnectOptions = {},
): Promise<Result<ApiClient, string>> {
  const api = await tryConnectAnyRelease(options, connect);
  if (!api.ok) return api;
  const release = await api.value.readServerRelease();
  if (!isBelowFloor(release)) return api;
  return fail(
    `the server runs Skein ${release}, and this command needs ${PREVIOUS_RELEASE} or later\n` +
      "For a local cluster, run skein down and then skein up.\n" +
      `For servers, use the skein command of ${release}. ${OLD_CLUSTER_STEPS}`,
  );
}

export async function tryConnectAnyRelease(
  options: GlobalFlags,
  connect: ConnectOptions = {},
): Promise<Result<ApiClient, string>> {
  const chosen = chooseApi(options);
  if (!chosen.ok) return chosen;

  const target = chosen.value;
  if (target.kind === "installed") return connectInstalled(target.settings);
  const api = await (target.kind === "local"
    ? connectLocal(target.stateDir)
    : connectRemote(target, printNotice, connect));
  if (api.ok || namesTarget(options)) return api;
  return fail([api.error, ...suggestOtherTargets(target)].join("\n"));
}

type ApiTarget = Target | { readonly kind: "installed"; readonly settings: InstallSettings };

/**
 * The first case that applies wins. None depends on whether a cluster runs, so stopping one never
 * sends its commands to another.
 */
function chooseApi(options: GlobalFlags): Result<ApiTarget, string> {
  const found = resolveTarget(options);
  if (!found.ok) return found;
  const target = found.value;

  const isNamed = target.kind !== "local" || target.isDefault !== true;
  if (isNamed) return found;

  if (hasLocalCluster(target.stateDir)) return found;

  const dockerHost = readDockerHost();
  if (dockerHost !== "") return resolveHost(dockerHost, "DOCKER_HOST");

  const settings = findInstalledSettings();
  return settings === undefined ? found : ok({ kind: "installed", settings });
}

/** True if the API is a socket on this machine, so a connection is quick and asks for nothing. */
export function isApiOnThisMachine(options: GlobalFlags): boolean {
  const chosen = chooseApi(options);
  return chosen.ok && chosen.value.kind !== "tcp" && chosen.value.kind !== "ssh";
}

/** It may be stopped, or its file may be damaged. */
function hasLocalCluster(stateDir: string): boolean {
  return existsSync(clusterFilePath(stateDir)) || isClusterDirectory(stateDir);
}

function readDockerHost(): string {
  return process.env["DOCKER_HOST"] ?? "";
}

/** Says how to reach the clusters that come later in the order than one that does not answer. */
function suggestOtherTargets(target: Target): readonly string[] {
  const installed = findInstalledSettings();
  if (target.kind === "socket" && installed && target.socket !== installed.socket)
    return [suggestInstalledNode(installed)];
  if (target.kind !== "local" || !hasLocalCluster(target.stateDir)) return [];

  const remedies = namesOtherDockerHost(target.stateDir) ? [USE_DOCKER_HOST] : [];
  return installed === undefined ? remedies : [...remedies, suggestInstalledNode(installed)];
}

const USE_DOCKER_HOST =
  'To use the cluster that DOCKER_HOST names, run: export SKEIN_HOST="$DOCKER_HOST"';

function namesOtherDockerHost(stateDir: string): boolean {
  const dockerHost = readDockerHost();
  if (dockerHost === "") return false;
  const named = resolveHost(dockerHost, "DOCKER_HOST");
  return named.ok && (named.value.kind !== "local" || named.value.stateDir !== stateDir);
}

/** A node that is restarting gets a moment to come back. */
async function connectInstalled({ socket }: InstallSettings): Promise<Result<ApiClient, string>> {
  const installation = findInstallation();
  const isUp = async () =>
    (installation.worker() !== undefined && !describeOwnNodeFailure(socket)) ||
    !(await isSocketStale(socket));
  if (await pollUntil(isUp, { timeoutMs: RESTART_WAIT_MS, intervalMs: READY_POLL_MS }))
    return ok(new ApiClient([socket]));
  const stopped = `the node on this machine is not running\n${suggestNodeStart(installation)}`;
  return fail(describeOwnNodeFailure(socket) ?? stopped);
}

async function connectLocal(stateDir: string): Promise<Result<ApiClient, string>> {
  const file = readClusterFile(stateDir);
  if (!file.ok) return fail(file.error.message);
  const { api, nodes, name } = file.value;
  // Without a manager on this machine, a worker says where to go.
  const managers = nodes.filter(isManager);
  const hasManager =
    managers.some(({ pids }) => pids.manager) ||
    listIntactManagers(stateDir, file.value).length > 0;
  const sockets = (hasManager ? [{ api }, ...managers] : nodes).map((to) => toSocketPath(to.api));

  if (await isClusterRunning(stateDir, file.value, sockets)) return ok(new ApiClient(sockets));
  return fail(`cluster ${name} is down\nRun: skein up`);
}

/** Unwraps, or ends the command with `Cannot <what>: <reason>`. */
export function orFail<T>(result: Result<T, string>, what: string): T {
  if (result.ok) return result.value;
  throw new CommandError(`Cannot ${what}: ${result.error}`);
}

export function printTable(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): void {
  for (const line of formatTable(headings, rows)) print(line);
}
