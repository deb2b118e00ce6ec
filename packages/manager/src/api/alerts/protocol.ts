/** The inputs, effects and stored state of the alert machine. */
import { count, type Decoded, text } from "@skein/common/schema";
import * as v from "valibot";

const alertSchema = v.object({
  kind: text,
  subject: text,
  severity: text,
  object: text,
  problem: text,
  remedy: text,
  /** Wall time at which the problem was first seen. For display only. */
  since: count,
});
export type Alert = Decoded<typeof alertSchema>;

/** What the next leader, or the next process, needs to continue without repeating a message. */
export const alertStateSchema = v.object({
  /** The alerts that the receiver has accepted, and that are not yet resolved. */
  firing: v.array(alertSchema),
  /** Why deliveries fail. */
  error: v.exactOptional(text),
});
export type AlertState = Decoded<typeof alertStateSchema>;

export const EMPTY_ALERT_STATE: AlertState = { firing: [] };

export interface ObservedProblem extends Omit<Alert, "since"> {
  /** Another alert covers it. It keeps its own alert firing, but does not start one. */
  readonly isMuted?: boolean;
}

export interface Observation {
  readonly wall: number;
  readonly problems: readonly ObservedProblem[];
  /** Objects of which it is not yet known whether their problems are over. */
  readonly undecided: readonly string[] | "all";
}

export interface DeliveryResult {
  /** Undefined if the receiver accepted the message. */
  readonly error: string | undefined;
  /** The pause that the receiver asked for. */
  readonly retryAfterMs?: number | undefined;
}

export type AlertInput =
  | ({ readonly kind: "observed" } & Observation)
  /** The result of the last `send`. */
  | ({ readonly kind: "sent" } & DeliveryResult)
  /** The receiver has accepted a test message. */
  | { readonly kind: "tested" };

export interface AlertMessage {
  readonly status: "firing" | "resolved" | "test";
  readonly alerts: readonly Alert[];
}

export interface AlertEffect {
  readonly kind: "send";
  readonly message: AlertMessage;
}
