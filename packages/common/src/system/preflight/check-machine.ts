/** Runs the probes in groups: those for containers, and all of them for `skein doctor`. */
import type { MachineCheckReport } from "../../api/machine-info.ts";
import { findMachineFault, type MachineFault } from "../../model/machine-fault.ts";
import { explainSecurityModule, type OnUnchecked } from "../../preflight/findings.ts";
import {
  explainFirewall,
  explainTaskTraffic,
  explainUnreachable,
  type UnreachableNode,
} from "../../preflight/firewall.ts";
import { findFirewall, probeTaskTraffic } from "./firewall-probe.ts";
import {
  probeClock,
  probeConntrack,
  probeCrun,
  probeLowPorts,
  probeNamespaces,
  probeNetwork,
  probeNetworkTools,
  probeOverlay,
  probeSubordinateIds,
} from "./probes.ts";
import { readHostFacts } from "./read-host.ts";

function present(faults: readonly (MachineFault | undefined)[]): MachineFault[] {
  return faults.filter((fault) => fault !== undefined);
}

/** Takes a few milliseconds, so a node can know the result before it describes itself. */
export function runQuickProbes(): readonly MachineFault[] {
  if (process.platform !== "linux") return present([probeNamespaces()]);
  return present([probeNamespaces(), probeCrun(), probeNetworkTools()]);
}

/** Mounts a container's root and creates its network, as far as the `quick` faults allow. */
export async function runContainerProbes(
  stateDir: string,
  quick: readonly MachineFault[],
  unchecked: OnUnchecked,
): Promise<readonly MachineFault[]> {
  if (findMachineFault(quick, ["namespaces"]) !== undefined) return [];
  const hasTools = findMachineFault(quick, ["nftables"]) === undefined;
  const tried = Promise.all([
    probeOverlay(stateDir, unchecked),
    hasTools ? probeNetwork(unchecked) : undefined,
  ]);
  const ids = probeSubordinateIds();
  return present([...(await tried), ids]);
}

export interface SurroundingsOptions {
  readonly isKernelPlane: boolean;
  /** For a machine outside a cluster: the ports that other nodes would need. */
  readonly untriedPorts?: readonly number[] | undefined;
  /** For a node that a manager could not dial. */
  readonly unreachable?: UnreachableNode | undefined;
}

/** Checks what does not decide where tasks run: firewall, ports, clock and security modules. */
export async function checkSurroundings(options: SurroundingsOptions): Promise<MachineCheckReport> {
  const { isKernelPlane, untriedPorts, unreachable } = options;
  const host = readHostFacts();
  const skipped: MachineFault[] = [];
  const unchecked: OnUnchecked = (note) => skipped.push(note);
  const [firewall, dropped, lowPorts, clock] = await Promise.all([
    isKernelPlane || untriedPorts || unreachable ? findFirewall() : undefined,
    isKernelPlane && host.uid === 0 ? probeTaskTraffic(unchecked) : undefined,
    probeLowPorts(),
    probeClock(unchecked),
  ]);
  return {
    faults: present([dropped && explainTaskTraffic(host, firewall, dropped)]),
    notes: present([
      unreachable && explainUnreachable(host, firewall, unreachable, isKernelPlane),
      untriedPorts && firewall && explainFirewall(host, firewall, untriedPorts),
      isKernelPlane ? probeConntrack() : undefined,
      lowPorts,
      clock,
      explainSecurityModule(host),
      ...skipped,
    ]),
  };
}
