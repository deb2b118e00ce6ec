/**
 * Sends a node twice the requests that it can serve, and then half. As on a real site, they arrive
 * at a fixed rate, whatever became of earlier ones.
 */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { must } from "@skein/common/assert";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { createWebService, startWebCluster } from "./browser-paths.ts";
import { CpuQuota } from "./cpu-quota.ts";
import { createCertificate } from "./ingress-routes.ts";
import { createCountReporter } from "./report.ts";
import { createHttp1Client, createHttp2Client, NOT_SENT, type Send } from "./shedding-clients.ts";
import { percentile } from "./statistics.ts";
import { pssMegabytes } from "./usage.ts";

/** The client needs the rest of the machine. */
const CPU_PERCENT = 50;
const WARM_UP_REQUESTS = 15_000;
const CAPACITY_SECONDS = 4;
const RECOVERY_SECONDS = 10;
/** A slower response shows that the node has not recovered. */
const NORMAL_MS = 500;

interface Outcome {
  readonly status: number;
  /** From the start of the load. */
  readonly sentMs: number;
  readonly tookMs: number;
}

export async function benchShedding(seconds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "site-"));
  const pemFile = join(directory, "site.pem");
  writeFileSync(pemFile, await createCertificate());
  const cluster = new LocalCluster("bench", undefined, [], process.env["SKEIN_BENCH_ROOT"]);
  const quota = new CpuQuota();
  try {
    await startWebCluster(cluster, 1, directory, pemFile);
    const secure = await createWebService(cluster, "--name secure");
    const plain = await createWebService(cluster, "--name plain", { usesTls: false });
    const { address, pids } = cluster.node("worker-1");
    const pid = must(pids.worker, "the worker's pid");
    quota.add(pid);

    const clients = {
      "HTTP/2": createHttp2Client(address, secure),
      "HTTP/1.1": createHttp1Client(address, plain),
    };
    for (const [name, send] of Object.entries(clients)) {
      quota.set(undefined);
      // The JIT compiler needs these.
      for (let served = 0; served < WARM_UP_REQUESTS; )
        served += CAPACITY_SECONDS * (await measureCapacity(send));
      quota.set(CPU_PERCENT);
      await overload(name, send, { pid, seconds });
    }
  } finally {
    await cluster.down();
    quota.remove();
  }
}

async function overload(
  name: string,
  send: Send,
  { pid, seconds }: { readonly pid: number; readonly seconds: number },
): Promise<void> {
  const capacity = await measureCapacity(send);
  const before = pssMegabytes(pid);
  const flooding = await sendAtRate(send, 2 * capacity, seconds);
  const growth = pssMegabytes(pid) - before;
  const after = await Promise.all(await sendAtRate(send, capacity / 2, RECOVERY_SECONDS));
  const flood = await Promise.all(flooding);

  const count = createCountReporter("shedding");
  count(`${name}: capacity`, "requests/s", capacity, "higher");
  for (const [status, what] of [
    [200, "served"],
    [503, "got 503"],
    [0, "no response"],
    [NOT_SENT, "not sent"],
  ] as const) {
    const times = flood.filter((it) => it.status === status).map(({ tookMs }) => tookMs);
    const share = (100 * times.length) / flood.length;
    count(`${name}: ${what}`, "%", share, status === 200 ? "higher" : "lower");
    if (status <= 0 || times.length === 0) continue;
    count(`${name}: ${what}, median`, "ms", percentile(times, 0.5));
    count(`${name}: ${what}, 99th percentile`, "ms", percentile(times, 0.99));
  }
  count(`${name}: memory growth`, "MB", growth);
  const last = after.findLast(({ status, tookMs }) => status !== 200 || tookMs > NORMAL_MS);
  count(`${name}: recovery`, "ms", last?.sentMs ?? 0);
}

async function measureCapacity(send: Send): Promise<number> {
  const end = performance.now() + CAPACITY_SECONDS * 1000;
  let served = 0;
  const repeat = async (): Promise<void> => {
    while (performance.now() < end) if ((await send()) === 200) served += 1;
  };
  await Promise.all(Array.from({ length: 32 }, repeat));
  return served / CAPACITY_SECONDS;
}

/** Resolves when the last request is sent. */
async function sendAtRate(send: Send, rate: number, seconds: number): Promise<Promise<Outcome>[]> {
  const start = performance.now();
  const elapsedMs = (): number => performance.now() - start;
  const outcomes: Promise<Outcome>[] = [];
  while (outcomes.length < rate * seconds) {
    const sentMs = (1000 * outcomes.length) / rate;
    while (sentMs > elapsedMs()) await pause(5);
    // A client that is behind must still read responses.
    if (outcomes.length % 100 === 0) await setImmediate();
    outcomes.push(send().then((status) => ({ status, sentMs, tookMs: elapsedMs() - sentMs })));
  }
  return outcomes;
}
