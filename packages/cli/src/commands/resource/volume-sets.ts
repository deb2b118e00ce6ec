/**
 * Sends requests about a volume's set to the leader, and follows them.
 *
 * The leader runs an operation, so it continues when the command is interrupted or gives up. A
 * command that asks first sends its request as a dry run, so a refusal comes before the question.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ListedSet, VolumeSetList } from "@skein/common/api/volume-set-responses";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { createProgressLine } from "../../output/progress.ts";
import { confirm } from "../shared/confirm.ts";
import { callRoute } from "../shared/requests.ts";
import { CommandError, type GlobalFlags, orFail, printNotice } from "../shared/target.ts";
import { chooseOnlyCopy, listCurrentCopies, matchCopies, toUnlistedCopy } from "./volume-choice.ts";
import {
  describePhase,
  describeProgress,
  describeRetiredCopy,
  findOwningSet,
  findStandby,
  listNewlyRetired,
} from "./volume-set-text.ts";
import { beginVolumeOperation } from "./volume-table.ts";
import type { VolumeOperation } from "./volume-transfer.ts";

const SET_POLL_MS = 200;
/** A command stops following after this long without a leader, or while the leader only waits. */
const SET_STALL_MS = 120_000;

export interface SetFlags extends GlobalFlags {
  readonly node?: string;
  readonly from?: string;
  readonly yes?: boolean;
  readonly detach?: boolean;
  readonly nodeIsOff?: boolean;
}

export interface SetOperation extends VolumeOperation {
  readonly list: VolumeSetList;
  /** The node whose copy the command means. */
  readonly nodeId?: string;
  /** Absent if that copy is in no set yet. */
  readonly set?: ListedSet | undefined;
}

export function fetchVolumeSets(api: ApiClient, what: string): Promise<VolumeSetList> {
  return callRoute(api, "GET /skein/v1/volume-sets", what);
}

export async function beginSetOperation(
  verb: string,
  volume: string,
  flags: GlobalFlags,
): Promise<SetOperation> {
  const op = await beginVolumeOperation(verb, volume, flags);
  return { ...op, list: await fetchVolumeSets(op.api, op.what) };
}

/** `reference` is the value of `flag`. A set is found even if its volume has been removed. */
export function selectSet(
  op: SetOperation,
  reference: string | undefined,
  flag: string,
): SetOperation {
  const { volume, copies, list } = op;
  const left = findSetThatLeft(op, reference);
  if (left?.owner) return { ...op, nodeId: left.owner.nodeId, set: left };

  const sets = list.sets.filter(({ volumes }) => volumes.includes(volume));
  const current = listCurrentCopies(copies);
  const others = sets
    .flatMap(({ owner }) => (owner ? toUnlistedCopy(volume, owner) : []))
    .filter(({ nodeId }) => matchCopies(current, nodeId).length === 0);
  const usual = current.length > 0 ? current : others;
  const meant = reference === undefined ? usual : matchCopies([...current, ...others], reference);
  const nodeId = orFail(chooseOnlyCopy(meant, flag), op.what)?.nodeId;
  const set = findOwningSet(sets, { volume, nodeId });
  if (nodeId !== undefined) return { ...op, nodeId, set };
  if (set !== undefined && reference === undefined) return { ...op, set };
  const where = reference === undefined ? "" : ` on ${reference}`;
  throw refuseOperation(op, `there is no such volume${where}\nRun: skein volume ls`);
}

/** The set that a running operation has just taken from this node. A repeated command means it. */
export function findSetThatLeft(
  { volume, list }: SetOperation,
  reference: string | undefined,
): ListedSet | undefined {
  return list.sets.find(({ volumes, operation }) => {
    const previous = operation?.previous && toUnlistedCopy(volume, operation.previous);
    if (!previous || reference === undefined || !volumes.includes(volume)) return false;
    return matchCopies([previous], reference).length > 0;
  });
}

