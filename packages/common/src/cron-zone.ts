/** The prefix `CRON_TZ=ZONE` of a schedule, as text. `apply` reads it, so it uses no zone data. */

export interface ScheduleParts {
  /** Undefined means UTC. */
  readonly zone: string | undefined;
  /** The five fields, or a name such as `@daily`. */
  readonly fields: string;
}

export function splitSchedule(text: string): ScheduleParts {
  const [prefix = "", zone] = /^\s*CRON_TZ=(\S*)/.exec(text) ?? [];
  return { zone, fields: zone === undefined ? text : text.slice(prefix.length).trim() };
}

/** For display: a schedule that names no zone gets "(UTC)". */
export function describeSchedule(text: string): string {
  return splitSchedule(text).zone === undefined ? `${text} (UTC)` : text;
}
