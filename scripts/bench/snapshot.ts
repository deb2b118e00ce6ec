/**
 * Takes a snapshot of many tasks with a manager's real state machine and log, on a real disk.
 * Measures how long it takes and the longest time that it blocks the event loop.
 */
import { rmSync } from "node:fs";
import { logIndex, serviceId, taskId, term } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { systemClock } from "@skein/common/system/system-clock";
import type { RaftEntry } from "@skein/manager/raft/protocol";
import { StoreStateMachine } from "@skein/manager/replication/state-machine";
import type { Command } from "@skein/manager/store/command";
import { encodeEnvelope } from "@skein/manager/store/envelope";
import { createService, initCluster } from "@skein/manager/store/testing";
import { makeDirectory, openLog } from "./log-directory.ts";
import { reportTimes } from "./report.ts";

const TASKS = 50_000;
const TASKS_OF_SERVICE = 5000;
const TASKS_OF_COMMAND = 500;

export async function benchSnapshot(rounds: number): Promise<void> {
  const root = makeDirectory();
  try {
    const results = [];
    for (let round = 0; round < rounds; round += 1) {
      rmSync(`${root}/raft`, { recursive: true, force: true });
      results.push(await snapshot(root));
    }
    const held = results.map(({ heldMs }) => heldMs);
    reportTimes("snapshot", `${TASKS} tasks: longest hold of the event loop`, held);
    const times = results.map(({ tookMs }) => tookMs);
    reportTimes("snapshot", `${TASKS} tasks: until it is durable`, times);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

async function snapshot(root: string): Promise<{ heldMs: number; tookMs: number }> {
  const { storage, recovered } = await openLog(root);
  const entries = commands().map(toEntry);
  let taken = (): void => undefined;
  const isTaken = new Promise<void>((resolve) => (taken = resolve));
  const machine = new StoreStateMachine({
    storage,
    snapshot: recovered.snapshot,
    state: undefined,
    clock: systemClock(),
    log: silentLog,
    metrics: noMetrics,
    replaced: () => undefined,
    compaction: { everyEntries: entries.length, keepEntries: 0 },
    entryApplied: () => undefined,
    commandApplied: (index, _term, result) => {
      if (!result.ok) throw new Error(`entry ${index}: ${result.error.message}`);
    },
    snapshotTaken: () => taken(),
    fatal: (reason) => {
      throw new Error(reason);
    },
  });
  const last = entries.pop();
  machine.apply(entries);
  if (machine.store.view.tasks.size !== TASKS) throw new Error("some tasks were not made");
  await new Promise((resolve) => setTimeout(resolve, 100));
  const hold = watchLoop();
  const since = performance.now();
  if (last !== undefined) machine.apply([last]);
  await isTaken;
  const tookMs = Math.round(performance.now() - since);
  const heldMs = Number(hold().toFixed(1));
  await new Promise<void>((resolve) => storage.close(resolve));
  return { heldMs, tookMs };
}

/** Returns a function that gives the longest gap between event loop turns since this call. */
function watchLoop(): () => number {
  let longest = 0;
  let last = performance.now();
  let isOver = false;
  const tick = (): void => {
    const now = performance.now();
    longest = Math.max(longest, now - last);
    last = now;
    if (!isOver) setImmediate(tick);
  };
  setImmediate(tick);
  return () => {
    isOver = true;
    return longest;
  };
}

function commands(): readonly Command[] {
  const created: Command[] = [initCluster("10.0.0.0/8")];
  for (let service = 0; service < TASKS / TASKS_OF_SERVICE; service += 1) {
    const name = `service-${service}`;
    created.push(createService(name));
    for (let slot = 1; slot <= TASKS_OF_SERVICE; slot += TASKS_OF_COMMAND) {
      created.push(fill(name, slot, logIndex(getIndex(service))));
    }
  }
  // A final entry that changes nothing triggers the snapshot.
  return [...created, { kind: "delete-tasks", taskIds: [] }];
}

/** The log index at which a service is created, which is the `taskIndex` of its tasks. */
function getIndex(service: number): number {
  return 2 + service * (1 + TASKS_OF_SERVICE / TASKS_OF_COMMAND);
}

function fill(service: string, from: number, taskIndex: number): Command {
  const items = Array.from({ length: TASKS_OF_COMMAND }, (_, at) => ({
    slot: from + at,
    generation: 0,
    taskId: taskId(`${service}-${from + at}`),
    taskIndex,
    ...({ desired: "running", failures: 0 } as const),
  }));
  return { kind: "fill-slots", serviceId: serviceId(service), items };
}

function toEntry(command: Command, at: number): RaftEntry {
  const data = encodeEnvelope({ version: 1, time: at, wall: at, command });
  return { index: logIndex(at + 1), term: term(1), kind: "command", data };
}
