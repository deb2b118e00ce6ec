/** Asks the nodes for the evidence about deployments (leader/deployments/watcher.ts). */

import { setTimeout as sleep } from "node:timers/promises";
import type { ProbeResult } from "@skein/common/api/site";
import type { SiteEntry } from "@skein/common/model/site";
import { type TaskTraffic, trafficCountsSchema } from "@skein/common/model/traffic";
import { decodeWith } from "@skein/common/schema";
import {
  addBaselineProbes,
  listSiteEntries,
  planBaselineProbes,
} from "../../leader/deployments/site-entries.ts";
import {
  DeploymentWatcher,
  needsWatcher,
  type VolumeCheck,
} from "../../leader/deployments/watcher.ts";
import { TRIAL_POLL_MS } from "../../leader/orchestrator/trial-counter.ts";
import { watchReads } from "../../store/read-tracker.ts";
import type { ApiBackend } from "./backend.ts";
import { readAllTraffic } from "./routes/diagnostics.ts";
import { probeTask, readEntryCounts } from "./workers/site.ts";
import { areVolumesUntouched } from "./workers/volume-changes.ts";

/** A large cluster is polled less often. */
const PAUSE_MS_PER_NODE = 10;
/** A deployment waits this long for its probes. A slower `/` is not probed later. */
const BASELINE_PROBE_MS_MAX = 2000;

/** How a stack's ports and domains do before a deployment changes anything. */
export async function measureSite(
  backend: ApiBackend,
  name: string,
): Promise<readonly SiteEntry[]> {
  const counts = [...(await readEntryCounts(backend)).values()].flat();
  const late = sleep<ProbeResult>(BASELINE_PROBE_MS_MAX, { outcome: "unknown" }, { ref: false });

  const measure = async (entry: SiteEntry): Promise<SiteEntry> => {
    const results = planBaselineProbes(backend.view, { name }, entry).map(({ nodeId, probe }) =>
      Promise.race([probeTask(backend, nodeId, probe), late]),
    );
    return addBaselineProbes(entry, await Promise.all(results));
  };
  return Promise.all(listSiteEntries(backend.view, { name }, counts).map(measure));
}

export function pollDeployments(backend: ApiBackend): void {
  let isPolling = false;
  watchReads(backend, (view) => {
    if (isPolling || !needsWatcher(view)) return;
    isPolling = true;
    void poll(backend).finally(() => {
      isPolling = false;
    });
  });
}

/** A follower only waits here, because it may become the leader. */
async function poll(backend: ApiBackend): Promise<void> {
  let watcher = new DeploymentWatcher();
  do {
    if (backend.isLeader() && needsWatcher(backend.view)) await pollOnce(backend, watcher);
    else watcher = new DeploymentWatcher();

    const pauseMs = Math.max(TRIAL_POLL_MS, backend.view.nodes.list().length * PAUSE_MS_PER_NODE);
    await sleep(pauseMs, undefined, { ref: false });
  } while (needsWatcher(backend.view));
}

async function pollOnce(backend: ApiBackend, watcher: DeploymentWatcher): Promise<void> {
  const [tasks, entries] = await Promise.all([readTaskCounts(backend), readEntryCounts(backend)]);
  const context = { view: backend.view, now: backend.storeNow() };
  const { commands, probes, volumeChecks } = watcher.poll(context, { tasks, entries });

  for (const { nodeId, probe, done } of probes) void probeTask(backend, nodeId, probe).then(done);
  for (const check of volumeChecks) void checkVolumes(backend, check);
  await Promise.all(commands.map((command) => backend.propose(command, undefined)));
}

async function checkVolumes(backend: ApiBackend, check: VolumeCheck): Promise<void> {
  const results = check.services.map(({ service, index }) =>
    areVolumesUntouched(backend, service, index),
  );
  await backend.propose(check.toCommand(await Promise.all(results)), undefined);
}

async function readTaskCounts(
  backend: ApiBackend,
): Promise<ReadonlyMap<string, readonly TaskTraffic[]>> {
  const counters = new Map<string, readonly TaskTraffic[]>();
  for (const { id, traffic } of (await readAllTraffic(backend)).nodes) {
    const counts = decodeWith(trafficCountsSchema, traffic);
    if (counts.ok) counters.set(id, counts.value.tasks);
  }
  return counters;
}
