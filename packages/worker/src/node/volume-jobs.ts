/** Connects the parts that run volume jobs. A node that never gets a job loads none of them. */
import { must } from "@skein/common/assert";
import type { LinkAcceptor } from "@skein/common/io/network";
import { type Capability } from "@skein/common/model/capabilities";
import { HAS_PROCFS } from "@skein/common/system/process/ps";
import type { JobHost } from "../agent/volumes/job-runner.ts";
import type { Cgroups } from "../engine/limits/cgroup.ts";
import type { VolumeStore } from "../engine/volumes/store.ts";
import { createJobHost } from "../volume-jobs/job-host.ts";
import type { JobParts, JobPartsDeps } from "../volume-jobs/parts.ts";
import type { NodeStatus } from "./context.ts";

/** The copy process needs Linux. */
export function listVolumeCapabilities(cgroups: Cgroups): readonly Capability[] {
  if (!HAS_PROCFS) return [];
  const canFreeze = cgroups.checkFreezer() === undefined;
  return ["volume-jobs", "anonymous-copies", ...(canFreeze ? (["volume-snapshots"] as const) : [])];
}

export class NodeVolumeJobs {
  readonly host: JobHost;
  readonly readStandby: JobParts["standbys"]["read"];
  #deps: JobPartsDeps | undefined;
  #parts: JobParts | undefined;

  constructor(volumes: VolumeStore, status: NodeStatus) {
    const load = async (): Promise<JobParts> => {
      const { createJobParts } = await import("../volume-jobs/parts.ts");
      if (status.isEnding) throw new Error("the node is stopping");
      this.#parts ??= createJobParts(must(this.#deps, "what volume jobs need"));
      return this.#parts;
    };
    this.readStandby = async (id, use) => (await load()).standbys.read(id, use);
    this.host = createJobHost({
      load,
      writers: {
        setLocks: async (jobs) => volumes.access.setLocks(jobs.flatMap((job) => job.volumes)),
        waitUntilUnused: async (job, signal) => (await load()).writers.waitUntilUnused(job, signal),
      },
    });
  }

  /** The handler of `/standby`. */
  readonly accept: LinkAcceptor = (peer, query) =>
    this.#parts?.standbys.accept(peer, query) ?? "the node has no standby";

  /** Call before the agent starts. It brings the jobs, and they look up its tasks. */
  start(deps: JobPartsDeps): void {
    this.#deps = deps;
  }

  close(): void {
    this.#parts?.standbys.close();
  }
}
