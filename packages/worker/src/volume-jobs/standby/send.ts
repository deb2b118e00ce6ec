/**
 * The owner's side of a transfer: the `capture` job.
 *
 *   volumes/.indexes/<standby>/<sequence>.<epoch>.<boot>   what that standby has acknowledged
 *
 * An index only saves work. Without one that fits, the standby sends its own.
 *
 * A failure has `isStandbyFault` if the standby is unreachable, reports an error, or stalls. The
 * exceptions are a refused sender or epoch, a reader that holds up the queue, and a stall while the
 * owner has nothing to send. The leader moves a standby that keeps failing.
 */
import { existsSync, promises as fs } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { getUpdateFloor, NODE_FREE_BYTES_MIN } from "@skein/common/disk-policy";
import { errorMessage } from "@skein/common/error-message";
import type { NodeId } from "@skein/common/ids";
import type { Network } from "@skein/common/io/network";
import { hasMessageCode, parseCloseReason } from "@skein/common/model/message-codes";
import type { VolumeJobOf, VolumeJobResult } from "@skein/common/model/volume-job";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { dialLinkStream, LinkStreamError } from "@skein/common/system/link/link-duplex";
import { INDEXES, sweepIndexes, type VolumeStore } from "../../engine/volumes/store.ts";
import type { JobContext, VolumeWriters } from "../interfaces.ts";
import { StandbyRefusal, TransferChannel } from "./channel.ts";
import {
  joinId,
  requireRoomAbove,
  type StandbyDeps,
  saveFile,
  unwrap,
  withTemporaryPath,
  writeDurably,
} from "./files.ts";
import { isOutdated, REFUSALS, raiseSequence, type Sequences } from "./rules.ts";
import type { NodeStandbys } from "./standbys.ts";

/** The standby's node may learn of a transfer later than the owner, or be restarting. */
export const STANDBY_DIAL_MS = 15_000;
/** The longest pause between two attempts. */
const STANDBY_REDIAL_MS_MAX = 500;

const OUTDATED: VolumeJobResult = {
  error: "the volume's disk is older than its standby, which is kept for skein volume promote",
  isOutdated: true,
};

type Job = VolumeJobOf<"capture">;

export interface SendDeps extends StandbyDeps {
  readonly nodeId: NodeId;
  readonly network: Network;
  readonly dialMs: number;
  readonly volumes: Pick<VolumeStore, "find" | "size" | "inventory">;
  readonly writers: Pick<VolumeWriters, "freeze" | "watch">;
  readonly standbys: Pick<NodeStandbys, "receive">;
}

interface Session {
  readonly deps: SendDeps;
  readonly job: Job;
  readonly channel: TransferChannel;
  readonly onProgress: JobContext["onProgress"];
  /** A move must also work from a disk that is nearly full. */
  readonly reserveBytes: number;
  /** A directory for this capture alone. */
  readonly scratch: string;
  readonly sequences: Sequences;
}

export async function sendPatch(
  deps: SendDeps,
  job: Job,
  { signal, onProgress }: JobContext,
): Promise<VolumeJobResult> {
  await requireSources(deps, job);
  const sequences = await readSequences(deps, job);
  if (isOutdated(sequences, job.sequences)) return OUTDATED; // B8
  // A move may be the remedy for this disk.
  const reserveBytes =
    job.mode === "snapshot" ? getUpdateFloor(measureDiskSpace(deps.root)) : NODE_FREE_BYTES_MIN;
  await requireRoomAbove(deps.root, 0, reserveBytes);
  const channel = await connect(deps, job, signal);
  if (!(channel instanceof TransferChannel)) return channel;
  const cancel = (): void => channel.close(signal.reason);
  signal.addEventListener("abort", cancel);
  try {
    signal.throwIfAborted();
    return await withTemporaryPath(deps.root, async (scratch) => {
      await fs.mkdir(scratch, { mode: 0o700 });
      return transfer({ deps, job, channel, onProgress, reserveBytes, scratch, sequences });
    });
  } catch (error) {
    const { reason } = channel.signal;
    if (!reason || signal.aborted || channel.isOwnStall) throw reason ?? error;
    return toStandbyFailure(errorMessage(reason), reason);
  } finally {
    signal.removeEventListener("abort", cancel);
    channel.close();
  }
}

