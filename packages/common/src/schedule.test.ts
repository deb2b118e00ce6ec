import { expect } from "chai";
import fc from "fast-check";
import { findLabelError, listLabelFaults } from "./model/labels/check.ts";
import { readLabel } from "./model/labels/read.ts";
import { lastScheduleTime, nextScheduleTime, parseSchedule, type Schedule } from "./schedule.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;

function parse(text: string): Schedule {
  const parsed = parseSchedule(text);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

/** The next times after `from`, in UTC and without the year. */
function listTimes(text: string, from: string, count: number): readonly string[] {
  let at = Date.parse(`${from}Z`);
  return Array.from({ length: count }, () => {
    at = nextScheduleTime(parse(text), at) ?? Number.NaN;
    return new Date(at).toISOString().slice(5, 16);
  });
}

describe("a schedule in a time zone", () => {
  for (const [name, text, from, times] of [
    [
      "keeps its local hour",
      "Europe/Berlin 0 4 * * *",
      "2025-03-29T00:00",
      "03-29T03:00 03-30T02:00",
    ],
    [
      "runs a skipped time after the jump (Z1)",
      "Europe/Berlin 15,30 2 * * *",
      "2025-03-29T12:00",
      "03-30T01:00 03-31T00:15",
    ],
    [
      "runs a repeated time once (Z1)",
      "Europe/Berlin 30 2 * * *",
      "2025-10-25T12:00",
      "10-26T00:30 10-27T01:30",
    ],
    [
      "runs every real hour (Z2)",
      "Europe/Berlin @hourly",
      "2025-10-25T23:30",
      "10-26T00:00 10-26T01:00 10-26T02:00",
    ],
    [
      "leaves out a skipped hour of a step (Z2)",
      "Europe/Berlin 0 */2 * * *",
      "2025-03-29T22:00",
      "03-29T23:00 03-30T02:00",
    ],
    [
      "follows a shift of 30 minutes",
      "Australia/Lord_Howe 15 2 * * *",
      "2024-10-05T00:00",
      "10-05T15:30 10-06T15:15",
    ],
    [
      "runs on a day without midnight",
      "America/Sao_Paulo @daily",
      "2017-10-14T12:00",
      "10-15T03:00 10-16T02:00",
    ],
    [
      "makes up for a skipped day",
      "Pacific/Apia 0 12 30 * *",
      "2011-12-29T00:00",
      "12-30T10:00 01-29T22:00",
    ],
    [
      "finds a day that is years away",
      "Asia/Kathmandu 0 * 29 2 *",
      "2025-01-01T00:00",
      "02-28T18:15 02-28T19:15",
    ],
    [
      "has a time after the wall time 0",
      "America/Lima 0 3 * * *",
      "1970-01-01T00:00",
      "01-01T08:00",
    ],
  ] as const) {
    it(name, () => {
      const expected = times.split(" ");
      expect(listTimes(`CRON_TZ=${text}`, from, expected.length)).to.deep.equal(expected);
    });
  }

  it("ends its search if the clocks skip each of its times", () => {
    const midnight = parse("CRON_TZ=America/Havana 30 */24 8-14 3 */7");
    expect(nextScheduleTime(midnight, Date.parse("2025-01-01T00:00Z"))).to.equal(undefined);
  });

  it("is refused with the cause", () => {
    for (const [text, cause] of [
      ["CRON_TZ=Europe/Berln 0 3 * * *", "knows no time zone Europe/Berln; use a name such as"],
      ["CRON_TZ=BST 0 3 * * *", "by area and city"],
      ["CRON_TZ=+01:00 0 3 * * *", "by area and city"],
      ["CRON_TZ= 0 3 * * *", "by area and city"],
      ["TZ=Europe/Berlin 0 3 * * *", "a time zone goes first"],
      ["0 3 * * * CRON_TZ=Europe/Berlin", "a time zone goes first"],
      ["CRON_TZ=Europe/Berlin", "does not have five fields"],
    ] as const) {
      for (const name of ["skein.schedule", "skein.snapshot.schedule"])
        expect(findLabelError({ [name]: text }, "service")).to.include(cause);
      for (const name of ["skein.backup.schedule", "skein.backup.offsite"])
        expect(findLabelError({ [name]: text }, "cluster")).to.include(cause);
    }
  });

  it("stays set, has no times and is reported if its zone is unknown here (Z3)", () => {
    const text = "CRON_TZ=Mars/Olympus 0 3 * * *";
    const labels = { "skein.snapshot.schedule": text };
    expect(readLabel(labels, "skein.snapshot.schedule")).to.include({ zone: "Mars/Olympus" });
    expect(nextScheduleTime(parse(text), DAY)).to.equal(undefined);
    expect(lastScheduleTime(parse(text), DAY)).to.equal(undefined);
    expect(listLabelFaults(labels, "service")[0]?.problem).to.include("no time zone Mars/Olympus");
  });
});

/** The local time of each minute of eight days, read from the clock's face. */
function readClock(timeZone: string, start: number): readonly number[] {
  const format = new Intl.DateTimeFormat("sv-SE", {
    timeZone,
    dateStyle: "short",
    timeStyle: "short",
  });
  return Array.from({ length: 8 * 1440 }, (_, minute) =>
    Date.parse(`${format.format(start + minute * MINUTE).replace(" ", "T")}Z`),
  );
}

function matches({ fields }: Schedule, local: number): boolean {
  const date = new Date(local);
  const isTime = fields.minutes.has(date.getUTCMinutes()) && fields.hours.has(date.getUTCHours());
  return isTime && fields.weekdays.has(date.getUTCDay());
}

/** The minutes in which a daemon would run the schedule, if it looked at the clock in each. */
function watchClock(
  schedule: Schedule,
  followsRealTime: boolean,
  clock: readonly number[],
): readonly number[] {
  let handled = clock[0] ?? 0;
  return clock.flatMap((local, minute) => {
    if (followsRealTime) return matches(schedule, local) ? minute : [];
    let isDue = false;
    for (; handled <= local; handled += MINUTE) isDue ||= matches(schedule, handled);
    return isDue ? minute : [];
  });
}

describe("a schedule around a change of the clocks", () => {
  const fields = fc.tuple(
    fc.constantFrom("0", "30", "59", "15,45", "*/20", "*"),
    fc.constantFrom("*", "*/2", "*/5", "0", "1", "2", "3", "23", "1-3", "0,23", "0-23"),
    fc.constantFrom("*", "*", "0", "5", "6", "1,4"),
  );
  for (const [zone, day] of [
    ["Europe/Berlin", "2025-03-30"],
    ["Europe/Berlin", "2025-10-26"],
    ["Australia/Lord_Howe", "2024-04-07"],
    ["Australia/Lord_Howe", "2024-10-06"],
    ["America/Sao_Paulo", "2017-10-15"],
    ["America/Sao_Paulo", "2018-02-18"],
    ["Pacific/Apia", "2011-12-30"],
  ] as const) {
    it(`has the times of a daemon that watches the clock: ${zone}, ${day}`, () => {
      const start = Date.parse(`${day}T00:00Z`) - 4 * DAY;
      const clock = readClock(zone, start);
      const moments = fc.array(fc.integer({ min: 3 * DAY, max: 5 * DAY }), { minLength: 5 });
      const property = fc.property(fields, moments, ([minute, hour, weekday], offsets) => {
        const schedule = parse(`CRON_TZ=${zone} ${minute} ${hour} * * ${weekday}`);
        const runs = watchClock(schedule, hour.startsWith("*"), clock).map(
          (at) => start + at * MINUTE,
        );
        const nearChange = runs.filter((time) => Math.abs(time - start - 4 * DAY) < DAY);
        const edges = nearChange.filter((_, at) => nearChange.length < 100 || at % 37 === 0);
        for (const wall of [
          ...offsets.map((ms) => start + ms),
          ...edges.flatMap((at) => [at - 1, at]),
        ]) {
          const [next, last] = [nextScheduleTime(schedule, wall), lastScheduleTime(schedule, wall)];
          const [after, before] = [runs.find((at) => at > wall), runs.findLast((at) => at <= wall)];
          if (after === undefined) expect(next).to.be.at.least(start + 8 * DAY);
          else expect(next).to.equal(after);
          if (before === undefined) expect(last).to.be.below(start);
          else expect(last).to.equal(before);
        }
      });
      fc.assert(property, { numRuns: 30 });
    });
  }
});
