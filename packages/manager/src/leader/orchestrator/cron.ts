/**
 * Runs jobs on their schedule, by the leader's wall clock. The handled times are stored
 * (store/job-times.ts), so no job runs twice after a leader change or after the clock is set back.
 *
 * Invariants:
 *   K1. A scheduled time starts at most one run, because the store accepts only open times.
 *   K2. If several times were missed (no leader, a clock set forward), only the newest can run. A
 *       time older than `CRON_LATE_MS_MAX` runs only under `missed: latest`.
 */

import type { Service } from "@skein/common/model/service";
import { getJobSchedule, isJobPaused } from "@skein/common/model/service-mode";
import {
  findZoneError,
  lastScheduleTime,
  nextScheduleTime,
  type Schedule,
} from "@skein/common/schedule";
import { addStoreTime, isAhead, type StoreTime } from "@skein/common/time";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { findDueJobTime, readJobSchedule } from "../../store/job-schedule.ts";
import { getJobPosition, isJobTimeOpen } from "../../store/job-times.ts";
import { isRehearsal, REHEARSAL_REASON } from "../../store/rehearsal.ts";
import { isJobSlotActive } from "./job.ts";
import { earlierDeadline, listActiveServices, listSlotStates } from "./slot-state.ts";

/** A scheduled run that starts later than this counts as missed. */
const CRON_LATE_MS_MAX = 60_000;
/** Longest interval between checks of schedules, because the wall clock may be changed. */
const CRON_POLL_MS = 30_000;

export function runScheduledJobs(context: ControllerContext): ControllerDecision {
  const commands: Command[] = [];
  let again: StoreTime | undefined;
  for (const service of listActiveServices(context.view)) {
    const times = readJobSchedule(service);
    if (times === undefined) continue;
    const command = dueRun(context, service, times);
    if (command !== undefined) commands.push(command);
    const next = nextScheduleTime(times, context.wall);
    // Check again after `CRON_POLL_MS` at the latest, because the wall clock may be changed.
    const waitMs = Math.min(CRON_POLL_MS, (next ?? Number.POSITIVE_INFINITY) - context.wall);
    again = earlierDeadline(again, addStoreTime(context.now, waitMs));
  }
  return again === undefined ? { commands } : { commands, again };
}

function dueRun(
  context: ControllerContext,
  service: Service,
  times: Schedule,
): Command | undefined {
  const { wall } = context;
  const { id: serviceId } = service;
  if (isAhead(getJobPosition(service.job), wall)) {
    // The poll may have noticed the correction only after the next scheduled time.
    const scheduledFor = Math.max(0, wall - CRON_LATE_MS_MAX);
    return { kind: "run-job", serviceId, scheduledFor, isSetBack: true };
  }

  const zoneError = findZoneError(times.zone);
  if (zoneError !== undefined) return reportUnknownZone(service, zoneError);

  const scheduledFor = findDueJobTime(service, times, wall);
  if (scheduledFor === undefined) return undefined;
  const isLate = wall - scheduledFor > CRON_LATE_MS_MAX;
  if (isLate && precedesJob(service, times, wall)) return undefined;
  const skipped = whySkipped(context, service, isLate);
  const due = { kind: "run-job", serviceId, scheduledFor } as const;
  if (skipped !== undefined) return { ...due, skipped };
  if (times.zone === undefined) return due;
  return { ...due, previous: Math.max(0, lastScheduleTime(times, scheduledFor - 1) ?? 0) };
}

/**
 * A clock that was behind returns to the last time before the job, which it has not missed. So may
 * a new zone, but a job that has run in its former zone is owed that time.
 */
function precedesJob({ job, createdAt }: Service, times: Schedule, wall: number): boolean {
  if (job?.formerZone !== undefined && job.startedAt !== undefined) return false;
  return lastScheduleTime(times, wall) === lastScheduleTime(times, createdAt);
}

/** Every manager then shows the cause. Only a millisecond passes, so the next run stays owed. */
function reportUnknownZone(service: Service, skipped: string): Command | undefined {
  const scheduledFor = getJobPosition(service.job) + 1;
  if (service.job?.skipped === skipped || !isJobTimeOpen(service, scheduledFor)) return undefined;
  return { kind: "run-job", serviceId: service.id, scheduledFor, skipped };
}

function whySkipped(
  { view }: ControllerContext,
  service: Service,
  isLate: boolean,
): string | undefined {
  if (isRehearsal(view)) return REHEARSAL_REASON;
  if (isJobPaused(service.spec.mode)) return "the job was scaled to 0";
  const schedule = getJobSchedule(service.spec.mode);
  if (schedule?.missed === "skip" && isLate) return "missed";
  if (schedule?.overlap !== "skip" || service.job?.startedAt === undefined) return undefined;
  const busy = listSlotStates(view, service).some((state) => isJobSlotActive(view, state));
  return busy ? "the previous run is still active" : undefined;
}
