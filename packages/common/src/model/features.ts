/** What each command version added (docs/internals/store.md). A released row never changes. */
import type { Cluster } from "./cluster.ts";

/** The first command version of each feature. Older managers drop the fields that they lack. */
export const FEATURES = {
  /** IPv6 networks. */
  ipv6: 2,

  /** Container images, and platforms in a service's placement. */
  images: 3,
  /** An older leader would start a second task. */
  singleton: 3,
  /** `diskFull` in a node's description. */
  diskFull: 3,

  /**
   * Virtual addresses on `ingress`, and a network's address range and reserved addresses. Older
   * managers would allocate other addresses.
   */
  addresses: 4,
  /** `slave` on a bind mount. */
  slaveMounts: 4,

  /**
   * A task outlives a suspicion: its node is down, or its health check fails. Older managers would
   * stop it when its slot gets another task.
   */
  fallbacks: 5,
  /** A `ForceUpdate` above 2^53. */
  forceUpdateHigh: 5,
  /** The heartbeat period. */
  heartbeat: 5,

  /** Standalone containers on overlay networks. */
  attachments: 6,
  /** Managers report their scheduled backups. */
  backups: 6,
  /** Tasks are assigned to reserved nodes. Older managers would skip them. */
  reservedNodes: 6,
  /** A service's change is held for its dependencies, and a service's write has `run`. */
  heldChanges: 6,
  /** A new service gets `dockerDefaults`. */
  dockerDefaults: 6,
  /** The cluster's `publishAddresses`. */
  publishAddresses: 6,
  /** The cluster's `subnetBits` and `snapshots`. */
  tuning: 6,
  /** A service's `domain`. */
  domain: 6,
  /** A task's `hostNetwork`. */
  hostNetwork: 6,
  /** `unconfined` in a task's privileges. */
  unconfined: 6,
  /** A volume's `options` and a network's `mtu`. */
  driverOptions: 6,
  /** A client's `readOnly`. */
  readOnlyClients: 6,
  /** `failedTask` in the status of an update. */
  failedTask: 6,
  /** `diskLow` and `faults` in a node's description. */
  machineFaults: 6,
  /** A health check's output in a task's status. */
  healthOutput: 6,
  /** A job's `succeededAt`. */
  jobSuccess: 6,
  /** A label may be named `constructor` or `prototype`. */
  anyLabelName: 6,
  /** An older leader would send no alerts. */
  alerts: 6,

  /** A service counts the specs that its history drops. */
  droppedSpecs: 7,

  /** The codes of a task's error and warning, and `outOfMemory`. */
  messageCodes: 8,

  /** The table of volumes. */
  volumes: 9,

  /** A port's `hostAddress`. */
  portAddress: 10,
  /** Mounts of a bundle or a subpath, and more tmpfs options. */
  mountSources: 10,
  /** The table of volumes also records where the data of bind mounts is. */
  binds: 10,
  /** A stack's new service gets `composeDefaults`. */
  composeDefaults: 10,
  /** Every leader isolates the tasks of internal networks, on every plane. */
  internalNetworks: 10,
  /** Every manager allows for the drain timeout in a successor's deadline. */
  drainTimeout: 10,
  /** Every manager holds a change while a job's task runs. */
  jobHolds: 10,

  /** The table of volume sets, and off-site backups. */
  volumeSets: 11,
  /** The labels of http-labels.ts. Older managers refuse them. */
  httpLabels: 11,
  /** A domain's `otherTargets`. */
  domainPorts: 11,
  /** ACME's self-check and renewal. An older leader would refuse every later swarm update. */
  acmeModes: 11,
  /** An older leader would send the nodes no ingress settings, and they would drop theirs. */
  ingressSettings: 11,

  /** `skein.http.basic-auth.paths`. Older managers refuse it, and their `apply` differs. */
  basicAuthPaths: 12,

  /** `skein.backup.coverage`, and what nodes find out about volumes, standbys and repositories. */
  backupChecks: 13,

  /** A new service gets `programDefaults`, and a failed update has its `reason`. */
  realPrograms: 14,
  /** Dots in a service's name. An older leader would refuse every update of that service. */
  dottedNames: 14,

  /** The balancing policy `prefer-local`. Older managers refuse it. */
  preferLocal: 15,

  /** `retiredMounts` in a node's description. */
  retiredMounts: 16,
  /** `machineLost`, `restartedLocally`, `keepsExiting` and `stoppedLocally`. */
  typedCauses: 16,
  /** A service's `trial`, a task's `servingSince`, and the `cause` of a failed update. */
  trials: 16,
  /** The outcome of a stack's revision, and the automatic rollback of a failed one. */
  deploymentOutcomes: 16,
  /** An image's `transient`, and the eviction of images and bundle versions. */
  eviction: 16,
  /** A volume set's `isAutomatic` and `released`. */
  releasedStandbys: 16,
  /** A service's `prefetched`, and `diskReserve` in a node's description. */
  prefetch: 16,

  /** Deployments are judged by their site, and supervised through rollbacks and other commands. */
  siteEvidence: 17,
  /** An operation's `isOwnerSilent`, and a retired copy's `hasLostWrites`. */
  lostWrites: 17,

  /** The node labels `skein.volume.*` only show the table of volumes. An update keeps them. */
  shownVolumeLabels: 18,
  /** The notices `log-end` and `rival`. An older manager would log them as malformed. */
  recoveryNotices: 18,
  /** A job's `gaps` and `resumedAt`, and a removed node's `storeUntil`. */
  wrongClocks: 18,
  /** A network may take the subnet of a removed one. */
  inheritedSubnets: 18,
  /** An update's `ignoresMajority`. */
  ignoredMajority: 18,
  /** A deployment stores refused requests, `isPageProbed`, and the ports of published services. */
  refusals: 18,
  /** A deployment counts all requests of its run. */
  requestTotals: 18,
  /** The revision of a partial rollback names what stayed, and has the kept versions. */
  partialRollbacks: 18,
  /** A mount's target may be a path in the project. */
  projectMounts: 18,
  /** `skein.secret-env.*`. An older leader would assign such a task to a node that ignores it. */
  secretEnv: 18,
  /** Tasks stay when a port on loopback is removed that they have never served. */
  unusedPorts: 18,
  /** `failed` in a service's history. */
  failedVersions: 18,
  /** `CRON_TZ` in a schedule, a job's `formerZone`, and `previous` in a run. */
  timeZones: 18,
  /** `skein.lb.allow`. Older managers refuse it. */
  allowLists: 18,
  /** The label `skein.http.compress`. */
  compression: 18,
  /** `skein.http.error-page`. Older managers refuse it, and would let its config be removed. */
  errorPage: 18,

  /** A revision's `isPartial`, `isRemoved` in a rollback's results, and a slot's `drainedNode`. */
  typedResults: 19,
} as const;

export type Feature = keyof typeof FEATURES;

/** True if every manager supports the feature. For an entry, compare its version to `FEATURES`. */
export function hasFeature(
  cluster: Pick<Cluster, "clusterVersion"> | undefined,
  feature: Feature,
): boolean {
  return (cluster?.clusterVersion ?? 0) >= FEATURES[feature];
}
