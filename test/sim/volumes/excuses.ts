/** Every exception to the volume simulator's checks. ../excuses.ts has the rules. */
import type { BreachOf, Excuse, Quote } from "../excuses.ts";
import { getServiceName, listEarlierUsers } from "./copy-users.ts";
import type { MissedData } from "./data-checks.ts";
import type { Placement } from "./history.ts";
import type { Wait } from "./progress-checks.ts";
import { allowsMachine, namesVolume } from "./specs.ts";
import type { Directory } from "./volume-disk.ts";
import type { Retirement, VolumeWorld } from "./volume-world.ts";

/** What each kind of failed check knows. */
interface Breaches {
  readonly "a missing directory is replaced": { readonly missed: MissedData };
  readonly "a replica misses its data": { readonly missed: MissedData };
  /** `former` is the replica's name before. */
  readonly "a renamed replica misses its data": {
    readonly missed: MissedData;
    readonly former: string;
  };
  readonly "a volume gets a further copy": { readonly missed: MissedData };
  readonly "a task overlaps its predecessor": { readonly successor: Placement };
  readonly "a retired copy is pruned": {
    readonly directory: Directory;
    readonly retirement: Retirement;
  };
  readonly "a task waits": { readonly wait: Wait };
}
export type Breach = BreachOf<Breaches>;

export function quoteVolumes(text: string): Quote {
  return { page: "reference/volumes.md", text };
}

const KNOWN_DATA = quoteVolumes(
  "It never starts on an empty directory in place of data that the cluster knows, " +
    "unless you forget or remove the volume.",
);
const SEVERAL_NODES = quoteVolumes(
  "If replicas, global mode or conflicting constraints ask for several nodes, " +
    "each has its own copy",
);
const OWN_COPIES = quoteVolumes("Replicas on different nodes each get their own copy");
const PRUNED = quoteVolumes(
  "pruning with `--all` deletes the volumes of removed services and stacks.",
);
export const RULED_OUT = quoteVolumes(
  "The node is full or excluded by a constraint, or the directory is missing | The task waits",
);
export const WAITS = quoteVolumes("A task gets its data, or waits and says why.");
export const NODE_REMOVED = quoteVolumes(
  "You remove the node | The task waits until you promote the standby or restore the volume",
);

