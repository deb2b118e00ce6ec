/**
 * Managers only know that a node is silent. The machine of `skein up` knows whether an experiment
 * caused it, or the loss of its address.
 */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { readNodesToStart } from "@skein/common/model/message-codes";
import { readPortMap } from "../../local/advertise.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { sendLauncherRequest } from "../../local/control.ts";
import { getLauncherSocketPath } from "../../local/paths.ts";
import { resolveSocketDirectory } from "../../local/state-directory.ts";
import type { GlobalFlags } from "../shared/target.ts";
import { explainClosedCluster } from "../swarm/join-line.ts";

/** If the launcher does not respond in this time, the managers' advice is kept. */
const LAUNCHER_TIMEOUT_MS = 2000;

export interface LocalCluster {
  readonly stateDir: string;
  readonly file: ClusterFile;
}

/** Adds a lost address, and replaces `skein start` with the command that ends an experiment. */
export async function applyLocalRemedies(
  { stateDir, file }: LocalCluster,
  flags: GlobalFlags,
  reported: readonly ClusterProblem[],
): Promise<readonly ClusterProblem[]> {
  const map = readPortMap(stateDir, file);
  const closed = map && (await explainClosedCluster({ stateDir, file }, flags));
  const [lost, remedy = ""] = closed?.split("\n") ?? [];
  const problems = lost
    ? [{ object: "this machine", problem: lost, remedy }, ...reported]
    : reported;
  if (reported.length === 0) return problems;
  const path = getLauncherSocketPath(resolveSocketDirectory(stateDir));
  const response = await sendLauncherRequest(path, { do: "remedies" }, LAUNCHER_TIMEOUT_MS);
  if (response?.ok !== true) return problems;
  const remedies = new Map<string, string>(JSON.parse(response.message));
  return problems.map((problem) => {
    const names = readNodesToStart(problem);
    if (!names.some((name) => remedies.has(name))) return problem;
    const commands = new Set(names.map((name) => remedies.get(name) ?? `skein start ${name}`));
    const nodesToStart = names.filter((name) => !remedies.has(name));
    return { ...problem, remedy: [...commands].join("; "), nodesToStart };
  });
}
