/**
 * Which times of a job's schedule are still open. One stored time cannot tell a clock that was
 * ahead from one that is behind now. But a clock that jumps ahead leaves a gap and returns into it,
 * while one that is behind shows times that were handled. So a job remembers its gaps.
 *
 * Invariants:
 *   O1. The time of a run is in no gap and not after `scheduledFor`, so it never opens again.
 */
import { type CronSchedule, nextCronTime, parseCron } from "@skein/common/cron";
import type { JobStatus, Service } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import { isAhead, WALL_TIME_MIN } from "@skein/common/time";

/** Every outage leaves a gap too. To forget one can only prevent a run. */
const GAPS_MAX = 16;

export function getJobPosition(job: JobStatus | undefined): number {
  return job?.resumedAt ?? job?.scheduledFor ?? 0;
}

/** The first gap is the time before the job, which may have been created under a wrong clock. */
function listGaps({ job, createdAt }: Service): NonNullable<JobStatus["gaps"]> {
  const to = createdAt <= (job?.scheduledFor ?? 0) ? createdAt : 0;
  return job?.gaps ?? [{ from: WALL_TIME_MIN, to }];
}

export function isJobTimeOpen(service: Service, time: number): boolean {
  if (time <= getJobPosition(service.job)) return false;
  if (time > (service.job?.scheduledFor ?? 0)) return true;
  return listGaps(service).some(({ from, to }) => from <= time && time <= to);
}

export function findNextJobTime(
  service: Service,
  times: CronSchedule,
  wall: number,
): number | undefined {
  const position = getJobPosition(service.job);
  const after = isAhead(position, wall) ? wall : Math.max(wall, position);
  const rest = { from: (service.job?.scheduledFor ?? 0) + 1, to: Infinity };
  const open = [...listGaps(service), rest].flatMap(({ from, to }) => {
    const time = nextCronTime(times, Math.max(after, from - 1));
    return time !== undefined && time <= to ? time : [];
  });
  return open.length > 0 ? Math.min(...open) : undefined;
}

/** Moves the job to an open time. Without a run, that time stays open if the clock was ahead. */
export function passJobTime(
  service: Service,
  { resumedAt: _resumedAt, ...job }: JobStatus,
  time: number,
  hasRun: boolean,
): JobStatus {
  const { scheduledFor = 0 } = job;
  const times = parseCron(getJobSchedule(service.spec.mode)?.cron ?? "");
  const all = [...listGaps(service), { from: scheduledFor + 1, to: time }];
  const used = all.filter(({ from, to }) => from <= time && time <= to);
  const parts = used.flatMap(({ from, to }) => [
    { from: time + 1, to },
    ...(isAhead(time, from) ? [{ from, to: hasRun ? time - 1 : time }] : []), // O1
  ]);
  const gaps = [...parts, ...all.filter((gap) => !used.includes(gap))]
    .filter(({ from, to }) => times.ok && (nextCronTime(times.value, from - 1) ?? Infinity) <= to)
    .slice(0, GAPS_MAX);
  return { ...job, gaps, ...(time < scheduledFor ? { resumedAt: time } : { scheduledFor: time }) };
}
