/**
 * Cron's five fields (minute hour day-of-month month day-of-week, POSIX crontab(5)). Times are in
 * UTC, which is the same on every manager; schedule.ts adds time zones. Lists, ranges, steps,
 * names of months and days, and shortcuts such as `@hourly` are supported. As in cron, if both day
 * fields are restricted, a day matches when either field does.
 */
import { fail, ok, type Result } from "./result.ts";

/** Days searched for a schedule's next run: 29 February comes within eight years. */
const CRON_SEARCH_DAYS_MAX = 3000;

export interface CronSchedule {
  readonly minutes: ReadonlySet<number>;
  readonly hours: ReadonlySet<number>;
  readonly days: ReadonlySet<number>;
  readonly months: ReadonlySet<number>;
  /** 0: Sunday. */
  readonly weekdays: ReadonlySet<number>;
  /** True if both day fields are restricted. A day then needs to match only one of them. */
  readonly eitherDay: boolean;
}

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
const WEEKDAYS = "sun mon tue wed thu fri sat".split(" ");
const NAMED: Readonly<Record<string, string>> = {
  "@yearly": "0 0 1 1 *",
  "@annually": "0 0 1 1 *",
  "@monthly": "0 0 1 * *",
  "@weekly": "0 0 * * 0",
  "@daily": "0 0 * * *",
  "@midnight": "0 0 * * *",
  "@hourly": "0 * * * *",
};

interface Field {
  readonly what: string;
  readonly from: number;
  readonly to: number;
  readonly names: readonly string[];
  /** The value that `names[0]` stands for. */
  readonly first: number;
}

const MINUTE: Field = { what: "minute", from: 0, to: 59, names: [], first: 0 };
const HOUR: Field = { what: "hour", from: 0, to: 23, names: [], first: 0 };
const DAY: Field = { what: "day of month", from: 1, to: 31, names: [], first: 0 };
const MONTH: Field = { what: "month", from: 1, to: 12, names: MONTHS, first: 1 };
/** 7 is Sunday, too. */
const WEEKDAY: Field = { what: "day of week", from: 0, to: 7, names: WEEKDAYS, first: 0 };

/** The error text explains why the schedule is invalid. */
export function parseCron(text: string): Result<CronSchedule, string> {
  const named = text.trim().startsWith("@") ? NAMED[text.trim()] : undefined;
  const fields = (named ?? text).trim().split(/\s+/);
  const [minute = "", hour = "", day = "", month = "", weekday = "", ...more] = fields;
  if (weekday === "" || more.length > 0) {
    return fail(`"${text}" does not have five fields (minute hour day month weekday)`);
  }
  const minutes = parseField(minute, MINUTE);
  if (!minutes.ok) return minutes;
  const hours = parseField(hour, HOUR);
  if (!hours.ok) return hours;
  const days = parseField(day, DAY);
  if (!days.ok) return days;
  const months = parseField(month, MONTH);
  if (!months.ok) return months;
  const weekdays = parseField(weekday, WEEKDAY);
  if (!weekdays.ok) return weekdays;
  const schedule = {
    minutes: minutes.value,
    hours: hours.value,
    days: days.value,
    months: months.value,
    weekdays: new Set([...weekdays.value].map((day) => day % 7)),
    eitherDay: !day.startsWith("*") && !weekday.startsWith("*"),
  };
  if (nextCronTime(schedule, 0) === undefined) return fail(`"${text}" never matches any date`);
  return ok(schedule);
}

/** The first time of the schedule after `wall`; undefined when there is none for years. */
export function nextCronTime(schedule: CronSchedule, wall: number): number | undefined {
  return search(schedule, (Math.floor(wall / MINUTE_MS) + 1) * MINUTE_MS, 1);
}

/** The last time of the schedule at or before `wall`. */
export function lastCronTime(schedule: CronSchedule, wall: number): number | undefined {
  return search(schedule, Math.floor(wall / MINUTE_MS) * MINUTE_MS, -1);
}

/** Finds a matching day first, then the nearest matching minute of that day. */
function search(schedule: CronSchedule, from: number, step: 1 | -1): number | undefined {
  const hours = [...schedule.hours].sort((a, b) => step * (a - b));
  const minutes = [...schedule.minutes].sort((a, b) => step * (a - b));
  let day = Math.floor(from / DAY_MS);
  for (let tries = 0; tries < CRON_SEARCH_DAYS_MAX; tries += 1, day += step) {
    if (day < 0) return undefined;
    if (!matchesDay(schedule, day)) continue;
    for (const hour of hours) {
      const toTime = (minute: number): number => day * DAY_MS + (hour * 60 + minute) * MINUTE_MS;
      const minute = minutes.find((one) => (step > 0 ? toTime(one) >= from : toTime(one) <= from));
      if (minute !== undefined) return toTime(minute);
    }
  }
  return undefined;
}

function matchesDay(schedule: CronSchedule, dayNumber: number): boolean {
  const date = new Date(dayNumber * DAY_MS);
  if (!schedule.months.has(date.getUTCMonth() + 1)) return false;
  const byWeekday = schedule.weekdays.has(date.getUTCDay());
  const byDay = schedule.days.has(date.getUTCDate());
  return schedule.eitherDay ? byDay || byWeekday : byDay && byWeekday;
}

function parseField(text: string, field: Field): Result<ReadonlySet<number>, string> {
  const values = new Set<number>();
  for (const part of text.split(",")) {
    const range = parsePart(part, field);
    if (range === undefined) return fail(`"${text}" is not a valid ${field.what}`);
    for (let value = range.from; value <= range.to; value += range.step) values.add(value);
  }
  return ok(values);
}

interface Range {
  readonly from: number;
  readonly to: number;
  readonly step: number;
}

/** Parses "*", "5" or "1-5", with an optional "/step". "5/step" runs to the field's maximum. */
function parsePart(part: string, field: Field): Range | undefined {
  const [span = "", stepText, ...more] = part.split("/");
  const step = stepText === undefined ? 1 : number(stepText);
  if (more.length > 0 || step === undefined || step < 1) return undefined;
  if (span === "*") return { from: field.from, to: field.to, step };
  const [start = "", end, ...rest] = span.split("-");
  const from = value(start, field);
  const open = stepText === undefined ? from : field.to;
  const to = end === undefined ? open : value(end, field);
  if (rest.length > 0 || from === undefined || to === undefined || from > to) return undefined;
  return { from, to, step };
}

function value(text: string, field: Field): number | undefined {
  const named = field.names.indexOf(text.toLowerCase());
  const found = named >= 0 ? named + field.first : number(text);
  if (found === undefined || found < field.from || found > field.to) return undefined;
  return found;
}

function number(text: string): number | undefined {
  return /^\d{1,4}$/.test(text) ? Number(text) : undefined;
}
