/** Requests to the parent worker process, for `swarm leave` and `--force-new-cluster`. */

import { join } from "node:path";
import { decodeWith } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { fromLauncherSchema } from "@skein/common/wire/local-messages";
import { FORCE_NEW_CLUSTER } from "./member-log.ts";

/**
 * Longest wait for the worker process to take over the API socket, before `swarm leave` is
 * completed. The takeover is normally much faster.
 */
const LEAVE_TIMEOUT_MS = 2000;

/**
 * Asks the parent worker process to take the node out of the cluster (`swarm leave`), or to restart
 * this manager. Resolves to true once the worker has taken over the node's socket, so that the
 * client can continue, or after `LEAVE_TIMEOUT_MS`. Resolves to false if there is no parent to ask.
 */
export function requestFromWorker(kind: "leave" | "restart"): Promise<boolean> {
  // A worker that adopted this manager has no channel to it. It only restarts it after an exit.
  const isAdopted = !process.connected;
  if (process.send === undefined || (isAdopted && kind === "leave")) return Promise.resolve(false);
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      process.off("message", onMessage);
      resolve(true);
    };
    const onMessage = (raw: unknown): void => {
      const message = decodeWith(fromLauncherSchema, raw);
      if (message.ok && message.value.kind === "leaving") done();
    };
    const timer = setTimeout(done, LEAVE_TIMEOUT_MS);
    process.on("message", onMessage);
    process.send?.({ kind });
  });
}

/** Time for sending the response to `swarm init --force-new-cluster` before the process exits. */
const FORCE_NEW_CLUSTER_EXIT_DELAY_MS = 200;

/**
 * `swarm init --force-new-cluster`, for a manager that has permanently lost its majority. The
 * process exits and restarts as the only member (member-log.ts).
 *
 * Returns false, and does nothing, if no parent process would restart this manager.
 */
export async function restartAsNewCluster(stateDir: string): Promise<boolean> {
  if (!(await requestFromWorker("restart"))) return false;
  replaceFile(join(stateDir, FORCE_NEW_CLUSTER), "");
  // No clean shutdown is needed, because the log is crash-safe.
  setTimeout(() => process.exit(1), FORCE_NEW_CLUSTER_EXIT_DELAY_MS);
  return true;
}
