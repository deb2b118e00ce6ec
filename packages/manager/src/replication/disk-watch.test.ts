import type { Clock } from "@skein/common/io/clock";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { instant, wallTime } from "@skein/common/time";
import type { WalSpaceLevel } from "@skein/raft/wal/raft-storage";
import { expect } from "chai";
import {
  DISK_POLL_MS,
  DISK_STUCK_MS,
  DISK_TRANSFER_PAUSE_MS,
  DiskHealthMonitor,
  FOLLOW_UP_MS,
} from "./disk-watch.ts";

/** A fake clock with a single timer, which is all that `DiskHealthMonitor` needs. */
class OneTimer implements Clock {
  time = 0;
  due: { readonly at: number; readonly what: () => void } | undefined;
  now = () => instant(this.time);
  wall = () => wallTime(this.time);
  after(delayMs: number, what: () => void) {
    this.due = { at: this.time + delayMs, what };
    return { cancel: () => (this.due = undefined) };
  }

  /** Fires the timer. `lateMs` simulates a process that stalls for that long past the due time. */
  fire(lateMs = 0): void {
    const { due } = this;
    this.due = undefined;
    this.time = (due?.at ?? this.time) + lateMs;
    due?.what();
  }
}

function watched(leads = true) {
  const clock = new OneTimer();
  const storage = {
    space: "enough" as WalSpaceLevel,
    changed: (_space: WalSpaceLevel): void => undefined,
    retries: 0,
    watchSpace(changed: (space: WalSpaceLevel) => void) {
      storage.changed = changed;
    },
    retrySpace: () => void (storage.retries += 1),
  };
  const state = { handedOver: 0, peerMs: 5 };
  const watch = new DiskHealthMonitor({
    storage,
    clock,
    log: silentLog,
    metrics: noMetrics,
    leads: () => leads,
    fastestPeerMs: () => state.peerMs,
    slowness: { record: () => undefined },
    transferLeadership: () => void (state.handedOver += 1),
  });
  const become = (space: WalSpaceLevel): void => {
    storage.space = space;
    storage.changed(space);
  };
  return { clock, storage, state, watch, become };
}

describe("the watch on a manager's disk", () => {
  it("rejects writes, transfers leadership and retries until there is space", () => {
    const { clock, storage, state, watch, become } = watched();
    expect(watch.admitWrite("none")).to.equal(undefined);
    become("short");
    expect(watch.admitWrite("none")).to.match(/full/);
    expect(state.handedOver).to.equal(1);
    clock.fire();
    clock.fire();
    expect(storage.retries).to.equal(2);
    become("enough");
    clock.fire();
    expect([watch.admitWrite("none"), clock.due]).to.deep.equal([undefined, undefined]);
  });

  it("keeps the log's reserve for removals, and for a while for their follow-ups", () => {
    const { clock, watch, become } = watched();
    become("short");
    expect(watch.admitWrite("follow-up")).to.match(/full/);
    expect(watch.admitWrite("removal")).to.equal(undefined);
    expect(watch.admitWrite("follow-up")).to.equal(undefined);
    expect(watch.admitWrite("none")).to.match(/full/);
    clock.time += FOLLOW_UP_MS;
    expect(watch.admitWrite("follow-up")).to.match(/full/);
    become("none");
    expect(watch.admitWrite("removal")).to.match(/full/);
  });

  it("transfers leadership at most once a minute, and only while it leads", () => {
    const { clock, state, become } = watched();
    become("none");
    for (let at = 0; at < DISK_TRANSFER_PAUSE_MS / DISK_POLL_MS - 1; at += 1) clock.fire();
    expect(state.handedOver).to.equal(1);
    clock.fire();
    expect(state.handedOver).to.equal(2);
    const follower = watched(false);
    follower.become("none");
    expect(follower.state.handedOver).to.equal(0);
  });

  it("transfers leadership when a write hangs, but not when the process itself stalled", () => {
    const { clock, state, watch } = watched();
    watch.writeBegan();
    clock.fire(10 * DISK_STUCK_MS);
    expect(state.handedOver, "after a stall").to.equal(0);
    for (let at = 0; at < DISK_STUCK_MS / DISK_POLL_MS; at += 1) clock.fire();
    expect(state.handedOver).to.equal(1);
    watch.writeEnded();
    clock.fire();
    expect(clock.due).to.equal(undefined);
  });

  it("keeps leading until its write has taken twice as long as another voter's", () => {
    const { clock, state, watch } = watched();
    state.peerMs = 4000;
    watch.writeBegan();
    while (state.handedOver === 0 && clock.time < 60_000) clock.fire();
    expect(clock.time).to.equal(8000);
  });

  it("has no timer while the disk keeps up", () => {
    const { clock, watch } = watched();
    watch.writeBegan();
    watch.writeEnded();
    clock.fire();
    expect(clock.due).to.equal(undefined);
  });
});
