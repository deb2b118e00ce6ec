/**
 * Managers only know that a node is silent. The machine of `skein up` knows whether an experiment
 * caused it, or the loss of its address or of a node's directory.
 */

import {
  type ClusterProblem,
  type ManagerStatusResponse,
  parseProblemObject,
} from "@skein/common/api/status-response";
import { readPortMap } from "../../local/advertise.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { sendLauncherRequest } from "../../local/control.ts";
import { getLauncherSocketPath } from "../../local/paths.ts";
import { resolveSocketDirectory } from "../../local/state-directory.ts";
import type { GlobalFlags } from "../shared/target.ts";
import { explainClosedCluster } from "../swarm/join-line.ts";
import { findLostNodeProblems } from "./lost-node-problems.ts";

/** If the launcher does not respond in this time, the managers' advice is kept. */
const LAUNCHER_TIMEOUT_MS = 2000;
const SEE_LOST_NODE = "see the problem of the node below";

export interface LocalCluster {
  readonly stateDir: string;
  readonly file: ClusterFile;
}

/**
 * Adds a lost address and lost nodes, and replaces `skein start` with the command that helps.
 * `status` is that of a local manager, if one responds.
 */
export async function applyLocalRemedies(
  local: LocalCluster,
  flags: GlobalFlags,
  reported: readonly ClusterProblem[],
  status: ManagerStatusResponse | undefined,
): Promise<readonly ClusterProblem[]> {
  const map = readPortMap(local.stateDir, local.file);
  const closed = map && (await explainClosedCluster(local, flags));
  const [problem, remedy = ""] = closed?.split("\n") ?? [];
  const address = problem ? [{ object: "this machine", problem, remedy }] : [];
  return [...address, ...(await applyNodeRemedies(local, flags, reported, status))];
}

/** The same, without a lost address. */
export async function applyNodeRemedies(
  local: LocalCluster,
  flags: GlobalFlags,
  reported: readonly ClusterProblem[],
  status: ManagerStatusResponse | undefined,
): Promise<readonly ClusterProblem[]> {
  const lost = findLostNodeProblems(local, flags, status);
  const isAboutLostNode = ({ object }: ClusterProblem): boolean => {
    const { type, name } = parseProblemObject(object);
    return ["node", "manager"].includes(type) && lost.some(({ subject }) => subject === name);
  };
  const others = reported.filter((each) => !isAboutLostNode(each));
  const remedies = new Map([
    ...(others.length === 0 ? [] : await fetchExperimentRemedies(local.stateDir)),
    ...lost.map(({ subject }) => [subject, SEE_LOST_NODE] as const),
  ]);

  return [...others.map((each) => replaceStarts(each, remedies)), ...lost];
}

/** Pairs the nodes of an experiment with the command that ends it. */
async function fetchExperimentRemedies(stateDir: string): Promise<readonly [string, string][]> {
  const path = getLauncherSocketPath(resolveSocketDirectory(stateDir));
  const response = await sendLauncherRequest(path, { do: "remedies" }, LAUNCHER_TIMEOUT_MS);
  return response?.ok === true ? JSON.parse(response.message) : [];
}

function replaceStarts(
  problem: ClusterProblem,
  remedies: ReadonlyMap<string, string>,
): ClusterProblem {
  const names = problem.nodesToStart ?? [];
  if (!names.some((name) => remedies.has(name))) return problem;

  const commands = new Set(names.map((name) => remedies.get(name) ?? `skein start ${name}`));
  const nodesToStart = names.filter((name) => !remedies.has(name));
  // A lost node has its own problem, and may not be the only one that is down.
  if (commands.size > 1) commands.delete(SEE_LOST_NODE);
  return { ...problem, remedy: [...commands].join("; "), nodesToStart };
}
