/**
 * `GET /skein/v1/live`: streams this manager's own state as JSON lines, with or without a leader.
 * Nothing is queued: a slow reader gets fewer lines, each with more changes. `only=raft` omits
 * nodes, services and tasks. `since` replays earlier votes and role changes. `traffic=MS` and
 * `gossip=MS` add periodic readings of the ports' counters and of node states as gossip sees them.
 */

import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { LiveRaftEvent, LiveStreamLine } from "@skein/common/api/live";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { errorReply } from "@skein/common/system/http/reply";
import { ChangedRowTracker } from "../../live/cluster-rows.ts";
import { LIVE_WATCHERS_MAX } from "../../live/limits.ts";
import { RaftLogTailer } from "../../live/log-follower.ts";
import { type RaftObserver, toLiveRaftStatus } from "../../live/raft-watch.ts";
import type { ApiBackend } from "../backend.ts";
import type { ApiAdmissionBudget } from "../budget.ts";
import type { ApiHandler } from "../handler.ts";
import { reportSlowReader } from "../slow-readers.ts";
import { readAllTraffic, readMemberStates } from "./diagnostics.ts";

/**
 * Shortest interval between updates of the live stream. Nobody can follow more than 20 a second.
 */
const LIVE_UPDATE_MS = 50;
/** The live stream sends a line at least this often, to show that the manager is alive. */
const LIVE_HEARTBEAT_MS = 1000;
/**
 * Shortest interval at which the live stream polls traffic counters or gossip state. Each poll
 * queries other processes.
 */
const LIVE_POLL_MS_MIN = 250;
/**
 * Longest interval at which the live stream polls traffic counters or gossip state. To poll less
 * often, use plain requests.
 */
const LIVE_POLL_MS_MAX = 3_600_000;
/** Changed rows remembered for a paused live client. With more, it must connect again. */
const LIVE_PAUSED_ROWS_MAX = 20_000;

let watchers = 0;

export const liveStreamHandler: ApiHandler = (backend, request) => {
  const { raft } = backend;
  if (raft === undefined)
    return errorReply(501, "unsupported", "Cannot watch: Raft status is not available");
  const { only, since = "", traffic, gossip, ...others } = Object.fromEntries(request.query);
  const [unknown] = Object.keys(others);
  if (unknown !== undefined || !["raft", undefined].includes(only) || !/^\d*$/.test(since)) {
    const text =
      "Cannot watch: valid parameters are only=raft, traffic, gossip and since (ms since 1970)";
    return errorReply(400, "bad-request", text);
  }
  if (!isInterval(traffic) || !isInterval(gossip)) {
    const range = `${LIVE_POLL_MS_MIN} to ${LIVE_POLL_MS_MAX}`;
    return errorReply(400, "bad-request", `Cannot watch: traffic and gossip must be ${range} ms`);
  }
  if (watchers >= LIVE_WATCHERS_MAX) {
    const text = `Cannot watch: ${watchers} clients are already watching\nUse another manager.`;
    return errorReply(503, "overloaded", text);
  }
  const from = since === "" ? backend.wall() : Number(since);
  return {
    kind: "stream",
    contentType: "application/json",
    run: (response) => {
      const stream = new LiveStream(backend, request.budget, raft, response);
      stream.run(from, only === undefined);
      if (traffic !== undefined) {
        void stream.repeat(Number(traffic), async () => ({
          traffic: await readAllTraffic(backend),
        }));
      }
      if (gossip !== undefined) void stream.repeat(Number(gossip), memberStateChanges(backend));
    },
  };
};

function isInterval(text: string | undefined): boolean {
  const ms = Number(text);
  return text === undefined || (ms >= LIVE_POLL_MS_MIN && ms <= LIVE_POLL_MS_MAX);
}

/** Resolves to undefined if nothing is new. */
type Poll = () => Promise<Omit<LiveStreamLine, "at"> | undefined>;

function memberStateChanges(backend: ApiBackend): Poll {
  let previous: NonNullable<LiveStreamLine["verdicts"]> = {};
  return async () => {
    const all = (await readMemberStates(backend)) ?? previous;
    const changed = Object.entries(all).filter(([id, state]) => previous[id] !== state);
    previous = all;
    return changed.length === 0 ? undefined : { verdicts: Object.fromEntries(changed) };
  };
}

