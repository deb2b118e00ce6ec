/** Makes everything that volume jobs need on a real node. */
import { dirname, join } from "node:path";
import type { Log } from "@skein/common/io/log";
import type { Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import { readBootId } from "@skein/common/system/process/boot-id";
import type { Worker } from "../agent/worker.ts";
import type { BundleCache } from "../bundles/bundle-cache.ts";
import type { NodeImageService } from "../images/node-images.ts";
import { createVolumeCopier } from "./copy/copier.ts";
import type { JobHandlers, VolumeWriters } from "./interfaces.ts";
import { createOffsiteHandlers } from "./offsite-handlers.ts";
import { TRANSFER_STALL_MS } from "./standby/channel.ts";
import { createStandbyHandlers } from "./standby/handlers.ts";
import { STANDBY_DIAL_MS } from "./standby/send.ts";
import { NodeStandbys } from "./standby/standbys.ts";
import { NodeVolumeWriters, type VolumeWritersDeps } from "./writers/writers.ts";

export interface JobPartsDeps extends VolumeWritersDeps {
  readonly config: NodeConfig;
  /** The URL of the worker's program. Its helper programs lie beside it. */
  readonly entry: string;
  readonly network: Network;
  readonly worker: Worker;
  readonly images: Pick<NodeImageService, "unpack">;
  readonly bundles: Pick<BundleCache, "open">;
  readonly log: Log;
}

export interface JobParts {
  readonly handlers: JobHandlers;
  readonly standbys: NodeStandbys;
  readonly writers: VolumeWriters;
}

export function createJobParts(deps: JobPartsDeps): JobParts {
  const { config, volumes, clock, log, network, worker } = deps;
  const program = new URL("./volume-copy.mjs", deps.entry);
  const shared = {
    ...{ root: volumes.root, nodeName: config.name, bootId: readBootId(), log },
    copier: createVolumeCopier({ program, wall: () => clock.wall() }),
    stallMs: TRANSFER_STALL_MS,
  };
  const writers = new NodeVolumeWriters(deps);
  const standbys = new NodeStandbys(shared);
  const handlers = createStandbyHandlers({
    ...shared,
    ...{ nodeId: config.nodeId, network, volumes, writers, standbys, dialMs: STANDBY_DIAL_MS },
    // A removal deletes by path, and would go on in a directory that has taken the name.
    listUsers: (name) => (volumes.isBeingRemoved(name) ? ["a removal"] : writers.listUsers([name])),
    report: () => new Promise((resolve) => worker.volumeReporter?.report(resolve)),
  });
  const scratch = join(dirname(volumes.root), "restic");
  const offsite = createOffsiteHandlers({ standbys, writers, volumesRoot: volumes.root, scratch });
  const fetch: JobHandlers["fetch"] = async ({ images, bundles }) => {
    for (const digest of images) await deps.images.unpack(digest);
    for (const digest of bundles) {
      const error = await deps.bundles.open(digest, () => undefined);
      if (error !== undefined) return { error };
    }
    return {};
  };
  return { handlers: { ...handlers, ...offsite, fetch }, standbys, writers };
}
