/** Puts images of disks back, and checks that this costs no newer copy. */
import { assert } from "@skein/common/assert";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { type Content, type Directory, type SetDisk, type SimStandby } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";

const IMAGE_MS = 4000;
const IMAGES_MAX = 4;

interface Image {
  readonly directories: ReadonlyMap<Directory, Pick<Directory, "writes" | "sequence">>;
  readonly standbys: ReadonlyMap<SimStandby, SimStandby>;
  readonly indexes: SetDisk["indexes"];
}

/** Writes that an older disk has lost, and that its standby may have. */
interface Loss {
  readonly standbyId: string;
  readonly name: string;
  readonly writes: readonly number[];
  /** The last write in the snapshot that the leader had stored. */
  readonly recorded: number;
  /** A promotion or a restore has replaced the disk's files since. */
  isOverruled: boolean;
}

export class OldDisks {
  /** The IDs of standbys, and the identities of directories, that went back in time. */
  readonly reverted = new Set<string>();
  readonly #sim: SetWorld;
  readonly #images = new Map<SetDisk, readonly Image[]>();
  readonly #losses: Loss[] = [];

  constructor(sim: SetWorld) {
    this.#sim = sim;
    this.#takeImages();
  }

  /** Leaves each disk with one image, of this moment. Call it once the faults are over. */
  renewImages(): void {
    this.#images.clear();
    this.#takeImages();
  }

  /** The machine must be off. What was made or removed since the image stays as it is. */
  putBack(disk: SetDisk): void {
    const { random, sets, ledger, excuses } = this.#sim;
    const image = random.pick(this.#images.get(disk) ?? []);
    const targets = sets.map(({ operation }) => operation?.target?.id);
    for (const [id, standby] of disk.standbys) {
      const old = image.standbys.get(standby);
      if (old === undefined || targets.includes(id) || standby.state.isInstalling) continue;
      Object.assign(standby, copyStandby(old));
      this.reverted.add(id);
    }
    disk.indexes.clear();
    for (const [id, index] of image.indexes) disk.indexes.set(id, index);
    for (const directory of disk.present.values()) {
      const old = image.directories.get(directory);
      if (old === undefined || old.writes.length === 0 || ledger.isReplaced(directory)) continue;
      const lost = directory.writes.filter((write) => !old.writes.includes(write));
      this.#guard(directory, lost);
      ledger.lose(directory, lost);
      directory.writes.splice(0, Infinity, ...old.writes);
      directory.sequence = old.sequence;
      const { name, identity: id } = directory;
      this.reverted.add(id);
      if (lost.length > 0) excuses.require({ kind: "a disk lacks writes", id }, `${name} is older`);
    }
  }

  setChanged(before: VolumeSet | undefined, after: VolumeSet): void {
    const { id = "" } = before?.standby ?? {};
    const { volumes, directories, operation, retired } = after;
    if (operation?.previous && operation.kind !== "move" && after.standby?.id === id) {
      for (const loss of this.#losses) loss.isOverruled ||= loss.standbyId === id;
    }
    const copy = retired.find((one) => one.id === id);
    if (!copy?.isNewer) return;
    const isOlder = directories.some(({ identity }) => this.reverted.has(identity));
    assert(isOlder, `the disk of ${volumes} is reported as older, but was never put back`);
    this.#sim.count("reports of an older disk");
  }

  /** The standby has been deleted or overwritten, and had these files. */
  standbyLost(id: string, files: Content): void {
    const { ledger, excuses } = this.#sim;
    if (ledger.discarded.has(id)) return;
    for (const { standbyId, name, writes, recorded, isOverruled } of this.#losses) {
      if (standbyId !== id) continue;
      const left = ledger.listSurvivors(name);
      const lost = writes.find((write) => files.get(name)?.includes(write) && !left.has(write));
      if (lost === undefined) continue;
      excuses.require(
        { kind: "a newer standby is lost", isRecorded: lost <= recorded, isOverruled },
        `the newer standby of ${name} lost write ${lost} unasked`,
      );
    }
  }

  #guard({ name, identity }: Directory, writes: readonly number[]): void {
    for (const { directories, standby } of this.#sim.sets) {
      if (!standby || !directories.some((one) => one.identity === identity)) continue;
      const recorded = standby.snapshot?.bytes ?? 0;
      this.#losses.push({ standbyId: standby.id, name, writes, recorded, isOverruled: false });
    }
  }

  #takeImages(): void {
    const { world, disks } = this.#sim;
    world.clock.after(IMAGE_MS, () => {
      if (this.#sim.isFaulty) this.#takeImages();
    });
    for (const disk of disks) {
      const image: Image = {
        directories: new Map(
          disk.directories.map((one) => [one, { writes: [...one.writes], sequence: one.sequence }]),
        ),
        standbys: new Map([...disk.standbys.values()].map((one) => [one, copyStandby(one)])),
        indexes: new Map(disk.indexes),
      };
      this.#images.set(disk, [...(this.#images.get(disk) ?? []), image].slice(-IMAGES_MAX));
    }
  }
}

function copyStandby(standby: SimStandby): SimStandby {
  return { ...standby, patches: new Map(standby.patches) };
}
