/**
 * Where standbys go. A standby is automatic if no service with its volumes has a schedule.
 *
 * What must hold:
 * - No standby is created on a node that a constraint of its service excludes, and none gets its
 *   first files there. shop.ts checks the standbys at rest.
 *
 * ledger.ts checks that a standby is given up only for another with a snapshot.
 */
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import type { Standby, VolumeSet } from "@skein/common/model/volume-set";
import { namesVolume } from "../volumes/specs.ts";
import { findExclusion } from "./constraints.ts";
import type { State } from "./recent-states.ts";
import type { SetWorld } from "./set-world.ts";

type Place = Pick<Standby, "nodeId">;
export type StandbyEvent = "is created" | "is used again" | "gets files" | "stays";

export class StandbyChecks {
  readonly #sim: SetWorld;
  /** The IDs of the standbys that have had a snapshot on a node where they were allowed. */
  readonly #allowed = new Set<string>();

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  setChanged(before: VolumeSet | undefined, set: VolumeSet): void {
    const kept = before?.retired.filter(({ standby }) => standby?.snapshot) ?? [];
    const known = [before?.standby?.id, before?.nextStandby?.id];
    for (const standby of [set.standby, set.nextStandby]) {
      if (standby === undefined || known.includes(standby.id)) continue;
      const isNew = !kept.some(({ id }) => id === standby.id);
      this.#checkPlace(set, standby, isNew ? "is created" : "is used again", before?.version);
      if (isNew) this.#countPlace(set, standby);
    }
  }

  /** Files that arrive after the leader has withdrawn the standby are deleted (final-checks.ts). */
  firstFilesArrived(id: string): void {
    for (const set of this.#sim.sets) {
      const standby = [set.standby, set.nextStandby].find((one) => one?.id === id);
      if (standby && !standby.snapshot) this.#checkPlace(set, standby, "gets files");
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

  /** The servers besides the set's owner. */
  listOtherNodes({ owner }: VolumeSet): readonly Node[] {
    const { servers, history } = this.#sim;
    const nodes = servers.flatMap(({ config }) => history.view.nodes.get(config.nodeId) ?? []);
    return nodes.filter(({ id }) => id !== owner?.nodeId);
  }

  findAllowedNode(set: VolumeSet): Node | undefined {
    return this.listOtherNodes(set).find(({ id }) => !this.findExclusion(set, { nodeId: id }));
  }

  #checkPlace(set: VolumeSet, standby: Standby, event: StandbyEvent, since?: number): void {
    const { recent, excuses } = this.#sim;
    const unmet = recent.findThroughout((state) => findUnmet(state, set, standby), since);
    if (unmet === undefined) return;
    const isAutomatic = recent.findThroughout(
      (state) => !isLabeled(state, set) || undefined,
      since,
    );
    excuses.require(
      { kind: "a standby is on an excluded node", set, standby, event, isLabeled: !isAutomatic },
      `a standby of ${set.volumes} ${event} on ${standby.nodeName}, despite ${unmet}`,
    );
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
