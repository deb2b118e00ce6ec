/** The client that times how long a system accepts no request. */
import { Agent } from "node:http";
import { pause } from "../../test/support/wait.ts";
import { type HttpCall, sendRequest } from "./load.ts";

const ATTEMPT_MS_MAX = 2000;
const INTERVAL_MS_MIN = 10;
/** The interval grows with the wait, which bounds both the load and the relative error. */
const INTERVAL_SHARE = 0.02;
const WAIT_MS_MAX = 90_000;

/**
 * Returns the milliseconds until one of the targets accepts a request. The attempts overlap: a
 * member may hold one that it sent to a dead leader, and waiting for it would measure a timeout.
 */
export async function timeFirstSuccess(
  targets: readonly string[],
  createCall: () => HttpCall,
): Promise<number> {
  const agent = new Agent();
  const since = performance.now();
  const accepted: number[] = [];
  const attempt = async (target: string): Promise<void> => {
    const call = createCall();
    const status = await sendRequest(agent, target, call, AbortSignal.timeout(ATTEMPT_MS_MAX));
    if (status >= 200 && status < 300) accepted.push(performance.now() - since);
  };
  try {
    for (let count = 0; accepted[0] === undefined; count += 1) {
      const waitedMs = performance.now() - since;
      if (waitedMs > WAIT_MS_MAX)
        throw new Error(`${targets} accepted nothing in ${WAIT_MS_MAX} ms`);
      void attempt(targets[count % targets.length] ?? "");
      await pause(Math.max(INTERVAL_MS_MIN, waitedMs * INTERVAL_SHARE));
    }
    return accepted[0];
  } finally {
    agent.destroy();
  }
}
