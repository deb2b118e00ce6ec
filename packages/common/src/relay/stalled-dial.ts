/**
 * A handshake stalls if the path drops TLS, or if one end is short of CPU. A relay helps in the
 * first case, and adds to the load in the second. So it is tried only if both ends answer a probe.
 */
import type { Clock } from "../io/clock.ts";
import type { Dial, LinkReceiver, Network } from "../io/network.ts";
import { bindReceiver } from "./outgoing-call.ts";

/** A dial has stalled after this long. The relay must open within the shortest wait for TLS. */
const STALLED_MS = 1000;
/** A process that takes longer to answer a probe is slow. */
const PROBE_MS = 500;

export type StartDial = (receiver: LinkReceiver) => Dial;

/** Starts the dial only if the process at `address` answers a probe in time. */
export function dialIfResponsive(
  network: Network,
  address: string,
  start: StartDial,
  receiver: LinkReceiver,
): Dial {
  let isCancelled = false;
  let dial = network.dial(
    { address, path: "/ping", isProbe: true, handshakeTimeoutMs: PROBE_MS },
    {
      ...bindReceiver(receiver),
      closed: (end) => {
        if (end.kind === "protocol" && !isCancelled) dial = start(receiver);
        else receiver.closed(end);
      },
    },
  );
  return {
    cancel: () => {
      isCancelled = true;
      dial.cancel();
    },
  };
}

/** Behaves as the direct dial does, unless that stalls and the backup opens first. */
export function dialWithBackup(
  clock: Clock,
  startDirect: StartDial,
  startBackup: StartDial,
  receiver: LinkReceiver,
): Dial {
  let backup: Dial | undefined;
  let isReplaced = false;
  const stopBackup = (): void => {
    timer.cancel();
    backup?.cancel();
  };

  const direct = startDirect({
    ...bindReceiver(receiver),
    opened: (link) => {
      stopBackup();
      receiver.opened(link);
    },
    closed: (end) => {
      if (isReplaced) return;
      stopBackup();
      receiver.closed(end);
    },
  });
  const isConnected = (): boolean => direct.isConnected?.() === true;

  const timer = clock.after(STALLED_MS, () => {
    if (!isConnected()) return;
    backup = startBackup({
      ...bindReceiver(receiver),
      opened: (link) => {
        isReplaced = true;
        direct.cancel();
        receiver.opened(link);
      },
      closed: (end) => {
        if (isReplaced) receiver.closed(end);
      },
    });
  });

  const cancel = (): void => {
    stopBackup();
    direct.cancel();
  };
  return { cancel, isConnected };
}
