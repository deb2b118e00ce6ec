/**
 * Captures a set that is in use: live passes while the tasks run, then one pass in a pause, which
 * skips each file whose ctime the index trusts. Three rules make that trust safe:
 *
 * - Barrier: a write sets ctime when it begins. A freeze lets all earlier writes finish.
 * - Tick: two writes may get one ctime. So only a ctime from before the barrier is trusted.
 * - Flush: a store to a dirty mapped page sets no ctime. After `fdatasync`, the next one does.
 */
import * as fs from "node:fs";
import { join } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import { isDiskFullError } from "@skein/common/system/fs/no-space";
import { describeIndex, readIndex, writeIndex } from "./file-index.ts";
import { getFreeBytes, getHandlePath, openRoot, syncFileSystem, withHandle } from "./handles.ts";
import type { PatchSummary } from "./interfaces.ts";
import { PAUSE_ATTEMPTS_MAX } from "./limits.ts";
import { PATCH_FIRST_LINE } from "./patch.ts";
import { PatchBuilder } from "./patch-builder.ts";
import { type CaptureOrder, type CopyControl, FD } from "./protocol.ts";
import { RecordWriter } from "./record-file.ts";
import { type Pass, PassError, type ScanSource, scan } from "./scan.ts";
import { findTimestampFault, readFileSystemTime } from "./self-test.ts";

/** A live pass that took longer is repeated once, for what has changed meanwhile. */
const LIVE_PASS_MS = 2000;
/** Files that a pass flushes one by one. With more, flushing the file system once is faster. */
const SINGLE_FLUSHES_MAX = 500;
/** A smaller file is read as fast as it is cloned. */
const CLONE_BYTES_MIN = 1024 * 1024;
/** The part of the limit that is left for reading. Freezing and thawing take the rest. */
const READING_SHARE = 0.9;

export async function capture(order: CaptureOrder, control: CopyControl): Promise<PatchSummary> {
  const { index, digest: baseDigest } = order.hasIndex
    ? readIndex(FD.indexIn, order.readsAll ? undefined : order.bootId)
    : { index: new Map(), ...describeIndex(new Map()) };
  const writer = new RecordWriter(FD.patchOut, PATCH_FIRST_LINE);
  const builder = new PatchBuilder(index, writer);
  const source = { root: openRoot(order.root), volumes: order.volumes, builder };
  if (order.mode === "final") scan(source, { isLive: false, onProgress: control.onProgress });
  else {
    const fault = await findTimestampFault(order.workDirectory);
    const running = new RunningCapture({ order, control, source, writer }, fault);
    if (order.mode === "prepare") running.prepare();
    else running.takeSnapshot();
  }
  for (const name of order.volumes) {
    if (index.has(`${name}/_data`) && index.has(`${name}/volume.json`)) continue;
    throw new Error(`the directory of volume ${name} lacks _data or volume.json`);
  }
  const state = order.writesIndex
    ? writeIndex(FD.indexOut, index, order.bootId)
    : describeIndex(index);
  if (order.writesIndex) fs.fsyncSync(FD.indexOut);
  return builder.end({ baseDigest, ...state });
}

interface CaptureParts {
  readonly order: CaptureOrder;
  readonly control: CopyControl;
  readonly source: ScanSource;
  readonly writer: RecordWriter;
}

type Trust = (stats: fs.Stats) => boolean;

class RunningCapture {
  readonly #parts: CaptureParts;
  readonly #device: number;
  /** Why no ctime can be trusted. */
  readonly #fault: string | undefined;
  #hasOtherDevice = false;
  #hasTimedOut = false;
  #cloneError: string | undefined;
  #clonedBytes = 0;
  #clones: { readonly path: string; read(clone: number, pass: Pass): void }[] = [];

  constructor(parts: CaptureParts, fault: string | undefined) {
    this.#parts = parts;
    this.#device = fs.statSync(parts.order.workDirectory).dev;
    this.#fault = fault;
  }

  /** Without a barrier it trusts nothing that it reads. */
  prepare(): void {
    for (let passes = 0; passes < 2; passes++) {
      const trust = this.#passBarrier();
      if (this.#readLive(trust.ok ? trust.value : undefined) < LIVE_PASS_MS) return;
    }
  }

  takeSnapshot(): void {
    let failure = "";
    for (let attempt = 0; attempt < PAUSE_ATTEMPTS_MAX; attempt++) {
      let trust = this.#passBarrier();
      if (trust.ok && this.#readLive(trust.value) >= LIVE_PASS_MS && trust.value !== undefined) {
        trust = this.#passBarrier();
        if (trust.ok) this.#readLive(trust.value);
      }
      const paused = trust.ok ? this.#readPaused() : trust;
      if (paused.ok) return;
      failure = paused.error;
    }
    throw new Error(`no consistent snapshot in ${PAUSE_ATTEMPTS_MAX} attempts: ${failure}`);
  }

  #passBarrier(): Result<Trust | undefined, string> {
    if (this.#fault !== undefined) return ok(undefined);
    const { order, control } = this.#parts;
    const barrierMs = readFileSystemTime(order.workDirectory);
    const frozen = control.ask("freeze");
    if (!frozen.ok) return frozen;
    const thawed = control.ask("thaw");
    if (!thawed.ok) return thawed;
    const unsettled = new Set(frozen.value);
    return ok(({ dev, ino, ctimeMs }) => {
      this.#hasOtherDevice ||= dev !== this.#device;
      return dev === this.#device && ctimeMs < barrierMs && !unsettled.has(ino);
    });
  }

  /** Returns how long it took. */
  #readLive(trusts: Trust | undefined): number {
    const { order, source, control } = this.#parts;
    const start = performance.now();
    let flushes = 0;
    const flush = (fd: number): void => {
      if (++flushes < SINGLE_FLUSHES_MAX) fs.fdatasyncSync(fd);
      else if (flushes === SINGLE_FLUSHES_MAX)
        withHandle(openRoot(order.workDirectory), syncFileSystem);
    };
    const rules = trusts && { trusts, beforeRead: flush };
    scan(source, { isLive: true, onProgress: control.onProgress, ...rules });
    return performance.now() - start;
  }

