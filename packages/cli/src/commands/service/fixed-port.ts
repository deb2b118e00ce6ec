/**
 * Advises on a program of a local cluster that listens on a fixed port in the machine's network, as
 * it does where nodes cannot forward localhost.
 */
import type { ClusterFile } from "../../local/cluster-file.ts";
import { chooseLocalNetworkMode } from "../../local/planes.ts";
import { printNotice } from "../shared/target.ts";
import { isBindConflict, sharesNodeNetwork, suggestRemedy } from "./advice.ts";
import { waitAndPublish } from "./observed-port.ts";
import type { TentativePort } from "./port-search.ts";
import { describeExposure, describeSharedPort, findSharedPort } from "./shared-port.ts";
import { fetchServiceListeners, hasOneAddress } from "./task-listeners.ts";
import {
  ConvergeError,
  type ConvergeOptions,
  type ConvergeResult,
  waitForService,
} from "./wait.ts";

const LISTEN_REMEDY =
  "Make the program listen on $HOST and $PORT, " +
  "as in: sh -c 'exec python3 -m http.server --bind $HOST $PORT'";
const ONE_ADDRESS_HINT =
  "On this machine, tasks cannot have their own network, so a fixed port works only in Node.js.\n" +
  LISTEN_REMEDY;

/** What `skein run` knows about its service. */
export interface LocalRun {
  /** It served nothing before, so its port may change. */
  readonly isFresh: boolean;
  readonly tentative?: TentativePort | undefined;
}

/** Like `waitForService`, with warnings about listeners on all addresses. */
export async function waitForLocalService(
  options: ConvergeOptions,
  cluster: ClusterFile,
  run: LocalRun | undefined,
): Promise<ConvergeResult> {
  const { name } = options;
  const { isFresh = false, tentative } = run ?? {};
  const portHint = `If it has finished starting, check its port.\n${ONE_ADDRESS_HINT}`;
  const hinted = { ...options, ...(hasOneAddress(cluster) && { portHint }) };
  const waiting = tentative
    ? waitAndPublish(hinted, { cluster, tentative, isFresh })
    : waitForService(hinted);
  const result = await waiting.catch((error: unknown) => {
    throw explainConflict(error, cluster);
  });

  const { tasks = [] } = (await fetchServiceListeners(options, cluster)) ?? {};
  const shared = findSharedPort(tasks);
  if (shared !== undefined) printNotice(describeSharedPort(name, shared, findOwnNetworkObstacle()));
  const exposure = run && describeExposure(name, tasks);
  if (exposure !== undefined) printNotice(exposure);
  return result;
}

/** Replaces the advice to use an own network where there can be none. */
function explainConflict(error: unknown, cluster: ClusterFile): unknown {
  if (!(error instanceof ConvergeError) || (cluster.plane ?? "loopback") !== "loopback")
    return error;
  const { failed, reason } = error;
  if (!isBindConflict(failed) || !sharesNodeNetwork(failed.spec)) return error;
  const advice = hasOneAddress(cluster) ? ONE_ADDRESS_HINT : checkOwnNetworks();
  return new ConvergeError(reason, suggestRemedy(failed, advice), failed);
}

/** Returns why this machine cannot give a task its own network. */
function findOwnNetworkObstacle(): string | undefined {
  const probed = chooseLocalNetworkMode("rootless", printNotice);
  return probed.ok ? undefined : probed.error.split("\n")[0];
}

/** Returns advice for a conflict that an own network cannot cure here. */
function checkOwnNetworks(): string | undefined {
  const reason = findOwnNetworkObstacle();
  if (reason === undefined) return undefined;
  return `The port is taken, and tasks cannot have their own network: ${reason}\n${LISTEN_REMEDY}`;
}
