/**
 * `skein volume backup` and `restore`. The file is a gzipped tar of the volume, streamed between
 * this machine and the volume's node through any manager.
 */
import { createReadStream, createWriteStream, existsSync, promises as fs } from "node:fs";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { errorMessage } from "@skein/common/error-message";
import { syncDirectory } from "@skein/common/system/fs/replace-file";
import type { ApiCallError } from "../../api/client.ts";
import { formatSystemError } from "../../local/paths.ts";
import { formatSize } from "../../output/text.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
} from "../shared/target.ts";
import { findAnonymousCopy } from "./volume-anonymous.ts";
import { findArchiveTime } from "./volume-archive-time.ts";
import {
  chooseOnlyCopy,
  chooseReplacedCopy,
  explainUnreadableCopy,
  isCopyLost,
  listCurrentCopies,
} from "./volume-choice.ts";
import { printMigrations } from "./volume-migrations.ts";
import { findCopy, toArchiveSource } from "./volume-recover.ts";
import { describeForgottenCopy, findOwningSet } from "./volume-set-text.ts";
import { fetchVolumeSets, printKeptStandby } from "./volume-sets.ts";
import {
  beginVolumeOperation,
  claimUploadedCopy,
  findCopyOnNode,
  findNamedCopy,
  maybeSwitchCopy,
  searchUnlistedCopies,
} from "./volume-table.ts";
import {
  openVolumeArchive,
  prepareVolumeUpload,
  requireUnusedVolume,
  toTransferError,
  type VolumeOperation,
} from "./volume-transfer.ts";

interface Flags extends GlobalFlags {
  readonly node?: string;
  readonly from?: string;
  readonly copy?: string;
  readonly force?: boolean;
  readonly live?: boolean;
  readonly replace?: boolean;
}

export async function backUpVolume(volume: string, file: string, flags: Flags): Promise<void> {
  const what = `back up volume ${volume}`;
  if (flags.force !== true && existsSync(file)) {
    throw new CommandError(
      `Cannot ${what}: ${file} already exists\nChoose another file, or add --force.`,
    );
  }
  const op = await beginVolumeOperation("back up", volume, flags);
  const copy =
    flags.copy === undefined
      ? await locateVolume(op, flags.node, "no reachable node has it")
      : await locateCopy(op, flags.copy);
  // With --node, the user can still save a directory that has taken a missing copy's place.
  const unreadable = flags.node === undefined ? explainUnreadableCopy(copy) : undefined;
  if (unreadable) throw new CommandError(`Cannot ${what}: ${unreadable}\nRun: skein status`);
  const archive = await openVolumeArchive(op, copy, flags.live === true ? "&live=true" : "");
  const temporary = `${file}.new-${process.pid}`;
  try {
    const output = createWriteStream(temporary, { flags: "wx", mode: 0o600, flush: true });
    await pipeline(archive, createGzip({ level: 3 }), output);
    await fs.rename(temporary, file);
    syncDirectory(dirname(file));
  } catch (error) {
    const isLocal = "syscall" in Object(error) && archive.errored?.message !== "aborted";
    const reason = isLocal
      ? `${file} cannot be written (${formatSystemError(error)})`
      : "the transfer was interrupted, or a task used the volume meanwhile\n" +
        `The log of ${copy.node} has the reason.`;
    throw new CommandError(`Cannot ${what}: ${reason}`);
  } finally {
    await fs.rm(temporary, { force: true });
  }
  const { size: bytes } = await fs.stat(file);
  if (flags.json === true) return printJson({ volume, node: copy.node, file, bytes });
  print(`Backed up volume ${volume} of ${copy.node} to ${file} (${formatSize(bytes)})`);
}

