/**
 * Keeps the manager of a removed node stopped. The worker process stays, so that no init system
 * restarts it, and its API explains the removal.
 */
import { join } from "node:path";
import {
  explainRemoval,
  isMarkedRemoved,
  markRemoved,
} from "@skein/common/system/config/removal-mark";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { killProcess } from "@skein/common/system/process/kill";
import type { Worker } from "../agent/worker.ts";
import { startPoller } from "../logs/shell/poller.ts";
import type { NodeContext } from "./context.ts";
import type { NodeRoleReconciler } from "./follow-role.ts";
import { HOST_POLL_MS } from "./host-watcher.ts";
import type { WorkerApiListener } from "./node-api.ts";

interface RemovalWatchDeps {
  readonly context: NodeContext;
  readonly worker: Worker;
  readonly manager: NodeRoleReconciler;
  readonly api: WorkerApiListener;
}

/** A graceful stop would go on serving, and hand over its leadership. The log is crash-safe. */
export function endRemovedManager({ stateDir, own, log, status }: NodeContext): void {
  if (status.isRemoved || !own.isManager()) return;
  status.isRemoved = true;
  markRemoved(stateDir, log);
  const pid = findLockHolder(join(stateDir, "manager"));
  if (pid !== undefined) killProcess(pid, "SIGKILL");
}

/** Polls for the mark, because the manager that writes it may have no channel to this process. */
export async function watchRemoval({
  context,
  worker,
  manager,
  api,
}: RemovalWatchDeps): Promise<() => void> {
  const { stateDir, config, log, status } = context;
  const check = async (): Promise<void> => {
    if (!status.isRemoved && !isMarkedRemoved(stateDir)) return;
    poller.close();
    const reason = explainRemoval(config);
    log.write("error", "manager stopped", { reason });

    endRemovedManager(context);
    worker.removed();
    await manager.stop();
    // The clients of a local cluster go on to the next manager only if this socket is closed.
    if (status.isEnding || config.local) return;

    await api.close();
    await api.serve(reason);
  };
  const poller = startPoller(() => HOST_POLL_MS, check);
  await check();
  return () => poller.close();
}
