/** The repositories of off-site backups. The retention is the real one, but for requests. */
import { assert } from "@skein/common/assert";
import { listExpiredSnapshots } from "@skein/common/model/offsite-retention";
import { parseSnapshotKeep } from "@skein/common/model/snapshot-labels";
import type { VolumeJobOf } from "@skein/common/model/volume-job";
import type { Snapshot } from "@skein/common/model/volume-set";
import type { Content } from "./set-disk.ts";

const WEEK_MS = 7 * 86_400_000;

/** Data files or a whole repository were deleted. */
export interface Damage {
  /** A job has noticed it. Its result may still be lost. */
  isFound: boolean;
  /** A check was due since, so the status must not rely on what it destroyed. */
  counts: boolean;
}

export interface Upload {
  readonly id: string;
  readonly repository: string;
  readonly epoch: number;
  readonly takenAt: number;
  readonly snapshot: Snapshot;
  readonly files: Content;
  /** The wall time at which a job with `isRequested` last saved it. */
  requestedAt?: number;
  damage: Damage | undefined;
}

export interface Repository {
  readonly id: string;
  /** Oldest first. */
  uploads: readonly Upload[];
  /** Its index lists data that is gone, so new snapshots lack that data too. */
  damage?: Damage | undefined;
}

export class Destination {
  /** By path. */
  readonly repositories = new Map<string, Repository>();
  /** Also those that are gone. An ID is a position. */
  readonly uploads: Upload[] = [];
  #created = 0;

  /** The leader creates a repository that is missing. */
  prepare(path: string): void {
    if (this.repositories.has(path)) return;
    this.#created += 1;
    this.repositories.set(path, { id: `repository-${this.#created}`, uploads: [] });
  }

  isRestorable(upload: Upload): boolean {
    const listed = this.repositories.get(upload.repository)?.uploads ?? [];
    return upload.damage === undefined && listed.includes(upload);
  }

  listDamage(path?: string): readonly Damage[] {
    const uploads = this.uploads.filter(({ repository }) => repository === (path ?? repository));
    return uploads.flatMap(({ damage }) => damage ?? []);
  }

  damage(path: string, vanishes: boolean): void {
    const repository = this.repositories.get(path);
    if (repository === undefined || repository.uploads.length === 0) return;
    repository.damage ??= { isFound: false, counts: false };
    for (const upload of repository.uploads) upload.damage = repository.damage;
    if (vanishes) this.repositories.delete(path);
  }

  /** Sends one snapshot again, and gives the others up. */
  repair(repository: Repository, upload: Upload): Upload {
    const whole = { ...upload, id: String(this.uploads.length), damage: undefined };
    this.uploads.push(whole);
    repository.uploads = [whole];
    repository.damage = undefined;
    return whole;
  }

  /** A snapshot that the repository lists is not sent again. */
  save(
    repository: Repository,
    job: VolumeJobOf<"backup">,
    held: Pick<Upload, "snapshot" | "files">,
  ): Upload {
    const { epoch } = job;
    const { takenAt } = held.snapshot;
    const names = String([...held.files.keys()]);
    let upload = repository.uploads.find(
      (one) =>
        one.epoch === epoch && one.takenAt === takenAt && String([...one.files.keys()]) === names,
    );
    if (upload === undefined) {
      const [id, damage] = [String(this.uploads.length), repository.damage];
      upload = { id, repository: job.repository, epoch, takenAt, damage, ...held };
      this.uploads.push(upload);
      repository.uploads = [...repository.uploads, upload];
    }
    return upload;
  }
}

/** Returns what it has removed. */
export function expireUploads(
  repository: Repository,
  saved: Upload,
  keep: string,
  wall: number,
): readonly Upload[] {
  const retention = parseSnapshotKeep(keep);
  assert(retention.ok, `a backup has the retention ${keep}`);
  const { uploads } = repository;
  const ids = listExpiredSnapshots(uploads, saved, retention.value);
  const expired = uploads.filter(
    ({ id, requestedAt = 0 }) => ids.includes(id) && wall - requestedAt >= WEEK_MS,
  );
  repository.uploads = uploads.filter((one) => !expired.includes(one));
  return expired;
}
