/** Words what `skein up` could not start, with the commands that repair it. */
import type { Shortfall } from "../../local/nodes-ready.ts";
import {
  applyLocalRemedies,
  applyNodeRemedies,
  type LocalCluster,
} from "../diagnose/local-remedies.ts";
import { formatProblem } from "../service/last-output.ts";
import { formatClusterFlag, type GlobalFlags } from "../shared/target.ts";
import { fetchLocalStatus } from "./joined-nodes.ts";

/** The cluster's problems that concern its start. `skein status` has the others. */
const KINDS: readonly (string | undefined)[] = ["no-majority", "majority-on-one-machine"];

/** Returns no lines for a cluster that is whole. */
export async function describeShortfall(
  local: LocalCluster,
  flags: GlobalFlags,
  { failures, error }: Shortfall,
): Promise<readonly string[]> {
  const which = formatClusterFlag(flags);
  const failed = failures.map(({ node, reason }) => {
    const [problem = "", remedy = "Remove the cause."] = reason.split("\n");
    const again = `${remedy} Then run: skein up --detach${which}`;
    return { object: `node ${node}`, problem: `it did not start: ${problem}`, remedy: again };
  });

  const status = await fetchLocalStatus(local.file);
  const reported = (status?.problems ?? []).filter(({ kind }) => KINDS.includes(kind));
  // The message of a cluster that is ready has the lost address.
  const applyRemedies = error === undefined ? applyNodeRemedies : applyLocalRemedies;
  const problems = await applyRemedies(local, flags, reported, status);

  return [...problems, ...failed].flatMap(formatProblem);
}
