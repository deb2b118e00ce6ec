/**
 * The calls that a read-only link may make, and what it sees of their answers and of the state. The
 * rules are typed by the protocol, so a new field does not compile until it has one.
 */
import { mapOf, type ShowRuleOf, show } from "@skein/common/api/shown/rule";
import type {
  ClusterStoppedMessage,
  DashboardCalls,
  InitialStateMessage,
} from "@skein/dashboard/calls";
import type { DashboardStateChange } from "@skein/dashboard/protocol";

const load = show("service ok retried failed waiting slowestMs");
const counts = show("requests failures waiting");

const rates = {
  ...show("at silent"),
  total: counts,
  services: mapOf({ ...counts, ...show("p50 p99") }),
  nodes: mapOf(counts),
};

const tables = {
  nodes: mapOf({
    ...show("id name role address state availability reserved local slow since"),
    unreachableTasks: show("key id service slot"),
  }),
  services: mapOf({
    ...show("id name mode running desired ports version specVersion rollout stack image problem"),
    command: "program",
    update: show("state message"),
    job: show("state completed total at next"),
  }),
  tasks: mapOf(
    show("key id service slot node from state since version error restarts isReplaced isStopping"),
  ),
};

const rows = {
  ...tables,
  managers: mapOf({
    ...show(
      "id name answers toldAt hasEnded role term votedFor follows commit applied first last terms",
    ),
    followers: mapOf(show("match next state")),
  }),
};

const lists = {
  log: "shown",
  votes: show("at term from to granted pre"),
  verdicts: show("at by about verdict"),
  events: show("at kind text node service"),
  rates,
} as const;

const summary = {
  cluster: {
    ...show(
      "name local seenAt term commit leader leaderSince voters answering",
      "stale unreachable unobserved unchecked",
    ),
    problems: show("kind severity object text remedy suggestsStart"),
    load,
    lastLoad: load,
  },
  loss: {
    ...show(
      "at countsFromDetection how nodes leaderLost leader term gapMs moved movedMs requests failed",
    ),
    steps: show("ms text"),
  },
};

/** The messages that the server sends by itself. */
export const SHOWN_ANNOUNCEMENT = {
  ...show("kind rights now command"),
  ...summary,
  state: { ...summary, ...rows, ...lists },
  rows,
  lists,
} satisfies ShowRuleOf<
  Omit<InitialStateMessage, "replay"> | DashboardStateChange | ClusterStoppedMessage
>;

const capacity = show("used total");

export const SHOWN_ANSWERS = {
  gossip: mapOf(mapOf(show("state rttMs"))),
  flows: { ...rates, flows: show("node task requests errors") },
  vitals: show("at cpuMs memoryBytes lagMs"),
  read: show("answered message"),
  explain: show("lines"),
  versions: {
    versions: {
      ...show("version number current imageGone failed since"),
      changes: show("path before after summary"),
    },
  },
  config: {
    ...show(
      "image schedule urls ports mounts networks constraints limits reservations labels",
      "variableCount",
    ),
    command: "emptied",
    secrets: "emptied",
    configs: "emptied",
  },
  endedTasks: { notes: "shown", tasks: show("id name node state error createdAt endedAt") },
  usage: {
    at: "shown",
    machines: mapOf({
      ...show("at build missing"),
      cpu: capacity,
      memory: capacity,
      disk: capacity,
    }),
    tasks: mapOf(show("at diskAt cores memoryBytes diskBytes")),
  },
  resources: {
    notes: "shown",
    rows: show("id name usedBy nodes bytes at type subnets state condition standbyAt reason"),
  },
  webhooks: { ...show("name format delayMs error"), firing: show("kind subject") },
  revisions: show("number at note outcome"),
  drift: show("services"),
  story: { steps: show("at id state node error") },
  past: { ...tables, at: "shown" },
  logs: {},
} as const satisfies {
  readonly [Name in keyof DashboardCalls]?: ShowRuleOf<DashboardCalls[Name]["value"]>;
};

export type ReadOnlyCall = keyof typeof SHOWN_ANSWERS;
