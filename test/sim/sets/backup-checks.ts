/** Compares `skein backup --status` with the destination, after every change that it depends on. */
import { assert } from "@skein/common/assert";
import type { OffsiteResponse } from "@skein/common/model/offsite";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { describeOffsite } from "@skein/manager/backups/offsite-status";
import type { Copy } from "../volumes/volume-world.ts";
import type { Damage, Upload } from "./destination.ts";
import { getLineage } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";

/** A week, less what two clocks may differ by. */
const REQUESTED_MS = (7 * 24 - 3) * 3_600_000;

type Item = OffsiteResponse["volumes"][number];

export class BackupChecks {
  readonly #sim: SetWorld;
  /** By lineage: the latest write that a request has asked for. */
  readonly #owed = new Map<string, number>();
  /** The IDs of the sets whose request has no backup yet. */
  readonly #asked = new Set<string>();
  /** The backups that answered a request, and the wall time of that. */
  readonly #answers = new Map<Upload, number>();
  #request: string | undefined;

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  listStatus(): readonly Item[] {
    const { history, wall } = this.#sim;
    const input = { wall, leader: "", reachable: new Map(), findProgress: () => undefined };
    return describeOffsite(history.view, input).volumes;
  }

  /** From now on, "ok" means these writes, and that this damage was dealt with. */
  requested(copies: readonly Copy[], write: number, damage: readonly Damage[]): void {
    const lineages = copies.map(({ name, machine }) => getLineage(name, machine));
    for (const one of lineages) this.#owed.set(one, Math.max(write, this.#owed.get(one) ?? 0));
    for (const one of damage) one.counts = true;
    for (const { id, volumes, owner } of this.#sim.sets) {
      const own = volumes.map((name) => getLineage(name, owner?.nodeName));
      if (own.some((one) => lineages.includes(one))) this.#asked.add(id);
    }
  }

  checkStatus(): void {
    const { history, ledger, destination, disks } = this.#sim;
    const request = history.view.cluster?.labels?.["skein.backup.offsite-request"];
    if (request !== this.#request) {
      const copies = disks.flatMap(({ present }) => [...present.values()]);
      this.requested(copies, ledger.latest, destination.listDamage());
    }
    this.#request = request;
    for (const item of this.listStatus()) if (item.state === "ok") this.#checkSaved(item);
  }

  setChanged(before: VolumeSet | undefined, after: VolumeSet): void {
    const { id, volumes, offsite, offsiteLoss } = after;
    if (offsite === undefined) return;
    const { destination, wall } = this.#sim;
    if (offsiteLoss?.at !== before?.offsiteLoss?.at) {
      const damage = destination.listDamage(offsite.repository);
      assert(damage.length > 0, `${volumes} lost no backup, but: ${offsiteLoss?.error}`);
      for (const one of damage) one.counts ||= one.isFound;
      this.#sim.count("reports of lost history");
    }
    const last = before?.offsite?.stored?.repositoryId;
    const isSame = last === undefined || last === offsite.stored?.repositoryId;
    assert(isSame || offsiteLoss !== undefined, `the repository of ${volumes} vanished unreported`);
    if (offsite.settings === undefined || offsite.settings === before?.offsite?.settings) return;
    const upload = this.#findUploads(offsite).at(-1);
    if (upload && this.#asked.delete(id)) this.#answers.set(upload, wall);
  }

  expired(upload: Upload): void {
    const ageMs = this.#sim.wall - (this.#answers.get(upload) ?? 0);
    const subject = `the requested snapshot of ${[...upload.files.keys()]}`;
    assert(ageMs > REQUESTED_MS, `${subject} expired after ${Math.round(ageMs / 3_600_000)} hours`);
    this.#sim.count("expired snapshots");
  }

  #findUploads({ repository, takenAt }: Pick<Upload, "repository" | "takenAt">): readonly Upload[] {
    const { uploads } = this.#sim.destination;
    return uploads.filter((one) => one.takenAt === takenAt && one.repository === repository);
  }

  #checkSaved({ name, takenAt }: Item): void {
    const { sets, destination, ledger, excuses } = this.#sim;
    const set = sets.find((one) => one.volumes.includes(name) && one.offsite?.takenAt === takenAt);
    const all = set?.offsite ? this.#findUploads(set.offsite) : [];
    const sent = all.filter(({ files }) => files.has(name));
    const message = `${name} is "ok", but cannot be restored`;
    const upload =
      sent.findLast((one) => destination.isRestorable(one)) ??
      sent.findLast(({ damage }) =>
        excuses.maybeExcuse({ kind: "a saved snapshot cannot be restored", damage }, message),
      );
    assert(set !== undefined && upload !== undefined, message);

    // A machine that joins again may bring a replaced directory, whose writes are its own.
    const machine = set.owner?.nodeName ?? "";
    const replaced = set.directories.find((one) => one.name === name && ledger.isReplaced(one));
    const owed = this.#owed.get(getLineage(name, machine)) ?? 0;
    const lost = replaced
      ? this.#sim.disks
          .flatMap(({ directories }) => directories)
          .find(({ identity }) => identity === replaced.identity)
          ?.writes.find((write) => write <= owed && !upload.files.get(name)?.includes(write))
      : ledger.findMissing({ name, machine }, upload.files, owed);
    assert(lost === undefined, `${name} is "ok", but lacks write ${lost} from before the request`);
  }
}
