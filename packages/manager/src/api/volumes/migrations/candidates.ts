/** Finds the migrations that can have changed a volume. */

import { isOneOffJob } from "@skein/common/model/one-off";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL, type Stack, type StackRevision } from "@skein/common/model/stack";
import type { StackService } from "@skein/compose/service";
import { readComposeStack } from "@skein/compose/stack";
import { resolveVolumeMount } from "@skein/compose/volumes";
import { listDependencies, runsOnce } from "../../../leader/deployments/changes.ts";
import { listActiveServices, listSlotStates } from "../../../leader/orchestrator/slot-state.ts";
import type { ClusterView } from "../../../store/view.ts";
import { mayMountVolume } from "../../../store/volumes/mounts.ts";

/** A service, or a job that only its stack's history still has. */
export interface Member {
  readonly name: string;
  readonly stack: string | undefined;
  /** Absent if it was removed. */
  readonly service?: Service;
  readonly isMigration: boolean;
  /** It mounts one of the volumes for writing. */
  readonly isWriter: boolean;
  readonly dependsOn: readonly string[];
}

/** `possible`: it can reach a service of the volume, and does not say which services it uses. */
export type Link = "mounts" | "depends" | "possible";

export interface Candidate extends Member {
  readonly link: Link;
}

/** Each one follows those that it depends on. */
export function listCandidates(
  view: ClusterView,
  volumes: readonly string[],
): readonly Candidate[] {
  const present = listActiveServices(view)
    .filter(({ spec }) => !isOneOffJob(spec))
    .map((service) => toMember(view, service, volumes));
  const removed = view.stacks
    .list()
    .filter(({ name }) => present.some(({ stack, isWriter }) => isWriter && stack === name))
    .flatMap((stack) => listEarlierJobs(stack, volumes));
  const members = new Map([...removed, ...present].map((member) => [member.name, member]));

  const countNeeded = (member: Member): number => listNeeded(members, member).length;
  return [...members.values()]
    .flatMap((member) => {
      const link = member.isMigration ? decideLink(members, member) : undefined;
      return link === undefined ? [] : { ...member, link };
    })
    .toSorted((a, b) => countNeeded(a) - countNeeded(b) || (a.name < b.name ? -1 : 1));
}

function decideLink(members: ReadonlyMap<string, Member>, job: Member): Link | undefined {
  if (job.isWriter) return "mounts";

  const needed = listNeeded(members, job).filter(({ isMigration }) => !isMigration);
  if (needed.some(({ isWriter }) => isWriter)) return "depends";

  // A service that waits for the job is not what the job connects to.
  const servers = [...members.values()].filter(
    (one) => one.isWriter && !one.isMigration && !listNeeded(members, one).includes(job),
  );
  // `depends_on` cannot name a service of another stack.
  const mayUse = (server: Member): boolean =>
    job.stack !== undefined && server.stack === job.stack
      ? needed.length === 0
      : sharesNetwork(job, server);
  return servers.some(mayUse) ? "possible" : undefined;
}

/** What it depends on, directly or through others. */
function listNeeded(members: ReadonlyMap<string, Member>, first: Member): readonly Member[] {
  // A set visits what is added during the loop.
  const names = new Set(first.dependsOn);
  for (const name of names) for (const next of members.get(name)?.dependsOn ?? []) names.add(next);
  return [...names].flatMap((name) => members.get(name) ?? []);
}

function sharesNetwork(a: Member, b: Member): boolean {
  const listNetworks = ({ service }: Member): readonly string[] =>
    service?.spec.task.networks?.map(({ networkId }) => networkId) ?? [];
  return listNetworks(a).some((id) => listNetworks(b).includes(id));
}

function toMember(view: ClusterView, service: Service, volumes: readonly string[]): Member {
  const { id: serviceId, spec } = service;
  const mounts = spec.task.process.mounts?.filter(({ readOnly }) => !readOnly) ?? [];
  const writable = { ...spec.task, process: { ...spec.task.process, mounts } };
  const task = { spec: writable, serviceName: spec.name, serviceId, slot: 0 };
  return {
    name: spec.name,
    stack: spec.labels[STACK_LABEL],
    service,
    isMigration: runsOnce(spec) || isCompletedProgram(view, service),
    isWriter: volumes.some((name) => mayMountVolume(task, name)),
    dependsOn: listDependencies(spec),
  };
}

/** A file for Docker Compose may have its migration as a service that exits. */
function isCompletedProgram(view: ClusterView, service: Service): boolean {
  const { condition = "any" } = service.spec.task.restart ?? {};
  if (service.job !== undefined || condition === "any") return false;
  const states = listSlotStates(view, service);
  return states.length > 0 && states.every(({ task }) => task?.status.state === "complete");
}

function listEarlierJobs(stack: Stack, volumes: readonly string[]): readonly Member[] {
  return stack.revisions.flatMap(readServices).flatMap((job) => {
    const { key, deploy, dependsOn } = job;
    const isJob = "ReplicatedJob" in deploy.mode || "GlobalJob" in deploy.mode;
    if (!isJob || "skein.schedule" in deploy.labels) return [];

    const isWriter = [job.container["Mounts"] ?? []]
      .flat()
      .map((one) => resolveVolumeMount(Object(one), job.volumes, { stack: stack.name, labels: {} }))
      .some(({ Source, ReadOnly }) => !ReadOnly && volumes.includes(String(Source)));
    return {
      name: `${stack.name}_${key}`,
      stack: stack.name,
      isMigration: true,
      isWriter,
      dependsOn: dependsOn.map(({ service }) => `${stack.name}_${service}`),
    };
  });
}

const parsed = new WeakMap<StackRevision, readonly StackService[]>();

/** Empty if this release no longer accepts the revision's file. */
export function readServices(revision: StackRevision): readonly StackService[] {
  const known = parsed.get(revision);
  if (known !== undefined) return known;

  const read = readComposeStack(JSON.parse(revision.compose));
  const services = read.ok ? read.value.services : [];
  parsed.set(revision, services);
  return services;
}
