/** The CPU time and memory of an idle cluster of 3 managers and 3 workers. */
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { report, reportSamples, summarizeSamples } from "./report.ts";
import { takeSamples } from "./turns.ts";
import { measureCpuPercent, pssMegabytes, readWakeUps } from "./usage.ts";

/** New processes compile and collect garbage for a while. */
const SETTLE_MS = 60_000;
const WINDOW_MS = 10_000;
const CPU = { bench: "idle", unit: "% of a core", better: "lower" } as const;

export async function benchIdle(rounds: number): Promise<void> {
  const cluster = new LocalCluster("bench");
  try {
    await cluster.up(3, 3);
    await pause(SETTLE_MS);
    reportMemory(cluster);
    await reportCpu(cluster, rounds);
  } finally {
    await cluster.down();
  }
}

function reportMemory(cluster: LocalCluster): void {
  for (const kind of ["manager", "worker"] as const) {
    const sizes = cluster
      .nodes()
      .flatMap(({ pids }) => pids[kind] ?? [])
      .map(pssMegabytes);
    const name = `memory of a ${kind} (PSS), the largest of ${sizes.length}`;
    const summary = summarizeSamples({ ...CPU, case: name, unit: "MB" }, sizes);
    report({ ...summary, ours: Math.max(...sizes), p50: summary.ours });
  }
}

async function reportCpu(cluster: LocalCluster, rounds: number): Promise<void> {
  const all = cluster.nodes().flatMap(({ pids }) => Object.values(pids));
  const managers = cluster.nodes().flatMap(({ pids }) => pids.manager ?? []);
  const groups = [
    { name: "all nine processes", pids: all },
    { name: "the three manager processes among them", pids: managers },
    { name: "the launcher of the local cluster", pids: [cluster.launcherPid()] },
  ];
  const windows = await takeSamples(rounds, async () => {
    const before = readWakeUps(all);
    const cpu = await Promise.all(groups.map(({ pids }) => measureCpuPercent(pids, WINDOW_MS)));
    return { cpu, wakeUps: (readWakeUps(all) - before) / (WINDOW_MS / 1000) };
  });
  for (const [at, { name }] of groups.entries()) {
    reportSamples(
      { ...CPU, case: name },
      windows.flatMap(({ cpu }) => cpu[at] ?? []),
    );
  }
  const rates = windows.map(({ wakeUps }) => wakeUps);
  reportSamples({ ...CPU, case: "wake-ups of all nine processes", unit: "/s" }, rates);
}
