/** Waits for many services at once. The first one that fails ends the wait for all. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiClient } from "../../api/client.ts";
import { createProgressLine } from "../../output/progress.ts";
import { type ConvergeOptions, checkStillRequested, waitForService } from "../service/wait.ts";
import { print } from "../shared/target.ts";

/**
 * The pause between polls of any two services, so a large stack polls no faster than a small one.
 */
const POLL_STAGGER_MS = 20;

export interface StackWaitOptions extends Pick<ConvergeOptions, "quiet" | "timeoutMs"> {
  /** When the command began to wait. `timeoutMs` counts from here. */
  readonly startedAt: number;
  /** The requested spec of each service, or null. Without them, the newest specs count. */
  readonly digests: Readonly<Record<string, string | null>> | undefined;
}

/** Prints results in the order of `names`, and the progress of the first that has none yet. */
export async function waitForServices(
  api: ApiClient,
  names: readonly string[],
  { quiet, timeoutMs, startedAt, digests }: StackWaitOptions,
): Promise<void> {
  const getOptions = (name: string): ConvergeOptions => {
    const digest = digests?.[name];
    const requested = digest === undefined ? undefined : { digest };
    return { api, id: name, name, quiet, requested, timeoutMs, startedAt };
  };
  const progress = createProgressLine(process.stderr, !quiet);
  const done = new AbortController();
  setMaxListeners(0, done.signal);
  const pause = (steps: number) =>
    sleep(steps * POLL_STAGGER_MS, undefined, { signal: done.signal });
  const results = new Map<number, string>();
  let printed = 0;
  const watch = async (name: string, at: number): Promise<void> => {
    await pause(at);
    const { text } = await waitForService({
      ...getOptions(name),
      // Several services may fail at once. The caller prints the output of one.
      isFollowed: true,
      progress: {
        update: (line) => {
          if (at === printed && !done.signal.aborted) progress.update(line);
        },
        done: () => progress.done(),
      },
      throttle: () => pause(names.length - results.size),
    });
    results.set(at, text);
    for (; results.has(printed) && !done.signal.aborted; printed += 1) {
      const next = names[printed] ?? "";
      if (!quiet && digests?.[next] !== null) print(`${next} ${results.get(printed)}`);
    }
  };
  await Promise.all(names.map(watch)).finally(() => done.abort());
  // A later deployment may have changed a service that was done while the others were not.
  for (const at of [...results.keys()].slice(0, -1)) {
    await checkStillRequested(getOptions(names[at] ?? ""));
  }
}
