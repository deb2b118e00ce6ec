/**
 * Helps a program of a local cluster that listens on a fixed port, not on $HOST and $PORT. An own
 * network cures that, but hides the machine's 127.0.0.1 from it. So a service gets one only after
 * it has failed to bind, and loses it again if it still fails.
 */
import type { ApiServiceSpec } from "@skein/common/api/objects";
import { SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { chooseLocalNetworkMode } from "../../local/planes.ts";
import { updateSpec } from "../shared/requests.ts";
import { printNotice } from "../shared/target.ts";
import { type FailedService, isBindConflict, sharesNodeNetwork, suggestRemedy } from "./advice.ts";
import { ensureObjectAt, getContainerSpec, type SpecJson } from "./spec.ts";
import {
  ConvergeError,
  type ConvergeOptions,
  type ConvergeResult,
  waitForService,
} from "./wait.ts";

const OWN_NETWORK = { "skein.network": "own", "skein.network.automatic": "true" };

const LISTEN_REMEDY =
  "Make the program listen on $HOST and $PORT, " +
  "as in: sh -c 'exec python3 -m http.server --bind $HOST $PORT'";
const ONE_ADDRESS_HINT =
  "On this machine, tasks cannot have their own network, so a fixed port works only in Node.js.\n" +
  LISTEN_REMEDY;

/** Like `waitForService`. `isFresh`: it served nothing before, so its network may change. */
export async function waitForLocalService(
  options: ConvergeOptions,
  { plane = "loopback", nodes }: ClusterFile,
  isFresh: boolean,
): Promise<ConvergeResult> {
  const hasOneAddress = nodes.some(({ address }) => address === SHARED_LOOPBACK);
  const isConflict = (failed: FailedService): boolean =>
    plane === "loopback" && isBindConflict(failed) && sharesNodeNetwork(failed.spec);
  // The probe starts processes, so it runs once, and only after a conflict.
  let probed: { readonly advice: string | undefined } | undefined;
  const findObstacle = (): string | undefined => {
    probed ??= { advice: hasOneAddress ? ONE_ADDRESS_HINT : checkOwnNetworks() };
    return probed.advice;
  };
  const isRepairable = (failed: FailedService): boolean =>
    isFresh && isConflict(failed) && canSwitchNetwork(failed) && findObstacle() === undefined;
  try {
    const hint = hasOneAddress && { portHint: ONE_ADDRESS_HINT };
    return await waitForService({ ...options, ...hint, isRepairable });
  } catch (error) {
    if (!(error instanceof ConvergeError) || !isConflict(error.failed)) throw error;
    const { failed, reason } = error;
    if (isRepairable(failed)) return switchNetwork(options);
    throw new ConvergeError(reason, suggestRemedy(failed, findObstacle()), failed);
  }
}

/** Returns advice if this machine cannot give a task its own network. */
function checkOwnNetworks(): string | undefined {
  const probed = chooseLocalNetworkMode("rootless", printNotice);
  if (probed.ok) return undefined;
  const [reason] = probed.error.split("\n");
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

async function switchNetwork(options: ConvergeOptions): Promise<ConvergeResult> {
  const { api, id, name } = options;
  const update = (isOwn: boolean) =>
    updateSpec({
      api,
      kind: "services",
      name: id,
      what: `change the network of ${name}`,
      edit: ({ Spec }) => setNetwork(structuredClone({ ...Spec }), isOwn),
    });
  printNotice(
    `${name} failed to listen: its port is already in use.\n` +
      "Each task now gets its own network (--own-network), and cannot reach this machine's 127.0.0.1.",
  );
  const { version } = await update(true);
  try {
    return await waitForService({ ...options, requested: { after: version } });
  } catch (error) {
    if (!(error instanceof ConvergeError) || !error.failed.cause?.hasEnded) throw error;
    await update(false);
    const { failed } = error;
    const undone = `An own network did not help, so ${name} uses this machine's again.`;
    const advice = suggestRemedy({ ...failed, cause: undefined }, `${undone}\n${LISTEN_REMEDY}`);
    throw new ConvergeError(error.reason, advice, failed);
  }
}
