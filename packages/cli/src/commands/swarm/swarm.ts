/** `skein swarm …`, with Docker's commands and flags. A node joins with one pasted line. */

import { type Command, Option } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { shellQuote } from "../../output/text.ts";
import { leaveSwarm } from "../../server/leave.ts";
import { forceNewRemoteCluster } from "../diagnose/force-new-cluster.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseCountFlag, parseDurationFlag } from "../shared/flag-parsers.ts";
import {
  callApi,
  callRoute,
  connectAnyNode,
  connectApi,
  unwrapResponse,
} from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
  printText,
} from "../shared/target.ts";
import { type AcmeFlags, addAcmeOptions, toAcmeLabels } from "./acme.ts";
import { ALLOW_OUTBOUND_OPTION } from "./backup.ts";
import {
  addFromBackupOptions,
  createWithBackup,
  type FromBackupFlags,
  printRestoredMigrations,
} from "./from-backup.ts";
import { addIngressOptions, type IngressFlags, toIngressLabels } from "./ingress.ts";
import { fetchJoinToken, printJoinLine } from "./join-line.ts";
import {
  type MembershipFlags,
  parseManagerAddress,
  reportJoined,
  requestJoin,
  toMembershipBody,
} from "./join-request.ts";
import { addLockCommands, printUnlockKey } from "./lock.ts";
import { connectOwnNode } from "./own-node.ts";
import { describeRestore } from "./restore-report.ts";
import { waitForRootRotation } from "./root-rotation.ts";

interface SettingFlags {
  readonly name?: string;
  readonly dispatcherHeartbeat?: number;
  readonly publishAddr?: readonly string[];
}
interface JoinFlags extends MembershipFlags, FromBackupFlags, SettingFlags {
  readonly defaultAddrPool?: string;
  readonly forceNewCluster?: boolean;
}
type TokenFlags = GlobalFlags & { readonly rotate?: boolean; readonly quiet?: boolean };
type CaFlags = TokenFlags & { readonly detach?: boolean };
type LeaveFlags = GlobalFlags & { readonly force?: boolean };
interface UpdateFlags extends GlobalFlags, AcmeFlags, IngressFlags, SettingFlags {
  readonly certExpiry?: number;
  readonly taskHistoryLimit?: number;
  readonly autolock?: string;
  readonly endRehearsal?: boolean;
  readonly allowOutbound?: boolean;
}

const NAME = ["--name <name>", "Name of the cluster in status, alerts and the dashboard"] as const;
const HEARTBEAT = [
  "--dispatcher-heartbeat <duration>",
  "Heartbeat interval. A node is down after missing three (default: 1s)",
] as const;
const PUBLISH_ADDR = [
  "--publish-addr <list>",
  "Addresses on which published ports listen: all, advertised, or IP addresses and CIDR prefixes",
] as const;
const ADVERTISE_ADDR = [
  "--advertise-addr <host[:port]>",
  "Address that other nodes use to reach this node",
] as const;
const LISTEN_ADDR = [
  "--listen-addr <host[:port]>",
  "Address to listen on, if it differs from the advertised address",
] as const;
const ROLES = ["worker", "manager"] as const;

export function addSwarmCommands(program: SkeinCommand): void {
  const swarm = program.subcommand("swarm", "Create, join and configure a cluster of servers");
  addInitAndJoin(swarm);
  swarm
    .subcommand("leave", "Leave the cluster")
    .option("-f, --force", "Leave even if this node is a manager")
    .examples("skein swarm leave")
    .run(async (flags: LeaveFlags) => {
      const api = await connectAnyNode(flags, "leave the swarm");
      unwrapResponse(await leaveSwarm(api, flags.force === true), "leave the swarm");
      print("Node left the swarm.");
    });
  addSettings(swarm);
  addLockCommands(swarm);
}

