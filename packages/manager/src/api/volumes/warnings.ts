/** What a deployment says about its volumes. */
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import { findUnmetConstraint } from "../../leader/scheduler/constraint.ts";
import { keepsReplicasTogether, mayShareCopies } from "../../leader/volumes/select-copies.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import {
  listVolumeSources,
  listWritableSources,
  withServiceName,
} from "../../store/volumes/mounts.ts";
import {
  isPinnedToVolumes,
  needsExclusiveVolumes,
  overlapsOnVolumes,
} from "../../store/volumes/policy.ts";
import { listSnapshotWarnings } from "./snapshot-rules.ts";

const ALLOW = "If that is safe for its files, add the service label skein.update.volumes=shared";
const SHARE =
  ". To keep them with one copy, add the service label skein.update.volumes=shared before you " +
  "add replicas";
const SEPARATE =
  "To give each replica its own, add --replicas-max-per-node 1, or max_replicas_per_node: 1 in " +
  'a Compose file. For common files such as uploads, see "Shared volumes" in the manual';

export function describeOverlap({ update, rollback, task }: ServiceSpec): string {
  const isUpdate = update !== undefined && update.order !== "stop-first";
  const change = isUpdate ? `${update.order} update` : `${rollback?.order} rollback`;
  const names = listWritableSources(task).join(", ");
  return `in a ${change}, two tasks write to volume ${names} at once`;
}

/** `stored` is what `withVolumePolicy` made of the spec that the client sent. */
export function listOrderWarnings(sent: ServiceSpec, stored: ServiceSpec): readonly string[] {
  const { name } = stored;
  if (overlapsOnVolumes(stored)) {
    return [`service ${name}: ${describeOverlap(stored)}. ${ALLOW}; otherwise use stop-first`];
  }
  if (sent.update === stored.update && sent.rollback === stored.rollback) return [];
  return [`service ${name} stops first, because ${describeOverlap(sent)}. ${ALLOW}`];
}

/**
 * Warns of what these writes newly bring about, so deploying the same specs again says nothing.
 * `removed` names the services that go away with them.
 */
export function listSharingWarnings(
  view: ClusterView,
  written: readonly ServiceSpec[],
  removed: readonly string[] = [],
): readonly string[] {
  const names = [...groupByVolume(written).keys()];
  if (names.length === 0) return [];
  const replaced = new Set([...removed, ...written.map(({ name }) => name)]);
  const stored = view.services.list().flatMap((service) => (service.removed ? [] : service.spec));
  const before = groupByVolume(stored);
  const after = groupByVolume([...stored.filter(({ name }) => !replaced.has(name)), ...written]);
  const sharing = names.flatMap((name) => {
    const [old = [], users = []] = [before.get(name), after.get(name)];
    const cause = explainSeveralCopies(view, users);
    const isNew = cause !== undefined && explainSeveralCopies(view, old) === undefined;
    const known = listSecondWriters(name, old);
    const writers = listSecondWriters(name, users).filter((warning) => !known.includes(warning));
    const isSaid = users.some((spec) => writers.includes(describeReplicas(spec, name)));
    if (!isNew || isSaid) return writers;
    return [`volume ${name} is a separate directory on each node, because ${cause}`, ...writers];
  });
  return [...sharing, ...written.flatMap((spec) => listSnapshotWarnings(view, spec))];
}

/** The specs that mount each volume. One that is named after a slot has a single user. */
export function groupByVolume(
  specs: readonly ServiceSpec[],
): ReadonlyMap<string, readonly ServiceSpec[]> {
  const users = new Map<string, ServiceSpec[]>();
  for (const spec of specs) {
    for (const source of listVolumeSources(spec.task)) {
      const name = withServiceName(source, spec.name);
      if (name.includes("{{")) continue;
      if (users.get(name)?.push(spec) === undefined) users.set(name, [spec]);
    }
  }
  return users;
}

/** How the specs of a volume's users ask for several nodes. Undefined if they do not. */
export function explainSeveralCopies(
  view: ClusterView,
  users: readonly ServiceSpec[],
): string | undefined {
  const eligible = users.map(
    ({ task }) =>
      new Set(view.nodes.list().filter((node) => !findUnmetConstraint(task.constraints, node))),
  );
  for (const [at, spec] of users.entries()) {
    if (eligible[at]?.size === 1 && spec.task.constraints.length > 0) continue;
    if (spec.mode.kind.startsWith("global")) return `${spec.name} runs on every node`;
    if (countReplicas(spec) <= 1) continue;
    const mayShare = isPinnedToVolumes(spec) && mayShareCopies(view, spec);
    if (mayShare && keepsReplicasTogether(view, spec)) continue;
    // Only readers get this advice. Writers may be the members of a database.
    const advice = mayShare && !needsExclusiveVolumes(spec) ? SHARE : "";
    return `${spec.name} has several replicas${advice}`;
  }
  const [first, ...others] = eligible.filter(({ size }) => size > 0);
  if (!first || [...first].some((node) => others.every((nodes) => nodes.has(node)))) {
    return undefined;
  }
  const names = users.filter(({ task }) => task.constraints.length > 0).map(({ name }) => name);
  return `no node meets the constraints of ${names.sort().join(" and ")}`;
}

/** The most tasks that run at once. For a global service, on one node. */
export function countReplicas({ mode }: ServiceSpec): number {
  if (mode.kind === "replicated") return mode.replicas;
  if (mode.kind !== "replicated-job") return 1;
  return Math.min(mode.concurrent || mode.completions, mode.completions);
}

function listSecondWriters(name: string, users: readonly ServiceSpec[]): readonly string[] {
  const writers = users
    .filter((spec) => needsExclusiveVolumes(spec) && countReplicas(spec) > 0)
    .filter((spec) =>
      listWritableSources(spec.task).some((source) => withServiceName(source, spec.name) === name),
    )
    .toSorted(
      (a, b) => Number(isOneOffJob(a)) - Number(isOneOffJob(b)) || (a.name < b.name ? -1 : 1),
    );
  const risk = `volume ${name} at once, which damages a database. ${ALLOW}`;
  return writers.flatMap((spec, at) => {
    if (mayShareNode(spec)) return describeReplicas(spec, name);
    const same = writers.slice(0, at).find((other) => isSameProgram(spec, other));
    if (same === undefined || (isJob(same.mode) && isJob(spec.mode))) return [];
    return `${spec.name} runs the same program as ${same.name}, and both write to ${risk}`;
  });
}

function mayShareNode(spec: ServiceSpec): boolean {
  const hasNodePort = spec.ports.some((port) => port.mode === "host" && port.publishedPort > 0);
  return countReplicas(spec) > 1 && spec.task.maxReplicasPerNode !== 1 && !hasNodePort;
}

function describeReplicas(spec: ServiceSpec, volume: string): string {
  return (
    `service ${spec.name} has ${countReplicas(spec)} replicas, and each node has its own ` +
    `volume ${volume}. Replicas that run on one node write to it at once, which damages a ` +
    `database. ${SEPARATE}`
  );
}

/** Two services often run one command in different roles, which their environments choose. */
function isSameProgram(a: ServiceSpec, b: ServiceSpec): boolean {
  const describe = ({ task: { process } }: ServiceSpec): readonly string[] => [
    process.image.replace(/@.*/, ""),
    ...process.command,
    ...process.args,
    ...(isOneOffJob(a) ? [] : process.env),
  ];
  return isDeepEqual(describe(a), describe(b));
}
