/** Reads and changes the cluster's record of which node has which volume. */
import type { ListedCopy, VolumeList } from "@skein/common/api/volume-responses";
import { isBindName } from "@skein/common/model/bind-label";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { validateVolumeName } from "@skein/common/model/volume-name";
import type { ApiClient, ApiRequest } from "../../api/client.ts";
import { callApi, callRoute, connectApi, toCommandError } from "../shared/requests.ts";
import { CommandError, type GlobalFlags, orFail } from "../shared/target.ts";
import { chooseOnlyCopy, listCurrentCopies, matchCopies, toCopyOnNode } from "./volume-choice.ts";
import { checkVolume, type VolumeOperation } from "./volume-transfer.ts";

/** Lists the copies of one volume, or of all. */
export function fetchVolumeList(api: ApiClient, what: string, name?: string): Promise<VolumeList> {
  const query = name === undefined ? {} : { name };
  return callRoute(api, "GET /skein/v1/volumes", what, { query });
}

export async function beginVolumeOperation(
  verb: string,
  volume: string,
  flags: GlobalFlags,
): Promise<VolumeOperation> {
  const what = `${verb} volume ${volume}`;
  // The cluster also records where bind sources are, but it cannot read or move their files.
  const invalid = verb === "forget" && isBindName(volume) ? undefined : validateVolumeName(volume);
  if (invalid !== undefined) throw new CommandError(`Cannot ${what}: ${invalid}`);
  const api = await connectApi(flags, what);
  return { api, volume, what, copies: (await fetchVolumeList(api, what, volume)).copies };
}

export async function refetchCopy(
  { api, what }: VolumeOperation,
  copy: ListedCopy,
): Promise<ListedCopy | undefined> {
  const { copies } = await fetchVolumeList(api, what, copy.volume);
  return copies.find(({ nodeId }) => nodeId === copy.nodeId);
}

/** The copy that a node has or will get. Of two nodes with one name, the ready one is meant. */
export async function findCopyOnNode(op: VolumeOperation, reference: string): Promise<ListedCopy> {
  const { api, what } = op;
  const [ready, other] = (await callRoute(api, "GET /nodes", what)).filter(
    ({ Description, Status }) => Description.Hostname === reference && Status.State === "ready",
  );
  const id = ready !== undefined && other === undefined ? ready.ID : reference;
  const node = await callRoute(api, "GET /nodes/{id}", what, { id });
  return op.copies.find(({ nodeId }) => nodeId === node.ID) ?? toCopyOnNode(op.volume, node);
}

/** The copy that the value of `flag` names. Its node may have been removed. */
export async function findNamedCopy(
  op: VolumeOperation,
  reference: string,
  flag: string,
): Promise<ListedCopy> {
  const listed = orFail(chooseOnlyCopy(matchCopies(op.copies, reference), flag), op.what);
  return listed ?? (await findCopyOnNode(op, reference));
}

export async function findSourceCopy(op: VolumeOperation, from?: string): Promise<ListedCopy> {
  if (from !== undefined) return await findNamedCopy(op, from, "--from");
  const copy = orFail(chooseOnlyCopy(listCurrentCopies(op.copies), "--from"), op.what);
  if (copy !== undefined) return copy;
  throw new CommandError(
    `Cannot ${op.what}: no service uses it (see skein volume ls)\nSpecify its node with --from.`,
  );
}

/** Asks the nodes, because they report no anonymous volume, and a new one only after a while. */
export async function searchUnlistedCopies(op: VolumeOperation): Promise<readonly ListedCopy[]> {
  const candidates = (await callRoute(op.api, "GET /nodes", op.what))
    .filter(({ ID, Status }) => Status.State === "ready" && matchCopies(op.copies, ID).length === 0)
    .map((node) => toCopyOnNode(op.volume, node));
  const errors = await Promise.all(candidates.map((copy) => checkVolume(op, copy)));
  // Any refusal but "no such volume" comes from a node that has it.
  return candidates.filter((_, at) => {
    const error = errors[at];
    return (
      error === undefined || (error.status === 409 && !hasMessageCode(error, "volume-missing"))
    );
  });
}

/** Afterwards no task waits for the copy. Its files remain. */
export async function retireListedCopy(op: VolumeOperation, copy: ListedCopy): Promise<void> {
  if (copy.version !== undefined) await callApi(op.api, buildRetirement(copy), op.what);
}

/** Makes tasks wait for a copy that the command has uploaded, even if it has no files. */
export async function claimUploadedCopy(
  { api, volume, what }: VolumeOperation,
  { nodeId }: ListedCopy,
): Promise<void> {
  const path = `/skein/v1/volumes/${encodeURIComponent(volume)}/claim`;
  await callApi(api, { method: "POST", path, query: { node: nodeId } }, what);
}

/**
 * Gives the source's tasks to the target. Returns false, and changes nothing, if a task has used
 * the source since it was listed.
 */
export async function maybeSwitchCopy(
  op: VolumeOperation,
  source: ListedCopy,
  target: ListedCopy,
): Promise<boolean> {
  const response = await op.api.call(buildRetirement(source, { to: target.nodeId }));
  if (response.ok || hasMessageCode(response.error, "volume-in-use")) return response.ok;
  throw new CommandError(
    `${toCommandError(response.error, op.what).message}\n` +
      `The files are complete on ${target.node}. If skein volume ls still shows the users on ` +
      `${source.node}, repeat the command with --replace.`,
  );
}

function buildRetirement(copy: ListedCopy, more: Record<string, string> = {}): ApiRequest {
  const path = `/skein/v1/volumes/${encodeURIComponent(copy.volume)}/retire`;
  const query = { node: copy.nodeId, version: String(copy.version), ...more };
  return { method: "POST", path, query };
}
