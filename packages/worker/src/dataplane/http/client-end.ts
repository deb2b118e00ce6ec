/**
 * Decides whether an HTTP/1 client that ends its half of the connection has given up its request.
 * A close looks like a half-close, so only its time tells them apart.
 */

/** A client that half-closes does so with its request. One that gives up has waited first. */
export const GIVING_UP_MS_MIN = 250;

export interface ClientEnd {
  /** A task has the request. */
  readonly hasTask: boolean;
  /** The time between the client's last byte and its end. */
  readonly quietMs: number;
  /** The client was not read for long, so its end may be much older than it looks. */
  readonly wasUnread: boolean;
}

/** If false, `skein.half-close-timeout` decides. */
export function isGivingUp({ hasTask, quietMs, wasUnread }: ClientEnd): boolean {
  return !hasTask && (wasUnread || quietMs >= GIVING_UP_MS_MIN);
}
