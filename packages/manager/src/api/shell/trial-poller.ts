/** While a trial is open, the leader polls the nodes' request counters and stores the evidence. */
import { setTimeout as sleep } from "node:timers/promises";
import { type TaskTraffic, trafficCountsSchema } from "@skein/common/model/traffic";
import { decodeWith } from "@skein/common/schema";
import {
  needsEvidence,
  TRIAL_POLL_MS,
  TrialCounter,
} from "../../leader/orchestrator/trial-counter.ts";
import type { ApiBackend } from "./backend.ts";
import { readAllTraffic } from "./routes/diagnostics.ts";

/** A large cluster is polled less often. */
const PAUSE_MS_PER_NODE = 10;

export function pollTrials(backend: ApiBackend): void {
  let isPolling = false;
  const start = (): void => {
    if (isPolling) return;
    isPolling = true;
    void poll(backend).finally(() => {
      isPolling = false;
    });
  };

  backend.watch((changes) => {
    if (changes.some(({ table }) => table === "service")) start();
  });
  start();
}

/** A follower only waits here, because it may become the leader. */
async function poll(backend: ApiBackend): Promise<void> {
  let counter = new TrialCounter();
  do {
    if (backend.isLeader() && hasTrial(backend)) {
      const nodes = await readCounters(backend);
      const commands = counter.count(backend.view, backend.storeNow(), nodes);
      await Promise.all(commands.map((command) => backend.propose(command, undefined)));
    } else counter = new TrialCounter();

    const pauseMs = Math.max(TRIAL_POLL_MS, backend.view.nodes.list().length * PAUSE_MS_PER_NODE);
    await sleep(pauseMs, undefined, { ref: false });
  } while (hasTrial(backend));
}

function hasTrial({ view }: ApiBackend): boolean {
  return view.services.list().some(needsEvidence);
}

async function readCounters(
  backend: ApiBackend,
): Promise<ReadonlyMap<string, readonly TaskTraffic[]>> {
  const counters = new Map<string, readonly TaskTraffic[]>();
  for (const { id, traffic } of (await readAllTraffic(backend)).nodes) {
    const counts = decodeWith(trafficCountsSchema, traffic);
    if (counts.ok) counters.set(id, counts.value.tasks);
  }
  return counters;
}
