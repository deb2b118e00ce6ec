/**
 * Converts a backup's state into the initial state of a new cluster. The result depends only on the
 * state and the plan, so every manager of the new cluster computes the same.
 *
 * Invariants:
 *   J1. The new index is above every index of the old state. Versions therefore never go back, and
 *       a watch from the old cluster is told that its index is too old.
 *   J2. The new cluster has only the plan's nodes. Each may replace one old node and inherit its
 *       labels, availability and slots of global services, but not its containers' addresses.
 *   J3. No task counts as running. Assigned tasks are orphaned, because their nodes belong to the
 *       old cluster. Ended tasks stay ended, or a completed job would run again.
 *   J4. An address of the old pool moves to the same offset in the new pool.
 */

import { compareIds, type NodeId } from "@skein/common/ids";
import { formatAddress, formatSubnet, parseAddress, parseSubnet } from "@skein/common/ipv4";
import { type Cluster } from "@skein/common/model/cluster";
import type { NetworkAddress, OverlayNetwork } from "@skein/common/model/network";
import type { Node } from "@skein/common/model/node";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import { type Slot, slotKey, type Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { withVolumeClaims } from "@skein/common/model/volume-claims";
import { fail, ok, type Result } from "@skein/common/result";
import type { DecodeError } from "@skein/common/schema";
import type { RestorePlan } from "@skein/common/wire/backup";
import { findDueJobTime, readJobSchedule } from "./job-schedule.ts";
import { passJobTime } from "./job-times.ts";
import { rebaseCopies, withCopyLabels } from "./rebase-copies.ts";
import { EARLIER_CLUSTERS_MAX, rebaseSets, type SetRebaseContext } from "./rebase-sets.ts";
import type { SnapshotPart, SnapshotRows } from "./snapshot.ts";
import { concatBytes, decodeSnapshot, snapshotSlices } from "./snapshot.ts";
import { toFinishedWork } from "./sort-in-steps.ts";

/** Takes a snapshot of the old store and returns a snapshot of the new store. */
export function rebaseSnapshot(
  state: Uint8Array,
  plan: RestorePlan,
): Result<Uint8Array, DecodeError> {
  const decoded = decodeSnapshot(state);
  if (!decoded.ok) return decoded;
  const [head] = decoded.value;
  if (head?.part !== "head" || head.cluster === undefined) return malformed("it has no cluster");
  if (head.index >= plan.index) return malformed(`its index ${head.index} is not below the new`);
  const old = collectRows(decoded.value);
  const moved = createAddressMapper(head.cluster.taskPool, plan.cluster.taskPool);
  if (moved === undefined) return malformed("the pools of addresses differ in size");
  const ctx = createContext(plan, { cluster: head.cluster, time: head.time, moved }, old);
  const rebased = rebaseCopies(ctx, old.volumes, old.services);
  const { sets, copies } = rebaseSets(ctx, old.volumeSets, rebased);
  const nodes = rebaseNodes(ctx, old.nodes).map((node) => withCopyLabels(node, copies));
  // A retired copy goes with its node, as when that is removed.
  const kept = copies.filter(
    (copy) => !copy.isRetired || nodes.some(({ id }) => id === copy.nodeId),
  );
  const rows: SnapshotRows = {
    index: plan.index,
    time: head.time,
    addressCursor: head.addressCursor,
    cluster: rebaseCluster(ctx, head.cluster),
    nodes: sortedRows(nodes, ({ id }) => id),
    services: sortedRows(
      old.services.map((row) => rebaseService(ctx, row)),
      ({ id }) => id,
    ),
    slots: sortedRows(
      old.slots.map((row) => rebaseSlot(ctx, row)),
      ({ serviceId, slot }) => slotKey(serviceId, slot),
    ),
    tasks: sortedRows(
      old.tasks.map((row) => rebaseTask(ctx, row)),
      ({ id }) => id,
    ),
    configs: sortedRows(old.configs, ({ id }) => id),
    networks: sortedRows(
      old.networks.map((row) => rebaseNetwork(ctx, row)),
      ({ id }) => id,
    ),
    stacks: sortedRows(old.stacks, ({ id }) => id),
    secrets: sortedRows(
      old.secrets.map((row) => rebaseSecret(ctx, row)),
      ({ id }) => id,
    ),
    bundles: sortedRows(old.bundles, ({ id }) => id),
    images: sortedRows(old.images, ({ id }) => id),
    volumes: sortedRows(kept, ({ id }) => id),
    volumeSets: sortedRows(sets, ({ id }) => id),
  };
  return ok(concatBytes(snapshotSlices(rows, old.requests)));
}

type AddressMapper = (address: string) => string;

interface RebaseContext extends SetRebaseContext {
  readonly time: number;
  readonly moved: AddressMapper;
  /** One-off commands of the original that must not start, because this is a rehearsal. */
  readonly cancelled: ReadonlySet<string>;
}

function createContext(
  plan: RestorePlan,
  { cluster, time, moved }: Pick<RebaseContext, "time" | "moved"> & { readonly cluster: Cluster },
  { secrets, services }: Pick<ReturnType<typeof collectRows>, "secrets" | "services">,
): RebaseContext {
  const cancelled = plan.isRehearsal ? services.filter(({ spec }) => isOneOffJob(spec)) : [];
  return {
    plan,
    time,
    moved,
    replacements: mapReplacedNodes(plan),
    oldClusterId: cluster.id,
    hasDestination: secrets.some(({ spec }) => spec.name === OFFSITE_SECRET),
    cancelled: new Set(cancelled.map(({ id }) => id)),
  };
}

function malformed(reason: string) {
  return fail<DecodeError>({ code: "malformed", reason });
}

function collectRows(parts: readonly SnapshotPart[]) {
  return {
    nodes: parts.flatMap((part) => (part.part === "node" ? part.rows : [])),
    services: parts.flatMap((part) => (part.part === "service" ? part.rows : [])),
    slots: parts.flatMap((part) => (part.part === "slot" ? part.rows : [])),
    tasks: parts.flatMap((part) => (part.part === "task" ? part.rows : [])),
    configs: parts.flatMap((part) => (part.part === "config" ? part.rows : [])),
    networks: parts.flatMap((part) => (part.part === "network" ? part.rows : [])),
    stacks: parts.flatMap((part) => (part.part === "stack" ? part.rows : [])),
    secrets: parts.flatMap((part) => (part.part === "secret" ? part.rows : [])),
    bundles: parts.flatMap((part) => (part.part === "bundle" ? part.rows : [])),
    images: parts.flatMap((part) => (part.part === "image" ? part.rows : [])),
    volumes: parts.flatMap((part) => (part.part === "volume" ? part.rows : [])),
    volumeSets: parts.flatMap((part) => (part.part === "volume-set" ? part.rows : [])),
    requests: parts.flatMap((part) => (part.part === "request" ? part.rows : [])),
  };
}

function sortedRows<Row>(rows: readonly Row[], keyOf: (row: Row) => string) {
  const sorted = rows.toSorted((a, b) => compareIds(keyOf(a), keyOf(b)));
  return { listInSteps: () => toFinishedWork(sorted) };
}

function mapReplacedNodes(plan: RestorePlan): ReadonlyMap<NodeId, NodeId> {
  return new Map(
    plan.nodes.flatMap(({ from, nodeId }) => (from === undefined ? [] : [[from, nodeId] as const])),
  );
}

/**
 * Drops the API clients, whose certificates name the old cluster. Also finishes any root rotation,
 * because all nodes are new.
 */
function rebaseCluster(ctx: RebaseContext, { clients: _clients, ...old }: Cluster): Cluster {
  const { plan } = ctx;
  const { id, name, taskPool } = plan.cluster;
  const labels = rebaseLabels(ctx, old.labels);
  const base = {
    ...old,
    ...(labels && { labels }),
    id,
    name,
    taskPool,
    version: plan.index,
    updatedAt: plan.at,
  };
  const { trust } = old;
  if (trust?.next === undefined) return base;
  const { next, ...rest } = trust;
  return { ...base, trust: { ...rest, rootPem: next.rootPem, rootKey: next.rootKey } };
}

function rebaseLabels(ctx: RebaseContext, old: Cluster["labels"]): Cluster["labels"] {
  const { plan, hasDestination, oldClusterId } = ctx;
  if (!hasDestination && !plan.isRehearsal) return old;
  const earlier = [oldClusterId, ...(old?.["skein.backup.restored-from"]?.split(",") ?? [])];
  return {
    ...old,
    ...(hasDestination && {
      "skein.backup.restored-from": earlier.slice(0, EARLIER_CLUSTERS_MAX).join(),
    }),
    // The original may once have been a rehearsal that allowed outbound connections.
    ...(plan.isRehearsal && {
      "skein.rehearsal": "true",
      "skein.rehearsal.outbound": String(plan.allowsOutbound === true),
    }),
  };
}

function rebaseSecret({ plan }: RebaseContext, secret: Secret): Secret {
  if (plan.offsite === undefined || secret.spec.name !== OFFSITE_SECRET) return secret;
  const { key, box } = plan.offsite.destination;
  const spec = { ...secret.spec, data: { key, box: Buffer.from(box, "base64") } };
  return { ...secret, version: plan.index, updatedAt: plan.at, spec };
}

/**
 * Builds the node rows from the plan (J2). A machine that has yet to join keeps a row only for its
 * labels. Those of volumes count only without off-site backups, as in earlier releases.
 */
function rebaseNodes(ctx: RebaseContext, old: readonly Node[]): readonly Node[] {
  const { plan, time, hasDestination } = ctx;
  const nodes = plan.nodes.map(
    ({ nodeId, from, name, role, availability, address, member }): Node => {
      const previous = from === undefined ? undefined : old.find(({ id }) => id === from);
      return {
        id: nodeId,
        version: plan.index,
        specIndex: plan.index,
        createdAt: previous?.createdAt ?? plan.at,
        updatedAt: plan.at,
        spec: { labels: {}, ...previous?.spec, name, role, availability },
        description: { ...NOT_DESCRIBED, hostname: name, address },
        status: { state: "unknown", message: "has not joined since the restore", since: time },
        ...(member === undefined ? {} : { manager: member }),
      };
    },
  );
  return nodes.filter(({ description, spec }) => {
    const labels = hasDestination ? withVolumeClaims(spec.labels, []) : spec.labels;
    return description.address !== "" || Object.keys(labels).length > 0;
  });
}

const NOT_DESCRIBED: Node["description"] = {
  hostname: "",
  architecture: "",
  os: "",
  nanoCpus: 0,
  memoryBytes: 0,
  engineVersion: "",
  address: "",
  controlAddress: "",
  dataAddress: "",
  hostKey: "",
};

function rebaseService({ moved, plan }: RebaseContext, service: Service): Service {
  const { vips, ingressAddress } = service;
  return {
    ...skipMissedRun(service, plan.at),
    ...(vips === undefined ? {} : { vips: movedAll(moved, vips) }),
    ...(ingressAddress === undefined ? {} : { ingressAddress: moved(ingressAddress) }),
  };
}

/** The old cluster may have made a run that was due since the backup. */
function skipMissedRun(service: Service, wall: number): Service {
  const { job } = service;
  const schedule = readJobSchedule(service);
  const scheduledFor = schedule && findDueJobTime(service, schedule, wall);
  if (job === undefined || scheduledFor === undefined) return service;

  const skipped = "it was due before the cluster was restored";
  // Only a job with these fields is known to be in a cluster that has them.
  const hasGaps = (job.gaps ?? job.resumedAt ?? job.formerZone) !== undefined;
  const passed = hasGaps
    ? passJobTime(service, job, { time: scheduledFor, hasRun: true })
    : { ...job, scheduledFor };
  return { ...service, job: { ...passed, skipped } };
}

/** Clears `servesUntil`, because the old task that was still serving is gone. */
function rebaseSlot(ctx: RebaseContext, slot: Slot): Slot {
  const { servesUntil: _over, ...rest } = slot;
  return { ...rest, ...pinnedTo(ctx, slot) };
}

/** Moves a task's addresses, and orphans the task if it was active on a node (J3). */
function rebaseTask(ctx: RebaseContext, task: Task): Task {
  const { address, networks } = task;
  const moved: Task = {
    ...task,
    ...pinnedTo(ctx, task),
    ...(address === undefined ? {} : { address: ctx.moved(address) }),
    ...(networks === undefined ? {} : { networks: movedAll(ctx.moved, networks) }),
  };
  const mayStart = task.nodeId === undefined && !ctx.cancelled.has(task.serviceId);
  if (isTerminal(task.status.state) || mayStart) return moved;
  const { plan, time } = ctx;
  const message = "the cluster was restored from a backup";
  const status = { state: "orphaned", at: plan.at, message } as const;
  return { ...moved, version: plan.index, updatedAt: plan.at, stateSince: time, status };
}

function pinnedTo({ replacements }: RebaseContext, { pinnedTo: old }: Pick<Task, "pinnedTo">) {
  return old === undefined ? {} : { pinnedTo: replacements.get(old) ?? old };
}

function rebaseNetwork({ moved }: RebaseContext, network: OverlayNetwork): OverlayNetwork {
  const { subnet, gateway, spec } = network;
  const reserved = Object.entries(spec.reserved ?? {}).map(([name, address]) => [
    name,
    moved(address),
  ]);
  const overrides = {
    ...(spec.subnet === undefined ? {} : { subnet: moved(spec.subnet) }),
    ...(spec.gateway === undefined ? {} : { gateway: moved(spec.gateway) }),
    ...(spec.range === undefined ? {} : { range: moved(spec.range) }),
    ...(spec.reserved === undefined ? {} : { reserved: Object.fromEntries(reserved) }),
  };
  return {
    ...network,
    subnet: moved(subnet),
    gateway: moved(gateway),
    spec: { ...spec, ...overrides },
  };
}

function movedAll(
  moved: AddressMapper,
  addresses: readonly NetworkAddress[],
): readonly NetworkAddress[] {
  return addresses.map((entry) => ({ ...entry, address: moved(entry.address) }));
}

/**
 * Maps addresses and prefixes of the old pool to the new pool, and leaves others unchanged (J4).
 * Returns undefined if a pool is invalid or the sizes differ.
 */
function createAddressMapper(from: string, to: string): AddressMapper | undefined {
  const old = parseSubnet(from);
  const next = parseSubnet(to);
  if (old === undefined || next === undefined || old.bits !== next.bits) return undefined;
  const shift = next.base - old.base;
  const isInside = (base: number) => base >= old.base && base < old.base + old.size;
  return (text) => {
    const subnet = parseSubnet(text);
    const address = parseAddress(text);
    if (subnet !== undefined && isInside(subnet.base)) {
      return formatSubnet({ ...subnet, base: subnet.base + shift });
    }
    if (address !== undefined && isInside(address)) return formatAddress(address + shift);
    return text;
  };
}
