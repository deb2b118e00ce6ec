/** Decides which copy of a volume a command means. An error completes "Cannot …: ". */
import type { ApiNode } from "@skein/common/api/objects";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { fail, ok, type Result } from "@skein/common/result";

export type CopyChoice = Result<ListedCopy | undefined, string>;
type Copies = readonly ListedCopy[];

/** Describes a directory that the cluster has no record of. */
export function toUnlistedCopy(
  volume: string,
  { node, nodeId, nodeState }: Pick<ListedCopy, "node" | "nodeId" | "nodeState">,
): ListedCopy {
  const unused = { slots: [], services: [], neededBy: [] };
  return { volume, node, nodeId, nodeState, copyState: "present", ...unused };
}

export function toCopyOnNode(volume: string, { ID, Description, Status }: ApiNode): ListedCopy {
  const place = { node: Description.Hostname, nodeId: ID, nodeState: Status.State };
  return toUnlistedCopy(volume, place);
}

export function listSlotServices(slots: readonly string[]): readonly string[] {
  return [...new Set(slots.flatMap((slot) => /^(.+)\.\w+$/.exec(slot)?.[1] ?? []))];
}

/** The cluster knows that it cannot get the files. A node that is only down may return. */
export function isCopyLost({ nodeState, copyState }: ListedCopy): boolean {
  return nodeState === "removed" || copyState === "missing";
}

export function describeCopyState({ nodeState, copyState }: ListedCopy): string {
  if (nodeState === "removed") return "node removed";
  if (copyState === "present") return nodeState;
  return nodeState === "ready" ? copyState : `${copyState}, ${nodeState}`;
}

/** Why the copy's files cannot be read now, if so. */
export function explainUnreadableCopy(copy: ListedCopy): string | undefined {
  const { node, nodeState, copyState } = copy;
  if (nodeState === "removed") return `its node ${node} was removed`;
  if (nodeState === "down") return `its node ${node} is down`;
  return copyState === "missing" ? `its directory is missing on ${node}` : undefined;
}

/** A reinstalled server has the name of the node that it replaces, so that may take the id. */
export function referToCopy(copy: ListedCopy, copies: Copies): string {
  const namesakes = copies.filter(
    ({ volume, node }) => volume === copy.volume && node === copy.node,
  );
  return namesakes.length > 1 ? copy.nodeId : copy.node;
}

/** The copies whose node has this id, or else this name, or else an id that begins so. */
export function matchCopies(copies: Copies, reference: string): Copies {
  return firstNonEmpty(
    copies.filter(({ nodeId }) => nodeId === reference),
    copies.filter(({ node }) => node === reference),
    copies.filter(({ nodeId }) => reference.length >= SHORT_ID && nodeId.startsWith(reference)),
  );
}

/** As `skein node ls` shows it. A shorter word could be the name of a node without a copy. */
const SHORT_ID = 12;

/** The copies that a command means if it names no node. */
export function listCurrentCopies(copies: Copies): Copies {
  return firstNonEmpty(
    copies.filter(hasSlots),
    copies.filter(({ copyState }) => copyState !== "retired"),
  );
}

/** Fails if there are several. `flag` is the option that names one. */
export function chooseOnlyCopy(copies: Copies, flag: string): CopyChoice {
  if (copies.length <= 1) return ok(copies[0]);
  const places = copies.map((copy) => {
    const state = describeCopyState(copy);
    return `${referToCopy(copy, copies)}${state === "ready" ? "" : ` (${state})`}`;
  });
  return fail(`it is on ${places.sort().join(", ")}\nSpecify its node with ${flag}.`);
}

/** The copy whose tasks are to move to the node `targetId`, where the volume is restored. */
export function chooseReplacedCopy(copies: Copies, targetId: string): CopyChoice {
  const own = copies.find(({ nodeId }) => nodeId === targetId);
  if (own !== undefined && hasSlots(own)) return ok(undefined);
  const claimed = copies.filter(hasSlots);
  // Copies without slots are independent, like those of a global service, unless there is just one.
  const only = own === undefined && copies.length === 1 ? copies.filter(isCopyLost) : [];
  return chooseOnlyCopy(firstNonEmpty(claimed.filter(isCopyLost), claimed, only), "--from");
}

function hasSlots({ slots }: ListedCopy): boolean {
  return slots.length > 0;
}

function firstNonEmpty(...lists: readonly Copies[]): Copies {
  return lists.find(({ length }) => length > 0) ?? [];
}
