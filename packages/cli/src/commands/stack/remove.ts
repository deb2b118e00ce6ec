/**
 * `skein stack rm`. A volume belongs to the stack whose label it got when it was created, so
 * `--volumes` also finds those of a stack that is already removed.
 */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { STACK_LABEL } from "@skein/common/model/stack";
import { pollUntil } from "@skein/common/system/poll";
import type { ApiClient } from "../../api/client.ts";
import { textAt } from "../../api/json-path.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { listMachines } from "../../server/machines.ts";
import { removeCopies } from "../resource/volume-remove.ts";
import { printRetiredCopies } from "../resource/volume-retired.ts";
import { fetchVolumeSets, requireConsent, type SetFlags } from "../resource/volume-sets.ts";
import { fetchVolumeList } from "../resource/volume-table.ts";
import {
  buildFilterQuery,
  callRoute,
  connectApi,
  getServiceName,
  listTasks,
  unwrapResponse,
} from "../shared/requests.ts";
import { CommandError, orFail, print, printJson, printNotice } from "../shared/target.ts";
import { explainKept, hasStackPrefix, listRetiredOnly } from "./kept-volumes.ts";
import { printChanges } from "./report.ts";

/** A volume whose task takes longer to stop is reported as in use. */
const TASKS_WAIT = { timeoutMs: 300_000, intervalMs: 250 } as const;

type RemoveFlags = SetFlags & { readonly volumes?: boolean };

interface StackVolumes {
  readonly copies: ListedCopy[];
  /** Those that their nodes could not be asked about. */
  readonly errors: string[];
  /** The volumes that may have retired copies, which stay. */
  readonly names: string[];
}

export async function removeStacks(names: readonly string[], flags: RemoveFlags): Promise<void> {
  const errors: string[] = [];
  for (const name of names) errors.push(...(await removeStack(name, flags)));
  if (errors.length === 0) return;
  const again = `skein stack rm --volumes ${names.join(" ")}`;
  throw new CommandError(`${errors.join("\n")}\nTo delete the rest later: ${again}`);
}

/** Returns an error for each volume that is left. */
async function removeStack(name: string, flags: RemoveFlags): Promise<readonly string[]> {
  const what = `remove stack ${name}`;
  const api = await connectApi(flags, what);
  const found = flags.volumes ? await findVolumes(api, name, what) : undefined;
  const { copies = [], errors = [], names = [] } = found ?? {};
  const lines = copies.map(({ volume, node }) => `This deletes ${volume} on ${node} for good.`);
  if (lines.length > 0) await requireConsent({ what }, lines, flags);

  const result = await tryCallRoute(api, "DELETE /skein/v1/stacks/{id}", { id: name });
  const wasRemoved = !result.ok && result.error.status === 404 && names.length > 0;
  const response = wasRemoved ? undefined : unwrapResponse(result, what);
  response?.Warnings?.forEach(printNotice);
  if (response && flags.json !== true) printChanges(response);

  const filters = [`label=${STACK_LABEL}=${name}`, ...copies.map(({ nodeId }) => `node=${nodeId}`)];
  const haveEnded = async () => (await listTasks(api, filters, what)).length === 0;
  if (copies.length > 0) await pollUntil(haveEnded, TASKS_WAIT);

  const Volumes: { readonly Name: string; readonly Node: string }[] = [];
  const targets = copies.map(({ volume, nodeId }) => ({ volume, node: nodeId }));
  const failed = await removeCopies(targets, flags, ({ volume, node }) => {
    Volumes.push({ Name: volume, Node: node });
    if (flags.json !== true) print(`- volume ${volume} on ${node}`);
  });
  await printRetiredCopies(api, what, names);
  if (flags.json === true)
    printJson({ Changes: [], ...response, ...(flags.volumes && { Volumes }) });
  return [...errors, ...failed];
}

async function findVolumes(api: ApiClient, stack: string, what: string): Promise<StackVolumes> {
  const query = buildFilterQuery([`label=${STACK_LABEL}=${stack}`], what);
  const services = await callRoute(api, "GET /services", what, { query });
  const own = services.map(getServiceName);
  // The stack may have created a volume that its file has since declared external.
  const external = services
    .flatMap(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.Mounts ?? [])
    .filter((mount) => textAt(mount, "VolumeOptions", "Labels", STACK_LABEL) !== stack)
    .map((mount) => textAt(mount, "Source"));

  const machines = orFail(await listMachines(api, "volumes"), what);
  const found: StackVolumes = { copies: [], errors: [], names: [] };
  for (const copy of (await fetchVolumeList(api, what)).copies) {
    const { volume, node, nodeId, copyState } = copy;
    const info = machines.find(({ id }) => id === nodeId)?.info;
    const onDisk = info?.ok ? info.value.volumes?.find(({ name }) => name === volume) : undefined;
    const isLost = info === undefined || copyState === "missing" || (info.ok && !onDisk);
    const hasPrefix = hasStackPrefix(stack, [volume, ...copy.slots, ...copy.services]);
    const isRelated = onDisk?.stack === stack || (onDisk?.stack !== "" && hasPrefix);
    if (isLost || !isRelated) continue;

    const reason = explainKept({ name: stack, services: own, external }, copy, onDisk);
    if (reason !== undefined) {
      printNotice(`Keeping ${volume} on ${node}: ${reason}.`);
      continue;
    }
    found.names.push(volume);
    if (copyState === "retired") continue;
    if (info.ok) found.copies.push(copy);
    else found.errors.push(`Cannot remove volume ${volume} from node ${node}: ${info.error}`);
  }
  const { sets } = await fetchVolumeSets(api, what);
  found.names.push(...listRetiredOnly({ name: stack, services: own, external }, sets));
  return found;
}
