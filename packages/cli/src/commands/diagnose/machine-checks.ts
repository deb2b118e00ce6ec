/**
 * Checks machines for `skein doctor`, `install` and `swarm join`. A node of a cluster runs the
 * probes itself, as its own user. Otherwise this process runs them.
 */

import { type MachineCheckReport, SELF_NODE_ID } from "@skein/common/api/machine-info";
import { type ClusterProblem, isNonManagerStatus } from "@skein/common/api/status-response";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { describeWriteFault } from "@skein/common/model/write-fault";
import { explainNodeProbe, type NodeProbeResult } from "@skein/common/preflight/node-apis";
import { tryWrite } from "@skein/common/system/fs/background-writes";
import {
  checkSurroundings,
  runContainerProbes,
  runQuickProbes,
  type SurroundingsOptions,
} from "@skein/common/system/preflight/check-machine";
import { probeNodeApis } from "@skein/common/system/preflight/node-probe";
import { probeCgroups } from "@skein/common/system/preflight/probes";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { NODE_PORT_CHOICES } from "../../local/layout.ts";
import { describeClockOffset } from "../../server/machine-warnings.ts";
import { fetchMachineReport, MACHINE_QUERIES_MAX } from "../../server/machines.ts";
import { colours } from "../shared/target.ts";

type MachineProblem = ClusterProblem & Pick<MachineFault, "check">;

export interface MachineFindings {
  readonly findings: readonly MachineProblem[];
  /** Restrictions that may be intended. Also checks that have shown nothing. */
  readonly notes: readonly MachineProblem[];
}

/** Pass `probed` if the command has probed Node.js already. */
export async function checkThisMachine(
  stateDir: string,
  options: SurroundingsOptions,
  probed?: NodeProbeResult,
): Promise<MachineFindings> {
  const name = (fault: MachineFault): MachineProblem => ({ object: "this machine", ...fault });
  const error = await tryWrite(stateDir);
  if (/\b(EROFS|EIO)\b/.test(error ?? ""))
    return { findings: [name(describeWriteFault(error))], notes: [] };
  const probing = probed ?? probeNodeApis();
  const quick = runQuickProbes();
  // A local cluster runs there without containers, and nothing would remedy that.
  if (process.platform !== "linux") {
    const { faults, notes } = explainNodeProbe(await probing);
    return { findings: faults.map(name), notes: [...notes, ...quick].map(name) };
  }
  const unchecked: MachineFault[] = [];
  const [ofContainers, { faults, notes }] = await Promise.all([
    runContainerProbes(stateDir, quick, (note) => unchecked.push(note)),
    checkSurroundings(options),
  ]);
  const ofNodeJs = explainNodeProbe(await probing);
  const findings = [ofNodeJs.faults, quick, ofContainers, probeCgroups() ?? [], faults].flat();
  return {
    findings: findings.map(name),
    notes: [...ofNodeJs.notes, ...notes, ...unchecked].map(name),
  };
}

/** Checks this machine for a node that is in no cluster. `options` are those of `skein-worker`. */
export function checkFutureNode(
  stateDir: string,
  options: readonly string[],
  probed?: NodeProbeResult,
): Promise<MachineFindings> {
  const read = (name: string): string | undefined =>
    options.includes(name) ? options[options.indexOf(name) + 1] : undefined;
  const [usual] = NODE_PORT_CHOICES;
  const ports = [
    usual?.managerPort,
    read("--control-port") ?? usual?.controlPort,
    read("--data-port") ?? usual?.dataPort,
  ];
  const isKernelPlane = read("--plane") === "kernel";
  return checkThisMachine(stateDir, { isKernelPlane, untriedPorts: ports.map(Number) }, probed);
}

const STATUS_TIMEOUT_MS = 2000;

export interface CheckedNode extends MachineCheckReport {
  readonly name: string;
}

/** Checks the node behind `api`. Undefined if it is in no cluster, or does not respond. */
export async function checkOwnNode(api: ApiClient): Promise<MachineFindings | undefined> {
  const checked = await checkNode(api, SELF_NODE_ID);
  return typeof checked === "string" ? undefined : mergeNodeChecks([checked]);
}

