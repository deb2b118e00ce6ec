/** Managers only know that a node is silent. The launcher knows whether an experiment caused it. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { sendLauncherRequest } from "../../local/control.ts";
import { getLauncherSocketPath } from "../../local/paths.ts";
import { resolveSocketDirectory } from "../../local/state-directory.ts";

/** If the launcher does not respond in this time, the managers' advice is kept. */
const LAUNCHER_TIMEOUT_MS = 2000;

const START_COMMAND = /^skein start ([^,;]+)/;

/** Replaces `skein start` in the remedies with the command that ends the experiment. */
export async function applyLocalRemedies(
  stateDir: string | undefined,
  problems: readonly ClusterProblem[],
): Promise<readonly ClusterProblem[]> {
  if (stateDir === undefined || problems.length === 0) return problems;
  const path = getLauncherSocketPath(resolveSocketDirectory(stateDir));
  const response = await sendLauncherRequest(path, { do: "remedies" }, LAUNCHER_TIMEOUT_MS);
  if (response?.ok !== true) return problems;
  const remedies = new Map<string, string>(JSON.parse(response.message));
  return problems.map((problem) => {
    const names = START_COMMAND.exec(problem.remedy)?.[1]?.split(" ") ?? [];
    if (!names.some((name) => remedies.has(name))) return problem;
    const commands = new Set(names.map((name) => remedies.get(name) ?? `skein start ${name}`));
    return { ...problem, remedy: [...commands].join("; ") };
  });
}
