/** The standby's side of one transfer: it verifies, syncs, acknowledges, and then applies. */
import { createReadStream, existsSync, promises as fs } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { getFirstCopyPriority, getFloor, getUpdateFloor } from "@skein/common/disk-policy";
import { errorMessage } from "@skein/common/error-message";
import { measureDiskSpace, requireRoom } from "@skein/common/system/fs/disk-space";
import { syncPath } from "@skein/common/system/fs/replace-file";
import type { CopyOptions, PatchSummary } from "../copy/interfaces.ts";
import { type MessageOf, StandbyRefusal, type TransferChannel } from "./channel.ts";
import { createDirectory, requireRoomAbove, saveFile, unwrap, withTemporaryPath } from "./files.ts";
import {
  getHeldSequences,
  getNextSequence,
  type Offer,
  planTransfer,
  type QueuedPatch,
  recordTransfer,
  type StandbyState,
  type Transfer,
} from "./rules.ts";
import type { Standby } from "./standby.ts";

/** What a patch is added to. */
type Base = Pick<StandbyState, "files" | "queue">;

interface Receiver {
  readonly standby: Standby;
  readonly channel: TransferChannel;
  readonly transfer: Transfer;
  readonly options: CopyOptions;
  /** What an update leaves free. */
  readonly reserveBytes: number;
}

/** Resolves with the acknowledgement. The caller then applies the queue. */
export async function receivePatch(
  standby: Standby,
  channel: TransferChannel,
  { offer, epoch }: { readonly offer: Offer; readonly epoch: number },
): Promise<MessageOf<"stored">> {
  const { signal, showProgress: onProgress } = channel;
  const isUrgent = offer.mode === "final";
  if (isUrgent) await standby.waitForReaders(signal);
  const failure = await standby.applyQueue(isUrgent).catch(errorMessage);
  const { isRead, deps } = standby;
  const transfer = {
    offer,
    epoch,
    isRead,
    bootId: deps.bootId,
    hasFiles: existsSync(standby.data),
  };
  const planned = planTransfer(standby.state, transfer);
  if (!planned.ok) throw new StandbyRefusal(planned.error);
  const plan = planned.value;
  if (plan === "seed") await createDirectory(deps.root, deps.root);
  const sequences = getHeldSequences(standby.state);
  await channel.send({ kind: "ready", plan, sequence: getNextSequence(standby.state), sequences });
  if (plan === "skip") return { kind: "stored" };
  const reserveBytes = getUpdateFloor(measureDiskSpace(deps.root));
  const receiver = {
    standby,
    channel,
    transfer,
    reserveBytes,
    options: { signal, onProgress, isUrgent },
  };
  const warnings = failure ? [`a patch could not be applied, and was replaced: ${failure}`] : [];
  if (plan === "seed") {
    if (standby.state.last !== undefined) warnings.push("its files were gone, and were sent again");
    await seed(receiver);
  } else {
    const { files, queue } = plan === "compare" ? await sendIndex(receiver) : standby.state;
    if (files.isDamaged) warnings.push("its files were damaged, and were repaired; check its disk");
    await enqueue(receiver, { files, queue });
  }
  // A standby that cannot apply its patches cannot be promoted, so the snapshot must not count.
  if (isUrgent || failure) await standby.applyQueue(isUrgent);
  const warning = warnings[0] ?? standby.state.limitation;
  return { kind: "stored", ...(warning && { warning }) };
}

/** An empty standby has nothing to lose, so the patch is applied as it arrives. */
async function seed(receiver: Receiver): Promise<void> {
  const { standby, channel, transfer, options } = receiver;
  const { root, copier } = standby.deps;
  const space = measureDiskSpace(root);
  const bytes = transfer.offer.automatic?.seedBytes ?? 0;
  const priority = getFirstCopyPriority(space, bytes);
  const reserveBytes = getFloor(space, priority).bytes;

  // Each attempt would otherwise fill the disk up to the reserve.
  await requireRoom(root, { bytes, priority });
  await withTemporaryPath(root, async (path) => {
    await fs.mkdir(path, { mode: 0o700 });
    const input = Readable.from(channel.readFile(), { objectMode: false });
    // `signal` has the cause, and ends the process.
    input.on("error", () => undefined);
    const applied = unwrap(await copier.applyStream(input, path, { ...options, reserveBytes }));
    const { digest, snapshot } = await readCommit(receiver, applied, copier.emptyDigest);
    await standby.adopt(path);
    const files = { digest, ...(snapshot && { snapshot }) };
    const state = recordTransfer(standby.state, transfer, { files, queue: [] });
    await standby.save({ ...state, ...(applied.warning && { limitation: applied.warning }) });
  });
}

/** Patches that could not be applied stay in the stored state until the new one replaces them. */
function sendIndex({ standby, channel, options, reserveBytes }: Receiver): Promise<Base> {
  const { root, copier } = standby.deps;
  return withTemporaryPath(root, async (index) => {
    await requireRoomAbove(root, 0, reserveBytes);
    const { digest } = unwrap(await copier.buildIndex(standby.data, index, options));
    const { files, queue, limitation, isInstalling } = standby.state;
    const isWhole = queue.length === 0 && isInstalling === undefined;
    if (isWhole && limitation === undefined && digest !== (files.digest ?? digest)) {
      await standby.save({ ...standby.state, files: { isDamaged: true } });
    }
    await pipeline(createReadStream(index), channel.createFileStream());
    await channel.send({ kind: "end" });
    return { files: { ...(isWhole && standby.state.files), digest }, queue: [] };
  });
}

function enqueue(receiver: Receiver, { files, queue }: Base): Promise<void> {
  const { standby, channel, transfer, options, reserveBytes } = receiver;
  const { root, copier } = standby.deps;
  return withTemporaryPath(root, async (path) => {
    await saveFile(channel.readFile(), path, reserveBytes);
    const summary = unwrap(await copier.verifyPatch(path, options));
    const patch = await readCommit(receiver, summary, (queue.at(-1) ?? files).digest);
    const content = { files, queue: [...queue, patch] };
    const growthBytes = content.queue.reduce((sum, { dataBytes }) => sum + dataBytes, 0);
    await requireRoomAbove(root, growthBytes, reserveBytes);
    await fs.rename(path, standby.getPatchPath(patch.sequence));
    await syncPath(standby.directory);
    await standby.save(recordTransfer(standby.state, transfer, content));
  });
}

/** The sender commits only after it has checked that its directories were the right ones. */
async function readCommit(
  { standby, channel, transfer }: Receiver,
  { baseDigest, digest, dataBytes }: PatchSummary,
  expectedBase: string | undefined,
): Promise<QueuedPatch> {
  const { sequence, snapshot, ...commit } = await channel.read("commit");
  if (sequence !== getNextSequence(standby.state)) throw new Error("the patch is not the next one");
  if (baseDigest !== expectedBase || digest !== commit.digest) {
    throw new Error("the patch is not for these files");
  }
  if ((snapshot === undefined) !== (transfer.offer.mode === "prepare")) {
    throw new Error("the patch is not of the kind that was offered"); // B3
  }
  channel.signal.throwIfAborted();
  return { sequence, digest, dataBytes, ...(snapshot && { snapshot }) };
}
