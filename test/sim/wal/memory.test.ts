/** What a large log costs in memory, counted in bytes. */
import v8 from "node:v8";
import vm from "node:vm";
import { logIndex } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import {
  SNAPSHOT_LOG_BYTES_MAX,
  TRAILING_LOG_BYTES_MAX,
} from "@skein/manager/replication/snapshot-policy";
import { StoreStateMachine } from "@skein/manager/replication/state-machine";
import { openRaftStorage } from "@skein/raft/wal/open-storage";
import type { RaftStorage } from "@skein/raft/wal/raft-storage";
import { expect } from "chai";
import { effect, entry, hardState, meta, WalWorld } from "./harness.ts";

const MIB = 1024 * 1024;

describe("memory for a large log", () => {
  const ENTRY_BYTES = 64 * 1024;
  const ENTRIES = 256;
  const segmentBytes = MIB;

  /** The bytes of buffers that opening holds when it has read the whole log. */
  function peakOfOpening(snapshotIndex: number): number {
    v8.setFlagsFromString("--expose-gc");
    const collect: () => void = vm.runInNewContext("gc");
    const reachable = (): number => {
      // The second collection waits until the buffers of the first have been freed.
      collect();
      collect();
      return process.memoryUsage().arrayBuffers;
    };
    const world = new WalWorld(1);
    const { storage } = world.mustOpen({ segmentBytes });
    for (let index = 1; index <= ENTRIES; index += 1) {
      const data = new Uint8Array(ENTRY_BYTES).fill(index);
      world.persist(storage, effect(hardState(1, index - 1), entry(index, 1, data)));
    }
    if (snapshotIndex > 0) world.save(storage, meta(snapshotIndex, 1), "state");
    world.close(storage);
    const before = reachable();
    let peak = 0;
    let entries: number | undefined;
    // Recovery syncs the directory when it has read everything and has released nothing.
    const sync = world.disk.syncDirectory.bind(world.disk);
    world.disk.syncDirectory = (name, done) => {
      peak = Math.max(peak, reachable() - before);
      sync(name, done);
    };
    openRaftStorage(world.options({ segmentBytes }), (opened) => {
      entries = opened.ok ? opened.value.recovered.entries.length : -1;
    });
    world.clock.run(() => entries !== undefined);
    expect(entries).to.equal(ENTRIES - snapshotIndex);
    return peak;
  }

  for (const snapshotIndex of [0, ENTRIES - 16]) {
    it(`holds only the entries after a snapshot at ${snapshotIndex}, and a few segments`, () => {
      const needed = (ENTRIES - snapshotIndex) * ENTRY_BYTES;
      expect(peakOfOpening(snapshotIndex)).to.be.within(needed / 2, needed + 4 * segmentBytes);
    });
  }

  it("compacts a log of few large entries, in memory and on disk", () => {
    const world = new WalWorld(1);
    const kept = { memory: 1, disk: 1 };
    const storage: Partial<RaftStorage> = {
      saveSnapshot: (_meta, _state, done) => done(undefined),
      compact: (keepFrom) => {
        kept.disk = keepFrom;
      },
    };
    const nothing = (): void => undefined;
    const machine = new StoreStateMachine({
      ...{ storage: storage as RaftStorage, snapshot: meta(0, 0), state: undefined },
      ...{ clock: world.clock, compaction: undefined, log: silentLog },
      ...{ fatal: expect.fail, entryApplied: nothing, replaced: nothing, commandApplied: nothing },
      metrics: world.options().metrics,
      snapshotTaken: (_meta, keepFrom) => {
        kept.memory = keepFrom;
      },
    });
    const data = new Uint8Array(MIB);
    let longest = 0;
    for (let index = 1; index <= 1000; index += 1) {
      machine.apply([{ ...entry(logIndex(index), 1, data), kind: "noop" }]);
      world.clock.run(() => false);
      longest = Math.max(longest, index + 1 - Math.min(kept.memory, kept.disk));
    }
    expect(longest * MIB).to.be.within(
      SNAPSHOT_LOG_BYTES_MAX,
      SNAPSHOT_LOG_BYTES_MAX + TRAILING_LOG_BYTES_MAX,
    );
  });
});
