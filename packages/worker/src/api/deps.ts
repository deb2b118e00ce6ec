/** The dependencies of a node's container endpoints, and the types that they share. */

import type { ApiError } from "@skein/common/api/api-error";
import type { ContainerInfo } from "@skein/common/api/container";
import type { StandaloneContainerInfo } from "@skein/common/api/container-standalone";
import type {
  MachineCheckReport,
  MachineInfo,
  PromotionCheck,
} from "@skein/common/api/machine-info";
import type { NodeRecording } from "@skein/common/api/skein-responses";
import type { TaskId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { AgentTask } from "../agent/task.ts";
import type { TaskDefaults } from "../agent/task-defaults.ts";
import type { Worker } from "../agent/worker.ts";
import type { ImageBuilder } from "../builder/builder.ts";
import type { ContentFetcher } from "../bundles/content-fetcher.ts";
import { type AnonymousCopies } from "../engine/volumes/anonymous-copies.ts";
import type { VolumeStore } from "../engine/volumes/store.ts";
import type { NodeImageService } from "../images/node-images.ts";
import type { StandaloneRuntime } from "../standalone/runtime.ts";
import type { VolumeChangeTracker } from "./volume-changes.ts";

export interface ContainerDeps {
  readonly config: Pick<NodeConfig, "name" | "nodeId"> & Partial<Pick<NodeConfig, "local">>;
  readonly images: NodeImageService;
  /** Absent outside a cluster. */
  readonly fetcher?: ContentFetcher;
  readonly builder: Pick<
    ImageBuilder,
    "build" | "listStamps" | "prune" | "usage" | "readContainer"
  >;
  /** The error for creating an overlay network. Set when the node is in no cluster. */
  readonly noOverlay?: ApiError;
  readonly worker: Pick<Worker, "watchTasks" | "readLogs"> & {
    tasks(): readonly ContainerTask[];
    task(taskId: TaskId): ContainerTask | undefined;
    /** Absent outside a cluster. */
    leaderlessTasks?: Worker["leaderlessTasks"];
  };
  readonly volumes: VolumeStore;
  /** Absent outside a cluster. */
  readonly anonymousCopies?: AnonymousCopies;
  /** Absent outside a cluster. */
  readonly volumeReporter?: Worker["volumeReporter"];
  /** Absent outside a cluster. */
  readonly volumeChanges?: VolumeChangeTracker;
  /** Absent outside a cluster. */
  readonly readStandby?: (id: string, use: (directory: string) => Promise<void>) => Promise<void>;
  readonly engine: StandaloneRuntime["engine"];
  /** The containers of `docker run`. `ContainerApi` adds them to `worker` and `engine`. */
  readonly standalone: Pick<StandaloneRuntime, keyof StandaloneRuntime>;
  /** What this node's gossip member knows. */
  readonly gossip: () => object;
  /** Describes this node's machine. Absent outside a cluster. */
  readonly machine?: () => MachineInfo;
  /** Runs the machine's probes. Absent outside a cluster. */
  readonly checkMachine?: () => Promise<MachineCheckReport>;
  /** Checks that this node could vote as a manager. Absent outside a cluster. */
  readonly checkPromotion?: (leader: string) => Promise<PromotionCheck>;
  /** What this node's processes recorded in the last `lastMs`. */
  readonly recorded: (lastMs: number) => Promise<NodeRecording>;
  /** The newest lines of this node's audit trail. */
  readonly audit: (lines: number) => Promise<readonly object[]>;
  /** Every metric of this node's worker, the data plane's included. */
  readonly metricsText: () => Promise<string>;
  readonly defaults: TaskDefaults;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Receives an error that a request handler threw, to log and count it. */
  readonly bug: (error: unknown) => void;
}

/** The part of an agent's task that the endpoints need. */
export type ContainerTask = Pick<AgentTask, "taskId" | "assignment" | "status" | "healthReport"> & {
  describe?(): StandaloneContainerInfo;
};

/** A task of this node, seen as a container. */
export interface LocalContainer extends ContainerInfo {
  readonly assignment: Assignment;
}
