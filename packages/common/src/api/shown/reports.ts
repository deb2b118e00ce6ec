/** What a read-only client sees of the reports under `/skein/v1`. */
import { SHOWN_IMAGE_SUMMARY } from "./node-objects.ts";
import { mapOf, show } from "./rule.ts";
import { SHOWN_PORT } from "./swarm-objects.ts";

const problem = {
  ...show("kind subject severity object problem remedy"),
  ...show("isCommand nodesToStart survivor failures isFinal publish"),
};
const job = show("state completed total at next");
const update = show("state message");
const specRollout = {
  ...show("state desired ready completed cause reason taskId warning downtime"),
  trial: show("durationMs elapsedMs seen ended"),
};
const rollout = { ...specRollout, current: specRollout };

/** A manager's status, or that of another node. */
export const SHOWN_STATUS = {
  ...show("stale term commit applied connected managers running"),
  cluster: show("id name plane publishAddresses"),
  answeredBy: show("id name role"),
  node: show("id name role address"),
  leader: show("nodeId address name"),
  quorum: show("voters contact"),
  members: show("raftId nodeId address movedTo voter answers diskFull silentMs"),
  nodes: {
    ...show("id name role availability reserved local state message cause address leader"),
    processes: show("worker manager"),
  },
  services: {
    ...show("id name running desired completed held problem"),
    job,
    rollout,
    ports: SHOWN_PORT,
    update,
  },
  missingBundles: show("name digest bytes"),
  problems: problem,
  notes: show("note remedy"),
};

export const SHOWN_EXPLANATION = {
  ...show("kind id name lines serving slowStart"),
  nodes: show("node reason"),
  problems: problem,
  job,
  rollout,
  // The digest of a spec would confirm a guess at a variable's value.
  specDigests: { versions: { version: "shown", digest: "emptied" }, held: "emptied" },
} as const;

export const SHOWN_SERVICE_VERSION = {
  ...show("version number current imageGone failed until"),
  changes: { path: "shown", before: "emptied", after: "emptied" },
} as const;

const trafficCounts = {
  wall: "shown",
  services: {
    ...show(
      "service connections requests retries failures connectionFailures waiting abandoned",
      "bytesIn bytesOut",
    ),
    codes: mapOf("shown"),
    latency: show("atMostMs count"),
  },
  tasks: show("task service requests errors open answered failed stalled denied missing"),
} as const;

/** A manager has the counts of all nodes, and another node has its own. */
export const SHOWN_TRAFFIC = {
  ...trafficCounts,
  nodes: { ...show("id name error"), traffic: trafficCounts },
};

const liveTasks = mapOf({
  ...show("name id service slot node state stopping version at error"),
  restart: show("count reason"),
});

export const SHOWN_LIVE_LINE = {
  ...show("at whole"),
  raft: {
    ...show("id role ready term votedFor leader commit applied first last voters"),
    followers: mapOf(show("match next state")),
  },
  log: show("from plies"),
  events: show("kind at role ready term to granted pre"),
  nodes: mapOf({
    ...show("name role address state availability reserved at"),
    unreachableTasks: show("name id service slot"),
  }),
  services: mapOf({
    ...show("name mode running desired ports version taskVersion stack image"),
    command: "program",
    update,
    job,
    rollout,
  }),
  tasks: liveTasks,
  replacedTasks: liveTasks,
  traffic: SHOWN_TRAFFIC,
  verdicts: mapOf("shown"),
};

const sentReceived = show("sent received");

export const SHOWN_GOSSIP = {
  ...show("isolated health links shape lazyLinks rings"),
  node: show("id name"),
  members: show(
    "id name role address state evidence epoch round sinceMs version keys linked relayedBy",
    "observed observers rttMs suspectedBy judgedInMs",
  ),
  traffic: { sinceMs: "shown", messages: mapOf(sentReceived), bytes: sentReceived },
} as const;

const auditLine = show("at who method action name status");

/** A manager has the lines of all nodes, and another node has its own. */
export const SHOWN_AUDIT = { ...auditLine, nodes: { ...show("id name error"), lines: auditLine } };

const machineFault = show("check problem remedy");
const measuredVolume = show("stack createdAs name createdAt bytes usedBy");

export const SHOWN_MACHINE = {
  ...show(
    "name build nodeVersion installed connected uptimeMs wall plane limits",
    "diskBytes diskFreeBytes diskLevel",
  ),
  withoutLeader: show("name state reason"),
  lacks: mapOf("shown"),
  upgrade: show("to state reason"),
  checks: { faults: machineFault, notes: machineFault },
  promotion: show("error warnings"),
  usage: {
    ...show("monotonicMs cpus cpuMs memoryBytes memoryAvailableBytes"),
    tasks: show("id cpuMs memoryBytes"),
  },
  taskSizes: show("id bytes"),
  layers: show("id service hasEnded bytes"),
  volumes: measuredVolume,
  anonymousCopies: show("id task mount retiredAt ranMs bytes"),
  data: measuredVolume,
  images: SHOWN_IMAGE_SUMMARY,
  disk: mapOf("shown"),
};

export const SHOWN_VOLUME_COPIES = {
  pinnedServices: "shown",
  copies: show("volume node nodeId nodeState copyState identity slots services neededBy version"),
} as const;

const place = show("node nodeId nodeState");
const standby = { ...place, id: "shown", snapshot: show("takenAt pauseMs bytes") } as const;
const attempts = show("isPending error");

export const SHOWN_VOLUME_SET = {
  ...show("id volumes slots services fault needsNodeOff movesOnDrain"),
  owner: place,
  standby,
  offsite: show("takenAt savedAt"),
  snapshots: attempts,
  backups: attempts,
  retired: {
    ...standby,
    ...show(
      "volumes identities retiredAt isStandby isUnused isStandIn isDiscarding keptBecause error",
    ),
  },
  operation: {
    ...show("id kind phase startedAt isCancelled waitingFor error"),
    target: standby,
    previous: place,
    source: { ...show("snapshotId"), volumes: show("from to") },
  },
  lastOperation: show("id kind endedAt error warning"),
  progress: show("job bytes total"),
  recovery: show("command source"),
};

export const SHOWN_DRAIN = {
  ...show("outcome summary"),
  items: {
    ...show("kind effect text remedy"),
    operation: SHOWN_VOLUME_SET.operation,
    progress: SHOWN_VOLUME_SET.progress,
  },
};

export const SHOWN_WEBHOOK = { ...show("name format delayMs error"), firing: show("kind subject") };

export const SHOWN_BUNDLE = {
  ...show("Name Digest Size By CreatedAt UpdatedAt Transient UsedBy"),
  Versions: show("Digest Size PushedAt By"),
};

export const SHOWN_NETWORK_AUDIT = {
  ...show("pool tasks networksFrom findings"),
  networks: show("id name subnet subnet6 removed tasks services containers resting free"),
};