/** excuse-examples.ts has a script that needs each. */
export const EXCUSES = [
  {
    name: "copy given up after the placement",
    reason: "The node may be cut off, so the leader cannot take the task back.",
    manual: quoteVolumes("The old task may write on until that node reconnects."),
    applies: (breach, sim) =>
      "missed" in breach && breach.missed.placement.at <= sim.getGivenUpAt(breach.missed.directory),
  },
  {
    name: "directory vanished before a report",
    reason: "Only a report lets the cluster tell two directories on one node apart.",
    manual: KNOWN_DATA,
    applies: (breach) =>
      "missed" in breach &&
      !isReported(breach.missed) &&
      breach.missed.other.machine === breach.missed.directory.machine,
  },
  {
    name: "files not reported yet",
    reason: "No task wrote them, so the cluster learns of them only from their node.",
    manual: quoteVolumes("You fill an empty volume by hand | The node notices within 5 s"),
    applies: (breach) =>
      breach.kind === "a volume gets a further copy" && listKnownLines(breach.missed).length === 0,
  },
  {
    name: "machine joined again",
    reason: "A new node has only the directories that it shows. Replicas still wait for theirs.",
    manual: quoteVolumes(
      "A machine joins again without its volumes | It is a new node, " +
        "so a global task starts empty there.",
    ),
    applies: (breach) =>
      breach.kind === "a missing directory is replaced" &&
      breach.missed.other.reportedBy !== breach.missed.placement.task.nodeId,
  },
  {
    name: "rename is ambiguous",
    reason: "The cluster sees only a new service, and another removed one has left a copy too.",
    manual: quoteVolumes(
      "You rename a service, and several removed services have left copies | " +
        "It takes the copy whose record changed last",
    ),
    applies: (breach, sim) =>
      breach.kind === "a renamed replica misses its data" &&
      isAmbiguous(sim, breach.missed, breach.former),
  },
  {
    name: "global task",
    reason: "It runs on every node.",
    manual: SEVERAL_NODES,
    applies: (breach) =>
      breach.kind === "a volume gets a further copy" &&
      breach.missed.placement.owner.mode.kind === "global",
  },
  {
    name: "placed together with a global task",
    reason: "The task follows its other volume. The opposite order in that entry gives the same.",
    manual: SEVERAL_NODES,
    applies: (breach) =>
      breach.kind === "a volume gets a further copy" && isBesideGlobalTask(breach.missed),
  },
  {
    name: "sibling has the copy",
    reason: "Two replicas of a database must not share their files.",
    manual: OWN_COPIES,
    applies: (breach, sim) =>
      breach.kind === "a volume gets a further copy" && isTakenBySibling(sim, breach.missed),
  },
  {
    name: "replicas beside a removed node",
    reason: "The replicas cannot all wait for one copy that none of them has used.",
    manual: OWN_COPIES,
    applies: (breach, sim) =>
      breach.kind === "a volume gets a further copy" &&
      hasReplicas(breach.missed.placement) &&
      sim.removedMachines.has(breach.missed.other.machine),
  },
  {
    name: "replicas with two volumes",
    reason: "Each replica follows its other volume, so they cannot all follow one copy.",
    manual: OWN_COPIES,
    applies: (breach) => mayBeKeptAway(breach) && followsOtherVolume(breach.missed),
  },
  {
    name: "constraints rule the copy out",
    reason: "Another service or replica may use that copy. A lone service must wait instead.",
    manual: SEVERAL_NODES,
    applies: (breach) => mayBeKeptAway(breach) && isConstrainedAway(breach.missed),
  },
  {
    name: "volume is shared",
    reason: "The user has said that the program can share its files.",
    manual: quoteVolumes("`skein.update.volumes=shared` | Tasks overlap."),
    applies: (breach, { history }) =>
      breach.kind === "a task overlaps its predecessor" &&
      (history.sharedUntil.get(breach.successor.task.serviceId) ?? -1) >=
        breach.successor.createdAt,
  },
  {
    name: "retired copy used again",
    reason: "It has become the volume of a service again, and that service is gone.",
    manual: PRUNED,
    applies: (breach, { history }) =>
      breach.kind === "a retired copy is pruned" &&
      (breach.retirement.isInUse ||
        history
          .listPlacements(breach.directory.name, breach.directory.machine)
          .some(({ at }) => at >= breach.retirement.at)),
  },
  {
    name: "retired copy was out of sight",
    reason: "The user had the cluster forget it. Prune deletes it only if no service names it.",
    manual: quoteVolumes(
      "If its directory was missing or its node was removed, it returns as an ordinary volume.",
    ),
    applies: (breach) =>
      breach.kind === "a retired copy is pruned" && breach.retirement.wasOutOfSight,
  },
  {
    name: "no node meets the constraints",
    reason: "The task has nowhere to go.",
    manual: RULED_OUT,
    applies: (breach) =>
      waitsFor(breach, "no suitable node") &&
      !breach.wait.active.some((machine) => allowsMachine(breach.wait.rules, machine)),
  },
  {
    name: "data is on an excluded node",
    reason: "The task would start empty on any other.",
    manual: RULED_OUT,
    applies: (breach) =>
      waitsFor(breach, "does not meet") &&
      isOnMachine(breach.wait, (machine) => !allowsMachine(breach.wait.rules, machine)),
  },
  {
    name: "data is on a drained node",
    reason: "Only a volume with a schedule of snapshots moves.",
    manual: quoteVolumes("A volume with `skein.snapshot.schedule` moves. Otherwise the task waits"),
    applies: (breach) =>
      waitsFor(breach, "availability is drain") &&
      isOnMachine(breach.wait, (machine) => !breach.wait.active.includes(machine)),
  },
  {
    name: "data is on a removed node",
    reason: "Only the user gives data up.",
    manual: NODE_REMOVED,
    applies: (breach, sim) =>
      waitsFor(breach, "the node was removed") &&
      isOnMachine(breach.wait, (machine) => sim.removedMachines.has(machine)),
  },
  {
    name: "directory is missing",
    reason: "Its disk may be mounted again.",
    manual: RULED_OUT,
    applies: (breach, sim) =>
      waitsFor(breach, "is missing") &&
      isOnMachine(breach.wait, (machine) =>
        breach.wait.copies.some(({ name }) => sim.disk(machine).hidden.has(name)),
      ),
  },
  {
    name: "volumes are on different nodes",
    reason: "The task would start without one of them on either node.",
    manual: WAITS,
    applies: (breach, sim) =>
      waitsFor(breach, "must be on the same node") && areApart(sim, breach.wait),
  },
] as const satisfies readonly Excuse<Breach, VolumeWorld>[];

