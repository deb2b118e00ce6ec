/**
 * Where standbys go. A standby is automatic if no service with its volumes has a schedule.
 *
 * What must hold:
 * - No automatic standby is created on a node that a constraint of its service excludes, and none
 *   gets its first files there. The owner's node has the files anyway.
 *
 * A standby that has files when its node becomes excluded may stay. ledger.ts checks that it is
 * given up only for another with a snapshot.
 */
import { assert } from "@skein/common/assert";
import type { Service } from "@skein/common/model/service";
import type { Standby, VolumeSet } from "@skein/common/model/volume-set";
import { namesVolume } from "../volumes/specs.ts";
import { findExclusion } from "./constraints.ts";
import type { State } from "./recent-states.ts";
import type { SetWorld } from "./set-world.ts";

type Place = Pick<Standby, "nodeId">;

export class StandbyChecks {
  readonly #sim: SetWorld;
  /** The IDs of the standbys that have had a snapshot on a node where they were allowed. */
  readonly #allowed = new Set<string>();

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  setChanged(before: VolumeSet | undefined, set: VolumeSet): void {
    // A retired standby that is used again has had its files on that node all along.
    const kept = before?.retired.filter(({ standby }) => standby?.snapshot) ?? [];
    const known = [before?.standby, before?.nextStandby, ...kept].map((one) => one?.id);
    for (const standby of [set.standby, set.nextStandby]) {
      if (standby === undefined || known.includes(standby.id)) continue;
      this.#checkPlace(set, standby, "is created", before?.version);
      this.#countPlace(set, standby);
    }
  }

  /** Files that arrive after the leader has withdrawn the standby are deleted (final-checks.ts). */
  firstFilesArrived(id: string): void {
    for (const set of this.#sim.sets) {
      const standby = [set.standby, set.nextStandby].find((one) => one?.id === id);
      if (standby === undefined || standby.snapshot) continue;
      // While the owner is down, the leader withdraws no standby (S5), so a copy may still end.
      const isOwnerUp = this.#sim.recent.findThroughout(({ nodes }) =>
        nodes.find(({ id, status }) => id === set.owner?.nodeId && status.state !== "down"),
      );
      if (isOwnerUp) this.#checkPlace(set, standby, "gets files");
    }
  }

  entryApplied(): void {
    for (const set of this.#sim.sets) {
      const { standby, owner } = set;
      if (!standby?.snapshot || standby.nodeId === owner?.nodeId) continue;
      if (this.findExclusion(set, standby) === undefined) this.#allowed.add(standby.id);
      else if (this.#allowed.delete(standby.id)) {
        this.#sim.count("standbys whose node becomes excluded");
      }
    }
  }

  /** A constraint of the set's services that the node does not meet now. */
  findExclusion(set: VolumeSet, place: Place): string | undefined {
    return this.#sim.recent.findNow((state) => findUnmet(state, set, place));
  }

  isLabeled(set: VolumeSet): boolean {
    return this.#sim.recent.findNow((state) => isLabeled(state, set)) === true;
  }

  #checkPlace(set: VolumeSet, standby: Standby, event: string, since?: number): void {
    if (standby.nodeId === set.owner?.nodeId) return;
    const unmet = this.#sim.recent.findThroughout(
      (state) => (isLabeled(state, set) ? undefined : findUnmet(state, set, standby)),
      since,
    );
    const subject = `an automatic standby of ${set.volumes}`;
    assert(unmet === undefined, `${subject} ${event} on ${standby.nodeName}, despite ${unmet}`);
  }

  #countPlace(set: VolumeSet, standby: Standby): void {
    const sim = this.#sim;
    const isBeside = standby.nodeId === set.owner?.nodeId;
    const unmet = sim.servers
      .filter(({ config }) => config.nodeId !== set.owner?.nodeId)
      .map(({ config }) => this.findExclusion(set, config));
    if (this.isLabeled(set)) {
      const isExcluded = !isBeside && this.findExclusion(set, standby) !== undefined;
      if (isExcluded) sim.count("labeled standbys on an excluded node");
      return;
    }

    const reasons = unmet.filter((text) => text !== undefined);
    for (const text of reasons) {
      sim.count(`nodes excluded by ${text.startsWith("node.role") ? "their role" : "a label"}`);
    }
    if (reasons.length === 0) return;
    if (!isBeside) sim.count("automatic standbys on an allowed node");
    else if (reasons.length === unmet.length) {
      sim.count("automatic standbys kept beside their volume");
    }
  }
}

function listMounting({ services }: State, { volumes }: VolumeSet): readonly Service[] {
  return services.filter(({ spec }) => volumes.some((name) => namesVolume(spec, name)));
}

function isLabeled(state: State, set: VolumeSet): boolean {
  return listMounting(state, set).some(({ spec }) => "skein.snapshot.schedule" in spec.labels);
}

function findUnmet(state: State, set: VolumeSet, { nodeId }: Place): string | undefined {
  const node = state.nodes.find(({ id }) => id === nodeId);
  if (node === undefined) return undefined;
  return listMounting(state, set).flatMap(({ spec }) => findExclusion(spec, node) ?? [])[0];
}