class LiveStream {
  readonly #backend: ApiBackend;
  readonly #budget: ApiAdmissionBudget;
  readonly #raft: RaftObserver;
  readonly #response: ServerResponse;
  readonly #follower = new RaftLogTailer();
  readonly #changedRows = new ChangedRowTracker();
  readonly #closed = new AbortController();
  #lastStatus = "";
  /** The Raft log's last term and index when it was last checked for the client. */
  #end = "";
  #seen: number;
  #writtenAt = 0;
  #timer: NodeJS.Timeout | undefined;
  /** Something has changed since the state was last checked for the client. */
  #isDirty = false;
  /** An update waits for the client to read, or for the budget. */
  #isWaiting = false;

  constructor(
    backend: ApiBackend,
    budget: ApiAdmissionBudget,
    raft: RaftObserver,
    response: ServerResponse,
  ) {
    this.#backend = backend;
    this.#budget = budget;
    this.#raft = raft;
    this.#response = response;
    this.#seen = raft.count;
  }

  run(since: number, withRows: boolean): void {
    const before = this.#raft.eventsAfter(0).filter(({ at }) => at >= since);
    const { view } = this.#backend;
    const rows = withRows ? this.#changedRows.takeAll(view, this.#backend.storeNow()) : {};
    this.#write({ whole: true, ...this.#raftUpdate(before), ...rows });
    const changes =
      withRows &&
      this.#backend.watch((all) => {
        this.#changedRows.add(all);
        if (this.#response.writableNeedDrain && this.#changedRows.size > LIVE_PAUSED_ROWS_MAX) {
          reportSlowReader(
            this.#backend,
            "skein-live",
            "too many rows changed while it was paused",
          );
          this.#response.destroy();
        }
        this.#changed();
      });
    const raft = this.#raft.watch(() => this.#changed());
    this.#wait(LIVE_HEARTBEAT_MS);
    watchers += 1;
    onceClosed(this.#response, () => {
      watchers -= 1;
      this.#closed.abort();
      clearTimeout(this.#timer);
      raft.cancel();
      if (changes) changes.cancel();
    });
  }

  /** Repeats a reading until the client leaves. Skips readings while the client is not reading. */
  async repeat(intervalMs: number, read: Poll): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      const line = this.#response.writableNeedDrain ? undefined : await read();
      if (line !== undefined && !signal.aborted) this.#write(line);
      await sleep(intervalMs, undefined, { signal }).catch(() => undefined);
    }
  }

  #changed(): void {
    if (this.#isDirty) return;
    this.#isDirty = true;
    this.#wait(LIVE_UPDATE_MS);
  }

  #wait(milliseconds: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#flush(), milliseconds);
  }

  async #flush(): Promise<void> {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    if (!(await this.#budget.writable("skein-live", this.#response))) return;
    this.#isWaiting = false;
    const events = this.#raft.eventsAfter(this.#seen);
    this.#seen = this.#raft.count;
    const rows = this.#changedRows.take(this.#backend.view, this.#backend.storeNow());
    const line = { ...this.#raftUpdate(events), ...rows };
    if (Object.keys(line).length > 0 || this.#untilHeartbeatMs() === 0) this.#write(line);
    this.#isDirty = false;
    this.#wait(this.#untilHeartbeatMs());
  }

  /** Counts from the last line. Steps of Raft that change nothing must not delay a heartbeat. */
  #untilHeartbeatMs(): number {
    return Math.max(0, Math.floor(this.#writtenAt + LIVE_HEARTBEAT_MS - performance.now()));
  }

  #raftUpdate(events: readonly LiveRaftEvent[]): Omit<LiveStreamLine, "at"> {
    const { machine } = this.#raft;
    if (machine === undefined) return {};
    const status = machine.status();
    const raft = toLiveRaftStatus(status);
    const text = JSON.stringify(raft);
    const isNew = text !== this.#lastStatus;
    this.#lastStatus = text;
    const end = `${status.lastTerm}/${status.lastIndex}`;
    // `machine.log()` copies the log, so call it only when the log has changed.
    const log = end === this.#end ? undefined : this.#follower.poll(machine.log(), raft.commit);
    this.#end = end;
    return { ...(isNew && { raft }), ...(log && { log }), ...(events.length > 0 && { events }) };
  }

  #write(line: Omit<LiveStreamLine, "at">): void {
    this.#writtenAt = performance.now();
    this.#response.write(`${JSON.stringify({ at: this.#backend.wall(), ...line })}\n`);
  }
}
