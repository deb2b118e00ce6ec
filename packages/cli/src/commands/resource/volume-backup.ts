/**
 * `skein volume backup` and `restore`. The file is a gzipped tar of the volume, streamed between
 * this machine and the volume's node through any manager.
 */
import { createReadStream, createWriteStream, existsSync, promises as fs } from "node:fs";
import { dirname } from "node:path";
import { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import type { ApiNode } from "@skein/common/api/objects";
import { errorMessage } from "@skein/common/error-message";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { syncDirectory } from "@skein/common/system/fs/replace-file";
import type { ApiCallError } from "../../api/client.ts";
import { formatSystemError } from "../../local/paths.ts";
import { formatSize } from "../../output/text.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import { CommandError, type GlobalFlags, print, printJson, printNotice } from "../shared/target.ts";
import {
  findVolumeNode,
  getVolumePath,
  listClaimsOn,
  openVolumeArchive,
  setVolumeClaims,
  toTransferError,
  type VolumeOperation,
} from "./volume-transfer.ts";

interface Flags extends GlobalFlags {
  readonly node?: string;
  readonly from?: string;
  readonly force?: boolean;
  readonly live?: boolean;
  readonly replace?: boolean;
}

/** A node that does not say in this time whether it has the volume counts as unreachable. */
const VOLUME_CHECK_TIMEOUT_MS = 15_000;

export async function backUpVolume(volume: string, file: string, flags: Flags): Promise<void> {
  const what = `back up volume ${volume}`;
  if (flags.force !== true && existsSync(file)) {
    throw new CommandError(
      `Cannot ${what}: ${file} already exists\nChoose another file, or add --force.`,
    );
  }
  const op = { api: await connectApi(flags, what), volume, what };
  const node = await locateVolume(op, flags.node, "no reachable node has it");
  const archive = await openVolumeArchive(op, node, flags.live === true ? "&live=true" : "");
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
        `The log of ${node.Description.Hostname} has the reason.`;
    throw new CommandError(`Cannot ${what}: ${reason}`);
  } finally {
    await fs.rm(temporary, { force: true });
  }
  const { size: bytes } = await fs.stat(file);
  const name = node.Description.Hostname;
  if (flags.json === true) return printJson({ volume, node: name, file, bytes });
  print(`Backed up volume ${volume} of ${name} to ${file} (${formatSize(bytes)})`);
}

/** The claims move last, so no task starts on the node before its data is complete. */
export async function restoreVolume(volume: string, file: string, flags: Flags): Promise<void> {
  const what = `restore volume ${volume}`;
  const op = { api: await connectApi(flags, what), volume, what };
  const node = await locateVolume(op, flags.node, "no reachable node has it yet");
  const previous = await findPreviousHolder(op, node, flags);
  const path = `${getVolumePath(op, node)}${flags.replace === true ? "&replace=true" : ""}`;
  // Check first: an error during a long upload would arrive only as a broken connection.
  const checked = await op.api.call({ method: "POST", path: `${path}&check=true` });
  if (!checked.ok) throw toRestoreError(op, checked.error, flags);
  await verifyFile(file, what);
  const content = () => createReadStream(file).compose(createGunzip());
  const sent = await op.api.upload(path, { type: "application/x-tar", content });
  if (!sent.ok) throw toRestoreError(op, sent.error, flags);
  const claims = [node, previous ?? []].flat().flatMap((holder) => listClaimsOn(holder, volume));
  if (previous !== undefined || claims.length === 0) {
    const placeholder = [{ volume, slot: RESTORED_VOLUME_SLOT }];
    await setVolumeClaims(op, node, claims.length === 0 ? placeholder : claims);
  }
  if (previous !== undefined) await setVolumeClaims(op, previous, []);
  const name = node.Description.Hostname;
  if (flags.json === true) return printJson({ volume, node: name, file });
  print(`Restored volume ${volume} on ${name} from ${file}`);
  if (previous === undefined) return;
  printNotice(
    `Its tasks now run on ${name}. The files on ${previous.Description.Hostname} remain.`,
  );
}