export function refuseOperation(
  { what }: Pick<VolumeOperation, "what">,
  reason: string,
): CommandError {
  return new CommandError(`Cannot ${what}: ${reason}`);
}

type Action = "snapshot" | "move" | "cancel" | "promote" | "restore" | "discard";
export type SetParameters = Readonly<Record<string, string | boolean | undefined>>;

/** Returns the set just after the request. */
export async function requestSet(
  op: SetOperation,
  action: Exclude<Action, "discard">,
  parameters: SetParameters = {},
): Promise<ListedSet> {
  const set = await sendSetRequest(op, action, parameters);
  if (set === undefined) throw refuseOperation(op, "it was removed meanwhile");
  return set;
}

export async function sendSetRequest(
  { api, volume, what, nodeId }: SetOperation,
  action: Action,
  parameters: SetParameters,
): Promise<ListedSet | undefined> {
  const given = Object.entries({ node: nodeId, ...parameters }).filter(([, value]) => value);
  const query = Object.fromEntries(given.map(([key, value]) => [key, String(value)]));
  const route = `POST /skein/v1/volumes/{id}/${action}` as const;
  return (await callRoute(api, route, what, { id: volume, query })).set;
}

/** Prints the consequences, and asks. Without a terminal the answer is no. */
export async function requireConsent(
  op: Pick<VolumeOperation, "what">,
  consequences: readonly string[],
  { yes }: SetFlags,
): Promise<void> {
  printNotice(consequences.join("\n"));
  if (yes === true) return;
  if (process.stdin.isTTY !== true) {
    throw refuseOperation(op, "there is no terminal to ask on\nTo confirm, add --yes.");
  }
  if (!(await confirm("Continue?", false))) throw refuseOperation(op, "you did not confirm it");
}

export interface SetWatch {
  /** What the set is doing, or undefined once the wait is over. */
  describe(set: ListedSet): string | undefined;
  /** Follows "It continues" if the command ends first. */
  readonly advice: string;
  /** Prints nothing but the progress line of a terminal. */
  readonly isQuiet?: boolean;
}

/** Polls any manager, so it outlasts a change of leader. Undefined: the set is gone. */
export async function watchSet(
  op: VolumeOperation,
  first: ListedSet,
  { describe, advice, isQuiet }: SetWatch,
): Promise<ListedSet | undefined> {
  const line = createProgressLine(process.stderr, true);
  const interrupt = (): void => {
    line.done();
    printNotice(`It continues without this command. ${advice}`);
    process.exit(130);
  };
  process.once("SIGINT", interrupt);
  let set: ListedSet | undefined = first;
  let [shown, aliveAt] = ["", performance.now()];
  try {
    for (let text = describe(set); set && text !== undefined; text = set && describe(set)) {
      // A terminal's progress line would cut off how to end a wait.
      const isPrinted = !process.stderr.isTTY || set.operation?.waitingFor !== undefined;
      if (text !== shown && isPrinted && !isQuiet) {
        line.done();
        printNotice(`${op.volume}: ${text}`);
      }
      line.update(`${op.volume}: ${text}${describeProgress(set)}`);
      await sleep(SET_POLL_MS);
      const listed = await tryCallRoute(op.api, "GET /skein/v1/volume-sets");
      if (listed.ok) set = listed.value.sets.find(({ id }) => id === first.id);
      if (listed.ok && (text !== shown || !isStalled(set))) aliveAt = performance.now();
      shown = text;
      if (performance.now() - aliveAt < SET_STALL_MS) continue;
      const cause = listed.ok ? `it is still ${text}` : "the cluster is not responding";
      throw new CommandError(`Cannot wait to ${op.what}: ${cause}\nIt continues. ${advice}`);
    }
    return set;
  } finally {
    process.off("SIGINT", interrupt);
    line.done();
  }
}

