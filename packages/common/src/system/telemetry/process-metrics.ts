/** The standard metrics of every process, read at each scrape. */
import { readdirSync } from "node:fs";
import type { MetricsRegistry } from "./metrics.ts";

export function addProcessMetrics(metrics: MetricsRegistry): void {
  let cpuSeconds = 0;
  metrics.onScrape(() => {
    const cpu = process.cpuUsage();
    const total = (cpu.user + cpu.system) / 1_000_000;
    metrics.count("process_cpu_seconds_total", Math.max(0, total - cpuSeconds));
    cpuSeconds = total;
    metrics.gauge("process_resident_memory_bytes", process.memoryUsage.rss());
    metrics.gauge("process_uptime_seconds", process.uptime());
    metrics.gauge("process_heap_used_bytes", process.memoryUsage().heapUsed);
    const fds = openFileDescriptors();
    if (fds !== undefined) metrics.gauge("process_open_fds", fds);
  });
}

/** Undefined where the system does not list them. */
function openFileDescriptors(): number | undefined {
  try {
    // The directory itself is open while it is read.
    return readdirSync(process.platform === "linux" ? "/proc/self/fd" : "/dev/fd").length - 1;
  } catch {
    return undefined;
  }
}