/** Finds the node by its claim. Jobs and standalone containers leave none, so then it asks all. */
async function locateVolume(
  op: VolumeOperation,
  named: string | undefined,
  otherwise: string,
): Promise<ApiNode> {
  const invalid = validateVolumeName(op.volume);
  if (invalid !== undefined) throw new CommandError(`Cannot ${op.what}: ${invalid}`);
  if (named !== undefined) return findVolumeNode(op, named);
  const nodes = await callRoute(op.api, "GET /nodes", op.what);
  const claimed = nodes.filter((node) => listClaimsOn(node, op.volume).length > 0);
  const holders = claimed.length > 0 ? claimed : await searchNodes(op, nodes);
  const [only] = holders;
  const names = holders.map(({ Description }) => Description.Hostname).join(", ");
  if (holders.length === 1 && only?.Status.State === "ready") return only;
  const where = holders.length === 1 ? `its node ${names} is down` : `it is on ${names}`;
  const reason = only === undefined ? otherwise : where;
  throw new CommandError(`Cannot ${op.what}: ${reason}\nSpecify a node with --node.`);
}

async function searchNodes(op: VolumeOperation, nodes: readonly ApiNode[]): Promise<ApiNode[]> {
  const ready = nodes.filter(({ Status }) => Status.State === "ready");
  const errors = await Promise.all(ready.map((node) => checkVolume(op, node)));
  // Any refusal but "no such volume" comes from a node that has it.
  return ready.filter((_, at) => {
    const error = errors[at];
    return (
      error === undefined || (error.status === 409 && !hasMessageCode(error, "volume-missing"))
    );
  });
}

async function checkVolume(op: VolumeOperation, node: ApiNode): Promise<ApiCallError | undefined> {
  const path = `${getVolumePath(op, node)}&check=true`;
  const checked = await op.api.call({ method: "GET", path, timeoutMs: VOLUME_CHECK_TIMEOUT_MS });
  return checked.ok ? undefined : checked.error;
}

/** The node whose tasks are to move to `target`, because the volume is restored there instead. */
async function findPreviousHolder(
  op: VolumeOperation,
  target: ApiNode,
  { from, replace }: Flags,
): Promise<ApiNode | undefined> {
  const refuse = (reason: string) => new CommandError(`Cannot ${op.what}: ${reason}`);
  if (from === undefined && listClaimsOn(target, op.volume).length > 0) return undefined;
  const nodes =
    from === undefined
      ? await callRoute(op.api, "GET /nodes", op.what)
      : [await findVolumeNode(op, from)];
  const holders = nodes.filter(
    (node) => node.ID !== target.ID && listClaimsOn(node, op.volume).length > 0,
  );
  const [holder] = holders;
  if (holder === undefined) return undefined;
  const names = holders.map(({ Description }) => Description.Hostname).join(", ");
  if (holders.length > 1)
    throw refuse(`it is on ${names}\nSpecify the one to replace with --from.`);
  if (replace !== true) {
    const remedy = "Add --replace to use the restored volume instead.";
    throw refuse(`it already exists on ${names}\n${remedy}`);
  }
  const error = holder.Status.State === "ready" ? await checkVolume(op, holder) : undefined;
  if (error !== undefined && hasMessageCode(error, "volume-in-use")) {
    throw toTransferError(op, error);
  }
  return holder;
}

/** Reads the file to its end, where gzip has its checksum, before any of it is sent. */
async function verifyFile(file: string, what: string): Promise<void> {
  const discard = new Writable({ write: (_chunk, _encoding, done) => done() });
  await pipeline(createReadStream(file), createGunzip(), discard).catch((error: unknown) => {
    const reason =
      "syscall" in Object(error)
        ? `cannot be read (${formatSystemError(error)})`
        : `is damaged, or not a volume backup (${errorMessage(error)})`;
    throw new CommandError(`Cannot ${what}: ${file} ${reason}`);
  });
}

function toRestoreError(op: VolumeOperation, error: ApiCallError, flags: Flags): CommandError {
  // A node of an earlier release ignores `replace`.
  if (flags.replace === true && hasMessageCode(error, "volume-exists")) {
    const reason = "its node runs an earlier release\nRun: skein upgrade";
    return new CommandError(`Cannot ${op.what}: ${reason}`);
  }
  if (error.status !== 0) return toTransferError(op, error);
  return new CommandError(
    `Cannot ${op.what}: the transfer was interrupted (${error.message})\n` +
      "The volume is unchanged unless all of the file arrived. Try again.",
  );
}
