/**
 * Helps a program of a local cluster that listens on a fixed port, not on $HOST and $PORT. An own
 * network cures that, but hides the machine's 127.0.0.1 from it. So a service gets one only after
 * it has failed to bind, or if its replicas share the port and there is nothing to hide. It loses
 * the network again if it then fails.
 */
import type { ApiServiceSpec } from "@skein/common/api/objects";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { chooseLocalNetworkMode } from "../../local/planes.ts";
import { updateSpec } from "../shared/requests.ts";
import { printNotice } from "../shared/target.ts";
import { type FailedService, isBindConflict, sharesNodeNetwork, suggestRemedy } from "./advice.ts";
import { waitAndPublish } from "./observed-port.ts";
import type { TentativePort } from "./port-search.ts";
import {
  describeExposure,
  describeSharedPort,
  findSharedPort,
  listLocalServers,
  readMachineSockets,
} from "./shared-port.ts";
import { ensureObjectAt, getContainerSpec, type SpecJson } from "./spec.ts";
import { fetchServiceListeners, hasOneAddress } from "./task-listeners.ts";
import {
  ConvergeError,
  type ConvergeOptions,
  type ConvergeResult,
  waitForService,
} from "./wait.ts";

const OWN_NETWORK = { "skein.network": "own", "skein.network.automatic": "true" };
const OWN_NETWORK_NOTICE =
  "Each task now gets its own network (--own-network), and cannot reach this machine's 127.0.0.1.";

const LISTEN_REMEDY =
  "Make the program listen on $HOST and $PORT, " +
  "as in: sh -c 'exec python3 -m http.server --bind $HOST $PORT'";
const ONE_ADDRESS_HINT =
  "On this machine, tasks cannot have their own network, so a fixed port works only in Node.js.\n" +
  LISTEN_REMEDY;

/** What `skein run` knows about its service. */
export interface LocalRun {
  /** It served nothing before, so its network may change. */
  readonly isFresh: boolean;
  readonly tentative?: TentativePort | undefined;
}

type Wait = (options: ConvergeOptions) => Promise<ConvergeResult>;

/** Like `waitForService`, with warnings about listeners on all addresses. */
export async function waitForLocalService(
  options: ConvergeOptions,
  { stateDir, file }: { readonly stateDir: string; readonly file: ClusterFile },
  run: LocalRun | undefined,
): Promise<ConvergeResult> {
  const { name } = options;
  const { isFresh = false, tentative } = run ?? {};
  const wait: Wait = tentative
    ? (given) => waitAndPublish(given, { cluster: file, tentative, isFresh })
    : waitForService;
  let result = await waitAndCureConflict(options, file, { isFresh, wait });

  const seen = await fetchServiceListeners(options, file);
  if (seen === undefined) return result;
  const shared = findSharedPort(seen.tasks);
  if (shared !== undefined) {
    const servers = listLocalServers(seen, readMachineSockets(stateDir));
    const isHarmless = isFresh && servers.length === 0 && isNetworkUndecided(seen.service.Spec);
    const obstacle = findOwnNetworkObstacle();
    if (isHarmless && obstacle === undefined) {
      const separated = await separateReplicas(options, shared);
      if (separated.isOwn) return separated.result;
      result = separated.result;
    }
    printNotice(describeSharedPort(name, shared, { servers, obstacle }));
  }

  const exposure = run && describeExposure(name, seen.tasks);
  if (exposure !== undefined) printNotice(exposure);
  return result;
}