function addInitAndJoin(swarm: SkeinCommand): void {
  const availability = new Option(
    "--availability <state>",
    "Availability of the node for tasks",
  ).choices(["active", "pause", "drain"]);
  const apiPort = new Option(
    "--api-port <port>",
    "Also serve the API on this TCP port, with TLS (see skein context create)",
  ).argParser(parseCountFlag);
  const create = swarm
    .subcommand("init", "Create a cluster with this node as its first manager")
    .option(...NAME)
    .option(...ADVERTISE_ADDR)
    .option(...LISTEN_ADDR)
    .addOption(availability)
    .addOption(apiPort)
    .option("--autolock", "Require an unlock key after a manager's machine restarts")
    .addOption(
      new Option(
        "--default-addr-pool <cidr>",
        "Addresses of tasks (default: 10.64.0.0/16, unless the machine has a route there)",
      ).conflicts("fromBackup"),
    )
    .option(...HEARTBEAT, parseDurationFlag)
    .option(PUBLISH_ADDR[0], `${PUBLISH_ADDR[1]} (default: all)`, collectAddresses);
  addFromBackupOptions(create)
    .option("--force-new-cluster", "Recover from a lost quorum with this node as the only manager")
    .examples(
      "skein swarm init --advertise-addr 10.0.0.1",
      "skein swarm init --from-backup s3:https://s3.example/backups --credentials-file s3.env",
    )
    .hook("preAction", warnOfIgnoredOptions)
    .run(init);
  swarm
    .subcommand("join <host:port...>", "Join a cluster, or find its nodes at new addresses")
    .option("--token <token>", "Join token from skein swarm join-token. A member needs none")
    .option(...ADVERTISE_ADDR)
    .option(...LISTEN_ADDR)
    .addOption(availability)
    .addOption(apiPort)
    .examples(
      "skein swarm join --token SWMTKN-1-… 10.0.0.1:2377",
      "skein swarm join 10.0.7.2 10.0.7.3",
    )
    .run(joinSwarm);
  swarm
    .subcommand("join-token <role>", "Show or rotate a join token")
    .option("--rotate", "Generate a new token and invalidate the old one")
    .option("-q, --quiet", "Print only the token")
    .examples("skein swarm join-token worker")
    .run(joinToken);
}

function addSettings(swarm: SkeinCommand): void {
  addIngressOptions(addAcmeOptions(swarm.subcommand("update", "Update the cluster's settings")))
    .option(...NAME)
    .option(
      "--cert-expiry <duration>",
      "Validity period of new node certificates (default: 90 days)",
      parseDurationFlag,
    )
    .option(...HEARTBEAT, parseDurationFlag)
    .option(...PUBLISH_ADDR, collectAddresses)
    .option(
      "--task-history-limit <n>",
      "Number of stopped tasks to retain per replica",
      parseCountFlag,
    )
    .addOption(
      new Option(
        "--autolock <bool>",
        "Require an unlock key after a manager's machine restarts",
      ).choices(["true", "false"]),
    )
    .option(...ALLOW_OUTBOUND_OPTION)
    .option("--end-rehearsal", "Turn a rehearsal into an ordinary cluster")
    .examples("skein swarm update --cert-expiry 720h", "skein swarm update --publish-addr all")
    .run(update);
  swarm
    .subcommand("ca", "Show or rotate the root CA certificate")
    .option("--rotate", "Generate a new root CA and renew all node certificates")
    .option("-d, --detach", "Exit immediately instead of waiting for the rotation")
    .option("-q, --quiet", "Do not show progress")
    .examples("skein swarm ca", "skein swarm ca --rotate")
    .run(ca);
}

/** A forced cluster keeps its settings. Docker's users pass some anyway, so that is no error. */
function warnOfIgnoredOptions(command: Command): void {
  const { forceNewCluster, ...others } = command.opts();
  // The hidden options are the global ones, which do apply.
  const given = command.options.filter((each) => !each.hidden && each.attributeName() in others);
  if (forceNewCluster !== true || given.length === 0) return;
  printNotice(
    `Ignoring ${given.map(({ long }) => long).join(", ")}: --force-new-cluster keeps the ` +
      "cluster's state and settings. To change settings afterwards, see: skein swarm update --help",
  );
}

