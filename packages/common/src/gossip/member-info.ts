/** Encodes and decodes a member's value in the store's members namespace. */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { decodeJson, shortText } from "../schema.ts";
import type { GossipEntry, MemberInfo } from "./protocol.ts";

const schema = v.strictTuple([shortText, v.picklist(["manager", "worker"]), shortText]);

export function encodeMemberEntry(
  nodeId: NodeId,
  { name, role, address }: MemberInfo,
): GossipEntry {
  return { key: nodeId, value: JSON.stringify([name, role, address]) };
}

/** Returns undefined if this version cannot read the value. */
export function decodeMemberInfo(value: string): MemberInfo | undefined {
  const info = decodeJson(schema, value);
  if (info === undefined) return undefined;
  const [name, role, address] = info;
  return { name, role, address };
}
