/**
 * Which times of a job's schedule are still open. One stored time cannot tell a clock that was
 * ahead from one that is behind now. But a clock that jumps ahead leaves a gap and returns into it,
 * while one that is behind shows times that were handled. So a job remembers its gaps.
 *
 * Invariants:
 *   O1. The time of a run is in no gap and not after `scheduledFor`, so it never opens again.
 */
import { nextCronTime, parseCron } from "@skein/common/cron";
import { splitSchedule } from "@skein/common/cron-zone";
import type { JobStatus, Service } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import { isAhead, WALL_TIME_MIN } from "@skein/common/time";

/** Every outage leaves a gap too. To forget one can only prevent a run. */
const GAPS_MAX = 16;

type Gap = NonNullable<JobStatus["gaps"]>[number];

export function getJobPosition(job: JobStatus | undefined): number {
  return job?.resumedAt ?? job?.scheduledFor ?? 0;
}

/** The first gap is the time before the job, which may have been created under a wrong clock. */
export function listJobGaps({ job, createdAt }: Service): readonly Gap[] {
  const to = createdAt <= (job?.scheduledFor ?? 0) ? createdAt : 0;
  return job?.gaps ?? [{ from: WALL_TIME_MIN, to }];
}

export function isJobTimeOpen(service: Service, time: number): boolean {
  if (time <= getJobPosition(service.job)) return false;
  if (time > (service.job?.scheduledFor ?? 0)) return true;
  return listJobGaps(service).some(({ from, to }) => from <= time && time <= to);
}

/** A time that the job passes. */
export interface PassedTime {
  readonly time: number;
  readonly hasRun: boolean;
  /** See the command `run-job`. */
  readonly previous?: number | undefined;
}

/** Moves the job to an open time. Without a run, that time stays open if the clock was ahead. */
export function passJobTime(
  service: Service,
  { resumedAt: _resumedAt, formerZone: _formerZone, ...job }: JobStatus,
  { time, hasRun, previous = time }: PassedTime,
): JobStatus {
  const { scheduledFor = 0 } = job;
  const { zone, fields } = splitSchedule(getJobSchedule(service.spec.mode)?.cron ?? "");
  const times = parseCron(fields);
  const all = [...listJobGaps(service), { from: scheduledFor + 1, to: time }];
  const used = all.filter(({ from, to }) => from <= time && time <= to);
  const lastOpen = hasRun ? Math.min(previous, time - 1) : time; // O1
  const parts = used.flatMap(({ from, to }) => [
    { from: time + 1, to },
    ...(isAhead(time, from) ? [{ from, to: lastOpen }] : []),
  ]);
  const mayHoldTime = ({ from, to }: Gap): boolean => {
    if (zone !== undefined) return from <= to;
    return times.ok && (nextCronTime(times.value, from - 1) ?? Infinity) <= to;
  };
  const gaps = [...parts, ...all.filter((gap) => !used.includes(gap))]
    .filter(mayHoldTime)
    .slice(0, GAPS_MAX);
  return { ...job, gaps, ...(time < scheduledFor ? { resumedAt: time } : { scheduledFor: time }) };
}

/** The former zone, if two schedules have the same fields in different zones. */
export function findFormerZone(before: string, after: string): string | undefined {
  const [old, next] = [splitSchedule(before), splitSchedule(after)];
  const isMoved = old.zone !== next.zone && old.fields.trim() === next.fields.trim();
  return isMoved ? (old.zone ?? "UTC") : undefined;
}
