/**
 * Saves the latest members and routes on disk. A worker that starts while no manager responds then
 * knows which peers to dial, and what to serve until they respond.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Disk, DiskError, DiskFile } from "@skein/common/io/disk";
import type { Log } from "@skein/common/io/log";
import { count, decodeJson, text } from "@skein/common/schema";
import { tableSignatureSchema } from "@skein/common/wire/gossip-messages";
import * as v from "valibot";

/** Delay for batching changes of members and routes into one write of their copy on disk. */
const GOSSIP_SAVE_DELAY_MS = 1000;
/** Largest file of saved members and routes that a starting node reads. */
const GOSSIP_FILE_BYTES_MAX = 64 * 1024 * 1024;
const PATH = "gossip.json";

const schema = v.object({
  owners: v.array(
    v.object({
      owner: text,
      index: count,
      signed: v.optional(tableSignatureSchema),
      values: v.array(v.strictTuple([text, text])),
    }),
  ),
});
export type GossipCache = v.InferOutput<typeof schema>;

export interface GossipCacheDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

export class GossipCacheFile {
  readonly #deps: GossipCacheDeps;
  readonly #snapshot: () => GossipCache;
  #timer: Timer | undefined;
  #writing = false;
  #isDirty = false;
  #closed = false;

  constructor(deps: GossipCacheDeps, snapshot: () => GossipCache) {
    this.#deps = deps;
    this.#snapshot = snapshot;
  }

  /** A missing or damaged file gives undefined. The leader sends everything again anyway. */
  read(done: (cache: GossipCache | undefined) => void): void {
    this.#deps.disk.open(PATH, "read", (error, file) => {
      if (error !== undefined) return done(undefined);
      file.size((_, size) => {
        file.read(0, Math.min(size ?? 0, GOSSIP_FILE_BYTES_MAX), (failed, bytes) => {
          file.close(() => undefined);
          const json = failed === undefined ? Buffer.from(bytes).toString("utf8") : "";
          done(decodeJson(schema, json));
        });
      });
    });
  }

  /** Schedules a write. Changes in quick succession share one write. */
  changed(): void {
    if (this.#closed || this.#timer !== undefined) return;
    this.#timer = this.#deps.clock.after(GOSSIP_SAVE_DELAY_MS, () => {
      this.#timer = undefined;
      this.#write();
    });
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #write(): void {
    if (this.#closed) return;
    if (this.#writing) {
      this.#isDirty = true;
      return;
    }
    this.#writing = true;
    const bytes = Buffer.from(JSON.stringify(this.#snapshot()));
    const { disk } = this.#deps;
    const temporary = `${PATH}.new`;
    disk.remove(temporary, () => {
      disk.open(temporary, "create", (error, file) => {
        if (error !== undefined) return this.#wrote(error);
        this.#fill(file, bytes, () =>
          disk.rename(temporary, PATH, (failed) => this.#wrote(failed)),
        );
      });
    });
  }

  #fill(file: DiskFile, bytes: Uint8Array, next: () => void): void {
    file.write(0, bytes, (error) => {
      if (error !== undefined) return file.close(() => this.#wrote(error));
      file.sync((failed) =>
        file.close(() => (failed === undefined ? next() : this.#wrote(failed))),
      );
    });
  }

  #wrote(error: DiskError | undefined): void {
    this.#writing = false;
    if (error !== undefined) {
      this.#deps.log.write("warn", "cannot save the gossip cache", { error: error.message });
    }
    if (!this.#isDirty) return;
    this.#isDirty = false;
    this.changed();
  }
}
