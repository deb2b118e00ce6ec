/** For the tests of container endpoints; nothing in production imports it. */

import { apiError } from "@skein/common/api/api-error";
import { must } from "@skein/common/assert";
import { BridgeNetworkStore } from "../standalone/network-store.ts";
import type { ContainerRecord } from "../standalone/store.ts";
import type { ContainerDeps } from "./deps.ts";

const nothing = (): { cancel(): void } => ({ cancel: () => undefined });
const rejected = apiError(501, "unsupported", "this node has no standalone containers");

/** A node without standalone containers. */
export const NO_STANDALONE_CONTAINERS: ContainerDeps["standalone"] = {
  engine: {
    signal: () => Promise.resolve(false),
    pause: () => Promise.resolve(false),
    members: () => Promise.resolve([]),
    nsenter: () => undefined,
    execSettings: () => ({ oomScoreAdj: 0, cgroups: [], env: {} }),
    directory: (task) => `/nowhere/${task}`,
  },
  openBuildNetwork: () => Promise.resolve({ state: { kind: "absent" } }),
  cgroups: {
    cpuDirectory: undefined,
    findFolder: () => undefined,
    limitProcesses: () => undefined,
    onMemoryKill: () => undefined,
    checkResources: () => undefined,
    hasSwappiness: false,
    findFreezer: () => ({ ok: false, error: "no cgroups" }),
  },
  open: () => Promise.resolve(),
  hasUnreadableRecords: () => false,
  faults: () => [],
  listTrees: () => [],
  has: () => false,
  tasks: () => [],
  task: () => undefined,
  watch: nothing,
  create: () => rejected,
  start: () => Promise.resolve(rejected),
  records: () => [],
  record: (taskId) => must<ContainerRecord>(undefined, taskId),
  change: () => Promise.resolve(rejected),
  remove: () => Promise.resolve(rejected),
  networks: new BridgeNetworkStore("/nowhere/networks", ""),
  overlays: undefined,
  output: { hold: () => () => undefined, readLogs: () => ({ close: () => undefined }) },
  stopAll: () => Promise.resolve(),
  confine: () => undefined,
  close: () => Promise.resolve(),
};
