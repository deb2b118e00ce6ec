/** Measures what verifying and deleting a volume of many files costs the leader and its worker. */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { TRASH_PREFIX } from "@skein/common/system/fs/remove-tree";
import { LocalCluster, type LocalClusterNode } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { createCountReporter, reportTimes } from "./report.ts";
import { timeWork } from "./turns.ts";
import { readProc } from "./usage.ts";

const EXTRA_MEGABYTES_MAX = 30;
/** More writes would grow the manager's log and heap, and that would count as the files' cost. */
const REQUEST_INTERVAL_MS = 500;
const WAIT_MS = 600_000;

/** Makes `$1` thousand files below `$0`. */
const FILL = `names=$(seq 1000)
for at in $(seq "$1"); do mkdir -p "$0/$at"; cd "$0/$at"; touch $names; done`;

const run = promisify(execFile);
const count = createCountReporter("files");

interface Setup {
  readonly cluster: LocalCluster;
  readonly node: LocalClusterNode;
  readonly files: number;
  readonly size: string;
}

export async function benchFiles({ short }: BenchOptions): Promise<void> {
  for (const files of short ? [50_000] : [50_000, 500_000]) {
    const cluster = new LocalCluster("files");
    try {
      await cluster.up(3, 0);
      const size = `${files.toLocaleString("en-US")} files`;
      await measureSize({ cluster, node: await cluster.leader(), files, size });
    } finally {
      await cluster.down();
    }
  }
}

async function measureSize(setup: Setup): Promise<void> {
  const { cluster, node, files, size } = setup;
  const copy = join(cluster.stateDir, "copy");
  await Promise.all([backUpVolume(setup), run("sh", ["-ec", FILL, copy, `${files / 1000}`])]);
  await run("sync", ["-f", copy]);

  await watchNode(setup, async () => {
    const verifyMs = await timeWork(async () => {
      const output = await cluster.skein("backup", "--verify");
      if (!/^data .*: ok/m.test(output)) throw new Error(`the volume was not verified: ${output}`);
    });
    reportTimes("files", `${size}: verify`, [verifyMs]);

    await cluster.skein("service", "rm", "fill");
    await until(WAIT_MS, "the job's task is removed", async () => {
      const { bytes } = await cluster.request("GET /containers/json?all=1", { node });
      return !bytes.includes("fill");
    });
    const deleteMs = await timeWork(() => removeVolume(setup));
    const peer = { name: "rm -rf", times: [await timeWork(() => run("rm", ["-rf", copy]))] };
    reportTimes("files", `${size}: delete`, [deleteMs], peer);
  });
}

/** A job's volume is backed up without a standby, which saves one copy of the files. */
async function backUpVolume({ cluster, node, files }: Setup): Promise<void> {
  await cluster.skein(
    ...["service", "create", "--name=fill", "--mode=replicated-job"],
    ...[`--constraint=node.id==${node.id}`, "--mount=source=data,target=/mnt"],
    ...["host", "sh", "-ec", FILL, "/mnt", `${files / 1000}`],
  );
  await until(WAIT_MS, "the volume is known", async () =>
    (await cluster.skein("volume", "ls")).includes("data"),
  );

  const passphrase = join(cluster.stateDir, "passphrase");
  writeFileSync(passphrase, randomUUID());
  const to = `--to=${cluster.stateDir}/destination`;
  await cluster.skein("backup", to, `--passphrase-file=${passphrase}`, "--schedule=0 0 29 2 *");
}

async function removeVolume(setup: Setup): Promise<void> {
  const volumes = join(setup.cluster.stateDir, setup.node.name, "volumes");
  await send(setup, "DELETE /volumes/data");
  await until(WAIT_MS, "the files are deleted", () =>
    readdirSync(volumes).every((name) => name !== "data" && !name.startsWith(TRASH_PREFIX)),
  );
}

async function watchNode(setup: Setup, work: () => Promise<void>): Promise<void> {
  const { cluster, node, size } = setup;
  if ((await cluster.leader()).id !== node.id) throw new Error("the leader changed in the setup");
  const term = await readTerm(setup);
  const [manager, worker] = [watchMemory(node.pids.manager), watchMemory(node.pids.worker)];

  const done = new AbortController();
  const [delayMs] = await Promise.all([
    measureLongestDelay(setup, done.signal),
    work().finally(() => done.abort()),
  ]);

  const elections = (await readTerm(setup)) - term;
  count(`${size}: elections`, "elections", elections);
  count(`${size}: slowest response`, "ms", delayMs);
  count(`${size}: extra memory of the manager`, "MB", manager());
  count(`${size}: extra memory of the worker`, "MB", worker());
  if (elections === 0 && Math.max(manager(), worker()) <= EXTRA_MEGABYTES_MAX) return;
  throw new Error(`${size} caused an election, or took more than ${EXTRA_MEGABYTES_MAX} MB`);
}

/** The writes wait for the Raft log's sync, and the read for the worker's threads. */
async function measureLongestDelay(setup: Setup, done: AbortSignal): Promise<number> {
  let longest = 0;
  for (let round = 0; !done.aborted; round += 1) {
    const write = () =>
      round % 2 === 0
        ? send(setup, "POST /configs/create", { Name: "probe", Data: "eA==" })
        : send(setup, "DELETE /configs/probe");
    const delayMs = await timeWork(() => Promise.all([write(), send(setup, "GET /volumes")]));
    longest = Math.max(longest, delayMs);
    await pause(REQUEST_INTERVAL_MS);
  }
  return longest;
}

async function send({ cluster, node }: Setup, what: string, body?: object): Promise<string> {
  const { status, bytes } = await cluster.request(what, { node, body, timeoutMs: WAIT_MS });
  if (status >= 300) throw new Error(`${what}: ${status} ${bytes}`);
  return String(bytes);
}

async function readTerm(setup: Setup): Promise<number> {
  return Number(/^skein_raft_term\b.* (\d+)$/m.exec(await send(setup, "GET /metrics"))?.[1]);
}

/** Resets the kernel's peak of the resident size. The result reads its growth, in MB. */
function watchMemory(pid: number | undefined): () => number {
  const readPeak = () => Number(/^VmHWM:\s+(\d+)/m.exec(readProc(`${pid}/status`))?.[1]) * 1024;
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
  const before = readPeak();
  return () => Math.max(0, readPeak() - before) / 1e6;
}
