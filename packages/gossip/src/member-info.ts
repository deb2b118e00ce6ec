/** Encodes and decodes a member's value in the store's members namespace. */

import type { NodeId } from "@skein/common/ids";
import { decodeJson, shortText } from "@skein/common/schema";
import * as v from "valibot";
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
