/** Collects information from a cluster's machines. A worker's socket reaches only that machine. */

import {
  type MachineInfo,
  type MachinePart,
  machineInfoSchema,
  SELF_NODE_ID,
} from "@skein/common/api/machine-info";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { fail, ok, type Result } from "@skein/common/result";
import * as v from "valibot";
import { type ApiClient, simplifyErrorMessage } from "../api/client.ts";
import { compareNames } from "../output/order.ts";

/** A machine that takes longer to describe itself is shown as silent. */
const MACHINE_TIMEOUT_MS = 5000;
/** A machine's checks wait for a manager to dial it, which takes long if a firewall drops that. */
const MACHINE_CHECK_TIMEOUT_MS = 15_000;
/** The most machines queried at once. More would distort the readings of their clocks. */
export const MACHINE_QUERIES_MAX = 16;

export interface MachineReport extends MachineInfo {
  /** A lower bound on how far its clock is off from this machine's. Positive means ahead. */
  readonly clockOffsetMs: number;
}

export interface ListedMachine {
  readonly id: string;
  readonly name: string;
  readonly role: "worker" | "manager" | "leader";
  /** True if the leader sees the node as ready and, for a manager, also as reachable in Raft. */
  readonly isUp: boolean;
  readonly info: Result<MachineReport, string>;
}

const nodeSchema = v.object({
  ID: v.string(),
  Description: v.object({ Hostname: v.optional(v.string(), "") }),
  Status: v.object({ State: v.string() }),
  ManagerStatus: v.optional(
    v.object({ Leader: v.optional(v.boolean()), Reachability: v.string() }),
  ),
});

export async function listMachines(
  api: ApiClient,
  part?: MachinePart,
): Promise<Result<ListedMachine[], string>> {
  const response = await api.call({ method: "GET", path: "/nodes" });
  if (!response.ok) {
    if (!hasMessageCode(response.error, "not-manager"))
      return fail(simplifyErrorMessage(response.error));
    const info = await fetchMachineReport(api, SELF_NODE_ID, part);
    if (!info.ok) return info;
    const { name, connected } = info.value;
    return ok([{ id: SELF_NODE_ID, name, role: "worker", isUp: connected, info }]);
  }
  const nodes = v.parse(v.array(nodeSchema), response.value);
  const machines: ListedMachine[] = [];
  for (let at = 0; at < nodes.length; at += MACHINE_QUERIES_MAX) {
    const some = nodes.slice(at, at + MACHINE_QUERIES_MAX);
    machines.push(...(await Promise.all(some.map((node) => describe(api, node, part)))));
  }
  return ok(machines.sort((a, b) => compareNames(a.name, b.name)));
}

async function describe(
  api: ApiClient,
  { ID, Description, Status, ManagerStatus }: v.InferOutput<typeof nodeSchema>,
  part?: MachinePart,
): Promise<ListedMachine> {
  const managerRole = ManagerStatus?.Leader === true ? "leader" : "manager";
  return {
    id: ID,
    name: Description.Hostname || ID,
    role: ManagerStatus === undefined ? "worker" : managerRole,
    isUp: Status.State === "ready" && (ManagerStatus?.Reachability ?? "reachable") === "reachable",
    info: Status.State === "down" ? fail("it is down") : await fetchMachineReport(api, ID, part),
  };
}

export async function fetchMachineReport(
  api: ApiClient,
  id: string,
  part?: MachinePart | "check",
): Promise<Result<MachineReport, string>> {
  const path = `/skein/v1/machines/${id}`;
  const sent = Date.now();
  const response = await api.call({
    method: "GET",
    path,
    query: part === undefined ? {} : { [part]: "1" },
    timeoutMs: [undefined, "usage", "anonymousCopies"].includes(part)
      ? MACHINE_TIMEOUT_MS
      : MACHINE_CHECK_TIMEOUT_MS,
    once: true,
  });
  if (!response.ok) return fail(response.error.message);
  const info = v.safeParse(machineInfoSchema, response.value);
  if (!info.success) return fail("invalid response");
  // The clock was read sometime during the request, so latency does not count as an offset.
  const { wall } = info.output;
  const clockOffsetMs = wall < sent ? wall - sent : Math.max(0, wall - Date.now());
  return ok({ ...info.output, clockOffsetMs });
}
