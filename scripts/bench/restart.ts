/**
 * Times a manager's start with a gigabyte of log after its last snapshot, until all of it is read,
 * checked and applied. Such logs are rare (a disk without room for a snapshot): snapshots normally
 * keep them at tens of megabytes.
 */
import { rmSync } from "node:fs";
import { configId, logIndex, term } from "@skein/common/ids";
import type { RaftEntry } from "@skein/manager/raft/protocol";
import type { Command } from "@skein/manager/store/command";
import { encodeEnvelope } from "@skein/manager/store/envelope";
import { createStore } from "@skein/manager/store/store";
import { createConfig, initCluster } from "@skein/manager/store/testing";
import { makeDirectory, openLog } from "./log-directory.ts";
import { report } from "./report.ts";

const VALUE_BYTES = 4096;
const ENTRIES_OF_BATCH = 256;

export async function benchRestart(gigabytes: number): Promise<void> {
  const root = makeDirectory();
  try {
    const entries = await fill(root, gigabytes * 1024 ** 3);
    const startedAt = performance.now();
    const { storage, recovered } = await openLog(root);
    const opened = performance.now();
    const store = createStore();
    for (const { index, data } of recovered.entries) {
      const result = store.applyEntry(index, data);
      if (!result.ok) throw new Error(`entry ${index}: ${result.error.message}`);
    }
    const applied = performance.now();
    if (store.view.index !== entries) throw new Error(`${entries} entries, ${store.view.index}`);
    const base = { bench: "restart", unit: "ms", better: "lower", peer: null } as const;
    const name = `a log of ${gigabytes} GB, ${entries} entries`;
    report({ ...base, case: `${name}: read and checked`, ours: Math.round(opened - startedAt) });
    report({ ...base, case: `${name}: applied`, ours: Math.round(applied - opened) });
    const rss = Math.round(process.resourceUsage().maxRSS / 1024);
    report({ ...base, case: `${name}: memory at most`, unit: "MB", ours: rss });
    await new Promise<void>((resolve) => storage.close(resolve));
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Fills the log with updates of one value. Returns the number of entries. */
async function fill(root: string, logBytes: number): Promise<number> {
  const { storage } = await openLog(root);
  const data = new Uint8Array(VALUE_BYTES).fill(7);
  let index = 0;
  let bytes = 0;
  let version = 2;
  const next = (command: Command): RaftEntry => {
    index += 1;
    const entry = encodeEnvelope({ version: 1, time: index, wall: index, command });
    bytes += entry.length;
    return { index: logIndex(index), term: term(1), kind: "command", data: entry };
  };
  const write = (entries: readonly RaftEntry[]): Promise<void> =>
    new Promise((resolve, reject) => {
      const hardState = { term: term(1), commit: logIndex(index - entries.length) };
      storage.persist([{ kind: "persist", hardState, entries }], (error) => {
        if (error === undefined) resolve();
        else reject(new Error(error));
      });
    });
  await write([next(initCluster()), next(createConfig("c"))]);
  const spec = { name: "c", labels: {}, data };
  while (bytes < logBytes) {
    const entries = Array.from({ length: ENTRIES_OF_BATCH }, () => {
      const entry = next({
        kind: "update-config",
        configId: configId("c"),
        spec,
        isOther: true,
        version,
      });
      version = index;
      return entry;
    });
    await write(entries);
  }
  await new Promise<void>((resolve) => storage.close(resolve));
  return index;
}
