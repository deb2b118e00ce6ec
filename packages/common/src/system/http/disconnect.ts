/** Notices that a client has left. */
import { Socket } from "node:net";
import type { Duplex, Writable } from "node:stream";

/** How often a connection whose input has ended is tested. */
const PROBE_INTERVAL_MS = 1000;
/** The silence after which TCP asks whether the client is still there. */
const KEEP_ALIVE_MS = 30_000;

/** Like `once("close")`, but also for a stream that has closed already, as during an await. */
export function onceClosed(stream: Writable, listener: () => void): void {
  if (stream.destroyed) process.nextTick(listener);
  else stream.once("close", listener);
}

/**
 * A client that has vanished looks like one that has closed only its input, until a write fails.
 * An empty write finds that out. Unread input is then lost, so use this only for terminals.
 */
export function closeWhenClientLeaves(client: Duplex): void {
  if (!(client instanceof Socket)) return;
  client.setKeepAlive(true, KEEP_ALIVE_MS);

  const probe = setInterval(() => {
    const isReading = !client.readableEnded && !client.isPaused();
    if (!isReading && client.writable && client.writableLength === 0) client.write("");
  }, PROBE_INTERVAL_MS).unref();
  onceClosed(client, () => clearInterval(probe));
}
