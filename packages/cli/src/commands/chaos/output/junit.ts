/**
 * Formats a run as JUnit XML. Pure.
 *
 * The format has no standard. This subset is valid by the schema of Jenkins's xUnit plugin. GitLab
 * ignores `message` and every test whose name repeats, so the body has all, and names are unique.
 */
import { type Markup, markup } from "./markup.ts";
import type { RecordedRow, RunRecord } from "./record.ts";

interface TestCase {
  readonly name: string;
  readonly verdict: RecordedRow["verdict"] | RunRecord["verdict"];
  readonly durationMs: number;
  readonly message: string;
  readonly lines: readonly string[];
}

export function formatJunit(record: RunRecord): string {
  const { name, verdict, startedAt, durationMs, headline, ending } = record;
  const cases: readonly TestCase[] = [
    ...listFaultCases(record.rows),
    // Without it, a run that skipped every fault or ended early would have no failure.
    { name: "whole run", verdict, durationMs: 0, message: headline, lines: ending },
  ];
  const count = (wanted: TestCase["verdict"]): number =>
    cases.filter((each) => each.verdict === wanted).length;

  const suite = `chaos.${name}`;
  const [failures, errors] = [count("failed"), count("error")];
  const counts = markup`tests="${cases.length}" failures="${failures}" errors="${errors}"`;
  const totals = markup`name="${suite}" ${counts} time="${formatSeconds(durationMs)}"`;
  const timestamp = new Date(startedAt).toISOString().slice(0, 19);
  return markup`<?xml version="1.0" encoding="UTF-8"?>
<testsuites ${totals}>
  <testsuite ${totals} skipped="${count("skipped")}" timestamp="${timestamp}">
${cases.map((each) => formatCase(suite, each))}  </testsuite>
</testsuites>
`.text;
}

/** A name has no target, which changes between runs. A CI server would see a new test. */
function listFaultCases(rows: readonly RecordedRow[]): readonly TestCase[] {
  const seen = new Map<string, number>();
  return rows.map(({ verdict, cells, details, period }) => {
    const [fault = ""] = cells;
    const turn = (seen.get(fault) ?? 0) + 1;
    seen.set(fault, turn);
    return {
      name: turn === 1 ? fault : `${fault} (${turn})`,
      verdict,
      durationMs: period ? period.to - period.from : 0,
      message: cells.at(-1) ?? "",
      lines: [cells.join("   "), ...details],
    };
  });
}

function formatCase(
  suite: string,
  { name, verdict, durationMs, message, lines }: TestCase,
): Markup {
  // GitLab and Jenkins would take the text after this mark for the path of a file to show.
  const body = lines.join("\n").replaceAll("[[ATTACHMENT|", "[[ ATTACHMENT|");
  const results = {
    passed: markup`<system-out>${body}</system-out>`,
    failed: markup`<failure message="${message}">${body}</failure>`,
    error: markup`<error message="${message}">${body}</error>`,
    skipped: markup`<skipped message="${message}">${body}</skipped>`,
  };
  const time = formatSeconds(durationMs);
  return markup`    <testcase classname="${suite}" name="${name}" time="${time}">
      ${results[verdict]}
    </testcase>
`;
}

function formatSeconds(ms: number): string {
  return (ms / 1000).toFixed(3);
}
