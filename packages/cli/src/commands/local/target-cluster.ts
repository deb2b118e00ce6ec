/** The local cluster that a fault is injected into. */
import { hasMessageCode } from "@skein/common/model/message-codes";
import { CLUSTER_READY_TIMEOUT_MS, CLUSTER_STOP_TIMEOUT_MS } from "../../limits.ts";
import { type ClusterFile, readClusterFile } from "../../local/cluster-file.ts";
import { askLauncher, type LauncherRequest } from "../../local/control.ts";
import { CommandError, type GlobalFlags, resolveStateDir } from "../shared/target.ts";

export function loadCluster(
  flags: GlobalFlags,
  what: string,
): { readonly stateDir: string; readonly file: ClusterFile } {
  const stateDir = resolveStateDir(flags, what);
  const file = readClusterFile(stateDir);
  if (file.ok) return { stateDir, file: file.value };
  throw new CommandError(`Cannot ${what}: ${file.error.message}`);
}

export async function callLauncher(
  stateDir: string,
  request: LauncherRequest,
  what: string,
): Promise<string> {
  const startMs = request.do === "start" ? CLUSTER_READY_TIMEOUT_MS : 0;
  const response = await askLauncher(stateDir, request, startMs + CLUSTER_STOP_TIMEOUT_MS);
  if (response?.ok === true) return response.message;
  const none = "the cluster's launcher is not running\nRun: skein up --detach";
  const older = "the cluster was started by an older version\nRun: skein down && skein up";
  const reason = hasMessageCode(response ?? {}, "unknown-request") ? older : response?.message;
  throw new CommandError(`Cannot ${what}: ${reason ?? none}`);
}
