/** `skein volume ls` and `inspect`. */
import type { VolumeSetList } from "@skein/common/api/volume-set-responses";
import type { ApiClient } from "../../api/client.ts";
import { formatAge } from "../../output/age.ts";
import { compareNames } from "../../output/order.ts";
import { formatSize } from "../../output/text.ts";
import { fetchMachineReport, MACHINE_QUERIES_MAX } from "../../server/machines.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  printJson,
  printJsonText,
  printNotice,
  printTable,
} from "../shared/target.ts";
import { describeCopyState, listSlotServices } from "./volume-choice.ts";
import {
  type CopyInSet,
  describeOperations,
  describeUnusedStandbys,
  joinVolumeSets,
  listSetColumns,
} from "./volume-set-columns.ts";
import { formatCopyId } from "./volume-set-text.ts";
import { fetchVolumeSets } from "./volume-sets.ts";
import { fetchVolumeList } from "./volume-table.ts";
import {
  joinVolumeUsage,
  type ListedAnonymousCopy,
  listAnonymousCopies,
  type MeasuredCopy,
  type NodeVolumes,
} from "./volume-usage.ts";

const ANONYMOUS_NAME = /^[0-9a-f]{64}$/;

export async function listVolumes(flags: GlobalFlags & { readonly all?: boolean }): Promise<void> {
  const { copies, list, anonymous } = await measureCopies(flags, "list volumes");
  const isAll = flags.all === true;
  if (flags.json === true) return printJson(toSlotRows(copies, isAll));
  const columns = listSetColumns(copies, list.now);
  const rows = copies
    .filter(({ volume, slots }) => isAll || slots.length > 0 || !ANONYMOUS_NAME.test(volume))
    .map((copy) => [
      copy.volume,
      listUsers(copy).join(", ") || "-",
      copy.node,
      describeCopyState(copy),
      formatSize(copy.bytes),
      ...columns.map(([, cell]) => cell(copy) ?? "-"),
    ]);
  printTable(
    ["VOLUME", "USED BY", "NODE", "STATE", "SIZE", ...columns.map(([name]) => name)],
    rows,
  );
  for (const line of [...describeOperations(list), ...describeUnusedStandbys(list)])
    printNotice(line);
  for (const copy of anonymous) printNotice(describeAnonymousCopy(copy, list.now));
}

function describeAnonymousCopy(copy: ListedAnonymousCopy, now: number): string {
  const { task, volume, ranMs, retiredAt } = copy;
  return (
    `${task} ended ${formatAge(now - retiredAt)} ago, after ${formatAge(ranMs)}. ` +
    "To get its data back within a week: " +
    `skein volume promote ${volume} --copy ${formatCopyId(copy)}`
  );
}

export async function inspectVolumes(names: readonly string[], flags: GlobalFlags): Promise<void> {
  const { copies } = await measureCopies(flags, `inspect volume ${names.join(", ")}`);
  const found = names.flatMap((name) => {
    const own = copies.filter(({ volume }) => volume === name);
    if (own.length > 0) return own;
    const reason = "there is no such volume\nRun: skein volume ls";
    throw new CommandError(`Cannot inspect volume ${name}: ${reason}`);
  });
  printJsonText(JSON.stringify(found, null, 2));
}

/** Scripts look up a replica's node in these rows, so other copies are listed only on request. */
function toSlotRows(copies: readonly CopyInSet[], isAll: boolean): readonly object[] {
  return copies
    .flatMap(
      ({ volume, slots, node, nodeState: state, nodeId, copyState, usedBy, bytes, set, copyId }) =>
        (isAll && slots.length === 0 ? [""] : slots).map((slot) => {
          return { volume, slot, node, state, nodeId, copyState, usedBy, bytes, set, copyId };
        }),
    )
    .sort((a, b) => compareNames(a.volume, b.volume) || compareNames(a.slot, b.slot));
}

/** A service is shown by its slots, if it has any. An unused copy shows its former users. */
function listUsers({ slots, usedBy }: MeasuredCopy): readonly string[] {
  if (usedBy.length === 0) return slots;
  return usedBy.flatMap((name) => {
    const own = slots.filter((slot) => listSlotServices([slot]).includes(name));
    return own.length > 0 ? own.sort(compareNames) : name;
  });
}

async function measureCopies(
  flags: GlobalFlags,
  what: string,
): Promise<{
  readonly copies: readonly CopyInSet[];
  readonly list: VolumeSetList;
  readonly anonymous: readonly ListedAnonymousCopy[];
}> {
  const api = await connectApi(flags, what);
  const { copies } = await fetchVolumeList(api, what);
  const list = await fetchVolumeSets(api, what);
  const nodes = await measureNodes(api, what);
  const named = joinVolumeSets(joinVolumeUsage(copies, nodes), list.sets);
  const anonymous = listAnonymousCopies(nodes);
  return { copies: [...named, ...anonymous], list, anonymous };
}

export async function measureNodes(api: ApiClient, what: string): Promise<readonly NodeVolumes[]> {
  const nodes = await callRoute(api, "GET /nodes", what);
  const queue = nodes.filter(({ Status }) => Status.State !== "down").values();
  const measured: NodeVolumes[] = [];
  const silent: string[] = [];
  const work = async (): Promise<void> => {
    for (const { ID: nodeId, Description } of queue) {
      // Measuring may take long, so a request with a short timeout finds silent nodes first.
      const probe = await fetchMachineReport(api, nodeId, "anonymousCopies");
      const anonymousCopies = probe.ok ? probe.value.anonymousCopies : [];
      const report = probe.ok ? await fetchMachineReport(api, nodeId, "volumes") : probe;
      const volumes = report.ok ? report.value.volumes : undefined;
      if (volumes === undefined) silent.push(Description.Hostname);
      else measured.push({ node: Description.Hostname, nodeId, volumes, anonymousCopies });
    }
  };
  await Promise.all(Array.from({ length: MACHINE_QUERIES_MAX }, work));
  if (silent.length > 0) {
    printNotice(`No sizes or containers were reported by ${silent.sort(compareNames).join(", ")}.`);
  }
  return measured;
}
