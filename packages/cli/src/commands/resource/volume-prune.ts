/**
 * `skein volume prune` deletes only what it has listed. Each node decides what is unused, as for
 * Docker's prune, and checks that again when it deletes.
 */
import * as v from "valibot";
import { listMachines } from "../../server/machines.ts";
import { callApi, connectApi } from "../shared/requests.ts";
import { orFail, print, printJson, printNotice } from "../shared/target.ts";
import { printRetiredCopies } from "./volume-retired.ts";
import { requireConsent, type SetFlags } from "./volume-sets.ts";
import { prepareStandbyReport } from "./volume-standbys.ts";

const reportSchema = v.object({ VolumesDeleted: v.array(v.string()) });

export async function pruneVolumes(flags: SetFlags & { readonly all?: boolean }): Promise<void> {
  const what = "prune volumes";
  const api = await connectApi(flags, what);
  const filters = JSON.stringify({ all: [String(flags.all === true)] });
  const prune = async (id: string, query: Record<string, string>): Promise<string[]> => {
    const path = `/skein/v1/machines/${id}/prune`;
    const request = { method: "POST", path, query: { ...query, filters }, timeoutMs: 0 } as const;
    return v.parse(reportSchema, await callApi(api, request, what)).VolumesDeleted;
  };
  const unused = [];
  for (const { id, name: node, info } of orFail(await listMachines(api), what)) {
    if (!info.ok) printNotice(`Skipping ${node}: ${info.error}`);
    else for (const name of await prune(id, { "dry-run": "1" })) unused.push({ id, name, node });
  }
  const lines = unused.map(({ name, node }) => `This deletes ${name} on ${node} for good.`);
  if (lines.length > 0) await requireConsent({ what }, lines, flags);

  const reportStandbys = await prepareStandbyReport(api, what);
  const copies = [];
  for (const { id: nodeId, name } of unused) {
    for (const volume of await prune(nodeId, { name })) copies.push({ volume, nodeId });
  }
  const removed = copies.map(({ volume }) => volume);
  if (flags.json === true) printJson({ removed });
  else print(`Deleted: ${removed.join(", ") || "nothing"}`);
  await reportStandbys(copies);
  await printRetiredCopies(api, what, removed);
}
