/**
 * How long the leader waits for a worker that restarts. The node's tasks run on meanwhile, unless
 * its machine goes off. So the leader dials the node's data port, and waits only while that
 * responds.
 *
 * Invariant D14: an absent node that can be dialled is marked down when its data port has not
 * responded for as long as a new leader waits for a node, whatever its worker announced.
 */

import { hasCapability } from "@skein/common/model/capabilities";
import { type Node } from "@skein/common/model/node";
import { parseNodeAddress } from "@skein/common/relay/node-address";
import type { CommandOf } from "../../store/command.ts";

/**
 * Returns the command that stores an announced restart for the next leader. The node stays ready,
 * with the cause `ended`. Its next session clears the cause.
 */
export function buildRestartCommand({ id, status }: Node): CommandOf<"set-node-state"> | undefined {
  const { state, session, message } = status;
  if (state !== "ready" || session === undefined) return undefined;
  return { kind: "set-node-state", nodeId: id, session, state, message, cause: "ended" };
}

export function hasAnnouncedRestart({ status }: Node): boolean {
  return status.state === "ready" && status.cause === "ended";
}

/**
 * What shows that a node's tasks still run while its worker is away.
 *
 * - answer: its data plane is a process of its own, and must accept a link.
 * - refusal: its data plane may end with the worker. A refused dial shows that the machine is on.
 * - none: the node is relayed, and only its worker can take a call. It cannot be checked.
 */
export type RestartEvidence = "answer" | "refusal" | "none";

export function getRestartEvidence(node: Node | undefined): RestartEvidence {
  const { dataAddress = "" } = node?.description ?? {};
  if (dataAddress === "" || parseNodeAddress(dataAddress).via !== undefined) return "none";
  return hasCapability(node, "live-restore") ? "answer" : "refusal";
}
