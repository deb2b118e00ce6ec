/**
 * A job's last and next time, by its schedule's zone and the stored times (job-times.ts).
 *
 * Invariants:
 *   O2. After a change of the zone alone, each local time of fixed hours still comes once: the job
 *       goes on from the local time that it had reached in its former zone.
 */

import type { Service } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import {
  lastScheduleTime,
  nextScheduleTime,
  parseSchedule,
  type Schedule,
  shiftToZone,
} from "@skein/common/schedule";
import { isAhead } from "@skein/common/time";
import { getJobPosition, isJobTimeOpen, listJobGaps } from "./job-times.ts";

export function readJobSchedule({ spec }: Service): Schedule | undefined {
  const cron = getJobSchedule(spec.mode)?.cron;
  const parsed = cron === undefined ? undefined : parseSchedule(cron);
  return parsed?.ok ? parsed.value : undefined;
}

/** The job's position, as a time of its present zone. */
function getShiftedPosition({ job }: Service, schedule: Schedule): number {
  const position = getJobPosition(job);
  return job?.formerZone === undefined ? position : shiftToZone(schedule, job.formerZone, position);
}

/** The newest time up to `wall`, unless the job has handled it. */
export function findDueJobTime(
  service: Service,
  schedule: Schedule,
  wall: number,
): number | undefined {
  const last = lastScheduleTime(schedule, wall);
  if (last === undefined || last <= getShiftedPosition(service, schedule)) return undefined; // O2
  // A zone further east may put a time that is still owed before the stored position.
  const time = Math.max(last, getJobPosition(service.job) + 1);
  return isJobTimeOpen(service, time) ? time : undefined;
}

export function findNextJobTime(service: Service, wall: number): number | undefined {
  const schedule = readJobSchedule(service);
  if (schedule === undefined) return undefined;
  const isSetBack = isAhead(getJobPosition(service.job), wall);
  const after = isSetBack ? wall : Math.max(wall, getShiftedPosition(service, schedule));
  const rest = { from: (service.job?.scheduledFor ?? 0) + 1, to: Infinity };
  const open = [...listJobGaps(service), rest].flatMap(({ from, to }) => {
    const time = nextScheduleTime(schedule, Math.max(after, from - 1));
    return time !== undefined && time <= to ? time : [];
  });
  return open.length > 0 ? Math.min(...open) : undefined;
}
