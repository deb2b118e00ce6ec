/** Checks the deadlines of one connection. */
import type { Instant } from "@skein/common/time";
import { earliest } from "@skein/common/time";
import type { Connection } from "./connection.ts";
import { markHeard, silenceOf } from "./connection.ts";
import type { Patience } from "./patience.ts";
import type { Turn } from "./protocol.ts";
import { inSession } from "./roster.ts";

export type Swept =
  | { readonly kind: "open"; readonly checkAt: Instant | undefined }
  /** `silent` marks the node down. `stuck` only ends the session. */
  | { readonly kind: "silent" | "stuck"; readonly reason: string };

export function sweepConnection(turn: Turn, connection: Connection, patience: Patience): Swept {
  const { now } = turn;
  const keepAliveAt = keepAlive(turn, connection, patience);
  const silence = silenceOf(connection, patience);
  const overdue = silence.at <= now ? patience.overdue(now, silence, "connected") : undefined;
  if (overdue?.kind === "expired") return { kind: "silent", reason: overdue.reason };
  const giveUpAt = inSession(connection) ? connection.phase.assignments.giveUpAt() : undefined;
  if (giveUpAt !== undefined && giveUpAt <= now) {
    return { kind: "stuck", reason: "assignments were not taken: come back" };
  }
  const checkAt = earliest(overdue?.checkAt ?? silence.at, earliest(giveUpAt, keepAliveAt));
  return { kind: "open", checkAt };
}

/**
 * A joining worker may send nothing, and waits while it hears the leader. The timeout of the
 * proposal bounds that wait. Returns when the next heartbeat is due.
 */
function keepAlive(turn: Turn, connection: Connection, patience: Patience): Instant | undefined {
  if (connection.phase.kind !== "joining") return undefined;
  const at = patience.keepAliveAt(connection.heardAt);
  if (at === undefined || at > turn.now) return at;
  turn.emit({ kind: "send", connection: connection.id, message: { kind: "heartbeat" } });
  markHeard(connection, turn.now);
  return patience.keepAliveAt(turn.now);
}
