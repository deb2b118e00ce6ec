/** What a machine lacks, why, and the remedy. Nodes report it, and `skein doctor` prints it. */
import * as v from "valibot";
import { type Decoded, shortText } from "../schema.ts";

/** More than there are checks. It bounds what one node adds to the store. */
export const MACHINE_FAULTS_MAX = 16;

export const machineFaultSchema = v.object({
  /** A `MachineCheck`, or one that a later release added. */
  check: shortText,
  problem: shortText,
  /** One or more sentences. A command comes last, so that it can be copied. */
  remedy: shortText,
});
export type MachineFault = Decoded<typeof machineFaultSchema>;

export const machineFaultsSchema = v.pipe(
  v.array(machineFaultSchema),
  v.maxLength(MACHINE_FAULTS_MAX),
);

export type MachineCheck =
  | "nodejs"
  | "namespaces"
  | "subordinate-ids"
  | "crun"
  | "overlay"
  | "nftables"
  | "conntrack"
  | "cgroups"
  | "low-ports"
  | "security-module"
  | "firewall"
  | "clock"
  | "ports"
  | "mtu"
  | "path"
  | "relay"
  /** A check timed out or could not run. */
  | "unchecked";

/** The `check` of a fault that says that the node has exceeded a limit. `skein status` lists it. */
export const LIMIT_CHECK = "limit";

/** The `check` of a fault that says that a container's or a network's record is unreadable. */
export const RECORDS_CHECK = "records";

/** The `check` of a fault that says that a helper process has stalled. `skein status` lists it. */
export const STALL_CHECK = "stall";

/** The `check` of a fault that says that another machine has a copy of the node's identity. */
export const IDENTITY_CHECK = "identity";

/** The `check` of a fault that says that a part of the node does not work. */
export const PART_CHECK = "part";

/** The `check` of a fault that says that tasks wait for a disk that is not mounted. */
export const DISK_CHECK = "disk";

/** The `check` of a fault that says that the node has evicted copies of anonymous volumes. */
export const EVICTION_CHECK = "eviction";

/** With a service's name, the `check` of a fault that says that most of its requests fail. */
export const REQUESTS_CHECK_PREFIX = "requests/";

/** The checks whose faults say that tasks cannot reach another node. */
export const PATH_CHECKS: readonly string[] = ["path", "mtu"];

/** The checks that a machine must pass to run any container. */
export const IMAGE_CHECKS: readonly MachineCheck[] = ["namespaces", "crun", "overlay"];

/** The fault of the first of `checks` that has one. */
export function findMachineFault(
  faults: readonly MachineFault[] | undefined,
  checks: readonly MachineCheck[],
): MachineFault | undefined {
  return checks.flatMap((check) => faults?.find((fault) => fault.check === check) ?? [])[0];
}

export function formatMachineFault({ problem, remedy }: MachineFault): string {
  return `${problem}. ${remedy}`;
}
