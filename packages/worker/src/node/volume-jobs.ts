/** Connects the parts that run volume jobs. A node that never gets a job loads none of them. */
import type { LinkAcceptor } from "@skein/common/io/network";
import {
  SNAPSHOTS_CAPABILITY,
  VOLUME_JOBS_CAPABILITY,
  type VolumeJobOf,
} from "@skein/common/model/volume-job";
import { HAS_PROCFS } from "@skein/common/system/process/ps";
import type { JobHost } from "../agent/volumes/job-runner.ts";
import { createJobHost } from "../volume-jobs/job-host.ts";
import type { JobParts } from "../volume-jobs/parts.ts";
import type { WorkerAdapters } from "./adapters.ts";
import type { RunningNode } from "./running-node.ts";

export interface NodeVolumeJobs {
  readonly host: JobHost;
  /** The handler of `/standby`. */
  readonly accept: LinkAcceptor;
  close(): void;
}

/** The copy process needs Linux. */
export function listVolumeCapabilities({ cgroups }: WorkerAdapters): readonly string[] {
  if (!HAS_PROCFS) return [];
  const canFreeze = cgroups.checkFreezer() === undefined;
  return [VOLUME_JOBS_CAPABILITY, ...(canFreeze ? [SNAPSHOTS_CAPABILITY] : [])];
}

export function connectVolumeJobs(
  adapters: WorkerAdapters,
  entry: string,
  getNode: () => RunningNode | undefined,
): NodeVolumeJobs {
  let parts: JobParts | undefined;
  const load = async (): Promise<JobParts> => {
    const { createJobParts } = await import("../volume-jobs/parts.ts");
    const node = getNode();
    if (node?.adapters !== adapters || node.isEnding) throw new Error("the node is stopping");
    const { worker, standalone, reach } = node;
    parts ??= createJobParts({ ...adapters, entry, worker, standalone, network: reach.network });
    return parts;
  };
  const setLocks = async (jobs: readonly VolumeJobOf<"lock">[]): Promise<void> =>
    adapters.volumes.access.setLocks(jobs.flatMap(({ volumes }) => volumes));
  const host = createJobHost({
    load,
    writers: {
      setLocks,
      waitUntilUnused: async (job, signal) => (await load()).writers.waitUntilUnused(job, signal),
    },
  });
  return {
    host,
    accept: (peer, query) => parts?.standbys.accept(peer, query) ?? "the node has no standby",
    close: () => parts?.standbys.close(),
  };
}