function toStandbyFailure(error: string, cause: unknown): VolumeJobResult {
  return cause instanceof StandbyRefusal ? { error } : { error, isStandbyFault: true };
}

/** A standby that expects no snapshots from this node refuses the link. */
function toDialError(error: unknown): unknown {
  if (!(error instanceof LinkStreamError)) return error;
  const closed = parseCloseReason(error.end.reason);
  const isRefusal =
    hasMessageCode(closed, "link-rejected") || hasMessageCode(closed, "standby-unlisted");
  return isRefusal ? new StandbyRefusal(closed.message) : error;
}

async function transfer(session: Session): Promise<VolumeJobResult> {
  const { deps, job, channel, scratch } = session;
  const directory = joinId(join(deps.root, INDEXES), job.to.standbyId);
  const suffix = `.${job.epoch}.${deps.bootId}`;
  channel.isWorking = true;
  const own = await findIndex(session, directory, suffix);
  const offer = { mode: job.mode, verifies: job.verifies === true, ...(own && { next: own.next }) };
  const automatic = job.isAutomatic && { seedBytes: own ? 0 : await measureSources(session) };
  await channel.send({ kind: "offer", ...offer, ...(automatic && { automatic }) });
  const { plan, sequence, sequences: held } = await channel.read("ready");
  if (isOutdated(session.sequences, held)) return OUTDATED; // B8
  if (plan === "skip") return {};
  let index = plan === "continue" ? own?.path : undefined;
  if (plan === "compare") {
    index = join(scratch, "base");
    await saveFile(channel.readFile(), index, session.reserveBytes);
    await channel.read("end");
  }
  // Read at once: an error from the standby closes the channel, which ends the capture.
  const stored = channel.read("stored");
  stored.catch(() => undefined);
  const nextIndex = job.mode === "final" ? undefined : join(scratch, "next");
  channel.isWorking = true;
  const { digest, takenAt, pauseMs, bytes } = await capture(session, index, nextIndex);
  const sequences = job.mode === "prepare" ? undefined : await raiseSequences(session, takenAt);
  const result = sequences && { snapshot: { takenAt, pauseMs, bytes, sequences } };
  await channel.send({ kind: "commit", sequence, digest, ...result });
  const { warning } = await stored;
  await removeTree(directory);
  await sweepIndexes(deps.root);
  if (nextIndex !== undefined) {
    // No sync is needed: an index is not used after a reboot.
    await fs.mkdir(directory, { recursive: true, mode: 0o700 });
    await fs.rename(nextIndex, join(directory, `${sequence}${suffix}`));
  }
  return { ...result, ...(warning && { warning }) };
}

async function readSequences({ root }: SendDeps, job: Job): Promise<Sequences> {
  const sequences: Record<string, number> = {};
  for (const { name, identity } of job.volumes) {
    const path = join(root, name, "sequence");
    sequences[identity] = existsSync(path) ? Number(await fs.readFile(path, "utf8")) || 0 : 0;
  }
  return sequences;
}

/** B8. A move from a full disk goes on with the old number. */
async function raiseSequences(
  { deps, job, sequences }: Session,
  takenAt: number,
): Promise<Sequences> {
  const raised = { ...sequences };
  for (const { name, identity } of job.volumes) {
    const next = raiseSequence(sequences[identity] ?? 0, takenAt);
    try {
      await writeDurably(join(deps.root, name, "sequence"), `${next}\n`);
      raised[identity] = next;
    } catch (error) {
      if (job.mode !== "final") throw error;
    }
  }
  return raised;
}

async function measureSources({ deps, job }: Session): Promise<number> {
  let bytes = 0;
  for (const { name } of job.volumes) bytes += await deps.volumes.size(join(deps.root, name));
  return Math.max(0, bytes);
}

async function findIndex({ deps, job, channel }: Session, directory: string, suffix: string) {
  const name = (await fs.readdir(directory).catch(() => [])).find((one) => one.endsWith(suffix));
  if (name === undefined) return undefined;
  const path = join(directory, name);
  const now = new Date();
  await fs.utimes(directory, now, now); // Keeps it from `sweepIndexes`.
  const found = await deps.copier.verifyIndex(path, {
    signal: channel.signal,
    isUrgent: job.mode === "final",
  });
  if (!found.ok) return undefined;
  return {
    path,
    next: { sequence: Number.parseInt(name, 10) + 1, baseDigest: found.value.digest },
  };
}