  /** What a failed pause has read is sent too. It counts as a live pass that trusts nothing. */
  #readPaused(): Result<unknown, string> {
    const { order, control, writer } = this.#parts;
    const spool = join(order.workDirectory, "spool");
    const result = withHandle(fs.openSync(spool, "w+", 0o600), (fd) => {
      fs.unlinkSync(spool);
      writer.beginSpool({ fd, requireRoom: (bytes) => this.#requireRoom(bytes) });
      const frozen = control.ask("freeze");
      const read = frozen.ok ? this.#scanFrozen() : frozen;
      const thawed = frozen.ok ? control.ask("thaw") : frozen;
      writer.endSpool();
      // An early thaw is the cause of a change that the pass noticed.
      return thawed.ok || this.#hasTimedOut ? read : thawed;
    });
    this.#readClones();
    return result;
  }

  #scanFrozen(): Result<unknown, string> {
    const { order, source } = this.#parts;
    const deadline = performance.now() + order.maxPauseMs * READING_SHARE;
    let readBytes = 0;
    const onProgress = (bytes: number): void => {
      readBytes += bytes;
      this.#hasTimedOut = performance.now() > deadline;
      if (this.#hasTimedOut) throw new PassError(this.#explainTimeout(readBytes));
    };
    try {
      return ok(scan(source, { isLive: false, onProgress, defer: this.#defer }));
    } catch (error) {
      if (error instanceof PassError) return fail(error.message);
      if (isDiskFullError(error)) return fail(NO_ROOM);
      throw error;
    }
  }

  readonly #defer: NonNullable<Pass["defer"]> = (fd, size, read) => {
    if (this.#cloneError || size < CLONE_BYTES_MIN) return false;
    const { workDirectory, reserveBytes } = this.#parts.order;
    // The tasks may rewrite the whole file while the clone exists.
    if (getFreeBytes(workDirectory) - this.#clonedBytes - size < reserveBytes) return false;
    const path = join(workDirectory, `clone-${this.#clones.length}`);
    try {
      fs.copyFileSync(getHandlePath(fd), path, fs.constants.COPYFILE_FICLONE_FORCE);
    } catch (error) {
      // Before Linux 5.18 a clone cannot cross mounts, and the sandbox has one for each directory.
      this.#cloneError =
        Reflect.get(Object(error), "code") === "EXDEV"
          ? "reflinks need Linux 5.18, and XFS or Btrfs shared with the data directory"
          : "this file system made no reflink";
      return false;
    }
    this.#clones.push({ path, read });
    this.#clonedBytes += size;
    return true;
  };

  #readClones(): void {
    const pass = { isLive: false, onProgress: this.#parts.control.onProgress };
    for (const { path, read } of this.#clones) {
      withHandle(fs.openSync(path, "r"), (fd) => read(fd, pass));
      fs.unlinkSync(path);
    }
    [this.#clones, this.#clonedBytes] = [[], 0];
  }

  #requireRoom(bytes: number): void {
    const { workDirectory, reserveBytes } = this.#parts.order;
    if (getFreeBytes(workDirectory) - this.#clonedBytes - bytes < reserveBytes)
      throw new PassError(NO_ROOM);
  }

  #explainTimeout(readBytes: number): string {
    const fault =
      this.#fault ?? (this.#hasOtherDevice ? "it is not that of the data directory" : undefined);
    const why =
      fault === undefined ? "" : `. All files on this file system must be read, because ${fault}`;
    const clones = this.#cloneError
      ? `. Large files are not cloned, because ${this.#cloneError}`
      : "";
    return (
      `the files that are being written could not be read within the pause of ` +
      `${this.#parts.order.maxPauseMs} ms (it read ${Math.floor(readBytes / 2 ** 20)} MiB); ` +
      `raise the service's label skein.snapshot.max-pause${why}${clones}`
    );
  }
}

const NO_ROOM =
  "the changes that are read during the pause do not fit on the disk beside its reserve; " +
  "free space on the volume's node";
