/** Docker's service modes <-> ours; and the labels that give a job its schedule. */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import { readLabel } from "@skein/common/model/labels/read";
import type { JobSchedule, ServiceMode } from "@skein/common/model/service";
import { getReplicas } from "@skein/common/model/service-mode";
import { SERVICE_REPLICAS_MAX } from "../../limits.ts";
import type { EngineServiceSpec } from "./service-shape.ts";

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
  const { Labels: labels = {} } = spec;
  const label = Object.keys(labels).find((name) => name.startsWith("skein.schedule"));
  if (label === undefined) return undefined;
  if (job === undefined) {
    return badRequest(
      `${what}: a schedule (label skein.schedule) needs --mode replicated-job or global-job`,
    );
  }
  return "skein.schedule" in labels
    ? undefined
    : badRequest(`${what}: label ${label} needs a schedule in the label skein.schedule`);
}

function readSchedule(labels: Readonly<Record<string, string>>): JobSchedule | undefined {
  const cron = labels["skein.schedule"];
  if (cron === undefined) return undefined;
  const missed = readLabel(labels, "skein.schedule.missed");
  return { cron, missed, overlap: readLabel(labels, "skein.schedule.overlap") };
}
