/** A job is one process of a test run: a command, one test file, or a suite of small files. */
import type { Suite } from "../suites.ts";
import { isLongFile, listSuiteFiles } from "./select.ts";

export interface Job {
  /** Unique among all tiers. The stored times use it as their key. */
  readonly name: string;
  readonly suite: Suite;
  readonly files: readonly string[];
}

export function listJobs(suite: Suite): readonly Job[] {
  const files = listSuiteFiles(suite);
  // A suite without files also gets a job, which then fails.
  if (suite.oneProcess === true || files.length === 0) return [{ name: suite.name, suite, files }];
  return files.map((file) => {
    const isSecondRun = suite.tier === "long" && !isLongFile(file);
    return { name: isSecondRun ? `${file} (long)` : file, suite, files: [file] };
  });
}