export type ExcuseName = (typeof EXCUSES)[number]["name"];

function isReported({ placement, other }: MissedData): boolean {
  return other.reportedAt < placement.at;
}

/** The cluster knows where it has placed tasks. It knows other files only after a report. */
function listKnownLines(missed: MissedData): MissedData["lines"] {
  return missed.lines.filter(({ replica }) => replica !== "" || isReported(missed));
}

/** A replica that was placed on the copy before has passed this check then. */
function isAmbiguous(sim: VolumeWorld, missed: MissedData, former: string): boolean {
  const { placement, directory } = missed;
  const isRemoved = (name: string): boolean =>
    name !== getServiceName(former) && sim.history.wasRemoved(name, placement.at);
  return listEarlierUsers(sim, placement, directory).some(
    (replica) => replica === placement.replica || isRemoved(getServiceName(replica)),
  );
}

function isBesideGlobalTask(missed: MissedData): boolean {
  const { placement, other } = missed;
  const lines = listKnownLines(missed);
  if (placement.volumes.length === 1 || lines.length === 0) return false;
  return lines.every(({ at, replica }) => at === placement.at && replica.includes(other.machine));
}

function isTakenBySibling({ history }: VolumeWorld, { placement, other }: MissedData): boolean {
  return [...other.lines, ...history.listPlacements(other.name, other.machine)].some(
    ({ replica }) =>
      replica !== placement.replica && getServiceName(replica) === placement.owner.name,
  );
}

/** The specs never keep a replica from the copy that it has written under its present name. */
function mayBeKeptAway(breach: Breach): breach is Breach & { readonly missed: MissedData } {
  const { kind } = breach;
  return kind === "a volume gets a further copy" || kind === "a renamed replica misses its data";
}

function followsOtherVolume({ placement, other }: MissedData): boolean {
  const { rules, volumes } = placement;
  return allowsMachine(rules, other.machine) && hasReplicas(placement) && volumes.length > 1;
}

function isConstrainedAway({ placement, other: { name, machine } }: MissedData): boolean {
  const { owner, rules, services } = placement;
  if (allowsMachine(rules, machine)) return false;
  return (
    hasReplicas(placement) || services.some((spec) => spec !== owner && namesVolume(spec, name))
  );
}

function hasReplicas({ owner: { mode }, task }: Placement): boolean {
  return mode.kind === "replicated" && Math.max(mode.replicas, task.slot) > 1;
}

/** A task must say why it waits, and the row then checks that this is true. */
function waitsFor(breach: Breach, cause: string): breach is Breach & { readonly wait: Wait } {
  return breach.kind === "a task waits" && breach.wait.error.includes(cause);
}

function isOnMachine({ copies: [first] }: Wait, test: (machine: string) => boolean): boolean {
  return first !== undefined && test(first.machine);
}

/** A machine that has joined again is two nodes. No task needs two copies of one volume. */
function areApart(sim: VolumeWorld, wait: Wait): boolean {
  const { copies } = wait;
  if (new Set(copies.map(({ name }) => name)).size < copies.length) return false;
  return isOnMachine(
    wait,
    (first) => sim.removedMachines.has(first) || copies.some(({ machine }) => machine !== first),
  );
}
