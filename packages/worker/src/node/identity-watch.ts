/**
 * A running node's part in keeping an identity on one machine. It admits its peers' links, reports
 * copies of itself, and finds out whether it is a copy when a peer says so.
 */
import type { NodeId } from "@skein/common/ids";
import type { Timer } from "@skein/common/io/clock";
import type { LinkAcceptor, Network } from "@skein/common/io/network";
import { IDENTITY_CHECK, type MachineFault } from "@skein/common/model/machine-fault";
import { parseNodeHost } from "@skein/common/relay/node-address";
import { withOwnAddress } from "@skein/common/relay/own-address";
import { followOwnMachine } from "@skein/common/system/config/own-machine";
import { guardNetwork } from "@skein/common/trust/guarded-network";
import { MachineGuard } from "@skein/common/trust/machine-guard";
import type { NodeContext } from "./context.ts";
import { findOtherMachine } from "./own-identity.ts";
import { COPY_REPORT_MS } from "./refused-copy.ts";

/** A copy is reported until it has missed three of its reports. */
const COPY_FORGOTTEN_MS = 3 * COPY_REPORT_MS + 1000;

export interface IdentityWatchDeps
  extends Pick<NodeContext, "stateDir" | "status" | "config" | "own" | "clock" | "log"> {
  readonly network: Network;
  /** Reaches relayed nodes too. */
  readonly dial: Network["dial"];
  /** A node's control address in the members table. */
  readonly addressOf: (nodeId: NodeId) => string | undefined;
  /** The node's faults have changed. */
  readonly changed: () => void;
  /** This machine is a copy, and must stop. */
  readonly refused: (usedAt: string) => void;
}

export class IdentityWatch {
  readonly #deps: IdentityWatchDeps;
  readonly network: Network;
  readonly accept: LinkAcceptor;
  #copy: { readonly host: string; readonly timer: Timer } | undefined;
  #isChecking = false;
  #isClosed = false;

  constructor(deps: IdentityWatchDeps) {
    this.#deps = deps;
    const { config, clock, stateDir, dial } = deps;
    const guard = new MachineGuard({
      nodeId: config.nodeId,
      clock,
      network: { dial },
      self: followOwnMachine(stateDir, config),
      recorded: (nodeId) => ({ hostKey: "", address: deps.addressOf(nodeId) ?? "" }),
      claimed: ({ address }) => this.#claimed(parseNodeHost(address)),
    });
    const network = withOwnAddress(deps.network, deps.own);
    const refused = (usedAt: string): void => void this.#verify(usedAt);
    this.accept = guard.accept;
    // The nodes of a local cluster are made by one launcher, and their directories are not copied.
    this.network = config.local ? network : guardNetwork({ network, guard, clock, refused });
  }

  faults(): readonly MachineFault[] {
    if (this.#copy === undefined) return [];
    const { host } = this.#copy;
    const problem = `another machine, at ${host}, has a copy of its identity and was refused`;
    const remedy =
      "Switch the copy off, or make it a new node. For the steps, run on it: skein status";
    return [{ check: IDENTITY_CHECK, problem, remedy }];
  }

  close(): void {
    this.#isClosed = true;
    this.#copy?.timer.cancel();
  }

  /** Of several copies, the first is named for as long as it reports. */
  #claimed(host: string): void {
    const { clock, log, changed } = this.#deps;
    const known = this.#copy;
    if (known !== undefined && known.host !== host) return;
    known?.timer.cancel();
    const timer = clock.after(COPY_FORGOTTEN_MS, () => {
      this.#copy = undefined;
      changed();
    });
    this.#copy = { host, timer };
    if (known !== undefined) return;
    log.write("warn", "another machine has a copy of this node's identity", { address: host });
    changed();
  }

  /** A peer's claim is not enough: any node could make it. */
  async #verify(address: string): Promise<void> {
    if (this.#isChecking || this.#isConfirmed()) return;
    this.#isChecking = true;
    const usedAt = await findOtherMachine(this.#deps.stateDir, { hostKey: "", address }, true);
    this.#isChecking = false;
    if (usedAt !== undefined && !this.#isClosed && !this.#isConfirmed()) this.#deps.refused(usedAt);
  }

  /** A session shows that a majority accepts this machine, unless it is the only manager. */
  #isConfirmed(): boolean {
    const { own, status } = this.#deps;
    const { connected, managers } = status.session();
    return connected && (managers.length > 1 || !own.isManager());
  }
}
