/** Docker's service modes <-> ours; and the labels that give a job its schedule. */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { JobSchedule, ServiceMode } from "@skein/common/model/service";
import { getReplicas } from "@skein/common/model/service-mode";
import { parseCron } from "../../leader/orchestrator/cron-schedule.ts";
import { JOB_LABEL_VALUES } from "../../leader/orchestrator/job-policy.ts";
import { SERVICE_REPLICAS_MAX, SPEC_SHORT_TEXT_MAX } from "../../limits.ts";
import { parseEnumValue } from "./service-policies.ts";
import type { EngineServiceSpec } from "./service-shape.ts";

/** Docker has no cron schedules for jobs. This label lets its unmodified CLI set a schedule. */
export const SCHEDULE_LABEL = "skein.schedule";
const MISSED_LABEL = `${SCHEDULE_LABEL}.missed`;
const OVERLAP_LABEL = `${SCHEDULE_LABEL}.overlap`;
const MISSED = ["latest", "skip"] as const;
const OVERLAP = ["skip", "replace"] as const;

type Mode = NonNullable<EngineServiceSpec["Mode"]>;

/** Fills in omitted replica and job counts as dockerd does, because clients dereference them. */
export function normalizeServiceMode(sent: Mode): Mode {
  const { Replicated, ReplicatedJob, ...others } = sent;
  if (ReplicatedJob !== undefined) {
    const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = ReplicatedJob;
    return { ...sent, ReplicatedJob: { MaxConcurrent, TotalCompletions } };
  }
  if (Replicated === undefined && Object.keys(others).length > 0) return others;
  return { ...others, Replicated: { Replicas: Replicated?.Replicas ?? 1 } };
}

/** The spec must already be checked and normalized. */
export function readServiceMode({
  Mode: mode = {},
  Labels: labels = {},
}: EngineServiceSpec): ServiceMode {
  const schedule = readSchedule(labels);
  const scheduled = schedule === undefined ? {} : { schedule };
  if (mode.Global !== undefined) return { kind: "global" };
  if (mode.GlobalJob !== undefined) return { kind: "global-job", ...scheduled };
  if (mode.ReplicatedJob !== undefined) {
    const { TotalCompletions = 1, MaxConcurrent = 1 } = mode.ReplicatedJob;
    const counts = { completions: TotalCompletions, concurrent: MaxConcurrent };
    return { kind: "replicated-job", ...counts, ...scheduled };
  }
  return { kind: "replicated", replicas: mode.Replicated?.Replicas ?? 1 };
}

/** Returns the error, if any. `what` is its prefix, such as "Cannot create service web". */
export function validateServiceMode(
  spec: EngineServiceSpec,
  what: string,
): Checked<never> | undefined {
  const modes = Object.values(spec.Mode ?? {}).filter((value) => value !== undefined);
  if (modes.length > 1) return badRequest("must specify only one service mode");
  const replicas = getReplicas(readServiceMode(spec)) ?? 0;
  if (replicas > SERVICE_REPLICAS_MAX) {
    return badRequest(`${what}: ${replicas} replicas exceed the limit of ${SERVICE_REPLICAS_MAX}`);
  }
  const job = spec.Mode?.ReplicatedJob ?? spec.Mode?.GlobalJob;
  if (job !== undefined && (spec.UpdateConfig ?? spec.RollbackConfig) !== undefined) {
    return badRequest(`${what}: update and rollback settings do not apply to a job`);
  }
  for (const [key, allowed] of Object.entries(JOB_LABEL_VALUES)) {
    const value = spec.Labels?.[key];
    if (value === undefined || allowed.includes(value)) continue;
    return badRequest(`${what}: label ${key} must be ${allowed.join(" or ")}, not ${value}`);
  }
  return validateSchedule(spec, what);
}

function validateSchedule(spec: EngineServiceSpec, what: string): Checked<never> | undefined {
  const labels = spec.Labels ?? {};
  const keys = Object.keys(labels).filter((key) => key.startsWith(SCHEDULE_LABEL));
  const [first] = keys;
  if (first === undefined) return undefined;
  const job = spec.Mode?.ReplicatedJob ?? spec.Mode?.GlobalJob;
  if (job === undefined) {
    return badRequest(
      `${what}: a schedule (label ${SCHEDULE_LABEL}) needs --mode replicated-job or global-job`,
    );
  }
  const known = [SCHEDULE_LABEL, MISSED_LABEL, OVERLAP_LABEL];
  const unknown = keys.find((key) => !known.includes(key));
  if (unknown !== undefined) return badRequest(`${what}: unknown label ${unknown}`);
  if ((labels[SCHEDULE_LABEL] ?? "").length > SPEC_SHORT_TEXT_MAX) {
    return badRequest(`${what}: its schedule is longer than ${SPEC_SHORT_TEXT_MAX} characters`);
  }
  const times = parseCron(labels[SCHEDULE_LABEL] ?? "");
  if (!times.ok) return badRequest(`${what}: invalid schedule: ${times.error}`);
  for (const [key, allowed] of [
    [MISSED_LABEL, MISSED] as const,
    [OVERLAP_LABEL, OVERLAP] as const,
  ]) {
    const value = labels[key];
    if (value === undefined || (allowed as readonly string[]).includes(value)) continue;
    return badRequest(`${what}: label ${key} must be ${allowed.join(" or ")}, not ${value}`);
  }
  return undefined;
}

function readSchedule(labels: Readonly<Record<string, string>>): JobSchedule | undefined {
  const cron = labels[SCHEDULE_LABEL];
  if (cron === undefined) return undefined;
  const missed = parseEnumValue(MISSED, labels[MISSED_LABEL]) ?? "latest";
  return { cron, missed, overlap: parseEnumValue(OVERLAP, labels[OVERLAP_LABEL]) ?? "skip" };
}
