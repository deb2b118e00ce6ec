/**
 * The jobs that send a set to its restic repository, and bring it back (docs/internals/volumes.md).
 *
 * Invariants:
 *   O1. A snapshot counts only with the tag `complete`. It gets that after restic has read every
 *       file and nothing has written to them, so a crash at any point leaves none that is wrong.
 *   O2. restic reads every file every time. It would otherwise skip those whose times look the
 *       same, and a write through a mapping or within a clock tick may not change them.
 *   O3. A restore writes nothing to the repository.
 */
import { existsSync, promises as fs, lstatSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { OffsiteSnapshot } from "@skein/common/model/offsite";
import { explainMissingRepository } from "@skein/common/model/offsite-destination";
import { listExpiredSnapshots } from "@skein/common/model/offsite-retention";
import { parseSnapshotKeep } from "@skein/common/model/snapshot-labels";
import type { VolumeJobOf, VolumeJobResult } from "@skein/common/model/volume-job";
import { validateVolumeName } from "@skein/common/model/volume-name";
import type { Snapshot } from "@skein/common/model/volume-set";
import { NoRoomError, requireRoom } from "@skein/common/system/fs/disk-space";
import { startBackground, waitForSuccess } from "@skein/common/system/process/background";
import { wrapInUserNamespace } from "@skein/common/system/process/id-map";
import { runCheckedBackup } from "@skein/common/system/restic/checked-backup";
import {
  hashLocation,
  listOrderTags,
  listResticSnapshots,
  readRepositoryId,
  readTags,
  runLocking,
  saveSnapshot,
} from "@skein/common/system/restic/repository";
import { type Restic, withRestic } from "@skein/common/system/restic/restic";
import { isResticError } from "@skein/common/system/restic/restic-error";
import {
  buildRestoreArgs,
  COMPLETE_TAG,
  listIntactSetSnapshots,
  listSetSnapshots,
  selectCompleteSnapshots,
} from "@skein/common/system/restic/set-history";
import type { JobContext, JobHandlers, Standbys, VolumeWriters } from "./interfaces.ts";

export interface OffsiteHandlerDeps {
  readonly standbys: Pick<Standbys, "read" | "fill">;
  readonly writers: Pick<VolumeWriters, "list" | "watch">;
  readonly volumesRoot: string;
  /** A directory for restic's temporary files. */
  readonly scratch: string;
}

interface Run<Kind extends "backup" | "restore"> extends OffsiteHandlerDeps, JobContext {
  readonly job: VolumeJobOf<Kind>;
  readonly restic: Restic;
  /** Ends restic, and fails the job with this reason. */
  abort(reason: string): void;
  /** Part of the result, also if the job fails. */
  readonly findings: { loss?: string; writer?: string };
}

export function createOffsiteHandlers(
  deps: OffsiteHandlerDeps,
): Pick<JobHandlers, "backup" | "restore"> {
  return {
    backup: (job, context) => runJob<"backup">({ ...deps, ...context, job }, backUp),
    restore: (job, context) => runJob<"restore">({ ...deps, ...context, job }, restore),
  };
}

async function runJob<Kind extends "backup" | "restore">(
  given: Omit<Run<Kind>, "restic" | "abort" | "findings">,
  handler: (run: Run<Kind>) => Promise<VolumeJobResult>,
): Promise<VolumeJobResult> {
  const { access }: VolumeJobOf<"backup" | "restore"> = given.job;
  if (access === undefined) throw new Error("the leader sent no access to the repository");
  const own = new AbortController();
  const signal = AbortSignal.any([given.signal, own.signal]);
  const abort = (reason: string): void => own.abort(new Error(reason));
  const options = { scratch: given.scratch, signal, inUserNamespace: true };
  const findings = {};
  try {
    const use = (restic: Restic) => handler({ ...given, restic, abort, findings });
    return { ...(await withRestic(access, options, use)), ...findings };
  } catch (cause) {
    const error = isResticError(cause, "no-repository")
      ? explainMissingRepository(access.url)
      : errorMessage(own.signal.reason ?? cause);
    return { error, ...findings };
  }
}

async function backUp(run: Run<"backup">): Promise<VolumeJobResult> {
  const { job, restic, standbys } = run;
  const keep = parseSnapshotKeep(job.keep);
  if (!keep.ok) throw new Error(`invalid retention ${job.keep}: ${keep.error}`);
  const names = job.volumes.map(({ name }) => checkName(name)).sort();
  const find = (snapshots: readonly OffsiteSnapshot[], at: number): OffsiteSnapshot | undefined =>
    snapshots.find(
      ({ epoch, takenAt, volumes }) =>
        epoch === job.epoch && takenAt === at && String(volumes) === String(names),
    );
  const save = async (tags: readonly string[], isRepair: boolean): Promise<Sent> => {
    const before = job.standbyId && !isRepair ? await listIntactSetSnapshots(restic) : [];
    const reuseOrSend = async (directory: string, held: Snapshot): Promise<Sent> => {
      const known = find(before, held.takenAt);
      return known ? toSent(known) : send(run, directory, held);
    };
    const sent = await (job.standbyId
      ? standbys.read(job.standbyId, reuseOrSend)
      : sendInPlace(run));
    const added = [
      ...tags,
      ...(sent.volumes ? [] : [COMPLETE_TAG, `bytes=${sent.snapshot.bytes}`]),
    ];
    if (added.length > 0) await runLocking(restic, ["tag", "--add", added.join(), sent.id]); // O1
    return sent;
  };
  const { sent, ...warning } = await runCheckedBackup(restic, {
    ...job,
    send: job.checksOnly ? () => findNewest(restic) : save,
    onLoss: (loss) => {
      run.findings.loss = loss;
    },
    listExpired: (all, sent) => {
      if (job.checksOnly) return [];
      const complete = selectCompleteSnapshots(all);
      const saved = sent
        ? find(complete, sent.snapshot.takenAt)
        : complete.find(({ epoch }) => epoch <= job.epoch);
      // restic exits with 0 if a path that it was given, or the snapshot to tag, does not exist.
      if (sent && !saved) throw new Error("the repository does not list the new snapshot");
      const abandoned = all.filter((other) => {
        const [epoch] = readTags(other, "epoch");
        return Number(epoch) <= job.epoch && !other.tags.includes(COMPLETE_TAG);
      });
      const now = sent?.snapshot.takenAt ?? Date.now();
      const expired = saved ? listExpiredSnapshots(complete, saved, keep.value, now) : [];
      return [...abandoned.map(({ id }) => id), ...expired];
    },
  });
  const { snapshot, volumes = names } = sent;
  const [location, repositoryId] = [hashLocation(restic.url), await readRepositoryId(restic)];
  const stored = { location, repositoryId, volumes: [...volumes], bytes: snapshot.bytes };
  return { snapshot, stored, ...warning };
}

interface Sent {
  readonly id: string;
  readonly snapshot: Snapshot;
  /** Only if the repository had the snapshot already. */
  readonly volumes?: readonly string[];
}

function toSent({ id, takenAt, bytes, volumes }: OffsiteSnapshot): Sent {
  return { id, volumes, snapshot: { takenAt, pauseMs: 0, bytes } };
}

async function findNewest(restic: Restic): Promise<Sent> {
  const [newest] = await listSetSnapshots(restic);
  if (newest === undefined) throw new Error("its repository has no snapshot");
  return toSent(newest);
}

async function send(run: Run<"backup">, cwd: string, held: Snapshot): Promise<Sent> {
  const { job, restic, onProgress } = run;
  const paths = job.volumes.flatMap(({ name }) => [`${name}/_data`, `${name}/volume.json`]);
  for (const path of paths) requireBackupPath(join(cwd, path));
  const total = held.bytes > 0 && { total: held.bytes };
  const tags = [
    `epoch=${job.epoch}`,
    ...listOrderTags(await listResticSnapshots(restic), Date.now()),
  ];
  const { id, bytes } = await saveSnapshot(
    restic,
    { takenAt: held.takenAt, host: "skein", tags, flags: ["--force"], paths }, // O2
    { cwd, onProgress: (bytes) => onProgress({ bytes, ...total }) },
  );
  return { id, snapshot: { ...held, bytes } };
}

/** restic also succeeds if a path is missing, or if it has saved only a link to the files. */
export function requireBackupPath(path: string): void {
  if (!existsSync(path)) throw new Error(`${path} is missing`);
  if (!lstatSync(path).isSymbolicLink()) return;
  throw new Error(`${path} is a symbolic link\nPut what it points to in its place.`);
}

/** A writer spoils an upload, so it is not worth finishing. */
const WRITER_POLL_MS = 1000;

async function sendInPlace(run: Run<"backup">): Promise<Sent> {
  const { job, writers, volumesRoot, abort } = run;
  const names = job.volumes.map(({ name }) => name);
  const reject = (writer: string | undefined): void => {
    if (writer === undefined) return;
    run.findings.writer = writer;
    const remedy = "If that happens again, stop the writer or mount the volume read-only.";
    abort(`${writer} could write to the volume during the backup\n${remedy}`);
  };
  const watch = writers.watch(names);
  const timer = setInterval(() => reject(writers.list(names)[0]), WRITER_POLL_MS);
  try {
    reject(writers.list(names)[0]);
    await checkIdentities(run);
    const sent = await send(run, volumesRoot, { takenAt: Date.now(), pauseMs: 0, bytes: 0 });
    // The user may have removed or replaced a volume meanwhile.
    await checkIdentities(run);
    return sent;
  } finally {
    clearInterval(timer);
    // After an abort no restic starts, so the snapshot never gets its tag. O1
    reject(watch.end());
  }
}

async function checkIdentities({ job, volumesRoot }: Run<"backup">): Promise<void> {
  for (const { name, identity } of job.volumes) {
    const found = await fs.readFile(join(volumesRoot, name, "identity"), "utf8").catch(() => "");
    if (found.trim() !== identity) throw new Error(`volume ${name} is missing or was replaced`);
  }
}

async function restore(run: Run<"restore">): Promise<VolumeJobResult> {
  const { job, restic, standbys } = run;
  const { snapshotId = "", volumes } = job.source;
  const found = (await listSetSnapshots(restic)).find(({ id }) => id.startsWith(snapshotId));
  if (found === undefined) {
    const which = `${job.repository} has no complete snapshot ${snapshotId}`.trim();
    throw new Error(`${which}\nRun: skein volume history`);
  }
  const absent = volumes.find(({ from }) => !found.volumes.includes(from));
  if (absent !== undefined) throw new Error(`that snapshot has no volume ${absent.from}`);
  const snapshot = await standbys.fill(job.standbyId, async (directory) => {
    await extract(run, found, join(directory, STAGING));
    // The node's own files get its own user, whoever wrote the snapshot.
    const script = 'mv -T "$1" "$2" && chown -h --reference=. "$2" "$2/volume.json"';
    for (const { from, to } of volumes)
      await runScript(run, directory, script, [join(STAGING, from), `./${checkName(to)}`]);
    await fs.rmdir(join(directory, STAGING));
    return toSent(found).snapshot;
  });
  return { snapshot };
}

/** No volume's name begins with a dot. */
const STAGING = ".restic";

/**
 * restic 0.14 writes holes as zeros. Making a hole changes a file's time, which is put back, and
 * drops a program's capabilities and set-ID bits, so those files are left as they are.
 */
const DIG_HOLES = `exec find . -type f -size +1024k ! -perm /6111 -exec sh -c 'for file; do
  time=$(stat -c %y "$file") || exit
  fallocate --dig-holes "$file"
  touch -m -d "$time" "$file" || exit
done' sh {} +`;

async function extract(
  run: Run<"restore">,
  { id, bytes: total }: OffsiteSnapshot,
  target: string,
): Promise<void> {
  const { job, restic, abort, onProgress } = run;
  await fs.mkdir(target, { mode: 0o700 });
  // The total includes holes and other volumes, so the room is checked as the files grow.
  await requireRoom(target);
  const args = [
    ...(await buildRestoreArgs(restic, id, target)), // O3
    ...job.source.volumes.flatMap(({ from }) => ["--include", `/${checkName(from)}`]),
  ];
  await restic.run(args, {
    onProgress: (written) => {
      onProgress({ bytes: Math.min(written, total), total });
      requireRoom(target).catch((error: unknown) => {
        if (error instanceof NoRoomError) abort(error.message);
      });
    },
  });
  if (!args.includes("--sparse")) await runScript(run, target, DIG_HOLES, []);
}

/** Long enough to search a terabyte for holes. */
const SCRIPT_TIMEOUT_MS = 6 * 3_600_000;

async function runScript(
  { signal }: JobContext,
  cwd: string,
  script: string,
  args: readonly string[],
): Promise<void> {
  const command = wrapInUserNamespace("sh", ["-c", script, "sh", ...args]);
  await waitForSuccess(startBackground(command, { cwd, signal, timeout: SCRIPT_TIMEOUT_MS }));
}

function checkName(name: string): string {
  const invalid = validateVolumeName(name);
  if (invalid !== undefined) throw new Error(invalid);
  return name;
}