/** The tasks switch last, so none starts on the node before its data is complete. */
export async function restoreVolume(volume: string, file: string, flags: Flags): Promise<void> {
  const op = await beginVolumeOperation("restore", volume, flags);
  const target = await locateVolume(op, flags.node, "no reachable node has it yet");
  const { node, nodeState } = target;
  if (nodeState === "removed" || nodeState === "down") {
    const reason = `${explainUnreadableCopy(target)}\nSpecify another node with --node.`;
    throw new CommandError(`Cannot ${op.what}: ${reason}`);
  }
  const previous = await findReplacedCopy(op, target, flags);
  const { sets } = await fetchVolumeSets(op.api, op.what);
  const path = await prepareVolumeUpload(op, target, flags.replace === true);
  const data = { volumes: [volume], since: await verifyFile(file, op.what) };
  await printMigrations(op, data);

  const content = () => createReadStream(file).compose(createGunzip());
  const sent = await op.api.upload(path, { type: "application/x-tar", content });
  if (!sent.ok) throw toRestoreError(op, sent.error);
  if (previous !== undefined && !(await maybeSwitchCopy(op, previous, target))) {
    throw new CommandError(
      `Cannot ${op.what}: it was used on ${previous.node} meanwhile, so its tasks stay there\n` +
        "Scale its services to 0, and repeat the command with --replace.",
    );
  }
  if (previous === undefined && target.slots.length === 0) await claimUploadedCopy(op, target);
  if (flags.json === true) printJson({ volume, node, file });
  else print(`Restored volume ${volume} on ${node} from ${file}`);
  printKeptStandby(findOwningSet(sets, previous ?? target));
  if (previous !== undefined) {
    const files = isCopyLost(previous) ? "" : ` The files on ${previous.node} remain.`;
    printNotice(`Its tasks now run on ${node}.${files}`);
    if (files) printNotice(describeForgottenCopy(previous, node));
  }
  await printMigrations(op, data);
}

async function locateCopy(begun: VolumeOperation, prefix: string): Promise<ListedCopy> {
  const op = { ...begun, list: await fetchVolumeSets(begun.api, begun.what) };
  return (await findAnonymousCopy(op, prefix)) ?? toArchiveSource(op, findCopy(op, prefix).copy);
}

async function locateVolume(
  op: VolumeOperation,
  named: string | undefined,
  otherwise: string,
): Promise<ListedCopy> {
  if (named !== undefined) return findCopyOnNode(op, named);
  const current = listCurrentCopies(op.copies);
  const copies = current.length > 0 ? current : [...op.copies, ...(await searchUnlistedCopies(op))];
  const copy = orFail(chooseOnlyCopy(copies, "--node"), op.what);
  if (copy !== undefined) return copy;
  throw new CommandError(`Cannot ${op.what}: ${otherwise}\nSpecify a node with --node.`);
}

/** The copy whose tasks are to move to `target`. One that is not lost needs `--replace`. */
async function findReplacedCopy(
  op: VolumeOperation,
  target: ListedCopy,
  { from, replace }: Flags,
): Promise<ListedCopy | undefined> {
  const others = op.copies.filter(({ nodeId }) => nodeId !== target.nodeId);
  const copy =
    from === undefined
      ? orFail(chooseReplacedCopy(op.copies, target.nodeId), op.what)
      : await findNamedCopy({ ...op, copies: others }, from, "--from");
  if (copy === undefined || !others.includes(copy)) return undefined;
  if (replace !== true && !isCopyLost(copy)) {
    const remedy = "Add --replace to use the restored volume instead.";
    throw new CommandError(`Cannot ${op.what}: it already exists on ${copy.node}\n${remedy}`);
  }
  await requireUnusedVolume(op, copy);
  return copy;
}

/**
 * Reads the file to its end, where gzip has its checksum, before any of it is sent. Returns the
 * time of its data, if it can tell.
 */
async function verifyFile(file: string, what: string): Promise<number | undefined> {
  return pipeline(createReadStream(file), createGunzip(), findArchiveTime).catch(
    (error: unknown) => {
      const reason =
        "syscall" in Object(error)
          ? `cannot be read (${formatSystemError(error)})`
          : `is damaged, or not a volume backup (${errorMessage(error)})`;
      throw new CommandError(`Cannot ${what}: ${file} ${reason}`);
    },
  );
}

function toRestoreError(op: VolumeOperation, error: ApiCallError): CommandError {
  if (error.status !== 0) return toTransferError(op, error);
  return new CommandError(
    `Cannot ${op.what}: the transfer was interrupted (${error.message})\n` +
      "The volume is unchanged unless all of the file arrived. Try again.",
  );
}
