/**
 * Every write that a task has acknowledged, and what the operator has agreed to lose. The checks
 * read the disks. They use the table of sets only to learn of a switch.
 */
import { assert } from "@skein/common/assert";
import type { VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import type { Copy } from "../volumes/volume-world.ts";
import { type Content, type Directory, getLineage, getNewestFiles } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";

/** What the operator saw and said when asking for an operation. */
export interface Consent {
  /** The writes that must survive it. */
  keeps(name: string, write: number): boolean;
  /** The exact result, if the operator chose one. */
  readonly content?: Content;
  /** The operator said that the owner is off, and a task there may write all the same. */
  mayBeSplit: boolean;
  /** The owner's node was listed, and was not ready. */
  readonly isOwnerSilent?: boolean;
}

export class Ledger {
  /** The number of the latest write. */
  latest = 0;
  /** By operation ID. */
  readonly consents = new Map<string, Consent>();
  /** The directories and standbys that the operator has asked to delete. */
  readonly discarded = new Set<string>();
  /** What a cancelled install leaves. The leader cannot know which of these copies exist. */
  readonly unfinished = new Set<string>();
  readonly #sim: SetWorld;
  /** The writes that must be in each volume, by its lineage. */
  readonly #wanted = new Map<string, number[]>();
  /** The directories that a switch has replaced, by identity. */
  readonly #replaced = new Map<string, VolumeOperation>();
  /** What a restore must have put into a directory, by identity. */
  readonly #restored = new Map<string, readonly number[] | undefined>();
  /** The wanted writes before a switch that can still be cancelled, by operation ID. */
  readonly #undo = new Map<string, Content>();

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  /** Invariants 1 and 5: a task writes only where all wanted writes are. */
  write(directories: readonly Directory[]): void {
    this.latest += 1;
    for (const directory of directories) {
      const { name, machine, identity, writes } = directory;
      const subject = `${name} on ${machine} (${identity})`;
      const operation = this.#replaced.get(identity);
      if (operation === undefined) {
        const lineage = getLineage(name, machine);
        const wanted = this.#wanted.get(lineage) ?? [];
        const isCurrent = directory.isWritten && wanted.at(-1) === writes.at(-1);
        const lost = isCurrent ? [] : wanted.filter((write) => !writes.includes(write));
        assert(lost.length === 0, () => `${subject} lacks the acknowledged writes ${lost}`);
        const restored = directory.isWritten ? undefined : this.#restored.get(identity);
        assert(
          String(restored ?? writes) === String(writes),
          `${subject} is not what was restored`,
        );
        wanted.push(this.latest);
        this.#wanted.set(lineage, wanted);
      } else {
        this.#sim.excuses.require(
          { kind: "a task writes to a replaced directory", operation },
          `a task writes to ${subject} after the switch of a ${operation.kind}`,
        );
        this.#sim.count("writes of an owner that was not off");
      }
      writes.push(this.latest);
      directory.isWritten = true;
    }
  }

  /** Invariant 2, and that only a move begins without the operator. */
  setChanged(before: VolumeSet | undefined, after: VolumeSet): void {
    const { operation, epoch, owner } = after;
    const subject = `the set of ${after.volumes}`;
    assert(epoch >= (before?.epoch ?? 0), `the epoch of ${subject} went back`);
    if (operation !== undefined && !this.consents.has(operation.id)) {
      assert(operation.kind === "move", `a ${operation.kind} of ${subject} began by itself`);
    }
    if (before === undefined) return;
    this.#checkStandby(before, after);
    const last = before.operation;
    const isSwitch = operation?.phase === "installing" && last?.phase !== "installing";
    const isUndone = last?.phase === "installing" && listNew(after, before).length > 0;
    if (isSwitch || isUndone) assert(epoch > before.epoch, `${subject} switched in one epoch`);
    // `--replace` leaves the set of an outdated copy without an owner.
    else if (owner)
      assert(owner.nodeName === before.owner?.nodeName, `${subject} has another owner`);
    if (isSwitch) this.#switch(before, after, operation);
    if (last?.phase === "installing" && epoch > before.epoch) this.#cancelInstall(before, after);
    if (!isUndone) return;
    this.#sim.count("cancellations after the switch");
    for (const { identity } of listNew(before, after)) this.#replaced.set(identity, last);
    for (const { name, identity } of listNew(after, before)) {
      this.#replaced.delete(identity);
      const wanted = this.#undo.get(last.id)?.get(name) ?? [];
      this.#wanted.set(getLineage(name, owner?.nodeName), [...wanted]);
    }
  }

  /** Invariant 6. */
  deleted({ name, machine, identity, isWritten, writes }: Directory): void {
    const subject = `${name} on ${machine} (${identity})`;
    assert(!isWritten || this.discarded.has(identity), `${subject} was deleted unasked`);
    this.#checkSurvivors(subject, name, writes);
    this.#sim.count("directories deleted");
  }

  deletedStandby(id: string, files: Content): void {
    for (const [name, writes] of files) this.#checkSurvivors(`standby ${id}`, name, writes);
    this.#sim.oldDisks.standbyLost(id, files);
    this.#sim.count("standbys deleted");
  }

  /** The volume's disk was put back. */
  lose({ name, machine }: Copy, writes: readonly number[]): void {
    const lineage = getLineage(name, machine);
    const kept = this.#wanted.get(lineage)?.filter((write) => !writes.includes(write));
    this.#wanted.set(lineage, kept ?? []);
  }

  /** A wanted write, up to `last`, that the files lack. */
  findMissing({ name, machine }: Copy, files: Content, last: number): number | undefined {
    const held = new Set(files.get(name));
    return this.#wanted
      .get(getLineage(name, machine))
      ?.find((write) => write <= last && !held.has(write));
  }

  /** The writes that some disk has. */
  listSurvivors(name: string): ReadonlySet<number> {
    return new Set(
      this.#sim.disks.flatMap(({ directories, standbys }) => [
        ...directories.flatMap((one) => (one.name === name ? one.writes : [])),
        ...[...standbys.values()].flatMap((one) => getNewestFiles(one)?.get(name) ?? []),
      ]),
    );
  }

  isReplaced({ identity = "" }: { readonly identity?: string }): boolean {
    return this.#replaced.has(identity);
  }

  /** S5: the leader gives a snapshot up only for a newer one. */
  #checkStandby({ standby, captures }: VolumeSet, after: VolumeSet): void {
    if (standby?.snapshot === undefined) return;
    const isGivenUp = after.retired.find(({ id }) => id === standby.id)?.discard === "automatic";
    const hasSnapshot = after.standby?.snapshot !== undefined;
    assert(!isGivenUp || hasSnapshot, `standby ${standby.id} is deleted unasked`);
    if (after.standby?.id !== standby.id) return;
    if (captures && !after.captures) this.#sim.count("standbys that become unused");
    if (!captures && after.captures) this.#sim.count("standbys that are used again");
  }

  #cancelInstall(before: VolumeSet, after: VolumeSet): void {
    for (const { id } of after.retired) {
      if (!before.retired.some((one) => one.id === id)) this.unfinished.add(id);
    }
  }

  #switch(before: VolumeSet, after: VolumeSet, operation: VolumeOperation): void {
    const consent = this.consents.get(operation.id);
    const listWanted = (name: string) => this.#wanted.get(getLineage(name, before.owner?.nodeName));
    const wanted = new Map(before.volumes.map((name) => [name, listWanted(name) ?? []]));
    this.#undo.set(operation.id, wanted);
    for (const { name, identity } of listNew(before, after)) {
      if (after.volumes.includes(name)) this.#replaced.set(identity, operation);
    }
    for (const { name, identity } of listNew(after, before)) {
      const kept = wanted.get(name)?.filter((write) => consent?.keeps(name, write) ?? true);
      if (kept?.length !== wanted.get(name)?.length) {
        const message = `a ${operation.kind} loses writes to ${name}`;
        this.#sim.excuses.require({ kind: "a switch loses writes", operation }, message);
      }
      this.#wanted.set(getLineage(name, after.owner?.nodeName), kept ?? []);
      this.#replaced.delete(identity);
      this.#restored.set(identity, consent?.content?.get(name));
    }
    this.#sim.count(`switches of a ${operation.isDrain ? "drain" : operation.kind}`);
  }

  #checkSurvivors(subject: string, name: string, writes: readonly number[]): void {
    const left = this.listSurvivors(name);
    const lineages = new Set(this.#sim.disks.map(({ machine }) => getLineage(name, machine)));
    const wanted = [...lineages].flatMap((lineage) => this.#wanted.get(lineage) ?? []);
    const lost = wanted.find((one) => !left.has(one) && writes.includes(one));
    assert(lost === undefined, `${subject} was deleted, and had the only copy of write ${lost}`);
  }
}

/** The directories of `set` that `other` lacks. A restore may replace only some. */
function listNew(set: VolumeSet, other: VolumeSet): VolumeSet["directories"] {
  return set.directories.filter((own) =>
    other.directories.every(({ identity }) => identity !== own.identity),
  );
}