/** A move that is still copying may wait for a job or an update, and has the leader's deadline. */
function isStalled(set: ListedSet | undefined): boolean {
  const { phase, waitingFor, error } = set?.operation ?? {};
  return phase !== "copying" && (waitingFor ?? error) !== undefined;
}

interface FollowOptions {
  /** Gets the set each time that it is seen with the operation. */
  readonly onProgress?: (set: ListedSet) => void;
}

/** Waits for the end of the set's operation, and fails if that did. */
export async function followOperation(
  op: VolumeOperation,
  started: ListedSet,
  { onProgress }: FollowOptions = {},
): Promise<ListedSet> {
  const id = (started.operation ?? started.lastOperation)?.id;
  const advice = `To cancel it: ${formatCancelCommand(op, started)}`;
  printNotice(`The cluster carries this out, so Ctrl-C does not cancel it. ${advice}`);
  const describe = (seen: ListedSet): string | undefined => {
    const { operation } = seen;
    if (operation === undefined || operation.id !== id) return undefined;
    onProgress?.(seen);
    return describePhase(operation);
  };
  const set = await watchSet(op, started, { describe, advice });
  if (set === undefined || set.lastOperation?.id !== id) {
    throw new CommandError(
      `Cannot wait to ${op.what}: another operation followed\nRun: skein timeline ${op.volume}`,
    );
  }
  if (set.lastOperation?.warning !== undefined) printNotice(set.lastOperation.warning);
  if (set.lastOperation?.error === undefined) return set;
  const kept = listNewlyRetired(started, set).map(describeRetiredCopy);
  throw refuseOperation(op, [set.lastOperation.error, ...kept].join("\n"));
}

export function formatCancelCommand(op: VolumeOperation, { owner, volumes }: ListedSet): string {
  const isOwn = volumes.includes(op.volume);
  const from = owner && isOwn && listCurrentCopies(op.copies).length > 1;
  const flag = from ? ` --from ${owner.nodeId.slice(0, 12)}` : "";
  return `skein volume move --cancel${flag} ${isOwn ? op.volume : volumes[0]}`;
}

/** Returns when the copy's node has deleted it. */
export async function discardRetiredCopy(op: SetOperation, copyId: string): Promise<void> {
  const find = (set?: ListedSet) => set?.retired.find(({ id }) => id === copyId);
  const describe = (set: ListedSet) => {
    const copy = find(set);
    const isDeleting = copy?.isDiscarding && copy.nodeState === "ready";
    return isDeleting ? `deleting the copy on ${copy.node}` : undefined;
  };
  const watch = { describe, advice: "Run: skein volume ls", isQuiet: true };
  const accepted = await sendSetRequest(op, "discard", { copy: copyId });
  const left = find(accepted && (await watchSet(op, accepted, watch)));
  if (left === undefined) return;
  const later = `its node ${left.node} is down\nThe node deletes the copy when it is back.`;
  throw refuseOperation(op, left.isDiscarding ? later : (left.error ?? "it is still there"));
}

/** The leader retires a standby when another directory takes its volume's place. */
export function printKeptStandby(set: ListedSet | undefined): void {
  const standby = findStandby(set);
  if (set && standby?.snapshot)
    printNotice(describeRetiredCopy({ ...set, ...standby, isStandby: true }));
}

/** The copies in the volume's sets whose ID, or a directory's identity, has this prefix. */
export function matchSetCopies(op: SetOperation, prefix: string) {
  const all = op.list.sets.flatMap((set) => {
    const { id, volumes, standby, retired } = set;
    const own = [{ id, node: undefined }, standby ?? []]
      .flat()
      .map((one) => ({ ...one, volumes, identities: [] }));
    return [...retired, ...own]
      .filter((copy) => [...volumes, ...copy.volumes].includes(op.volume))
      .map((copy) => ({ set, copy }));
  });
  return all.filter(
    ({ copy }) =>
      prefix !== "" && [copy.id, ...copy.identities].some((id) => id.startsWith(prefix)),
  );
}