async function init(flags: JoinFlags): Promise<void> {
  if (flags.forceNewCluster === true) return forceNewRemoteCluster(undefined, flags);
  const what = "create a cluster";
  const api = await connectOwnNode(flags, what);
  const Spec = {
    Labels: toLabels(flags),
    Dispatcher: toDispatcherConfig(flags),
    PublishAddresses: flags.publishAddr,
  };
  const { nodeId, report } = await createWithBackup(api, flags, (Backup) => {
    const body = {
      ...toMembershipBody(flags),
      Spec,
      Backup,
      DefaultAddrPool: [flags.defaultAddrPool ?? []].flat(),
    };
    // A restore has no timeout, because a backup may hold gigabytes of bundles.
    const limit = Backup === undefined ? {} : { timeoutMs: 0 };
    return callApi(
      api,
      { method: "POST", path: "/swarm/init", body, warn: printNotice, ...limit },
      what,
    );
  });
  if (flags.json === true) return printJson({ nodeId, backup: report });
  if (report) printText(`${describeRestore(report, flags.rehearsal === true).join("\n")}\n`);
  if (report) await printRestoredMigrations(api, report);
  // A rebuilt cluster needs the lines for the kinds of servers that it had.
  const role = (report?.managers ?? 1) > 1 ? "manager" : "worker";
  const created = `This machine is now a manager (node ${String(nodeId)}).`;
  printText(`${created} To add a ${role}, run on its machine:\n`);
  await printJoinLine(api, role, flags);
  if (role === "manager" && report?.workers !== 0) {
    printText("To add a worker, run on its machine:\n");
    await printJoinLine(api, "worker", flags);
  }
  if (flags.autolock === true) await printUnlockKey(api);
  if (flags.fromBackup === undefined && process.getuid?.() === 0) await suggestKernelPlane(api);
}

/** The plane cannot be changed later, so root learns of the choice while the cluster is empty. */
async function suggestKernelPlane(api: ApiClient): Promise<void> {
  const info = await tryCallRoute(api, "GET /info");
  const rows = info.ok ? info.value["DriverStatus"] : undefined;
  if (!Array.isArray(rows) || !rows.some((row) => String(row) === "Plane,loopback")) return;
  printNotice(
    "The cluster uses the loopback plane. The kernel plane carries traffic between containers " +
      "several times faster, but only a new cluster can choose it. It does not encrypt, so " +
      "it needs a private network or a VPN between all machines, with UDP port 4789 open in it.",
  );
  printNotice(
    "To start over with it, run: skein swarm leave --force && skein install -- --plane kernel",
  );
}

async function joinSwarm(addresses: readonly string[], flags: JoinFlags): Promise<void> {
  const what = "join the cluster";
  const remotes = addresses.map((address) => orFail(parseManagerAddress(address), what));
  const { token = "", advertiseAddr } = flags;
  if (token === "") return sendAddressHints(remotes, flags);
  const advertise = advertiseAddr === undefined ? [] : ["--advertise-addr", advertiseAddr];
  const line = ["skein", "join", "--token", token, ...advertise, ...remotes.slice(0, 1)]
    .map(shellQuote)
    .join(" ");
  const api = await connectOwnNode(flags, what, line);
  await requestJoin(api, remotes, flags);
  await reportJoined(api, flags);
}

async function sendAddressHints(remotes: readonly string[], flags: JoinFlags): Promise<void> {
  const what = "join the cluster";
  const api = await connectAnyNode(flags, what);
  if ((await callRoute(api, "GET /info", what)).Swarm.NodeID === "") {
    const remedy = "To get one, run on a manager: skein swarm join-token worker";
    throw new CommandError(`Cannot ${what}: a new node needs --token\n${remedy}`);
  }
  await requestJoin(api, remotes, flags);
  if (flags.json === true) printJson({ addresses: remotes });
  else print(`This node looks for its cluster at ${remotes.join(", ")}.\nRun: skein status`);
}

async function joinToken(role: string, flags: TokenFlags): Promise<void> {
  const known = ROLES.find((name) => name === role);
  if (known === undefined) {
    throw new CommandError(
      `Cannot show the join token of ${role}: the role must be worker or manager`,
    );
  }
  const what = `show the ${role} join token`;
  const api = await connectApi(flags, what);
  if (flags.rotate === true) {
    const query = { [known === "worker" ? "rotateWorkerToken" : "rotateManagerToken"]: "true" };
    await writeSpec(api, { query, what: `rotate the ${role} join token` });
  }
  if (flags.quiet !== true && flags.json !== true) return printJoinLine(api, known, flags);
  const token = await fetchJoinToken(api, known);
  if (flags.json === true) printJson({ role, token });
  else print(token);
}

