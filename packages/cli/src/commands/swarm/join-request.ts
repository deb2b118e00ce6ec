/** Asks a running node to join a cluster, and reports the result. */

import { isNonManagerStatus } from "@skein/common/api/status-response";
import { withManagerPort } from "@skein/common/host-port";
import { fail, ok, type Result } from "@skein/common/result";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import {
  checkOwnNode,
  formatMachineFindings,
  type MachineFindings,
} from "../diagnose/machine-checks.ts";
import { formatProblem } from "../service/last-output.ts";
import { callApi, callRoute } from "../shared/requests.ts";
import { type GlobalFlags, print, printJson, printNotice } from "../shared/target.ts";

export interface MembershipFlags extends GlobalFlags {
  readonly advertiseAddr?: string;
  readonly listenAddr?: string;
  readonly availability?: string;
  readonly token?: string;
  readonly apiPort?: number;
  readonly autolock?: boolean;
}

const WHAT = "join the cluster";
/** Longer than the node's own waits: for its checks, for a leader and for its vote. */
const JOIN_TIMEOUT_MS = 120_000;
/** The checks that a node can fail and still run plain programs, with what each affects. */
const OPTIONAL_FEATURES: Readonly<Record<string, string>> = {
  namespaces: "containers",
  "subordinate-ids": "containers",
  crun: "containers",
  overlay: "containers",
  nftables: "containers",
  "security-module": "containers",
  cgroups: "resource limits",
  freezer: "snapshots of volumes",
  "low-ports": "ports below 1024",
};

/** Returns "host:port". A URL of the manager is accepted too, as the download line shows one. */
export function parseManagerAddress(text: string): Result<string, string> {
  const address = text.replace(/^(?:https?|tcp):\/\/([^/]*).*$/, "$1");
  const remote = withManagerPort(address);
  if (!/[/@?#]/.test(remote) && URL.canParse(`https://${remote}`)) return ok(remote);
  return fail(`${text} is not a manager's address\nUse HOST:PORT, such as 10.0.0.1:2377.`);
}

export function toMembershipBody(flags: MembershipFlags): object {
  return {
    AdvertiseAddr: flags.advertiseAddr ?? "",
    ListenAddr: flags.listenAddr ?? "",
    Availability: flags.availability ?? "active",
    ApiPort: flags.apiPort ?? 0,
    AutoLockManagers: flags.autolock === true,
  };
}

export async function requestJoin(
  api: ApiClient,
  remote: string | readonly string[],
  flags: MembershipFlags,
): Promise<void> {
  const body = { ...toMembershipBody(flags), RemoteAddrs: [remote].flat(), JoinToken: flags.token };
  await callApi(
    api,
    { method: "POST", path: "/swarm/join", body, timeoutMs: JOIN_TIMEOUT_MS, warn: printNotice },
    WHAT,
  );
}

/** `skein` is how the user's shell finds this command. */
export async function reportJoined(
  api: ApiClient,
  flags: GlobalFlags,
  skein = "skein",
): Promise<void> {
  const info = await callRoute(api, "GET /info", WHAT);
  const nodeId = info.Swarm.NodeID;
  const role = info.Swarm.ControlAvailable ? "manager" : "worker";
  if (flags.json === true) printJson({ nodeId, role });
  else print(`This machine joined as a ${role} (node ${nodeId}).`);
  if (role === "manager") await printMachineMajority(api);
  const checked = await checkOwnNode(api);
  if (checked !== undefined) formatJoinFindings(checked, skein).forEach(printNotice);
}

/** A user who adds a manager expects the cluster to survive the loss of a machine. */
async function printMachineMajority(api: ApiClient): Promise<void> {
  const status = await tryCallRoute(api, "GET /skein/v1/status");
  if (!status.ok || isNonManagerStatus(status.value)) return;

  const found = status.value.problems.find(({ kind }) => kind === "majority-on-one-machine");
  if (found !== undefined) formatProblem(found).forEach(printNotice);
}

/** Shows in full only what may keep the node from working. */
export function formatJoinFindings(
  { findings, notes }: MachineFindings,
  skein: string,
): readonly string[] {
  const isNeeded = ({ check }: { readonly check: string }): boolean =>
    !(check in OPTIONAL_FEATURES);
  const lines = formatMachineFindings({
    findings: findings.filter(isNeeded),
    notes: notes.filter(isNeeded),
  });
  const limited = new Set(
    [...findings, ...notes].flatMap(({ check }) => OPTIONAL_FEATURES[check] ?? []),
  );
  if (limited.size === 0) return lines;
  return [
    ...lines,
    `It is ready for plain programs. These may need more setup: ${[...limited].join(", ")}.`,
    `For details, run: ${skein} doctor --machine`,
  ];
}
