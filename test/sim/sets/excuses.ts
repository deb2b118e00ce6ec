/** Every exception to the set and recovery simulators' checks. ../excuses.ts has the rules. */
import type { Node } from "@skein/common/model/node";
import type { ServiceSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { Standby, VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import type { BreachOf, Excuse, Quote } from "../excuses.ts";
import { NODE_REMOVED, quoteVolumes, RULED_OUT, WAITS } from "../volumes/excuses.ts";
import { listMountedVolumes } from "../volumes/history.ts";
import type { SimTaskProcess } from "../world/sim-engine.ts";
import { findExclusion } from "./constraints.ts";
import type { Damage } from "./destination.ts";
import { isPerNode } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";
import type { StandbyEvent } from "./standby-checks.ts";

/** What each kind of failed check knows. */
interface Breaches {
  readonly "a task writes to a replaced directory": { readonly operation: VolumeOperation };
  readonly "a switch loses writes": { readonly operation: VolumeOperation };
  /** `id` is that of a standby, or the identity of a directory. */
  readonly "a disk lacks writes": { readonly id: string };
  readonly "a newer standby is lost": {
    /** The leader had stored a snapshot with the write. */
    readonly isRecorded: boolean;
    /** A promotion or a restore has replaced the older disk's files since. */
    readonly isOverruled: boolean;
  };
  /** The task is the migration itself, or one that it needs. */
  readonly "a task is stopped under a migration": { readonly migration: Task };
  readonly "a process outlasts its drain": { readonly process: SimTaskProcess };
  readonly "a saved snapshot cannot be restored": { readonly damage: Damage | undefined };
  readonly "a volume is not saved": {
    readonly machine: string;
    readonly isListedAsUncovered: boolean;
    readonly hasProtectedTask: boolean;
  };
  readonly "a task waits": { readonly task: Task };
  readonly "a service does not run on its data": {
    readonly spec: ServiceSpec;
    readonly node: Node;
  };
  readonly "a copy is not listed": { readonly machine: string };
  readonly "a listed copy is not on its disk": { readonly id: string };
  readonly "a retired copy is refused": { readonly message: string };
  readonly "a retired volume does not return": { readonly set: VolumeSet; readonly name: string };
  readonly "a standby is on an excluded node": {
    readonly set: VolumeSet;
    readonly standby: Standby;
    readonly event: StandbyEvent;
    /** A service had `skein.snapshot.schedule` in a state that the leader may have seen. */
    readonly isLabeled: boolean;
  };
  readonly "a standby is beside its volume": { readonly set: VolumeSet };
  readonly "a run starts during a fetch": {
    /** The run had its node before the fetch. */
    readonly wasPlaced: boolean;
    /** Only copies of a global service were left, without a node, while another one was back. */
    readonly isSurplus: boolean;
  };
  /** `free` is a node that the service may use, and that has got no copy of the volume. */
  readonly "a snapshot is not restored": {
    readonly name: string;
    readonly free: string | undefined;
  };
}
export type Breach = BreachOf<Breaches>;

function quoteBackups(text: string): Quote {
  return { page: "reference/backups.md", text };
}

const EXCLUDED_LATER = quoteBackups(
  "If a constraint later excludes the node of an automatic standby, " +
    "that standby keeps working until another node qualifies",
);

/** excuse-examples.ts has a script that needs each. */
export const EXCUSES = [
  {
    name: "owner was not off",
    reason: "The user's word was the only fence.",
    manual: quoteVolumes("The old task may write on until that node reconnects."),
    applies: (breach, { ledger }) =>
      breach.kind === "a task writes to a replaced directory" &&
      ledger.consents.get(breach.operation.id)?.mayBeSplit === true,
  },
  {
    name: "user went back in time",
    reason: "The user has seen the time of the copy. The ledger still wants all that it has.",
    manual: quoteVolumes("A move loses no write, and only you decide to go back in time."),
    applies: (breach) =>
      breach.kind === "a switch loses writes" && breach.operation.kind !== "move",
  },
  {
    name: "disk was put back",
    reason: "The writes were lost outside Skein.",
    manual: quoteVolumes(
      "If a node's disk is put back from an image, its tasks start on the old files.",
    ),
    applies: (breach, { oldDisks }) =>
      breach.kind === "a disk lacks writes" && oldDisks.reverted.has(breach.id),
  },
  {
    name: "snapshot was in transfer",
    reason: "The owner went down before the leader heard of the snapshot.",
    manual: quoteVolumes("The writes since its snapshot: one interval and the transfer"),
    applies: (breach) => breach.kind === "a newer standby is lost" && !breach.isRecorded,
  },
  {
    name: "user replaced the older disk's files",
    reason: "The user has chosen the volume's data, and the standby follows.",
    manual: quoteBackups("A restore in place asks first, and takes the whole volume set back."),
    applies: (breach) => breach.kind === "a newer standby is lost" && breach.isOverruled,
  },
  {
    name: "migration forced",
    reason: "The user asked to stop it.",
    manual: quoteVolumes("If it hangs, run `skein service update --force JOB`. That stops it"),
    applies: (breach, { history }) =>
      breach.kind === "a task is stopped under a migration" &&
      breach.migration.spec.forceUpdate !==
        history.view.services.get(breach.migration.serviceId)?.spec.task.forceUpdate,
  },
  {
    name: "migration's node is down",
    reason: "The leader may never hear of the migration's end.",
    manual: quoteVolumes("or beyond the wait for its node if that is down."),
    applies: (breach, sim) =>
      breach.kind === "a task is stopped under a migration" && isOnLostNode(sim, breach.migration),
  },
  {
    name: "node had restarted the task",
    reason: "The leader takes the task for ended, and the node is stopping it.",
    manual: quoteVolumes(
      "it restarts its last tasks, even if they were replaced or removed, " +
        "and stops those when it reconnects.",
    ),
    applies: (breach, { starts }) =>
      breach.kind === "a process outlasts its drain" &&
      breach.process.stopped &&
      starts.isRestarted(breach.process.spec.taskId),
  },
  {
    name: "damage before the next check",
    reason: "Only a request or the daily check reads the destination's files.",
    manual: quoteBackups("Daily checks find a corrupt file within a month."),
    applies: (breach) =>
      breach.kind === "a saved snapshot cannot be restored" && breach.damage?.counts === false,
  },
  {
    name: "volume's server is off",
    reason: "Nothing can read the volume.",
    manual: quoteBackups(
      "Sends its standby's last snapshot, if there is one, and reports the volume as failed.",
    ),
    applies: (breach, sim) =>
      breach.kind === "a volume is not saved" && sim.node(breach.machine).isSwitchedOff,
  },
  {
    name: "volume is uncovered",
    reason: "The user has turned its automatic standby off, and the status says so.",
    manual: quoteBackups("Those volumes are not backed up while they are written."),
    applies: (breach) =>
      breach.kind === "a volume is not saved" &&
      breach.isListedAsUncovered &&
      !breach.hasProtectedTask,
  },
  {
    name: "volumes are on different nodes",
    reason: "The service mounts a volume that stayed behind when the others moved.",
    manual: WAITS,
    applies: (breach, sim) =>
      waitsFor(breach, "must be on the same node") &&
      new Set(listCopies(sim, breach.task).map(({ nodeId }) => nodeId)).size > 1,
  },
  {
    name: "node removed before it reported",
    reason: "The cluster never learned the directory's identity, so it cannot recognize it.",
    manual: NODE_REMOVED,
    applies: (breach, sim) =>
      waitsFor(breach, "the node was removed") &&
      listCopies(sim, breach.task).some(({ identity }) => identity === undefined),
  },
  {
    name: "data is on an excluded node",
    reason: "The task would start empty on any other.",
    manual: RULED_OUT,
    applies: (breach) =>
      breach.kind === "a service does not run on its data" &&
      findExclusion(breach.spec, breach.node) !== undefined,
  },
  {
    name: "machine joined again",
    reason: "The removal of its node ended the record of its standbys and retired copies.",
    manual: quoteVolumes("until you discard that copy or remove its node."),
    applies: (breach, { removedMachines }) =>
      breach.kind === "a copy is not listed" && removedMachines.has(breach.machine),
  },
  {
    name: "install was cancelled",
    reason: "The leader lists both forms of the new copy, so that neither is left behind unseen.",
    manual: quoteVolumes("Only one of the two has files."),
    applies: (breach, { ledger }) =>
      breach.kind === "a listed copy is not on its disk" && ledger.unfinished.has(breach.id),
  },
  {
    name: "promotion would displace or split volumes",
    reason: "It would give up another volume, or no task could start. The error has the remedy.",
    manual: quoteVolumes(
      "`promote` refuses a copy whose node has another volume of that name, " +
        "or that would leave a volume of the set on another node.",
    ),
    applies: (breach) =>
      breach.kind === "a retired copy is refused" &&
      /has another volume|skein volume move/.test(breach.message),
  },
  {
    name: "volume has left the set",
    reason: "Other tasks may use it by now, and the promotion does not stop those.",
    manual: quoteVolumes("It brings back only the volumes that are still in the set"),
    applies: (breach) =>
      breach.kind === "a retired volume does not return" &&
      !breach.set.volumes.includes(breach.name),
  },
  {
    name: "label asks for the standby",
    reason: "The user wants a second disk.",
    manual: quoteBackups(
      "A standby that `skein.snapshot.schedule` asks for goes to another node in any case.",
    ),
    applies: (breach) => breach.kind === "a standby is on an excluded node" && breach.isLabeled,
  },
  {
    name: "no other node qualifies",
    reason: "The volume's own node has the files anyway.",
    manual: quoteBackups("Without such a node it stays on the volume's own disk"),
    applies: (breach, sim) =>
      breach.kind === "a standby is beside its volume"
        ? sim.standbys.findAllowedNode(breach.set) === undefined
        : breach.kind === "a standby is on an excluded node" &&
          breach.standby.nodeId === breach.set.owner?.nodeId,
  },
  {
    name: "standby's node was excluded later",
    reason: "It is the only copy on another disk, and the status reports it.",
    manual: EXCLUDED_LATER,
    applies: (breach) =>
      breach.kind === "a standby is on an excluded node" && breach.event === "stays",
  },
  {
    name: "standby's node has not heard",
    reason: "It is cut off from the leader, and takes the copy that it was told to expect.",
    manual: EXCLUDED_LATER,
    applies: (breach, sim) =>
      breach.kind === "a standby is on an excluded node" &&
      breach.event === "gets files" &&
      isCutOff(sim, breach.standby.nodeName),
  },
  {
    name: "standby returns",
    reason: "Its node has had the files all along.",
    manual: quoteBackups(
      "A standby that gave way to the volume's own disk is kept, " +
        "and catches up when its server returns",
    ),
    applies: (breach) =>
      breach.kind === "a standby is on an excluded node" && breach.event === "is used again",
  },
  {
    name: "run had its node",
    reason: "The scheduler holds runs, and this one had passed it.",
    manual: quoteBackups("A run that is due stays pending and uses no retry."),
    applies: (breach) => breach.kind === "a run starts during a fetch" && breach.wasPlaced,
  },
  {
    name: "run beside a surplus copy",
    reason: "That copy may never get a node, and the service runs on another.",
    manual: quoteBackups("It starts once the volume's tasks serve"),
    applies: (breach) => breach.kind === "a run starts during a fetch" && breach.isSurplus,
  },
  {
    name: "fewer nodes than copies",
    reason: "A node has room for one copy of a volume.",
    manual: quoteBackups("The other copies wait for nodes that join later"),
    applies: (breach) =>
      breach.kind === "a snapshot is not restored" &&
      isPerNode(breach.name) &&
      breach.free === undefined,
  },
] as const satisfies readonly Excuse<Breach, SetWorld>[];

export type ExcuseName = (typeof EXCUSES)[number]["name"];

function isOnLostNode({ recent }: SetWorld, { nodeId }: Task): boolean {
  const wasUp = recent.findThroughout(({ nodes }) =>
    nodes.find(({ id, status }) => id === nodeId && status.state !== "down"),
  );
  return wasUp === undefined;
}

function isCutOff(sim: SetWorld, machine: string): boolean {
  const [node, leader] = [sim.node(machine), sim.world.leader()];
  if (leader === undefined || !node.hasSession) return true;
  return sim.world.network.wire.isCut(leader.config.address, node.config.address);
}

function waitsFor(breach: Breach, cause: string): breach is Breach & { readonly task: Task } {
  return breach.kind === "a task waits" && breach.task.status.error?.includes(cause) === true;
}

function listCopies({ history }: SetWorld, task: Task): readonly VolumeCopy[] {
  const copies = listMountedVolumes(task).flatMap((name) => history.view.copiesOfVolume(name));
  return copies.filter(({ isRetired }) => !isRetired);
}
