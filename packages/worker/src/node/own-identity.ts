/**
 * A machine asks whether its node's identity runs elsewhere, before it uses the identity for
 * anything else (docs/internals/trust.md).
 */
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { type Log, silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { parseNodeHost } from "@skein/common/relay/node-address";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { followOwnMachine } from "@skein/common/system/config/own-machine";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { readNodeIdentity } from "@skein/common/system/tls/identity";
import { checkOwnIdentity } from "@skein/common/trust/identity-check";
import { isSameMachine, type NodeMachine } from "@skein/common/wire/identity-messages";
import { readMachineRecord, writeMachineRecord } from "./machine-record.ts";

/** Returns the address of another machine that runs this node. It uses a network of its own. */
export async function findOtherMachine(
  stateDir: string,
  previous: NodeMachine,
  isRefused = false,
): Promise<string | undefined> {
  const config = readNodeConfigFile(stateDir);
  const identity = readNodeIdentity(join(stateDir, "identity"));
  if (config === undefined || !identity.ok) return undefined;
  const clock = systemClock();
  const quiet = { log: silentLog, metrics: noMetrics };
  const network = createTlsNetwork({ identity: identity.value, clock, config, ...quiet });
  const self = followOwnMachine(stateDir, config);
  const machine = self();
  const question = { nodeId: config.nodeId, machine, isRefused };
  const dataAddress = `${parseNodeHost(previous.address)}:${config.dataPort}`;
  const targets = { previous: { ...previous, dataAddress }, managers: config.managers };
  const usedAt = await new Promise<string | undefined>((resolve) =>
    checkOwnIdentity({ network, clock }, question, targets, resolve),
  );
  network.close("identity check done");
  // If the address changed meanwhile, the other machine may be this one.
  const isStale = usedAt !== undefined && !isSameMachine(machine, self());
  return isStale ? findOtherMachine(stateDir, previous, isRefused) : usedAt;
}

export interface IdentityClaim {
  readonly stateDir: string;
  readonly log: Log | undefined;
  /** The node's address before it followed its machine's. It stands in for a missing record. */
  readonly formerAddress: string | undefined;
  /** The identity was created just now, so no copy of it exists. */
  readonly isNew?: boolean | undefined;
}

/**
 * Records this machine as the one that runs the identity, or returns the address of another that
 * does. Nobody is asked if the boot and the address are those of the record.
 */
export async function claimIdentity(claim: IdentityClaim): Promise<string | undefined> {
  const { stateDir, log, formerAddress, isNew } = claim;
  const config = readNodeConfigFile(stateDir);
  if (config === undefined || config.local) return undefined;
  const machine = followOwnMachine(stateDir, config)();
  const previous = readMachineRecord(stateDir) ?? {
    hostKey: "",
    address: `${formerAddress ?? config.address}:${config.controlPort}`,
  };
  if (isSameMachine(previous, machine)) return undefined;
  const usedAt = isNew === true ? undefined : await findOtherMachine(stateDir, previous);
  if (usedAt !== undefined) return usedAt;
  try {
    writeMachineRecord(stateDir, machine);
  } catch (error) {
    // On a full disk the node still runs, and asks again at its next start.
    log?.write("warn", "cannot record this machine", { error: errorMessage(error) });
  }
  return undefined;
}
