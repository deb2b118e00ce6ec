/** The operator restores a set from off site, also while its owner is lost and later returns. */
import type { NodeId } from "@skein/common/ids";
import type { VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import { planRestore } from "@skein/manager/leader/volumes/sets/requests";
import type { Action, Done } from "../volumes/operator.ts";
import type { Upload } from "./destination.ts";
import { ask, isOutdated, type Operator, type Plan } from "./set-actions.ts";
import type { SetWorld } from "./set-world.ts";

const POLL_MS = 5;
/** An owner returns after this long at the latest, since a restore may be waiting for it. */
const ABSENCE_MS_MAX = 20_000;

export const RESTORE_ACTIONS: Readonly<Record<string, Action<SetWorld>>> = {
  restores: { weight: 3, run: restoreAny },
  "restores of a silent owner": { weight: 2, run: restoreAnyWithoutOwner },
};

/** What the operator says, and the phase of the restore in which the owner returns. */
export interface Return {
  readonly isOwnerOff: boolean;
  readonly phase: VolumeOperation["phase"] | "afterwards";
}

/** A restore waits in `fencing` only without the operator's word, and passes it only with it. */
export const RETURNS: readonly Return[] = [
  { isOwnerOff: true, phase: "copying" },
  { isOwnerOff: true, phase: "installing" },
  { isOwnerOff: false, phase: "fencing" },
  { isOwnerOff: true, phase: "starting" },
  { isOwnerOff: false, phase: "copying" },
  { isOwnerOff: true, phase: "afterwards" },
];

interface RestoreRequest {
  readonly set: VolumeSet;
  readonly saved: Upload;
  /** Added to the volumes' names. */
  readonly suffix?: string;
  readonly to?: NodeId | undefined;
  readonly isOwnerOff?: boolean;
  readonly mayBeSplit?: boolean;
}

export function restore(operator: Operator, request: RestoreRequest, done: Done): void {
  const { set, saved, suffix = "", to, isOwnerOff = false, mayBeSplit = false } = request;
  const { history, starts } = operator.sim;
  const volumes = [...saved.files.keys()].map((from) => ({ from, to: from + suffix }));
  const source = { repository: saved.repository, snapshotId: saved.id, volumes };
  const content = new Map([...saved.files].map(([name, writes]) => [name + suffix, writes]));
  const owner = set.owner && history.view.nodes.get(set.owner.nodeId);
  const isOwnerSilent = suffix === "" && owner !== undefined && owner.status.state !== "ready";
  const keeps = (name: string): boolean => !content.has(name);
  const consent = { keeps, content, mayBeSplit, isOwnerSilent };
  let isPlanned = false;
  const plan: Plan = (context, selector) => {
    const planned = planRestore(context, selector, { source, to, isOwnerOff });
    isPlanned = planned.ok;
    const id = planned.ok ? planned.value.operationId : undefined;
    if (id !== undefined && suffix !== "") starts.awaited.set(id, [...content.keys()]);
    return planned;
  };
  const what = `restore as "${suffix}" to ${to}${isOwnerOff ? ", whose owner is off," : ""}`;
  ask(operator, { what, set, plan, consent }, (isAccepted) => {
    // The API plans a request again if it has lost a race.
    if (isPlanned && !isAccepted) restore(operator, request, done);
    else done(isAccepted);
  });
}

function chooseSnapshot(operator: Operator): RestoreRequest | undefined {
  const { sets, destination } = operator.sim;
  const saved = operator.choose(
    [...destination.repositories.values()].flatMap(({ uploads }) => uploads),
  );
  const set = sets.find(({ id }) => saved?.repository.endsWith(id));
  return saved && set && !isOutdated(operator, set) ? { set, saved } : undefined;
}

function restoreAny(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const chosen = chooseSnapshot(operator);
  if (chosen === undefined) return done(false);
  const suffix = random.once(5) ? operator.newName("-copy") : "";
  const to = random.once(2) ? undefined : random.pick(sim.servers).config.nodeId;
  restore(operator, { ...chosen, suffix, to }, done);
}

function restoreAnyWithoutOwner(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const chosen = chooseSnapshot(operator);
  const isBusy = chosen?.set.operation || sim.servers.some((node) => node.isSwitchedOff);
  if (chosen?.set.owner === undefined || isBusy) return done(false);
  restoreWithoutOwner(operator, { ...chosen, ...random.pick(RETURNS) }, done);
}

/** The owner is switched off or cut off. Once the leader has noticed, the operator restores. */
export function restoreWithoutOwner(
  operator: Operator,
  { set, saved, isOwnerOff, phase }: Pick<RestoreRequest, "set" | "saved"> & Return,
  done: Done,
): void {
  const { sim, random } = operator;
  const owner = sim.node(set.owner?.nodeName ?? "");
  const isCutOff = random.once(2);
  operator.note(`${isCutOff ? "cut" : "switch"} ${owner.name} off`);
  if (!isCutOff) owner.switchOff();
  const bringBack = isCutOff ? sim.faults.isolate(owner) : () => owner.switchOn();

  const reread = (): VolumeSet => sim.history.view.volumeSets.get(set.id) ?? set;
  const readPhase = (): Return["phase"] => reread().operation?.phase ?? "afterwards";
  const endAbsence = (isAccepted: boolean): void => {
    const when = readPhase() === "afterwards" ? "afterwards" : `while ${readPhase()}`;
    const said = isOwnerOff ? "were said to be off and " : "";
    if (isAccepted) sim.count(`owners that ${said}return ${when}`);
    operator.note(`${owner.name} returns ${when}`);
    bringBack();
  };

  // A machine that starts again without a leader holds only the tasks that have a standby.
  const staysQuiet = !isCutOff && phase !== "copying" && set.standby?.snapshot !== undefined;
  const request = { saved, isOwnerOff, mayBeSplit: isOwnerOff && !staysQuiet };
  const isDown = () => sim.history.view.nodes.get(owner.config.nodeId)?.status.state === "down";
  when(sim, isDown, () => {
    if (reread().owner?.nodeName !== owner.name) {
      endAbsence(false);
      return done(false);
    }
    restore(operator, { ...request, set: reread() }, (isAccepted) => {
      const isDue = () => !isAccepted || [phase, "afterwards"].includes(readPhase());
      when(sim, isDue, () => endAbsence(isAccepted));
      done(isAccepted);
    });
  });
}

function when({ world: { clock } }: SetWorld, isDue: () => boolean, then: () => void): void {
  const end = clock.now() + ABSENCE_MS_MAX;
  const poll = (): void => {
    if (isDue() || clock.now() >= end) then();
    else clock.after(POLL_MS, poll);
  };
  poll();
}