/** Like `checkOwnNode`, but then uses `fallback`, and reports a node that failed to answer. */
export async function checkOwnNodeOr(
  api: ApiClient,
  fallback: () => Promise<MachineFindings>,
): Promise<MachineFindings> {
  const checked = await checkNode(api, SELF_NODE_ID);
  if (typeof checked !== "string") return mergeNodeChecks([checked]);
  const own = await fallback();
  const status = await tryCallRoute(api, "GET /skein/v1/status", {
    once: true,
    timeoutMs: STATUS_TIMEOUT_MS,
  });
  if (status.ok && isNonManagerStatus(status.value) && status.value.node === null) return own;
  const problem = `its node did not run its checks: ${checked}`;
  const remedy = "Check that the node runs, and read its log.";
  const unchecked = { object: "this machine", check: "unchecked", problem, remedy };
  return { ...own, notes: [...own.notes, unchecked] };
}

export async function checkNodes(
  api: ApiClient,
  nodes: readonly { readonly id: string; readonly name: string }[],
): Promise<MachineFindings> {
  const all: CheckedNode[] = [];
  for (let at = 0; at < nodes.length; at += MACHINE_QUERIES_MAX) {
    const some = nodes.slice(at, at + MACHINE_QUERIES_MAX).map(async ({ id, name }) => {
      const checked = await checkNode(api, id);
      if (typeof checked !== "string") return { ...checked, name };
      const problem = `its machine was not checked: ${checked}`;
      const remedy = "Run there: skein doctor --machine";
      return { name, faults: [{ check: "unchecked", problem, remedy }], notes: [] };
    });
    all.push(...(await Promise.all(some)));
  }
  return mergeNodeChecks(all);
}

/** Returns the reason if the node ran no checks. */
async function checkNode(api: ApiClient, id: string): Promise<CheckedNode | string> {
  const report = await fetchMachineReport(api, id, "check");
  if (!report.ok) return report.error;
  const { name, checks, clockOffsetMs } = report.value;
  if (checks === undefined) return "invalid response";
  const problem = describeClockOffset(clockOffsetMs);
  const remedy = "Synchronize both clocks. With systemd, run: sudo timedatectl set-ntp true";
  const clock = problem === undefined ? [] : [{ check: "clock", problem, remedy }];
  return { name, faults: [...checks.faults, ...clock], notes: checks.notes };
}

/** Machines are often alike, so a fault that several share is listed once. */
export function mergeNodeChecks(nodes: readonly CheckedNode[]): MachineFindings {
  const merge = (kind: keyof MachineCheckReport): readonly MachineProblem[] => {
    const groups = new Map<string, { readonly fault: MachineFault; readonly names: string[] }>();
    for (const node of nodes) {
      for (const fault of node[kind]) {
        const key = `${fault.problem}\n${fault.remedy}`;
        const group = groups.get(key) ?? { fault, names: [] };
        groups.set(key, group);
        group.names.push(node.name);
      }
    }
    return [...groups.values()].map(({ fault, names }) => ({
      object: `${names.length > 1 ? "nodes" : "node"} ${names.join(", ")}`,
      ...fault,
    }));
  };
  return { findings: merge("faults"), notes: merge("notes") };
}

/** The notes that tell of a check that failed or did not run. */
const FAILED_CHECKS: readonly string[] = ["unchecked", "ports", "relay"];

/** The last line of a report without findings. `where` continues "No problems found". */
export function formatAllClear({ notes }: MachineFindings, where = ""): string {
  return notes.some(({ check }) => FAILED_CHECKS.includes(check))
    ? colours.yellow("Not every check passed: see the notes above.")
    : colours.green(`No problems found${where}.`);
}

export function formatMachineFindings({ findings, notes }: MachineFindings): readonly string[] {
  const format = (mark: string, { object, problem, remedy }: MachineProblem) => [
    `${mark} ${object}: ${problem}`,
    `  ${colours.dim(remedy)}`,
  ];
  return [
    ...findings.flatMap((finding) => format(colours.yellow("!"), finding)),
    ...notes.flatMap((note) => format("Note:", note)),
  ];
}
