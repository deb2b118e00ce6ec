/** Bugs planted into the write-ahead log and the store. */
import type { PlantedBug } from "./planted-bug.ts";

const WAL = "packages/raft/src/wal";
const STORE = "packages/manager/src/store";
const SIMULATOR = { kind: "simulator", seeds: 24 } as const;
const RAFT_SIMULATOR = { kind: "raft simulator", seeds: 40 } as const;
const CRASHES = {
  kind: "tests",
  files: ["test/sim/wal/crash-explorer.test.ts"],
} as const;

export const WAL_BUGS: readonly PlantedBug[] = [
  {
    name: "the log is not synced",
    edits: [
      {
        file: `${WAL}/segment-log.ts`,
        from: `files.replace(formatWalSegmentName(sequence), "create-synced", (error, file) => {`,
        to: `files.replace(formatWalSegmentName(sequence), "create", (error, file) => {`,
      },
      {
        file: `${WAL}/spare-segment.ts`,
        from: `"create-synced"`,
        to: `"create"`,
      },
    ],
    why: "a power cut takes acknowledged writes",
    hunt: SIMULATOR,
  },
  {
    name: "a batch is acknowledged before it is written",
    edits: [
      {
        file: `${WAL}/log-storage.ts`,
        from: "    this.#segments.append({ records, before: this.#end }, (error, segment) => {\n",
        to: `    for (const job of jobs) job.done(undefined);
    this.#segments.append({ records, before: this.#end }, (error, segment) => {\n`,
      },
      {
        file: `${WAL}/log-storage.ts`,
        from: "      for (const job of jobs) job.done(this.#failure);\n      this.#flush();",
        to: "      this.#flush();",
      },
    ],
    why: "a power cut takes acknowledged writes",
    hunt: RAFT_SIMULATOR,
  },
  {
    name: "a full disk is a failed disk",
    edits: [
      {
        file: `${WAL}/log-storage.ts`,
        from: `      if (error?.code === "no-space" && this.#closing === undefined) {\n`,
        to: `      if (error?.code === "exists" && this.#closing === undefined) {\n`,
      },
    ],
    why: "managers end one after the other, as their disks fill",
    hunt: { kind: "tests", files: ["test/sim/full-disk.test.ts"] },
  },
  {
    name: "a batch without its end counts",
    edits: [
      {
        file: `${WAL}/batch.ts`,
        from: "    if (found === undefined || !sameStamp(found.stamp, stamp)) {\n",
        to: `    if (found === undefined || !sameStamp(found.stamp, stamp)) {
      if (records.length > 0) {
        return { ok: true, batch: { batch: stamp.batch, start, end: at, records } };
      }\n`,
      },
    ],
    why: "a partial batch is treated as complete: a term without its vote",
    hunt: CRASHES,
  },
  {
    name: "bit rot in the last batch is treated as a torn write",
    edits: [
      {
        file: `${WAL}/replay.ts`,
        from: "  if (rotten !== undefined && !isOnly) {\n",
        to: "  if (rotten !== undefined && !isOnly && files.length === 0) {\n",
      },
    ],
    why: "a member votes and acknowledges without what it had voted and acknowledged",
    hunt: RAFT_SIMULATOR,
  },
  {
    name: "a damaged payload counts",
    edits: [
      {
        file: `${WAL}/batch.ts`,
        from: "    if (!found.payloadSumIsRight) return",
        to: "    if (!found.payloadSumIsRight && at < 0) return",
      },
      {
        file: `${WAL}/batch.ts`,
        from: "  return payloadSum === expected.sum && record.payload.length === 0;",
        to: "  return record.payload.length === 0;",
      },
    ],
    why: "a torn write is applied",
    hunt: { kind: "tests", files: ["test/sim/wal/damage.test.ts"] },
  },
  {
    name: "a replaced tail keeps one entry too many",
    edits: [
      {
        file: `${WAL}/log-builder.ts`,
        from: "      this.#entries.length = entry.index - base.index - 1;\n",
        to: "      this.#entries.length = entry.index - base.index;\n",
      },
    ],
    why: "an entry that another leader replaced comes back after a restart",
    hunt: CRASHES,
  },
  {
    name: "a replaced tail is kept whole",
    edits: [
      {
        file: `${WAL}/log-builder.ts`,
        from: "      this.#entries.length = entry.index - base.index - 1;\n",
        to: "      this.#entries[entry.index - base.index - 1] = entry;\n      return undefined;\n",
      },
    ],
    why: "entries behind a conflict come back after a restart",
    hunt: CRASHES,
  },
  {
    name: "what only the page cache knows is trusted",
    edits: [
      {
        file: `${WAL}/recovery.ts`,
        from: "    if (rewrite === undefined) return syncDirectory();\n",
        to: "    if (rewrite === undefined || rewrite.position >= 0) return syncDirectory();\n",
      },
    ],
    why: "a process dies before its sync, its successor vouches for the batch, the power goes",
    hunt: CRASHES,
  },
  {
    name: "the directory is not synced",
    edits: [
      {
        file: `${WAL}/wal-directory.ts`,
        from: "    this.#disk.syncDirectory(this.#directory, done);\n",
        to: "    this.#disk.list(this.#directory, (error) => done(error));\n",
      },
    ],
    why: "a whole segment is gone after a power cut (raft-wal)",
    hunt: SIMULATOR,
  },
  {
    name: "the log continues after a failed write",
    edits: [
      {
        file: `${WAL}/log-storage.ts`,
        from: "    this.#failure = error.message;\n",
        to: "",
      },
    ],
    why: "the kernel drops what it could not write, and the next sync says that all is well",
    hunt: RAFT_SIMULATOR,
  },
  {
    name: "damage before the last batch is treated as a torn write",
    edits: [
      {
        file: `${WAL}/replay.ts`,
        from: "  if (damage === undefined || damage.newest <= damage.batch) return undefined;\n",
        to: "  if (damage === undefined || damage.newest >= 0) return undefined;\n",
      },
    ],
    why: "acknowledged entries are dropped without a word",
    hunt: { kind: "tests", files: ["test/sim/wal/damage.test.ts"] },
  },
  {
    name: "a received snapshot is installed before it is durable",
    edits: [
      {
        file: "packages/manager/src/replication/snapshot-exchange.ts",
        from: `    this.#deps.storage.saveSnapshot(meta, state, (error) => {
      stored(error === undefined);
      // If the log failed, its own fatal callback stops the process.
      if (this.#closed || error !== undefined) return;
      this.#arrived = snapshot;
      this.#driver.submit({ kind: "snapshot-received", from, term, meta });
    });`,
        to: `    this.#arrived = snapshot;
    this.#driver.submit({ kind: "snapshot-received", from, term, meta });
    this.#deps.storage.saveSnapshot(meta, state, (error) => stored(error === undefined));`,
      },
    ],
    why: "the log restarts behind a snapshot that a crash takes away",
    hunt: SIMULATOR,
  },
];

