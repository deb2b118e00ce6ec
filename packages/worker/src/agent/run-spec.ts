/**
 * Turns an assignment into the spec that the engine runs: checks the image, expands templates,
 * builds the environment and maps the address. Every error that can be found without touching the
 * system is found here, and `service ps` shows its text.
 *
 * The environment has three layers, and later ones win: the node's defaults, such as its PATH;
 * Skein's variables; the user's variables. Only NODE_OPTIONS is merged: the preload that maps
 * `listen` to the task's address is appended to the user's value. A container gets nothing of the
 * first layer, and its image's HOST and PORT win over Skein's.
 */

import { findProjectSnapshot } from "@skein/common/bundle/project-snapshot";
import { parseBundleReference } from "@skein/common/bundle/reference";
import { parsePinnedImage } from "@skein/common/image/reference";
import { findValueError, readLabel } from "@skein/common/model/labels/read";
import { mentionsListenEnv } from "@skein/common/model/listen-env";
import type { Transport } from "@skein/common/model/routes";
import { readSecretVariables } from "@skein/common/model/secret-env";
import type { ProcessSpec } from "@skein/common/model/service";
import { getTaskPort, SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import { normalizeSignal } from "@skein/common/model/signals";
import { taskName } from "@skein/common/model/task";
import { isInternalOnly, NOT_ISOLATED_TEXT } from "@skein/common/model/task-network";
import { expandMounts, expandTemplate } from "@skein/common/model/template";
import { fail, ok, type Result } from "@skein/common/result";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { toHostVariable } from "../dataplane/task-addresses.ts";
import type { RunImageSpec, RunSpec, TaskSecretFile } from "../engine/engine.ts";
import { STOP_GRACE_DEFAULT_MS } from "../limits.ts";
import { toHostAddress } from "./address.ts";
import { expandFileTemplate, type FileTemplateContext } from "./file-template.ts";
import type { TaskFileValue } from "./file-values.ts";
import { toRunMount } from "./run-mounts.ts";
import type { TaskDefaults } from "./task-defaults.ts";
import { resolveTaskDefaults } from "./task-network.ts";
import { hasOwnNetwork, resolveTaskIdentity, type TaskUserSettings } from "./task-user.ts";

/** The task's ports that ingress may send to, sorted and without duplicates. */
export function listTargetPorts(
  assignment: Assignment,
  transport: Transport = "tcp",
): readonly number[] {
  const ports = assignment.ports.filter((port) => port.protocol === transport);
  return [...new Set(ports.map((port) => port.targetPort))].toSorted((a, b) => a - b);
}

/** On an error, the task becomes `rejected` with that error. */
export function buildRunSpec(
  assignment: Assignment,
  defaults: TaskDefaults,
  values: ReadonlyMap<string, TaskFileValue> = new Map(),
): Result<RunSpec, string> {
  const resolved = resolveTaskDefaults(assignment, defaults);
  if (isInternalOnly(assignment.networks ?? []) && !hasOwnNetwork(resolved)) {
    return fail(NOT_ISOLATED_TEXT);
  }
  const named = expandTaskMounts(assignment);
  const spec = named.ok ? buildExpanded(named.value, resolved, values) : named;
  return spec.ok && defaults.hasOneAddress ? adaptToSharedLoopback(spec.value, assignment) : spec;
}

function buildExpanded(
  assignment: Assignment,
  defaults: TaskDefaults,
  values: ReadonlyMap<string, TaskFileValue>,
): Result<RunSpec, string> {
  const { spec } = assignment;
  const { process } = spec;
  const image = buildRunImage(assignment, defaults);
  const argv = [...process.command, ...process.args];
  const error = checkImage(process.image, defaults) ?? checkCommand(argv, image);
  if (error !== undefined) return fail(error);
  const stopSignal = normalizeSignal(process.stopSignal ?? "SIGTERM");
  if (stopSignal === undefined) return fail(`Invalid signal: ${process.stopSignal}`);
  const directory = resolveWorkingDirectory(process, defaults);
  if (directory !== undefined && !directory.startsWith("/")) {
    return fail(`the working directory '${directory}' is invalid, it needs to be an absolute path`);
  }
  const overlay = assignment.address;
  const address = overlay === undefined ? ok(undefined) : toHostAddress(overlay, defaults.plane);
  if (!address.ok) return address;
  const given = image ? toContainerDefaults(defaults) : withLocalPath(defaults, process);
  const identity = resolveTaskIdentity(assignment, given);
  const env = buildEnvironment({ assignment, defaults: given, identity }, address.value);
  if (!env.ok) return env;
  const files = buildFiles({ assignment, values, env: env.value });
  if (!files.ok) return files;
  const own = image && splitContainerEnv(assignment, image, env.value);
  if (own?.ok === false) return own;
  return ok({
    taskId: assignment.taskId,
    name: taskName(assignment),
    nodeName: assignment.nodeHostname,
    argv,
    env: own?.value.env ?? env.value,
    stopSignal,
    stopGraceMs: process.stopGraceMs ?? STOP_GRACE_DEFAULT_MS,
    ...optional("directory", directory),
    ...identity,
    ...optional("hostAddress", address.value),
    ...optional("limitNanoCpus", spec.limitNanoCpus),
    ...optional("limitMemoryBytes", spec.limitMemoryBytes),
    ...optional("limitPids", spec.limitPids),
    ...optional("ulimits", process.ulimits),
    ...optional("oomScoreAdj", process.oomScoreAdj),
    ...optional("terminal", process.tty),
    // A terminal's input stays open too, even if nobody types into it.
    ...optional("keepsInput", process.tty ?? process.stdin),
    ...optional("sysctls", process.sysctls),
    ...(spec.log?.name === "none" ? { dropOutput: true as const } : {}),
    ...files.value,
    ...optional("dotenv", planDotenv(assignment, address.value)),
    ...buildFileSystemSpec(assignment, given),
    ...optional("networks", assignment.networks ?? (hasOwnNetwork(defaults) ? [] : undefined)),
    ...optional("localhost", planLocalhost(assignment, defaults)),
    ...optional("mayUseReserve", assignment.mayUseReserve),
    ...optional("image", own?.value.image),
    ...optional("bundle", findPinnedBundle(process.image)),
  });
}

function planLocalhost(assignment: Assignment, defaults: TaskDefaults): RunSpec["localhost"] {
  return defaults.forwardsLocalhost ? { ownPorts: listOwnPorts(assignment) } : undefined;
}

function findPinnedBundle(image: string): RunSpec["bundle"] {
  const bundle = parseBundleReference(image) ?? parsePinnedImage(image);
  return bundle?.digest === undefined ? undefined : { ...bundle, digest: bundle.digest };
}

/** Expands the templates in the task's mounts. */
export function expandTaskMounts(assignment: Assignment): Result<Assignment, string> {
  const { spec } = assignment;
  if (spec.process.mounts === undefined) return ok(assignment);
  const mounts = expandMounts(spec.process.mounts, assignment);
  if (!mounts.ok) return fail(`expanding mounts failed: ${mounts.error}`);
  const process = { ...spec.process, mounts: mounts.value };
  return ok({ ...assignment, spec: { ...spec, process } });
}

/** A bundle's task starts in the bundle's directory. Other tasks use the one in their spec. */
export function resolveWorkingDirectory(
  { image, directory }: ProcessSpec,
  defaults: TaskDefaults,
): string | undefined {
  if (parsePinnedImage(image) !== undefined) return directory;
  const digest = parseBundleReference(image)?.digest;
  if (digest === undefined || defaults.bundles === undefined)
    return directory ?? defaults.directory;
  return `${defaults.bundles}/${digest.replace("sha256:", "")}`;
}

function checkImage(image: string, { bundles }: TaskDefaults): string | undefined {
  if (runsOnHost(image)) return undefined;
  const bundle = parseBundleReference(image) ?? parsePinnedImage(image);
  if (bundle === undefined)
    return `image "${image}": not pinned to a digest by a manager; use "host"`;
  const isKnown = bundle.digest !== undefined && bundles !== undefined;
  return isKnown ? undefined : `image "${image}": this node cannot fetch it`;
}

/** An image may have a command of its own. */
function checkCommand(
  argv: readonly string[],
  image: RunImageSpec | undefined,
): string | undefined {
  const [program = image === undefined ? "" : "its own"] = argv;
  return program === "" ? "no command specified" : undefined;
}

/** Returns undefined if the task runs on its node's file system, without an image. */
function buildRunImage(assignment: Assignment, defaults: TaskDefaults): RunImageSpec | undefined {
  const { bundles, preload } = defaults;
  const { process } = assignment.spec;
  const { image, command, args, stopSignal } = process;
  if (bundles === undefined || parsePinnedImage(image) === undefined) return undefined;
  const own = {
    ...process.container,
    bundles,
    command,
    args,
    hasOwnSignal: stopSignal === undefined,
    ...optional("hostname", assignment.spec.hostNetwork && defaults.hostname),
  };
  const isNamed = preload && assignment.address !== undefined && !hasOwnNetwork(defaults);
  return isNamed ? { ...own, preload: preload.replace(/\/[^/]*$/, "") } : own;
}

/** On the user's own machine, the directories of the user's shell come before the agent's. */
function withLocalPath(defaults: TaskDefaults, { labels }: ProcessSpec): TaskDefaults {
  const local = labels["skein.local-path"] ?? "";
  if (defaults.isLocal !== true || local === "") return defaults;
  const folders = new Set([...local.split(":"), ...(defaults.env["PATH"]?.split(":") ?? [])]);
  return { ...defaults, env: { ...defaults.env, PATH: [...folders].join(":") } };
}

/** An image has its own users, groups, PATH and HOME. */
function toContainerDefaults({ users: _node, ...defaults }: TaskDefaults): TaskDefaults {
  return { ...defaults, env: {} };
}

/** Moves the variables that the image may override out of a container's environment. */
function splitContainerEnv(
  assignment: Assignment,
  image: RunImageSpec,
  all: RunSpec["env"],
): Result<{ readonly env: RunSpec["env"]; readonly image: RunImageSpec }, string> {
  const { labels, env: lines, hostname = "" } = assignment.spec.process;
  const invalid = findValueError(labels, "skein.listen-env");
  if (invalid !== undefined) return fail(invalid);
  const label = readLabel(labels, "skein.listen-env");
  const mode = label ?? (assignment.dockerDefaults ? "auto" : "always");
  const env = new Map(Object.entries(all));
  const defaultEnv: Record<string, string> = {};
  for (const name of ["HOSTNAME", "NODE_OPTIONS", ...(mode === "always" ? [] : LISTEN_ENV)]) {
    const value = env.get(name);
    if (value === undefined || lines.some((line) => line.startsWith(`${name}=`))) continue;
    env.delete(name);
    if (mode !== "never" || !LISTEN_ENV.includes(name)) defaultEnv[name] = value;
  }
  const expanded = expandTemplate(hostname, assignment);
  const named = expanded.ok && expanded.value !== "" ? { hostname: expanded.value } : {};
  const isAutomatic = assignment.composeDefaults === true && label === undefined;
  const mayOmit = isAutomatic && !mentionsListenEnv(assignment.spec.process);
  const defaults = mayOmit ? ({ defaultEnv, mayOmitListenEnv: true } as const) : { defaultEnv };
  return ok({ env: Object.fromEntries(env), image: { ...image, ...named, ...defaults } });
}

const LISTEN_ENV = ["HOST", "PORT"];

function buildFiles(
  context: FileTemplateContext,
): Result<Pick<RunSpec, "files" | "secretVariables">, string> {
  const { spec, serviceId } = context.assignment;
  // Only services have secrets.
  const variables = serviceId === "" ? ok([]) : readSecretVariables(spec.process);
  if (!variables.ok) return fail(variables.error.replace("\n", ". "));
  const { files } = spec.process;
  if (files === undefined) return ok({});
  // In a service without `dockerDefaults`, id 0 stands for the container's user.
  const toId = (id: string): string =>
    id === "0" && isOlderContainer(context.assignment) ? "" : id;
  const built: TaskSecretFile[] = [];
  for (const file of files) {
    const data = expandFileTemplate(file, context);
    if (!data.ok) return data;
    const { kind, target, uid, gid, mode } = file;
    built.push({ kind, target, uid: toId(uid), gid: toId(gid), mode, data: data.value });
  }
  const secretVariables = variables.value;
  return ok({ files: built, ...(secretVariables.length > 0 && { secretVariables }) });
}

function isOlderContainer({ dockerDefaults, spec }: Assignment): boolean {
  return dockerDefaults !== true && parsePinnedImage(spec.process.image) !== undefined;
}

interface EnvironmentInput {
  readonly assignment: Assignment;
  readonly defaults: TaskDefaults;
  readonly identity: TaskUserSettings;
}

function buildEnvironment(
  { assignment, defaults, identity: { user, home } }: EnvironmentInput,
  hostAddress: string | undefined,
): Result<Readonly<Record<string, string>>, string> {
  const env = new Map(Object.entries(defaults.env));
  if (user !== undefined) {
    // The agent's values would be wrong for another user. The engine fills in the right ones.
    env.delete("HOME");
    env.delete("USER");
    if (home !== undefined) env.set("HOME", home);
  }
  const { forwardsLocalhost } = defaults;
  const host = forwardsLocalhost && hostAddress ? toHostVariable(hostAddress) : hostAddress;
  for (const [name, value] of skeinVariables(assignment, host)) env.set(name, value);
  if (hasOwnNetwork(defaults) && !forwardsLocalhost) env.set("HOST", "0.0.0.0");
  // The DNS server for the task's networks. The preload uses it, and other programs may.
  if (assignment.networks !== undefined && defaults.dns !== undefined) {
    env.set("SKEIN_DNS", defaults.dns);
  }
  if (defaults.relay && !hasOwnNetwork(defaults)) env.set("SKEIN_RELAY", defaults.relay);

  const applied = applySpecVariables(env, assignment);
  if (!applied.ok) return applied;

  // The user cannot override these. The engine uses them to find processes that left their group,
  // and `skein down` to find the tasks of a node whose agent is dead.
  env.set("SKEIN_TASK_ID", assignment.taskId);
  env.set("SKEIN_NODE_ID", assignment.nodeId);
  if (hostAddress !== undefined && defaults.preload !== undefined && !hasOwnNetwork(defaults)) {
    env.set("NODE_OPTIONS", withPreload(env.get("NODE_OPTIONS"), defaults.preload));
    const pairs = listOwnPorts(assignment).map((port) => `${port}:${port}`);
    if (pairs.length > 0) env.set("SKEIN_PORT_MAP", pairs.join(","));
  }
  const bad = [...env.entries()].find(
    ([name, value]) => name === "" || `${name}${value}`.includes("\0"),
  );
  if (bad !== undefined)
    return fail(`invalid environment variable: ${JSON.stringify(`${bad[0]}=…`)}`);
  return ok(Object.fromEntries(env));
}

/** Adds the user's host name and variables to `env`. They override Skein's defaults. */
function applySpecVariables(
  env: Map<string, string>,
  assignment: Assignment,
): Result<undefined, string> {
  const hostname = expandTemplate(assignment.spec.process.hostname ?? "", assignment);
  if (!hostname.ok) return fail(`expanding hostname failed: ${hostname.error}`);
  if (hostname.value !== "") env.set("HOSTNAME", hostname.value);

  for (const line of assignment.spec.process.env) {
    // Only services have templates.
    const expanded = assignment.serviceId === "" ? ok(line) : expandTemplate(line, assignment);
    if (!expanded.ok) return fail(`expanding env failed: ${expanded.error}`);
    const equals = expanded.value.indexOf("=");
    // Docker: a name alone removes the variable.
    if (equals < 0) env.delete(expanded.value);
    else env.set(expanded.value.slice(0, equals), expanded.value.slice(equals + 1));
  }
  return ok(undefined);
}

function skeinVariables(
  assignment: Assignment,
  hostAddress: string | undefined,
): readonly (readonly [string, string])[] {
  const tcp = assignment.ports.find((candidate) => candidate.protocol === "tcp");
  const port = (tcp ?? assignment.ports[0])?.targetPort;
  const generic = Object.entries(assignment.generic ?? {}).map(
    ([kind, value]) =>
      [`DOCKER_RESOURCE_${kind.toUpperCase().replaceAll(/\W/g, "_")}`, value] as const,
  );
  return [
    ...generic,
    ["SKEIN_SERVICE_NAME", assignment.serviceName],
    ["SKEIN_TASK_SLOT", assignment.pinnedTo ?? String(assignment.slot)],
    ["SKEIN_NODE_NAME", assignment.nodeHostname],
    ...(hostAddress === undefined
      ? []
      : ([
          ["HOST", hostAddress],
          ["SKEIN_HOST", hostAddress],
        ] as const)),
    ...(port === undefined ? [] : ([["PORT", String(port)]] as const)),
  ];
}

/**
 * Lists the ports that are published under their own number. They are the task's even while it
 * does not listen. Otherwise another replica would pass its check of localhost.
 */
function listOwnPorts({ ports }: Assignment): readonly number[] {
  return ports
    .filter((port) => port.protocol === "tcp" && port.publishedPort === port.targetPort)
    .map(({ targetPort }) => targetPort);
}

/** A `.env` wins over the node's defaults, and loses to Skein's variables and the user's. */
function planDotenv(assignment: Assignment, hostAddress: string | undefined): RunSpec["dotenv"] {
  const { process } = assignment.spec;
  if (readLabel(process.labels, "skein.dotenv") !== "true" || !hasOwnFiles(process))
    return undefined;

  const own = skeinVariables(assignment, hostAddress).map(([name]) => name);
  return { fixed: [...own, ...process.env.map((line) => line.replace(/=.*/s, ""))] };
}

/** Whether a plain process runs from a bundle or a project snapshot, not the user's directory. */
function hasOwnFiles({ image, directory }: ProcessSpec): boolean {
  const snapshot = runsOnHost(image) ? findProjectSnapshot(directory) : undefined;
  return (snapshot ?? parseBundleReference(image)) !== undefined;
}

/** Node splits NODE_OPTIONS at spaces unless quoted; backslash escapes inside the quotes. */
function withPreload(existing: string | undefined, preload: string): string {
  const ours = `--require "${preload.replace(/["\\]/g, "\\$&")}"`;
  return existing === undefined || existing.trim() === "" ? ours : `${existing} ${ours}`;
}

function optional<Key extends string, Value>(
  key: Key,
  value: Value | undefined,
): { readonly [K in Key]?: Value } {
  // The key is exactly `key`: TypeScript widens a computed key to string.
  return value === undefined ? {} : ({ [key]: value } as { readonly [K in Key]: Value });
}

type FileSystemSpec = Pick<
  RunSpec,
  "mounts" | "readOnly" | "isWritable" | "hosts" | "hostGateway" | "names" | "nameServer"
>;

/** Builds the part of a run spec that sets a task's mounts, hosts entries and name servers. */
function buildFileSystemSpec(
  { spec, networks }: Assignment,
  { dns, plane, users, bundles, forwardsLocalhost }: TaskDefaults,
): FileSystemSpec {
  const { mounts, readOnly, hosts, dns: names, labels } = spec.process;
  const isWritable =
    !readOnly && readLabel(labels, "skein.writable") === "true" && hasOwnFiles(spec.process);
  // A task in its own network namespace may be unable to reach any other name server.
  const isNamed = networks !== undefined || (plane ?? "loopback") !== "loopback";
  const nameServer = isNamed ? toNameServer(dns) : undefined;
  return {
    ...(mounts && { mounts: mounts.map((mount) => toRunMount(mount, { users, bundles })) }),
    ...(readOnly === true ? { readOnly } : {}),
    ...(isWritable ? { isWritable } : {}),
    ...(hosts === undefined ? {} : { hosts }),
    ...optional("hostGateway", hosts && plane === "kernel" ? nameServer : undefined),
    ...(hosts && forwardsLocalhost && { hostGateway: "127.0.0.1" }),
    ...(names === undefined ? {} : { names }),
    ...(nameServer === undefined ? {} : { nameServer }),
  };
}

/** resolv.conf cannot name a port, so only a server on port 53 can be listed there. */
function toNameServer(dns: string | undefined): string | undefined {
  return dns?.endsWith(":53") === true ? dns.slice(0, -":53".length) : undefined;
}

/** Tells a task where to listen when all tasks share 127.0.0.1: each has one port of its own. */
function adaptToSharedLoopback(spec: RunSpec, { ports }: Assignment): Result<RunSpec, string> {
  const target = ports[0]?.targetPort;
  if (ports.some((port) => port.protocol !== "tcp" || port.targetPort !== target)) {
    return fail("this host has only one loopback address; publish only one TCP port, or use Linux");
  }
  const { SKEIN_DNS: _dns, SKEIN_HOST: _host, ...rest } = spec.env;
  const env = { ...rest, HOST: SHARED_LOOPBACK };
  if (target === undefined || spec.hostAddress === undefined) return ok({ ...spec, env });
  const port = String(getTaskPort(spec.hostAddress));
  // The preloaded script makes a Node.js program listen on `port` instead of `target`.
  const moved = { PORT: port, SKEIN_HOST: SHARED_LOOPBACK, SKEIN_PORT_MAP: `${target}:${port}` };
  return ok({ ...spec, env: { ...env, ...moved } });
}

const PREFIXES = ["docker.io/library/", "index.docker.io/library/", "docker.io/", "library/"];
const HOST_NAMES: ReadonlySet<string> = new Set(["host", "process"]);

/**
 * True for the image `host` (alias `process`), which is the node's own file system: the command
 * runs as a plain process. The CLI may have added `:latest`, `docker.io/library/` or a digest; all
 * mean the same.
 */
export function runsOnHost(reference: string): boolean {
  const digest = reference.indexOf("@");
  let name = digest < 0 ? reference : reference.slice(0, digest);
  const prefix = PREFIXES.find((candidate) => name.startsWith(candidate));
  if (prefix !== undefined) name = name.slice(prefix.length);
  if (name.endsWith(":latest")) name = name.slice(0, -":latest".length);
  return HOST_NAMES.has(name);
}
