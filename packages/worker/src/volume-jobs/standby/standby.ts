/**
 * One standby's directory:
 *
 *   volumes/.standby/<id>/state.json   rules.ts
 *   volumes/.standby/<id>/data         `NAME/_data` and `NAME/volume.json` for each volume
 *   volumes/.standby/<id>/<n>.patch    a queued patch
 *
 * Invariants:
 *   B4. `data` changes only by a patch that the durable state lists, and the patch is deleted only
 *       after that is synced. So applying the queue again repairs any crash.
 *   B5. `data` does not change while it is read.
 */
import { existsSync, promises as fs, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { Snapshot } from "@skein/common/model/volume-set";
import { decodeJson } from "@skein/common/schema";
import { withBallast } from "@skein/common/system/fs/ballast";
import { requireRoom } from "@skein/common/system/fs/disk-space";
import { syncPath } from "@skein/common/system/fs/replace-file";
import * as v from "valibot";
import { flushFileSystem } from "../../engine/volumes/store.ts";
import type { CopyOptions } from "../copy/interfaces.ts";
import {
  createDirectory,
  joinId,
  type StandbyDeps,
  unwrap,
  withTemporaryPath,
  writeDurably,
} from "./files.ts";
import {
  EMPTY_STANDBY,
  recordApplied,
  STANDBY_FORMAT,
  type StandbyState,
  sealStandby,
  standbyStateSchema,
} from "./rules.ts";

export class Standby {
  readonly deps: StandbyDeps;
  readonly directory: string;
  readonly data: string;
  /** Valid inside `exclusive`. */
  state = EMPTY_STANDBY;
  /** Lets a transfer that waits for its turn see that a patch is being applied. */
  onProgress: (() => void) | undefined;
  readonly #closed: AbortSignal;
  readonly #readers = new Set<Promise<unknown>>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(deps: StandbyDeps, id: string, closed: AbortSignal) {
    this.deps = deps;
    this.directory = joinId(join(deps.root, ".standby"), id);
    this.data = join(this.directory, "data");
    this.#closed = closed;
  }

  get isRead(): boolean {
    return this.#readers.size > 0;
  }

  /** All other methods but `read` and `replay` must be called from `work`. */
  async exclusive<Value>(signal: AbortSignal, work: () => Promise<Value>): Promise<Value> {
    const before = this.#turn;
    const result = waitUnlessAborted(before, signal).then(async () => {
      this.state = await this.#load();
      return work();
    });
    this.#turn = Promise.allSettled([before, result]).then(() => undefined);
    return result;
  }

  async save(state: StandbyState): Promise<void> {
    if (this.state === EMPTY_STANDBY) await createDirectory(this.deps.root, this.directory);
    await writeDurably(join(this.directory, "state.json"), JSON.stringify(state));
    this.state = state;
  }

  getPatchPath(sequence: number): string {
    return join(this.directory, `${sequence}.patch`);
  }

  waitForReaders(signal: AbortSignal): Promise<void> {
    return waitUnlessAborted(Promise.allSettled(this.#readers), signal);
  }

  /** B4, B5. Only the end of the node interrupts it. */
  async applyQueue(isUrgent = false): Promise<void> {
    if (this.isRead || !existsSync(this.data)) return;
    const options = { signal: this.#closed, isUrgent, onProgress: () => this.onProgress?.() };
    for (const { sequence } of this.state.queue) {
      // A killed agent may have left a state that is visible, but not durable.
      await syncPath(this.directory);
      const patch = this.getPatchPath(sequence);
      const { warning } = unwrap(await this.deps.copier.applyPatch(patch, this.data, options));
      await this.save({ ...recordApplied(this.state), ...(warning && { limitation: warning }) });
      await fs.rm(patch);
    }
    for (const name of await fs.readdir(this.directory)) {
      if (name.endsWith(".patch")) await fs.rm(join(this.directory, name));
    }
  }

  /** Applies the queue when its turn comes. The next use of the standby meets a failure again. */
  async replay(): Promise<void> {
    await this.exclusive(this.#closed, () => this.applyQueue()).catch((error: unknown) => {
      const fields = { standby: this.directory, error: errorMessage(error) };
      if (!this.#closed.aborted) this.deps.log.write("warn", "cannot apply a patch", fields);
    });
  }

  /** Applies the queue, and returns the snapshot that the files then are. */
  async requireSnapshot(): Promise<Snapshot> {
    await this.applyQueue();
    const { snapshot, isDamaged } = this.state.files;
    if (snapshot !== undefined && existsSync(this.data)) return snapshot;
    const cause = isDamaged ? `its files in ${this.data} are damaged` : "it has no snapshot";
    throw new Error(`${cause}; take a snapshot, or restore an off-site backup`);
  }

  async seal(
    epoch: number,
    signal: AbortSignal,
  ): Promise<{ snapshot: Snapshot; warning?: string }> {
    if (existsSync(this.directory)) await this.save(sealStandby(this.state, epoch));
    if (this.state.queue.length > 0) await this.waitForReaders(signal);
    try {
      return { snapshot: await this.requireSnapshot() };
    } catch (error) {
      if (!(await this.#hasOnlyDamagedPatch({ signal }))) throw error;
      await this.save({ ...this.state, queue: [] });
      const warning = "the newest snapshot was damaged, so the standby has an earlier one";
      return { snapshot: await this.requireSnapshot(), warning };
    }
  }

  async read<Value>(use: (directory: string, held: Snapshot) => Promise<Value>): Promise<Value> {
    const { reading } = await this.exclusive(this.#closed, async () => {
      const snapshot = await this.requireSnapshot();
      if (this.state.isInstalling) throw new Error("the standby is becoming the volume");
      const started = { reading: use(this.data, snapshot) };
      this.#readers.add(started.reading);
      return started;
    });
    try {
      return await reading;
    } finally {
      this.#readers.delete(reading);
      await this.replay();
    }
  }

  async fill(write: (directory: string) => Promise<Snapshot>): Promise<Snapshot> {
    const { root } = this.deps;
    if (this.state.last !== undefined) throw new Error("the standby has snapshots of its own");
    await this.waitForReaders(this.#closed);
    await this.remove();
    await createDirectory(root, root);
    await requireRoom(root);
    return withTemporaryPath(root, async (path) => {
      await fs.mkdir(path, { mode: 0o700 });
      const snapshot = await write(path);
      await flushFileSystem(path);
      await this.adopt(path);
      await this.save({ ...this.state, files: { snapshot } });
      return snapshot;
    });
  }

  /** Makes a complete, synced directory the files of a standby that has none. */
  async adopt(path: string): Promise<void> {
    const { epochMin, last } = this.state;
    // An earlier state must not describe the new files.
    await this.save({ ...EMPTY_STANDBY, epochMin, ...(last && { last }) });
    await fs.rename(path, this.data);
    await syncPath(this.directory);
  }

  /** The standby is whole or gone, also after a crash. */
  async remove(): Promise<void> {
    this.state = EMPTY_STANDBY;
    if (!existsSync(this.directory)) return;
    await withTemporaryPath(this.deps.root, async (path) => {
      withBallast(() => renameSync(this.directory, path));
      await syncPath(dirname(this.directory));
    });
  }

  /** True if the next patch is damaged, and the files are still the snapshot before it. */
  async #hasOnlyDamagedPatch(options: CopyOptions): Promise<boolean> {
    const { root, copier } = this.deps;
    const { files, queue } = this.state;
    if (queue[0] === undefined || files.snapshot === undefined) return false;
    if ((await copier.verifyPatch(this.getPatchPath(queue[0].sequence), options)).ok) return false;
    const found = await withTemporaryPath(root, (at) => copier.buildIndex(this.data, at, options));
    return found.ok && found.value.digest === files.digest;
  }

  async #load(): Promise<StandbyState> {
    const path = join(this.directory, "state.json");
    if (!existsSync(path)) return EMPTY_STANDBY;
    const text = await fs.readFile(path, "utf8");
    const { format = 0 } = decodeJson(v.object({ format: v.number() }), text) ?? {};
    if (format > STANDBY_FORMAT) throw new Error(`a newer Skein wrote ${path}; upgrade this node`);
    const damaged: StandbyState = { ...EMPTY_STANDBY, files: { isDamaged: true } };
    return decodeJson(standbyStateSchema, text) ?? damaged;
  }
}

function waitUnlessAborted(wait: Promise<unknown>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const abort = (): void => reject(signal.reason);
    signal.addEventListener("abort", abort, { once: true });
    void wait.then(() => {
      signal.removeEventListener("abort", abort);
      resolve();
    });
  });
}
