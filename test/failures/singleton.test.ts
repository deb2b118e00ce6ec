/**
 * A singleton appends its fencing token and pid to a file every 50 ms while its node is cut off,
 * frozen and killed. The long tier has every fault once, and three managers. With
 * SKEIN_SINGLETON_ROUNDS=100 it adds 100 faults, drawn from SKEIN_SINGLETON_SEED.
 */

import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getNodeDirectory } from "@skein/cli/local/paths";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { SimRandom } from "../sim/sim-random.ts";
import type { LocalCluster, LocalClusterNode } from "../support/local-cluster.ts";
import { IS_LONG } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";

/** Injects a fault and returns a function that ends it. */
type Fault = (cluster: LocalCluster, node: LocalClusterNode) => Promise<() => unknown>;

const FAULTS: Readonly<Record<string, Fault>> = {
  "its node is cut off": async (cluster, { name }) => {
    await cluster.skein("partition", name, "/", "rest");
    return () => cluster.skein("heal");
  },
  "its agent is frozen": async (_cluster, { pids }) => {
    killProcess(pids.worker, "SIGSTOP");
    return () => killProcess(pids.worker, "SIGCONT");
  },
  "its agent is killed": async (cluster, { pids, name }) => {
    killProcess(pids.worker, "SIGKILL");
    return () => cluster.skein("start", name);
  },
};

const MORE_FAULTS: Readonly<Record<string, Fault>> = {
  "its node is cut off with the leader": async (cluster, { name }) => {
    await cluster.skein("partition", `${name},${(await cluster.leader()).name}`, "/", "rest");
    return () => cluster.skein("heal");
  },
  "its node is not heard": async (cluster, { name }) => {
    await cluster.skein("partition", name, "/", "rest", "--one-way");
    return () => cluster.skein("heal");
  },
  "its node is paused": async (cluster, { name }) => {
    await cluster.skein("pause", name);
    return () => cluster.skein("resume", name);
  },
  "its node is killed": async (cluster, { name }) => {
    await cluster.skein("kill", name);
    return () => cluster.skein("start", name);
  },
};

const ROUNDS = Number(process.env["SKEIN_SINGLETON_ROUNDS"] ?? 0);
const SEED = Number(process.env["SKEIN_SINGLETON_SEED"] ?? 1);
const HAS_ALL_FAULTS = IS_LONG || ROUNDS > 0;
const EACH = Object.entries({ ...FAULTS, ...(HAS_ALL_FAULTS && MORE_FAULTS) });
const random = new SimRandom(SEED);
const drawn = Array.from({ length: ROUNDS }, () =>
  must(EACH[random.below(EACH.length)], "a fault"),
);
const REPEAT = ROUNDS > 0 ? ` (SKEIN_SINGLETON_SEED=${SEED} SKEIN_SINGLETON_ROUNDS=${ROUNDS})` : "";

/** The writer runs under setsid, outside the task's process group, and ignores SIGTERM. */
const WRITER = `trap '' TERM
while :; do echo "$SKEIN_FENCING_TOKEN $$ $ON $SKEIN_TASK_ID" >>"$0"; sleep 0.05; done`;

describe(`a singleton${REPEAT}`, function singleton() {
  this.timeout(120_000);
  const cluster = useCluster(HAS_ALL_FAULTS ? 3 : 1, 2);
  let directory: string;

  function lines() {
    const written = readFileSync(join(directory, "pids"), "utf8").split("\n").slice(0, -1);
    return written.map((line) => {
      const [token, pid, node = "", task = ""] = line.split(" ");
      return { token: Number(token), pid: Number(pid), node, task };
    });
  }

  /** The next line that a node other than `except` writes. */
  function nextLine(except?: string) {
    const seen = lines().length;
    return until(60_000, "it writes", async () =>
      lines()
        .slice(seen)
        .find(({ node }) => node !== except),
    );
  }

  function readGuardPid({ node, task }: { node: string; task: string }): number {
    const tasks = join(getNodeDirectory(cluster().stateDir, node), "tasks");
    return JSON.parse(readFileSync(join(tasks, task, "guard.json"), "utf8")).pid;
  }

  before("it runs", async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-singleton-"));
    const file = join(directory, "pids");
    writeFileSync(file, "");
    chmodSync(directory, 0o755);
    chmodSync(file, 0o666);
    const lease = ["--singleton", "--label", "skein.singleton.lease=3s"];
    const placement = ["--constraint", "node.role==worker", "--env", "ON={{.Node.Hostname}}"];
    const flags = [
      "--detach",
      "--name",
      "one",
      "--stop-grace-period",
      "200ms",
      ...lease,
      ...placement,
    ];
    await cluster().skein("run", ...flags, "--", "setsid", "-w", "sh", "-c", WRITER, file);
  });
  after(() => rmSync(directory, { recursive: true, force: true }));

  it("rejects a second replica", async () => {
    const { err } = await cluster().attempt("service", "scale", "one=2");
    expect(err).to.contain("a singleton runs at most one task");
  });

  for (const [what, fault] of [...EACH, ...drawn]) {
    it(`has ended before its successor writes when ${what}`, async () => {
      const { node } = await nextLine();
      const heal = await fault(cluster(), cluster().node(node));
      const since = performance.now();
      await nextLine(node);
      recordMeasurement(`successor when ${what}`, `${Math.round(performance.now() - since)} ms`);
      await nextLine(node);
      await heal();
      await nextLine();
      const writers = lines().filter(({ pid }, at, all) => pid !== all[at - 1]?.pid);
      const tokens = writers.map(({ token }) => token);
      expect(tokens).to.deep.equal([...new Set(tokens)].sort((a, b) => a - b));
    });
  }

  it("is killed by its agent when its node is cut off and its guard is frozen", async () => {
    const old = await nextLine();
    const guard = readGuardPid(old);
    try {
      killProcess(guard, "SIGSTOP");
      await cluster().skein("partition", old.node, "/", "rest");
      const { token } = await nextLine(old.node);
      await nextLine(old.node);
      const tokens = lines().map((line) => line.token);
      expect(tokens.lastIndexOf(old.token)).to.be.below(tokens.indexOf(token));
    } finally {
      killProcess(guard, "SIGCONT");
      await cluster().skein("heal");
    }
  });

  it("is killed by its guard when a frozen machine thaws, and has the smaller token", async () => {
    const old = await nextLine();
    const node = cluster().node(old.node);
    const guard = readGuardPid(old);
    const tasks = cluster().taskPids(node);
    try {
      for (const pid of [guard, node.pids.worker, ...tasks]) killProcess(pid, "SIGSTOP");
      expect((await nextLine(old.node)).token).to.be.above(old.token);
      for (const pid of [...tasks, guard]) killProcess(pid, "SIGCONT");
      await until(
        20_000,
        "the old task is gone",
        async () => cluster().taskPids(node).length === 0,
      );
    } finally {
      for (const pid of [guard, node.pids.worker]) killProcess(pid, "SIGCONT");
    }
  });
});