async function capture(session: Session, index?: string, nextIndex?: string) {
  const { deps, job, channel, reserveBytes } = session;
  const volumes = job.volumes.map(({ name }) => name);
  const output = channel.createFileStream();
  const watch = job.mode === "final" ? deps.writers.watch(volumes) : undefined;
  const freeze = (limitMs: number) => {
    // The wait for another set's pause is not a stall.
    const pulse = setInterval(channel.showProgress, deps.stallMs / 4);
    return deps.writers.freeze(volumes, limitMs).finally(() => clearInterval(pulse));
  };
  let writer: string | undefined;
  const captured = await deps.copier
    .capture({
      ...{ root: deps.root, volumes, index, nextIndex, output, reserveBytes, freeze },
      ...{ mode: job.mode, maxPauseMs: job.maxPauseMs, readsAll: job.verifies === true },
      workDirectory: join(session.scratch, "work"),
      signal: channel.signal,
      onProgress: (bytes) => {
        channel.showProgress();
        session.onProgress({ bytes });
      },
    })
    .finally(() => {
      writer = watch?.end();
    });
  await requireSources(deps, job);
  const summary = unwrap(captured);
  if (writer !== undefined) throw new Error(`${writer} used the volume during the last copy`);
  await finished(output.end());
  return summary;
}

/** A wrong or missing directory would otherwise replace the standby's files. */
async function requireSources({ volumes, nodeName }: SendDeps, job: Job): Promise<void> {
  if (job.volumes.length === 0) throw new Error("the job names no volume");
  for (const { name, identity } of job.volumes) {
    const [found, volume] = [volumes.inventory.inspect(name), await volumes.find(name)];
    const subject = `volume ${name} on ${nodeName}`;
    if (found?.identity !== identity || volume === undefined) {
      const cause = found === undefined ? "is missing" : "is not the directory that has its data";
      throw new Error(`${subject} ${cause}; put it back, or run skein volume promote ${name}`);
    }
    if (volume.options !== undefined) {
      throw new Error(`${subject} has driver options, so its files are elsewhere`);
    }
    if (job.mode === "final" && volumes.inventory.findLock(name) === undefined) {
      throw new Error(`${subject} is not locked, so a task could write after the last copy`);
    }
  }
}

/** Returns the failure if it gives up. */
async function connect(
  deps: SendDeps,
  job: Job,
  signal: AbortSignal,
): Promise<TransferChannel | VolumeJobResult> {
  const deadline = performance.now() + deps.dialMs;
  for (let pauseMs = 20; ; pauseMs = Math.min(2 * pauseMs, STANDBY_REDIAL_MS_MAX)) {
    try {
      return await dial(deps, job);
    } catch (thrown) {
      const error = toDialError(thrown);
      const cause = `cannot reach the standby at ${job.to.controlAddress}: ${errorMessage(error)}`;
      if (performance.now() > deadline) return toStandbyFailure(cause, error);
    }
    await sleep(pauseMs, undefined, { signal });
  }
}

async function dial(deps: SendDeps, { to, epoch }: Job): Promise<TransferChannel> {
  const { network, nodeId, stallMs } = deps;
  if (to.nodeId === nodeId) {
    const [input, output] = [new PassThrough(), new PassThrough()];
    const isAccepted = deps.standbys.receive({ ...to, epoch }, output, input);
    if (isAccepted) return new TransferChannel(input, output, stallMs);
    throw new StandbyRefusal(REFUSALS.unlisted);
  }
  const query = new URLSearchParams({ id: to.standbyId, epoch: `${epoch}` }).toString();
  const target = {
    address: to.controlAddress,
    path: "/standby",
    query,
    expect: to.nodeId,
  } as const;
  return new Promise((resolve, reject) => {
    const opened = (): void => resolve(new TransferChannel(stream, stream, stallMs));
    const stream = dialLinkStream(network, target, opened).on("error", reject);
  });
}
