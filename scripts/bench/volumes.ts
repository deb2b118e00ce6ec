/** Measures snapshots and moves of a running PostgreSQL. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import type { ListedSet, VolumeSetList } from "@skein/common/api/volume-set-responses";
import { BuildBench, checkBuildSupport } from "../../test/images/support/build-bench.ts";
import {
  HAS_POSTGRES,
  POSTGRES_SETTINGS,
  writePostgresFiles,
} from "../../test/production/materials.ts";
import { findFreePort } from "../../test/support/free-port.ts";
import type { LocalCluster } from "../../test/support/local-cluster.ts";
import { until } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { DatabaseClient } from "./database-client.ts";
import { createCountReporter, reportTimes } from "./report.ts";
import { takeSamples } from "./turns.ts";
import { listProcessIds, readProc } from "./usage.ts";

/** pgbench's scale for a directory of about 700 MB, half of which is the write-ahead log. */
const SCALE = 20;
const SNAPSHOTS_PER_ROUND = 5;
/** How long the database is written to before each snapshot or move. */
const CHANGES_MS = 2000;
const WAIT_MS = 600_000;

const run = promisify(execFile);
const count = createCountReporter("volumes");

interface Setup {
  readonly cluster: LocalCluster;
  readonly client: DatabaseClient;
}

export async function benchVolumes({ rounds, short }: BenchOptions): Promise<void> {
  const problem = checkBuildSupport() ?? (HAS_POSTGRES ? undefined : "postgresql");
  if (problem !== undefined) throw new Error(`Cannot measure volumes: install ${problem}`);
  await measureSize(SCALE, rounds);
  if (!short) await measureSize(SCALE * 10, 1);
}

async function measureSize(scale: number, rounds: number): Promise<void> {
  const bench = new BuildBench();
  try {
    await bench.up(2);
    const client = await startDatabase(bench, scale);
    const setup = { cluster: bench.cluster, client };
    const du = await run("du", ["-sm", join(bench.cluster.stateDir, "worker-1/volumes/data")]);
    const size = `${Number.parseInt(du.stdout, 10)} MiB`;
    const memory = watchMemory(bench.cluster);
    await measureSnapshots(setup, size, rounds * SNAPSHOTS_PER_ROUND);
    const times = await takeSamples(rounds, () => timeMove(setup));
    reportTimes("volumes", `${size}: downtime of a move`, times);
    for (const [name, megabytes] of memory.end()) count(`${size}: ${name}`, "MiB", megabytes);
    count(`${size}: acknowledged commits that were lost`, "commits", await client.countLost());
  } finally {
    await bench.down();
  }
}

async function startDatabase(bench: BuildBench, scale: number): Promise<DatabaseClient> {
  const { cluster } = bench;
  const context = bench.context({
    Dockerfile: ["FROM scratch", "COPY root /", ...POSTGRES_SETTINGS].join("\n"),
  });
  writePostgresFiles(join(context, "root"));
  await bench.build(context, "-t", "postgres");
  const port = await findFreePort();
  await cluster.skein("node", "update", "--availability=pause", "manager-1");
  await cluster.skein("node", "update", "--availability=pause", "worker-2");
  const { status, message } = await cluster.request("POST /services/create", {
    body: {
      Name: "db",
      Labels: { "skein.protocol": "tcp" },
      TaskTemplate: {
        ContainerSpec: {
          Image: "postgres",
          Env: ["POSTGRES_DB=bench", "POSTGRES_PASSWORD=bench"],
          Mounts: [{ Type: "volume", Source: "data", Target: "/var/lib/postgresql/data" }],
          StopGracePeriod: 120e9,
        },
      },
      EndpointSpec: { Ports: [{ TargetPort: 5432, PublishedPort: port }] },
    },
  });
  if (status !== 201) throw new Error(String(message));
  const client = new DatabaseClient(cluster.node("manager-1").address, port);
  await until(WAIT_MS, "the database responds", () => client.query("SELECT 1").then(Boolean));
  await cluster.skein("node", "update", "--availability=active", "worker-2");
  await client.fill(scale);
  // The load also fills the page cache with dirty pages, which would slow down the first sample.
  await run("sync");
  return client;
}

async function findOtherWorker(cluster: LocalCluster): Promise<string> {
  const [task] = await cluster.running("db");
  return textAt(task, "NodeID") === cluster.node("worker-1").id ? "worker-2" : "worker-1";
}

/** The target has the standby, and no retired copy. */
async function timeMove({ cluster, client }: Setup): Promise<number> {
  const to = await findOtherWorker(cluster);
  await cluster.skein("volume", "snapshot", "data");
  const waitMs = await client.measureLongestWait(CHANGES_MS, () =>
    cluster.skein("volume", "move", "data", to),
  );
  for (const { id } of (await readSet(cluster)).retired) {
    await cluster.skein("volume", "discard", "data", "--yes", "--copy", id);
  }
  return waitMs;
}

/** A checkpoint before each snapshot is the bad case: it writes to every file of the table. */
async function measureSnapshots(setup: Setup, size: string, samples: number): Promise<void> {
  const { cluster, client } = setup;
  const labels = ["skein.snapshot.schedule=0 0 1 1 *", "skein.snapshot.max-pause=60s"];
  await cluster.skein("service", "update", ...labels.map((one) => `--label-add=${one}`), "db");
  await cluster.skein("volume", "snapshot", "data");
  for (const checkpoints of [false, true]) {
    const times = await takeSamples(samples, async () => {
      await client.measureLongestWait(CHANGES_MS, async () => {
        const snapshot = cluster.skein("volume", "snapshot", "data");
        await (checkpoints ? client.checkpointUntil(snapshot) : snapshot);
      });
      return (await readSet(cluster)).standby?.snapshot?.pauseMs ?? Number.NaN;
    });
    reportTimes("volumes", `${size}: pause${checkpoints ? ", during checkpoints" : ""}`, times);
  }
}

async function readSet(cluster: LocalCluster): Promise<ListedSet> {
  const { body } = await cluster.request("GET /skein/v1/volume-sets");
  const [set] = (body as VolumeSetList).sets;
  if (set === undefined) throw new Error("the volume has no set");
  return set;
}

/** The highest resident size of an agent, and of a process that captures or applies a patch. */
function watchMemory(cluster: LocalCluster): { end(): ReadonlyMap<string, number> } {
  const agents = cluster.nodes().flatMap(({ pids }) => pids.worker ?? []);
  const peaks = new Map<string, number>();
  const note = (name: string, pid: number): void => {
    const kilobytes = Number(/^VmHWM:\s+(\d+)/m.exec(readProc(`${pid}/status`))?.[1] ?? 0);
    peaks.set(name, Math.max(peaks.get(name) ?? 0, kilobytes / 1024));
  };
  const timer = setInterval(() => {
    for (const pid of listProcessIds()) {
      if (agents.includes(pid)) note("peak memory of an agent", pid);
      else if (readProc(`${pid}/cmdline`).includes("volume-copy"))
        note("peak memory of a copy process", pid);
    }
  }, 200).unref();
  return {
    end: () => {
      clearInterval(timer);
      return peaks;
    },
  };
}
