/** Draws the specs of services with volumes, and reads them without the product's help. */
import type { ServiceSpec, TaskSpec, UpdateConfig } from "@skein/common/model/service";
import type { SimRandom } from "../sim-random.ts";
import { serviceSpec } from "../world/operator.ts";

const SHARING_LABEL = "skein.update.volumes";
export const SLOT_TEMPLATE = "{{.Task.Slot}}";
const JOB = { kind: "replicated-job", completions: 1, concurrent: 1 } as const;
const MODES: readonly ServiceSpec["mode"][] = [
  ...[1, 1, 1, 1, 2, 3].map((replicas) => ({ kind: "replicated", replicas }) as const),
  { kind: "global" },
  JOB,
  { ...JOB, completions: 2 },
];
/** The last one is longer than the leader waits for a task with a grace period of 1 s. */
const STOP_MS = [0, 0, 800, 3000, 14_000];

export function drawSpec(random: SimRandom, name: string, sources: readonly string[]): ServiceSpec {
  const labels = {
    ...(random.once(6) && { [SHARING_LABEL]: "shared" }),
    ...(random.once(2) && { "skein.placement.wait": "1s" }),
  };
  const spec = { ...serviceSpec(name, 1, 0), labels, mode: random.pick(MODES) };
  return drawRelease(random, withSources(spec, sources));
}

export function drawRelease(random: SimRandom, spec: ServiceSpec): ServiceSpec {
  const env = [`V=${random.below(1000)}`, `STOP_MS=${random.pick(STOP_MS)}`];
  const task = { ...spec.task, process: { ...spec.task.process, env, stopGraceMs: 1000 } };
  if (spec.mode.kind === "replicated-job") return { ...spec, task };
  const orders = ["stop-first", "start-first", "blue-green"] as const;
  const update: UpdateConfig = {
    parallelism: random.below(3),
    delayMs: 0,
    failureAction: random.pick(["pause", "continue", "rollback"] as const),
    monitorMs: random.between(0, 1000),
    maxFailureRatioMilli: 0,
    order: random.pick(spec.mode.kind === "global" ? orders.slice(0, 2) : orders),
  };
  const order = random.pick(orders.slice(0, 2));
  const rollback = { ...update, failureAction: "pause", order } as const;
  return { ...spec, task, update, rollback, standbyMs: random.between(0, 2000) };
}

export function withSources(spec: ServiceSpec, sources: readonly string[]): ServiceSpec {
  const mounts = [...new Set(sources)].map(
    (source, at) => ({ kind: "volume", source, target: `/data${at}` }) as const,
  );
  return { ...spec, task: { ...spec.task, process: { ...spec.task.process, mounts } } };
}

export function toggleSharing(spec: ServiceSpec): ServiceSpec {
  const value = isShared(spec) ? "exclusive" : "shared";
  return { ...spec, labels: { ...spec.labels, [SHARING_LABEL]: value } };
}

/** The job of `skein service run`. */
export function toOneOff(spec: ServiceSpec, name: string): ServiceSpec {
  const task = { ...spec.task, restart: { condition: "none" } } as const;
  return { ...serviceSpec(name, 1, 0), labels: { "skein.one-off": spec.name }, task, mode: JOB };
}

export function isShared({ labels }: ServiceSpec): boolean {
  return labels[SHARING_LABEL] === "shared";
}

export function listSources({ process }: TaskSpec): readonly string[] {
  return (process.mounts ?? []).map(({ source }) => source);
}

/** True if the spec mounts the volume in some slot. */
export function namesVolume({ task }: ServiceSpec, name: string): boolean {
  return listSources(task).includes(name.replace(/-\d+$/, `-${SLOT_TEMPLATE}`));
}

/** The operator uses only `node.hostname==NAME` and `node.hostname!=NAME`. */
export function allowsMachine({ constraints }: TaskSpec, machine: string): boolean {
  return constraints.every((text) => text.endsWith(machine) === text.includes("=="));
}
