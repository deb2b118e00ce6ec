/** Admits a node's links to this manager only from the machine that holds its identity. */
import type { Clock } from "@skein/common/io/clock";
import type { LinkAcceptor, Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import { followOwnMachine } from "@skein/common/system/config/own-machine";
import { guardNetwork } from "@skein/common/trust/guarded-network";
import { MachineGuard } from "@skein/common/trust/machine-guard";
import type { ClusterView } from "../store/view.ts";

export interface GuardMachinesDeps {
  readonly stateDir: string;
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly network: Network;
  /** Reaches relayed nodes too. */
  readonly dial: Network["dial"];
  readonly view: () => ClusterView | undefined;
}

/** `accept` serves `/identity`. */
export function guardMachines(deps: GuardMachinesDeps): { network: Network; accept: LinkAcceptor } {
  const { stateDir, config, clock, network, dial, view } = deps;
  const guard = new MachineGuard({
    nodeId: config.nodeId,
    clock,
    network: { dial },
    self: followOwnMachine(stateDir, config),
    recorded: (nodeId) => {
      const description = view()?.nodes.get(nodeId)?.description;
      if (description === undefined) return undefined;
      const { hostKey, controlAddress: address, dataAddress } = description;
      return { hostKey, address, dataAddress };
    },
  });
  const guarded = config.local ? network : guardNetwork({ network, guard, clock });
  return { network: guarded, accept: guard.accept };
}
