/**
 * Times a kill. A store that acknowledges a write before it saves it may need only milliseconds to
 * catch up, so the kill follows an acknowledgement at once.
 */
import { pollUntil } from "@skein/common/system/poll";
import type { Sample } from "./outcome.ts";

/** An app that is down acknowledges nothing, and the list of processes to kill must stay fresh. */
const ACKNOWLEDGEMENT_WAIT_MS = 500;

/** Only a write that begins from now on counts. An earlier one may have ended long ago, unseen. */
export async function waitForAcknowledgement(samples: readonly Sample[]): Promise<void> {
  const earlier = samples.length;
  await pollUntil(() => samples.slice(earlier).some(isAcknowledged), {
    timeoutMs: ACKNOWLEDGEMENT_WAIT_MS,
    intervalMs: 1,
  });
}

function isAcknowledged({ isWrite, endedAt, error }: Sample): boolean {
  return isWrite === true && endedAt !== undefined && error === undefined;
}
