/** `skein join` makes this machine a node in one step, and `skein leave` undoes that. */
import { join } from "node:path";
import { SELF_NODE_ID } from "@skein/common/api/machine-info";
import type { NodeConfig } from "@skein/common/model/node-config";
import { PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import type { Installation, InstallSettings } from "@skein/common/system/install/installation";
import { pollUntil } from "@skein/common/system/poll";
import { explainCaError } from "@skein/common/system/preflight/join-path";
import { isValidAt } from "@skein/common/trust/expiry";
import { parseJoinToken } from "@skein/common/trust/join-token";
import { ApiClient } from "../../api/client.ts";
import { CLUSTER_READY_TIMEOUT_MS } from "../../limits.ts";
import { readPortMap } from "../../local/advertise.ts";
import { leaveSwarm } from "../../server/leave.ts";
import { MACHINE_POLL_MS } from "../../server/limits.ts";
import { fetchMachineReport } from "../../server/machines.ts";
import { findInstallation } from "../../server/paths.ts";
import { endInstalledWorker, stopSupervisor } from "../../server/supervisor.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { unwrapResponse } from "../shared/requests.ts";
import {
  findLocalCluster,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
} from "../shared/target.ts";
import { parseManagerAddress, reportJoined, requestJoin } from "../swarm/join-request.ts";
import { installFiles, PREFIX_HELP, rethrowAs } from "./install.ts";
import { explainRunningNode, formatOwnCommand, startInstalledNode } from "./running-node.ts";

interface JoinFlags extends GlobalFlags {
  readonly token?: string;
  readonly advertiseAddr?: string;
  readonly prefix?: string;
}
type LeaveFlags = GlobalFlags & { readonly force?: boolean; readonly prefix?: string };

const JOIN = "join the cluster";
const LEAVE = "leave the cluster";
const GET_LINE = "To get the line, run on the cluster's machine: skein swarm join-token worker";

export function addJoinCommands(program: SkeinCommand): void {
  program
    .subcommand("join [host:port]", "Start a node on this machine and join a cluster")
    .option("--token <token>", "Join token from skein swarm join-token")
    .option("--advertise-addr <host[:port]>", "Address that other nodes use to reach this node")
    .option("--prefix <dir>", PREFIX_HELP)
    .examples("skein join --token SWMTKN-1-… 10.0.0.1:2377", "skein join")
    .run((address: string | undefined, flags: JoinFlags) =>
      joinCluster(address, flags).catch(rethrowAs(JOIN)),
    );
  program
    .subcommand("leave", "Leave the cluster and stop the node that join started")
    .option("-f, --force", "Leave even if this node is a manager")
    .option("--prefix <dir>", PREFIX_HELP)
    .examples("skein leave")
    .run((flags: LeaveFlags) => leaveCluster(flags).catch(rethrowAs(LEAVE)));
}

async function joinCluster(address: string | undefined, flags: JoinFlags): Promise<void> {
  checkNoOtherTarget(flags, "join");
  const installation = findInstallation(flags.prefix);
  const previous = installation.settings();
  const member = previous && readNodeConfigFile(previous.dataDir);
  // One command starts a node that has joined before, with or without a systemd unit.
  if (previous && member && address === undefined) {
    await startInstalledNode(installation, previous);
    await waitForLeader(new ApiClient([previous.socket]), formatOwnCommand(installation));
    return explainRunningNode(installation, previous);
  }
  if (address === undefined || flags.token === undefined) {
    throw new Error(`it needs a token and a manager's address\n${GET_LINE}`);
  }
  if (process.platform !== "linux") throw new Error("only a Linux machine can join");
  const remote = orFail(parseManagerAddress(address), JOIN);
  checkOtherMachine(remote, flags);
  const root = await fetchClusterRoot(remote, flags.token);
  const wasRunning = installation.worker() !== undefined;
  const settings =
    previous !== undefined && (member !== undefined || wasRunning)
      ? previous
      : await installFiles(installation, { ...flags, service: false });
  const needsCertificate =
    member === undefined || (await prepareReturn(installation, settings, { member, remote, root }));
  await startInstalledNode(installation, settings, wasRunning);
  const api = new ApiClient([settings.socket]);
  try {
    if (needsCertificate) await requestJoin(api, remote, flags);
  } catch (error) {
    // A manager that was admitted may still be copying the cluster's state.
    const isAdmitted = member === undefined && readNodeConfigFile(settings.dataDir) !== undefined;
    if (!wasRunning && !isAdmitted) await stopSupervisor(installation);
    throw error;
  }
  await waitForLeader(api, formatOwnCommand(installation));
  await reportJoined(api, flags, formatOwnCommand(installation));
  // A token does not show its role, so the node cannot know that this one is a manager's.
  if (member?.role === "worker") {
    printNotice("It was in the cluster already, and a token does not change its role.");
    printNotice(`To make it a manager, run on a manager: skein node promote ${member.name}`);
  }
  explainRunningNode(installation, settings);
}

function checkNoOtherTarget({ host, context, cluster }: GlobalFlags, verb: string): void {
  if ((host ?? context ?? cluster) === undefined) return;
  throw new Error(`skein ${verb} acts on this machine only\nUse skein swarm ${verb}.`);
}

/** The line is easily pasted into the terminal that printed it. */
function checkOtherMachine(remote: string, { advertiseAddr }: JoinFlags): void {
  const local = findLocalCluster({});
  if (local === undefined || advertiseAddr !== undefined) return;
  const { stateDir, file } = local;
  const own = [readPortMap(stateDir, file), ...file.nodes];
  if (!own.some((each) => remote.startsWith(`${each?.address}:`))) return;
  const workers = file.nodes.filter(({ role }) => role === "worker").length;
  throw new Error(
    "it runs on this machine, and this line is for another one\n" +
      `To add a worker here, run: skein up --detach --workers ${workers + 1}`,
  );
}

/** Finds a wrong address or token before anything is installed. Sends no secret. */
async function fetchClusterRoot(remote: string, token: string): Promise<string> {
  const parsed = parseJoinToken(token);
  if (!parsed.ok) throw new Error(`${parsed.error}\n${GET_LINE}`);
  const { fetchRootCertificate } = await import("@skein/common/system/tls/ca-client");
  const root = await fetchRootCertificate(remote, parsed.value.digest);
  if (root.ok) return root.value;
  const { code } = root.error;
  const check = code === "unreachable" ? "Check that no firewall blocks that port. " : "";
  throw new Error(await explainCaError(remote, root.error, `${check}${GET_LINE}`));
}

interface Return {
  readonly member: NodeConfig;
  readonly remote: string;
  /** The root certificate that `remote` serves. */
  readonly root: string;
}

/**
 * A node that has joined before keeps its identity, and follows a local cluster's new address.
 * Returns true if its certificate has expired.
 */
async function prepareReturn(
  installation: Installation,
  { dataDir }: InstallSettings,
  { member, remote, root }: Return,
): Promise<boolean> {
  const { readNodeIdentity } = await import("@skein/common/system/tls/identity");
  const identity = readNodeIdentity(join(dataDir, "identity"));
  if (!identity.ok) throw new Error(identity.error.reason);
  if (!identity.value.caPem.includes(root.trim())) {
    const leave = `${formatOwnCommand(installation)} leave`;
    throw new Error(`this machine is in another cluster\nRun: ${leave}`);
  }
  const isExpired = !isValidAt(identity.value, Date.now());
  const [address = ""] = remote.split(":");
  const { portMap, managers } = member;
  if (portMap === undefined || portMap.address === address || managers.includes(remote))
    return isExpired;
  const moved = { ...member, portMap: { ...portMap, address } };
  replaceFile(join(dataDir, "node.json"), `${JSON.stringify(moved, null, 2)}\n`);
  await endInstalledWorker(installation);
  return isExpired;
}

async function hasLeader(api: ApiClient): Promise<boolean> {
  const report = await fetchMachineReport(api, SELF_NODE_ID);
  return report.ok && report.value.connected;
}

async function waitForLeader(api: ApiClient, skein: string): Promise<void> {
  const options = {
    timeoutMs: CLUSTER_READY_TIMEOUT_MS,
    intervalMs: MACHINE_POLL_MS,
    skipLateAttempt: true,
  };
  if (await pollUntil(() => hasLeader(api), options)) return;
  throw new Error(
    "the node runs, but has no contact with the leader\n" +
      `Check that most managers run, with Skein ${PREVIOUS_RELEASE} or later, ` +
      "and that no firewall blocks their ports. " +
      "If they have a new address, use the line from skein swarm join-token worker. " +
      `If the node was removed from the cluster, run: ${skein} leave`,
  );
}

async function leaveCluster(flags: LeaveFlags): Promise<void> {
  checkNoOtherTarget(flags, "leave");
  const installation = findInstallation(flags.prefix);
  const settings = installation.settings();
  if (settings === undefined) throw new Error("this machine has not joined one");
  const { dataDir, socket } = settings;
  const member = readNodeConfigFile(dataDir);
  const api = new ApiClient([socket]);
  if (member !== undefined) {
    // Only the node can stop its tasks, which may have outlived it.
    await startInstalledNode(installation, settings);
    const left = await leaveSwarm(api, flags.force === true);
    if (!left.ok && left.error.code === "manager-leaves") {
      const remedy = (await hasLeader(api))
        ? `First run: skein node demote ${member.name}`
        : "It cannot be demoted without a leader. Start the others, or run: skein leave --force";
      throw new Error(
        `this machine is a manager\n${remedy}\n` +
          "With --force the others keep counting its vote, and a last manager erases the cluster.",
      );
    }
    unwrapResponse(left, LEAVE);
  }
  const running = await api.call({ method: "GET", path: "/containers/json", once: true });
  const hasContainers = running.ok && Array.isArray(running.value) && running.value.length > 0;
  if (!hasContainers) await stopSupervisor(installation);
  const stopped = installation.worker() === undefined;
  if (flags.json === true) return printJson({ left: member !== undefined, stopped });
  const keeper = hasContainers ? "for its containers" : "under the init system";
  const state = stopped ? "is stopped" : `keeps running ${keeper}`;
  print(`This machine ${member ? "left the" : "is in no"} cluster. Its node ${state}.`);
  if (member === undefined) return;
  printNotice(`Volumes remain in ${dataDir}.`);
  printNotice(`To remove the node from the list, run on a manager: skein node rm ${member.nodeId}`);
}