async function waitAndCureConflict(
  options: ConvergeOptions,
  cluster: ClusterFile,
  { isFresh, wait }: { readonly isFresh: boolean; readonly wait: Wait },
): Promise<ConvergeResult> {
  const { plane = "loopback" } = cluster;
  const isConflict = (failed: FailedService): boolean =>
    plane === "loopback" && isBindConflict(failed) && sharesNodeNetwork(failed.spec);
  // The probe starts processes, so it runs once, and only after a conflict.
  let probed: { readonly advice: string | undefined } | undefined;
  const findObstacle = (): string | undefined => {
    probed ??= { advice: hasOneAddress(cluster) ? ONE_ADDRESS_HINT : checkOwnNetworks() };
    return probed.advice;
  };
  const isRepairable = (failed: FailedService): boolean =>
    isFresh && isConflict(failed) && canSwitchNetwork(failed) && findObstacle() === undefined;
  try {
    const hint = hasOneAddress(cluster) && { portHint: ONE_ADDRESS_HINT };
    return await wait({ ...options, ...hint, isRepairable });
  } catch (error) {
    if (!(error instanceof ConvergeError) || !isConflict(error.failed)) throw error;
    const { failed, reason } = error;
    if (isRepairable(failed)) return cureConflict(options, wait);
    throw new ConvergeError(reason, suggestRemedy(failed, findObstacle()), failed);
  }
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

/** After a rollback, the service's spec is not the one that failed. */
export function canSwitchNetwork({ spec, cause }: FailedService): boolean {
  return isNetworkUndecided(spec) && (cause?.update ?? "paused") === "paused";
}

/** Without a published port, the user could not reach a program in its own network. */
function isNetworkUndecided({ TaskTemplate: task, EndpointSpec }: ApiServiceSpec): boolean {
  const isChosen =
    task?.ContainerSpec?.Labels?.["skein.network"] !== undefined ||
    task?.Networks?.some(({ Target }) => Target === "host") === true;
  return !isChosen && (EndpointSpec?.Ports ?? []).length > 0;
}

/** Carries an own network that `skein run` chose over to the service's next spec. */
export function keepAutomaticNetwork(current: ApiServiceSpec, next: SpecJson): void {
  const isAutomatic =
    current.TaskTemplate?.ContainerSpec?.Labels?.["skein.network.automatic"] === "true";
  if (isAutomatic && !sharesNodeNetwork(current) && isNetworkUndecided(next))
    setNetwork(next, true);
}

function setNetwork(spec: SpecJson, isOwn: boolean): SpecJson {
  const labels = ensureObjectAt(getContainerSpec(spec), "Labels");
  if (isOwn) Object.assign(labels, OWN_NETWORK);
  else for (const key of Object.keys(OWN_NETWORK)) delete labels[key];
  return spec;
}

/** Returns the options to wait for the change. */
async function switchNetwork(options: ConvergeOptions, isOwn: boolean): Promise<ConvergeOptions> {
  const { api, id, name } = options;
  const { version } = await updateSpec({
    api,
    kind: "services",
    name: id,
    what: `change the network of ${name}`,
    edit: ({ Spec }) => setNetwork(structuredClone({ ...Spec }), isOwn),
  });
  return { ...options, requested: { after: version } };
}

async function cureConflict(options: ConvergeOptions, wait: Wait): Promise<ConvergeResult> {
  const { name } = options;
  printNotice(`${name} failed to listen: its port is already in use.\n${OWN_NETWORK_NOTICE}`);
  try {
    return await wait(await switchNetwork(options, true));
  } catch (error) {
    if (!(error instanceof ConvergeError) || !error.failed.cause?.hasEnded) throw error;
    await switchNetwork(options, false);
    const { failed } = error;
    const advice = suggestRemedy(
      { ...failed, cause: undefined },
      `${describeUndo(name)}\n${LISTEN_REMEDY}`,
    );
    throw new ConvergeError(error.reason, advice, failed);
  }
}

/** The app worked before, so a failure only undoes the change. */
async function separateReplicas(
  options: ConvergeOptions,
  port: number,
): Promise<{ readonly isOwn: boolean; readonly result: ConvergeResult }> {
  const { name } = options;
  printNotice(
    `The replicas of ${name} share port ${port} on all addresses.\n${OWN_NETWORK_NOTICE}`,
  );
  try {
    return { isOwn: true, result: await waitForService(await switchNetwork(options, true)) };
  } catch (error) {
    if (!(error instanceof ConvergeError)) throw error;
    printNotice(describeUndo(name));
    return { isOwn: false, result: await waitForService(await switchNetwork(options, false)) };
  }
}

function describeUndo(name: string): string {
  return `An own network did not help, so ${name} uses this machine's again.`;
}
