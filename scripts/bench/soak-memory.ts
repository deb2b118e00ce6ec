/** Samples a cluster's memory during a soak, and reports its growth after the warm-up. */
import type { LocalCluster } from "../../test/support/local-cluster.ts";
import { createCountReporter, reportSamples } from "./report.ts";
import { median } from "./statistics.ts";
import { pssMegabytes } from "./usage.ts";

const MINUTE_MS = 60_000;
const WARM_MS_MAX = 10 * MINUTE_MS;
const SAMPLE_MS = 5000;

type Kind = "manager" | "worker";
type Sample = Readonly<Record<Kind | "all" | "atMs", number>>;

/** Returns the function that ends the sampling and reports. */
export function watchSoakMemory(bench: string, cluster: LocalCluster): () => void {
  const since = performance.now();
  const samples: Sample[] = [];
  const sum = (kind: Kind): number =>
    cluster
      .nodes()
      .flatMap(({ pids }) => pids[kind] ?? [])
      .reduce((total, pid) => total + pssMegabytes(pid), 0);
  const timer = setInterval(() => {
    const [atMs, manager, worker] = [performance.now() - since, sum("manager"), sum("worker")];
    if (Number.isNaN(manager + worker)) return;
    const minute = Math.floor(atMs / MINUTE_MS);
    if (minute * MINUTE_MS > (samples.at(-1)?.atMs ?? 0)) {
      const [managers, workers] = [manager, worker].map(Math.round);
      console.error(`minute ${minute}: managers ${managers} MB, workers ${workers} MB`);
    }
    samples.push({ atMs, manager, worker, all: manager + worker });
  }, SAMPLE_MS);
  return () => {
    clearInterval(timer);
    reportGrowth(bench, samples);
  };
}

/** Garbage collection moves single samples, so each figure is the median of up to a minute. */
function reportGrowth(bench: string, samples: readonly Sample[]): void {
  const endMs = samples.at(-1)?.atMs ?? 0;
  const warmMs = Math.min(WARM_MS_MAX, endMs / 2);
  const windowMs = Math.min(MINUTE_MS, warmMs);
  const about = { bench, unit: "MB", better: "lower" } as const;
  for (const kind of ["manager", "worker", "all"] as const) {
    const [warm = [], last = []] = [warmMs, endMs].map((toMs) =>
      samples.filter(({ atMs }) => atMs > toMs - windowMs && atMs <= toMs).map((at) => at[kind]),
    );
    const name = `memory of ${kind} processes`;
    const minutes = Number((warmMs / MINUTE_MS).toFixed(1));
    reportSamples({ ...about, case: `${name} (PSS) after ${minutes} min` }, warm);
    reportSamples({ ...about, case: `${name} (PSS) at the end` }, last);
    createCountReporter(bench)(`${name}, growth`, "%", 100 * (median(last) / median(warm) - 1));
  }
}
