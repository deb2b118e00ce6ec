/** Bundles the test files of a run, all at once, before its first job. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { bundle } from "../../test/support/bundle.ts";
import type { Job } from "./jobs.ts";

export const REPORTER = "scripts/test-reporter.ts";

export interface Bundles {
  findBundle(source: string): string;
  findSource(bundle: string): string;
}

/** The bundles are deleted when this process exits. */
export async function bundleJobs(jobs: readonly Job[]): Promise<Bundles> {
  mkdirSync("dist", { recursive: true });
  const directory = mkdtempSync(join("dist", "test-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
  const sources = new Set([REPORTER, ...jobs.flatMap((job) => [...listHooks(job), ...job.files])]);
  await bundle({ root: process.cwd(), sources: [...sources], directory, sharesModules: true });
  return {
    findBundle: (source) => resolve(directory, source.replace(/\.ts$/, ".mjs")),
    findSource: (file) => relative(directory, file || directory).replace(/\.mjs$/, ".ts"),
  };
}

/** The files that Mocha loads before a job's tests. */
export function listHooks({ suite }: Job): readonly string[] {
  const hasClusters = suite.realProcesses === true || suite.name === "chaos";
  const incidents = hasClusters ? ["test/support/offer-incidents.ts"] : [];
  return ["test/support/property-seed.ts", "test/support/state-home.ts", ...incidents];
}
