/**
 * The Engine API's `ForceUpdate` <-> ours. The store holds it as two safe integers.
 *
 * It is the one number that may use all 64 bits, because Ansible sends a 17-digit timestamp.
 * `JSON.parse` would round that, so it is read from the request's text as a bigint. The high bits
 * need command version 5. Workers ignore both fields.
 */
import { type ForceUpdate, toForceUpdate } from "@skein/common/api/force-update";
import type { TaskSpec } from "@skein/common/model/service";

type Stored = Pick<TaskSpec, "forceUpdate" | "forceUpdateHigh">;

const LOW_BITS = 53n;

export function readForceUpdate(sent: ForceUpdate = 0): Stored {
  if (typeof sent === "number") return { forceUpdate: sent };
  const forceUpdate = Number(BigInt.asUintN(Number(LOW_BITS), sent));
  return { forceUpdate, forceUpdateHigh: Number(sent >> LOW_BITS) };
}

export function forceUpdateToEngine({ forceUpdate, forceUpdateHigh }: Stored): ForceUpdate {
  if (forceUpdateHigh === undefined) return forceUpdate;
  return toForceUpdate((BigInt(forceUpdateHigh) << LOW_BITS) + BigInt(forceUpdate));
}

/**
 * Returns the stored value if `sent` is that value as JavaScript rounds it. A client such as
 * Portainer sends the rounded value with every edit, and that must not replace the tasks.
 * `docker service update --force` adds 1, which can give the rounded value too. That counts as a
 * change unless a browser sent it.
 */
export function undoForceUpdateRounding(sent: bigint, current: Stored, userAgent = ""): bigint {
  const stored = BigInt(forceUpdateToEngine(current));
  if (String(sent) !== String(Number(stored))) return sent;
  return sent === stored + 1n && !userAgent.startsWith("Mozilla/") ? sent : stored;
}
