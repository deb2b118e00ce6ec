/**
 * Tells whether a container has ignored its stop signal. The kernel discards a signal for which a
 * process 1 has no handler, so such a container runs until it is killed.
 *
 * The check must follow the signal. Node.js has a handler, which only removes itself and raises the
 * signal again.
 */
import { constants } from "node:os";
import type { SignalName } from "@skein/common/model/signals";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { readContainerPid } from "./container.ts";

/** From the stop signal to the check. A program that exits at the signal is gone by then. */
export const STOP_SIGNAL_CHECK_MS = 500;

/** `directory` is the task's. False if in doubt. */
export function hasIgnoredSignal(directory: string, signal: SignalName): boolean {
  const pid = readContainerPid(directory);
  const number = new Map(Object.entries(constants.signals)).get(signal);
  if (pid === undefined || number === undefined) return false;

  // An init such as tini has no handler. Its status shows no blocked signal while it waits for one.
  const awaitsSignals = () => readProcOrEmpty(`/proc/${pid}/wchan`).includes("sigtimedwait");
  if (awaitsSignals()) return false;
  return discardsSignal(readProcOrEmpty(`/proc/${pid}/status`), number) && !awaitsSignals();
}

/**
 * `status` is the text of /proc/PID/status. `SigIgn` counts as handling, because a handler may set
 * it while it shuts the program down.
 */
export function discardsSignal(status: string, signal: number): boolean {
  const isLiveInit = /^NSpid:.*\s1$/m.test(status) && /^State:\s[RSD]/m.test(status);
  const lacksSignal = (field: string): boolean => {
    const mask = new RegExp(`^${field}:\\s([0-9a-f]+)$`, "m").exec(status)?.[1];
    return mask !== undefined && (BigInt(`0x${mask}`) >> BigInt(signal - 1)) % 2n === 0n;
  };
  return isLiveInit && ["SigCgt", "SigBlk", "SigIgn"].every(lacksSignal);
}
