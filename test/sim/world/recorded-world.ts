/** A simulated cluster whose agents, gossip members and dispatchers are recorded into memory. */
import { must } from "@skein/common/assert";
import { INCIDENT_FORMAT, type Incident } from "@skein/common/recording/incident";
import { Recorder } from "@skein/common/recording/recorder";
import { createKeyedRedactor } from "@skein/common/system/telemetry/node-recording";
import { instant, wallTime } from "@skein/common/time";
import { StoreRecorder } from "@skein/manager/recording/store-recorder";
import { createStore } from "@skein/manager/store/store";
import type { RaftEntry } from "@skein/raft/protocol";
import type { SimProcessClock } from "../sim-clock.ts";
import { World, type WorldOptions } from "./world.ts";

/** A secret that is sealed with this key cannot be opened. */
export const LOST_KEY = "lost";

export interface RecordedOptions extends WorldOptions {
  /** Segments end this many times sooner than real ones, so that many states are saved. */
  readonly haste: number;
  /** How long the store's history is kept at least. */
  readonly keptMs?: number;
}

export class RecordedWorld extends World {
  /** When each node's worker process wrote to its ring. */
  readonly writtenAt = new Map<string, Set<number>>();
  readonly #segments = new Map<string, Uint8Array[][]>();
  readonly #tape: ClusterStoreRecorder;
  readonly #haste: number;
  #runs = 0;

  constructor(options: RecordedOptions) {
    super({
      ...options,
      extras: {
        manager: (name, clock) => ({
          recorder: this.#recorder(name, clock, new Set()),
          tape: this.#tape,
          openSecret: (_id, { key, box }) => (key === LOST_KEY ? undefined : box),
        }),
        worker: (name, clock) => {
          const times = new Set<number>();
          this.writtenAt.set(name, times);
          return { recording: { recorder: this.#recorder(name, clock, times) } };
        },
      },
    });
    this.#haste = options.haste;
    const { keptMs: retentionMs = 3_600_000 } = options;
    this.#tape = new ClusterStoreRecorder({
      clock: this.clock.process(),
      redactor: createKeyedRedactor(),
      retentionMs,
    });
  }

  /** What has reached the rings so far, and the store's history. */
  incident(): Incident {
    const saving = this.#tape.save(Number.POSITIVE_INFINITY);
    let saved = saving.next();
    while (saved.done !== true) saved = saving.next();
    const store = { ...must(saved.value, "a history"), version: "sim" };
    const nodes = this.nodes.map(({ name, config }) => {
      const segments = (this.#segments.get(name) ?? []).map((frames) => Buffer.concat(frames));
      return { id: config.nodeId, name, skewMs: 0, segments };
    });
    return { format: INCIDENT_FORMAT, version: "sim", savedAt: 0, nodes, store, missing: [] };
  }

  #recorder(name: string, clock: SimProcessClock, times: Set<number>): Recorder {
    const segments = this.#segments.get(name) ?? [];
    this.#segments.set(name, segments);
    let frames: Uint8Array[] = [];
    this.#runs += 1;
    return new Recorder({
      clock: {
        now: () => instant(clock.now() * this.#haste),
        // Wall time minus `now` must lead from the time of a step to the world's time.
        wall: () => wallTime(this.clock.now() + clock.now() * (this.#haste - 1)),
        after: (ms, what) => clock.after(ms, what),
      },
      ring: {
        begin: () => {
          frames = [];
          segments.push(frames);
        },
        write: (frame) => {
          frames.push(frame);
          times.add(this.clock.now());
        },
      },
      redactor: createKeyedRedactor(),
      version: "sim",
      run: `${this.#runs}`,
      failed: (error) => {
        throw error;
      },
    });
  }
}

/** The tape of a manager that never fails: it takes each entry from whoever applies it first. */
class ClusterStoreRecorder extends StoreRecorder {
  readonly #store = createStore();

  constructor(options: ConstructorParameters<typeof StoreRecorder>[0]) {
    super(options);
    super.restart(this.#store);
  }

  override restart(): void {
    // A manager's restart or snapshot does not concern this store.
  }

  override applied(entry: RaftEntry): void {
    if (entry.index <= this.#store.view.index) return;
    this.#store.applyEntry(entry.index, entry.data);
    super.applied(entry);
  }
}
