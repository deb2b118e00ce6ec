/** A job is one process of a test run: a command, one test file, or a suite of small files. */
import type { Suite } from "../suites.ts";
import { listSuiteFiles } from "./select.ts";

export interface Job {
  /** Unique among all tiers. The stored times use it as their key. */
  readonly name: string;
  readonly suite: Suite;
  readonly files: readonly string[];
  /** One of its suite's `parts`. */
  readonly part?: string;
}

export function listJobs(suite: Suite): readonly Job[] {
  const files = listSuiteFiles(suite);
  // A suite without files also gets a job, which then fails.
  if (suite.oneProcess === true || files.length === 0) return [{ name: suite.name, suite, files }];
  const variant = suite.node ?? (suite.tier === "long" ? "long" : undefined);
  const suffix = variant === undefined ? "" : ` (${variant})`;
  return files.flatMap((file) => {
    const job = { name: file + suffix, suite, files: [file] };
    return suite.parts?.map((part) => ({ ...job, name: `${job.name}, ${part}`, part })) ?? [job];
  });
}
