/**
 * A restore that the operator asked for while the owner was silent. The operator gave up the latest
 * writes only because they seemed lost.
 *
 * What must hold:
 * - It does not switch once the leader has seen the owner ready with its directories.
 * - If it switches, and the owner's directories have writes that the snapshot lacks, they stay on
 *   the disk and the status reports them. That ends when the operator discards them, brings them
 *   back or removes their node.
 */
import { assert } from "@skein/common/assert";
import type { NodeId } from "@skein/common/ids";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { findSetProblems } from "@skein/manager/api/volumes/set-status/problems";
import type { Content, Directory } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";

export class RestoreChecks {
  readonly #sim: SetWorld;
  /** By operation ID: the entry since which the owner is back. */
  readonly #backSince = new Map<string, number>();
  /** The directories with lost writes, and their nodes. */
  readonly #lossy = new Map<Directory, NodeId>();

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  setChanged(before: VolumeSet | undefined, after: VolumeSet): void {
    const consent = before && this.#findConsent(before);
    if (before?.operation === undefined || consent === undefined) return;
    const { id } = before.operation;
    // The leader had applied at least the entry that last wrote the set.
    const hasSeenOwner = (this.#backSince.get(id) ?? Infinity) <= before.version;

    if (after.operation?.id === id && after.operation.phase === "installing") {
      const subject = `the restore of ${after.volumes}`;
      assert(!hasSeenOwner, `${subject} switches, although ${before.owner?.nodeName} is back`);
      this.#rememberLoss(before, consent.content ?? new Map());
    } else if (after.operation?.id !== id && this.#backSince.has(id)) {
      if (!after.lastOperation?.isCancelled) this.#sim.count("restores that stop for their owner");
    }
  }

  entryApplied(index: number): void {
    for (const set of this.#sim.sets) {
      if (set.operation === undefined || this.#findConsent(set) === undefined) continue;
      const { id } = set.operation;
      if (!this.#isOwnerBack(set)) this.#backSince.delete(id);
      else if (!this.#backSince.has(id)) this.#backSince.set(id, index);
    }
    this.#checkReports();
  }

  /** Undefined unless the set has such a restore, before its switch. */
  #findConsent({ operation }: VolumeSet) {
    if (operation?.kind !== "restore" || operation.previous !== undefined) return undefined;
    const consent = this.#sim.ledger.consents.get(operation.id);
    return consent?.isOwnerSilent ? consent : undefined;
  }

  #listDirectories({ owner, directories }: VolumeSet): readonly Directory[] {
    const present = owner ? [...this.#sim.disk(owner.nodeName).present.values()] : [];
    return present.filter((one) => directories.some(({ identity }) => identity === one.identity));
  }

  #isOwnerBack(set: VolumeSet): boolean {
    const node = set.owner && this.#sim.history.view.nodes.get(set.owner.nodeId);
    if (node?.status.state !== "ready") return false;
    return this.#listDirectories(set).length === set.directories.length;
  }

  #rememberLoss(set: VolumeSet, restored: Content): void {
    const { owner } = set;
    if (owner === undefined || !this.#sim.history.view.nodes.get(owner.nodeId)) return;
    for (const directory of this.#listDirectories(set)) {
      const kept = restored.get(directory.name);
      if (kept === undefined || directory.writes.every((write) => kept.includes(write))) continue;
      this.#lossy.set(directory, owner.nodeId);
      this.#sim.count("reports of writes that a restore lost");
    }
  }

  #checkReports(): void {
    const { history, ledger, sets, wall } = this.#sim;
    for (const [directory, nodeId] of this.#lossy) {
      const isSettled = ledger.discarded.has(directory.identity) || !ledger.isReplaced(directory);
      if (isSettled || !history.view.nodes.get(nodeId)) this.#lossy.delete(directory);
    }
    if (this.#lossy.size === 0) return;

    const problems = findSetProblems(history.view, [], wall);
    for (const directory of this.#lossy.keys()) {
      const { name, machine, identity } = directory;
      const subject = `${name} on ${machine} (${identity}) has writes that a restore lost`;
      assert(this.#sim.disk(machine).directories.includes(directory), `${subject}, and is gone`);
      const set = sets.find(({ retired }) =>
        retired.some(({ volumes }) => volumes.some((one) => one.identity === identity)),
      );
      const isReported = problems.some(
        ({ kind, object }) =>
          kind === "volume-writes-lost" && object === `volume ${set?.volumes[0]}`,
      );
      assert(isReported, `${subject}, but the status does not say so`);
    }
  }
}