export const STORE_BUGS: readonly PlantedBug[] = [
  {
    name: "an update does not check the version",
    edits: [
      {
        file: `${STORE}/apply/configs-secrets.ts`,
        from: "  if (command.version !== config.version) return versionConflict();\n",
        to: "",
      },
    ],
    why: "of two clients that change one object at a time, one loses its change unnoticed",
    hunt: SIMULATOR,
  },
  {
    name: "a repeated request takes effect again",
    edits: [
      {
        file: `${STORE}/store.ts`,
        from: "this.#requests.repeated(request, command)",
        to: "undefined",
      },
    ],
    why: "a client that retries gets a conflict with its own write",
    hunt: SIMULATOR,
  },
  {
    name: "a snapshot forgets the cached responses",
    edits: [
      {
        file: `${STORE}/store.ts`,
        from: "    this.#requests.reset(requests);\n",
        to: "    this.#requests.reset(requests.slice(0, 0));\n",
      },
    ],
    why: "a repeated request takes effect again on the replicas that were restored",
    hunt: SIMULATOR,
  },
  {
    name: "a snapshot forgets the address cursor",
    edits: [
      {
        file: `${STORE}/store.ts`,
        from: "    this.#tables.setAddressCursor(head.addressCursor);\n    this.#tables.advance",
        to: "    this.#tables.advance",
      },
    ],
    why: "replicas give one task different addresses",
    hunt: SIMULATOR,
  },
  {
    name: "apply is not deterministic",
    edits: [
      {
        file: `${STORE}/draft.ts`,
        from: "      createdAt: this.ctx.wall,\n",
        to: "      createdAt: this.ctx.wall + Math.floor(Math.random() * 2),\n",
      },
    ],
    why: "reads differ between managers",
    hunt: SIMULATOR,
  },
  {
    name: "a diverged manager keeps serving",
    edits: [
      {
        file: "packages/manager/src/replication/state-audit.ts",
        from: "        fatal(\n",
        to: "        String(\n",
      },
    ],
    why: "reads differ between managers, and nothing reports it",
    hunt: { kind: "tests", files: ["test/sim/diverged.test.ts"] },
  },
  {
    name: "a slot's generation is not checked",
    edits: [
      {
        file: `${STORE}/apply/slots.ts`,
        from: `  if ((slot?.generation ?? 0) !== item.generation) return "slot has moved on";\n`,
        to: "",
      },
    ],
    why: "a decision of a previous leader replaces a task that runs well",
    hunt: { kind: "tests", files: [`${STORE}/apply/tasks.test.ts`] },
  },
  {
    name: "an address is allocated twice",
    edits: [
      {
        file: `${STORE}/addresses.ts`,
        from: "    if (!isHeld(address)) return",
        to: "    if (!isHeld(address) || step >= 0) return",
      },
      { file: `${STORE}/addresses.ts`, from: "cursor: host + 1 }", to: "cursor: host }" },
    ],
    why: "two tasks have the same address",
    hunt: SIMULATOR,
  },
  {
    name: "an address is reused at once",
    edits: [
      {
        file: `${STORE}/addresses.ts`,
        from: "  const start = Math.max(0, cursor - FIRST_HOST);\n",
        to: "  const start = Math.max(0, cursor * 0 - FIRST_HOST);\n",
      },
    ],
    why: "a late packet for a task that ended meets its successor",
    hunt: { kind: "tests", files: [`${STORE}/addresses.test.ts`] },
  },
  {
    name: "a resumed watch receives changes twice",
    edits: [
      {
        file: `${STORE}/store.ts`,
        from: "    this.#history.add(changes);\n",
        to: "    this.#history.add(changes);\n    this.#history.add(changes);\n",
      },
    ],
    why: "a client that counts changes counts wrong after its connection broke",
    hunt: SIMULATOR,
  },
  {
    name: "a watch misses a restored snapshot",
    edits: [
      {
        file: `${STORE}/store.ts`,
        from: "this.#notify(\n      writes.filter(isRowChangedByRestore)",
        to: "Array.from(\n      writes.filter(isRowChangedByRestore)",
      },
    ],
    why: "a client that watches a lagging follower misses changes",
    hunt: SIMULATOR,
  },
  {
    name: "a handler throws",
    edits: [
      {
        file: `${STORE}/apply/configs-secrets.ts`,
        from: "  draft.configs.remove(configId);\n",
        to: `  draft.configs.remove(configId);
  if (draft.ctx.index % 7 === 0) throw new Error("planted");\n`,
      },
    ],
    why: "it is contained and reported as a bug, which no run of the simulator may see",
    hunt: SIMULATOR,
  },
];
