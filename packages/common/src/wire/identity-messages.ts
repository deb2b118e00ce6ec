/**
 * Messages on `/identity`, which the control port and the manager port serve. The query is the
 * question: does the node's identity run on another machine than this one? One message answers it.
 */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { type Decoded, decodeWith, id } from "../schema.ts";

const addressSchema = v.pipe(v.string(), v.regex(/^[\w.:[\]%-]{1,300}$/));

/**
 * Where an identity runs. Two machines differ in at least one field: a copy of a disk has another
 * boot ID, a container another network namespace, and a copy of the memory another address.
 */
export const nodeMachineSchema = v.object({
  /** As in the node's description. Empty if it is not known. */
  hostKey: v.pipe(v.string(), v.maxLength(300)),
  /** The node's control address, without a relay. */
  address: addressSchema,
});
export type NodeMachine = Decoded<typeof nodeMachineSchema>;

export function isSameMachine(a: NodeMachine, b: NodeMachine): boolean {
  return a.hostKey === b.hostKey && a.address === b.address;
}

export function formatMachine({ hostKey, address }: NodeMachine): string {
  return `${hostKey}@${address}`;
}

export function parseMachine(text: string | null): NodeMachine | undefined {
  const at = text?.lastIndexOf("@") ?? -1;
  if (text === null || at === -1) return undefined;
  const parts = { hostKey: text.slice(0, at), address: text.slice(at + 1) };
  const decoded = decodeWith(nodeMachineSchema, parts);
  return decoded.ok ? decoded.value : undefined;
}

export interface IdentityQuestion {
  readonly nodeId: NodeId;
  readonly machine: NodeMachine;
  /** The machine was refused earlier. It asks only to be reported, and takes nothing over. */
  readonly isRefused?: boolean;
}

export function formatIdentityQuestion({ nodeId, machine, isRefused }: IdentityQuestion): string {
  const query = new URLSearchParams({ node: nodeId, claim: formatMachine(machine) });
  if (isRefused === true) query.set("refused", "");
  return query.toString();
}

export function parseIdentityQuestion(query: URLSearchParams): IdentityQuestion | undefined {
  const node = decodeWith(id<NodeId>(), query.get("node"));
  const machine = parseMachine(query.get("claim"));
  if (!node.ok || machine === undefined) return undefined;
  return { nodeId: node.value, machine, isRefused: query.has("refused") };
}

export const identityAnswerSchema = v.object({
  /** The control address of another machine that runs the identity. Absent if none responds. */
  usedAt: v.exactOptional(addressSchema),
});
export type IdentityAnswer = Decoded<typeof identityAnswerSchema>;