async function update(flags: UpdateFlags): Promise<void> {
  const what = "update the swarm";
  const api = await connectApi(flags, what);
  const { certExpiry, taskHistoryLimit } = flags;
  const ca = certExpiry === undefined ? {} : { NodeCertExpiry: certExpiry * 1_000_000 };
  const orchestration =
    taskHistoryLimit === undefined ? {} : { TaskHistoryRetentionLimit: taskHistoryLimit };
  const { autolock } = flags;
  const encryption = autolock === undefined ? {} : { AutoLockManagers: autolock === "true" };
  await writeSpec(api, {
    what,
    labels: {
      ...toLabels(flags),
      ...toAcmeLabels(flags),
      ...toIngressLabels(flags),
      ...(flags.allowOutbound === true && { "skein.rehearsal.outbound": "true" }),
      ...(flags.endRehearsal === true && { "skein.rehearsal": "false" }),
    },
    ca,
    orchestration,
    encryption,
    dispatcher: toDispatcherConfig(flags),
    publishAddresses: flags.publishAddr,
  });
  print("Swarm updated.");
  if (autolock === "true") await printUnlockKey(api);
}

async function ca(flags: CaFlags): Promise<void> {
  const what = "rotate the root CA";
  const api = await connectApi(flags, "show the root CA");
  const isQuiet = flags.quiet === true || flags.json === true;
  if (flags.rotate === true) {
    const swarm = await callRoute(api, "GET /swarm", what);
    const now = swarm.Spec.CAConfig.ForceRotate ?? 0;
    await writeSpec(api, { what, ca: { ForceRotate: now + 1 } });
    if (flags.detach !== true) await waitForRootRotation(api, isQuiet);
  }
  const swarm = await callRoute(api, "GET /swarm", "show the root CA");
  if (flags.json === true) return printJson(swarm.TLSInfo);
  printText(swarm.TLSInfo.TrustRoot?.trimEnd() ?? "");
  if (swarm.RootRotationInProgress) {
    printNotice(
      "Root CA rotation is in progress. skein swarm ca shows the new root once all nodes have renewed.",
    );
  }
}

interface SpecChange {
  readonly what: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly ca?: object;
  readonly orchestration?: object;
  readonly encryption?: object;
  readonly dispatcher?: object;
  readonly publishAddresses?: readonly string[] | undefined;
}

/** Reads the spec, applies the flags, and writes it at the version that was read. */
async function writeSpec(api: ApiClient, change: SpecChange): Promise<void> {
  const { what, query = {}, ca: caChange = {}, orchestration = {}, encryption = {} } = change;
  const swarm = await callRoute(api, "GET /swarm", what);
  const spec = swarm.Spec;
  const body = {
    ...spec,
    Labels: { ...spec.Labels, ...change.labels },
    CAConfig: { ...spec.CAConfig, ...caChange },
    Orchestration: { ...spec.Orchestration, ...orchestration },
    Dispatcher: change.dispatcher ?? {},
    EncryptionConfig: { ...spec.EncryptionConfig, ...encryption },
    PublishAddresses: change.publishAddresses,
  };
  const version = String(swarm.Version.Index);
  const path = "/swarm/update";
  await callApi(api, { method: "POST", path, query: { version, ...query }, body }, what);
}

function toLabels({ name }: SettingFlags): Readonly<Record<string, string>> {
  return name === undefined ? {} : { "skein.name": name };
}

function collectAddresses(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, ...value.split(",").map((entry) => entry.trim())];
}

function toDispatcherConfig({ dispatcherHeartbeat: ms }: SettingFlags): object {
  if (ms === 0)
    throw new CommandError("Cannot set --dispatcher-heartbeat to 0\nUse a period such as 5s.");
  return ms === undefined ? {} : { HeartbeatPeriod: ms * 1_000_000 };
}
