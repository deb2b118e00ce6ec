/** The only tests that CI may skip. Any other skip means that something was not installed. */
import { existsSync } from "node:fs";
import { SUITES } from "../suites.ts";
import { succeeds } from "./capabilities.ts";
import { listJobs } from "./jobs.ts";
import type { SkippedTest, TestId } from "./retry.ts";
import type { JobOutcome } from "./run-job.ts";
import { listSuiteFiles } from "./select.ts";

export interface AllowedSkip {
  readonly file: string;
  /** A part of the test's full title. */
  readonly title: string;
  readonly reason: string;
}

const ALWAYS: readonly AllowedSkip[] = [
  {
    file: "test/integration/remove-tree.test.ts",
    title: "needs a loop device",
    reason: "a container may have no loop devices",
  },
  {
    file: "test/failures/standby-faults.test.ts",
    title: "needs a loop device",
    reason: "a container may have no loop devices",
  },
  {
    file: "test/integration/engine.test.ts",
    title: "rejects another user when it is not root",
    reason: "CI runs as root",
  },
  {
    file: "test/integration/images.test.ts",
    title: "with 32-bit programs",
    reason: "not every kernel and CPU runs them",
  },
  {
    file: "test/docker/shop.long.test.ts",
    title: "comes up with docker stack",
    reason: "Debian 12 has an older docker CLI",
  },
];

const WITHOUT_MICROMAMBA: readonly AllowedSkip[] = [
  {
    file: "test/site/site.long.test.ts",
    title: "mkdocs",
    reason: "there is no micromamba to install Material for MkDocs",
  },
  {
    file: "test/machines/disaster.test.ts",
    title: "a lost site",
    reason: "Debian 12's rclone has no S3 server, and there is no micromamba to install it",
  },
  {
    file: "test/images/standalone-containers.test.ts",
    title: "serves docker compose",
    reason: "Debian 12 lacks Compose 2, and there is no micromamba to install it",
  },
  {
    file: "test/cli/full/backup-offsite.test.ts",
    title: "to S3",
    reason: "Debian 12's rclone has no S3 server, and there is no micromamba to install it",
  },
];

const WITH_CGROUP_V2: readonly AllowedSkip[] = [
  {
    file: "test/machines/shortages.test.ts",
    title: "a machine that runs short",
    reason: "it needs cgroup v1",
  },
  {
    file: "test/images/priority.test.ts",
    title: "before the larger agent",
    reason: "it needs cgroup v1",
  },
  {
    file: "test/images/priority.test.ts",
    title: "under a small CPU quota",
    reason: "it needs cgroup v1",
  },
  {
    file: "test/images/container-states.test.ts",
    title: "takes CPU shares, CPUs and swap",
    reason: "a container with cgroup v2 may not delegate this controller",
  },
  {
    file: "test/integration/engine.test.ts",
    title: "killed for lack of memory",
    reason: "a container with cgroup v2 may not delegate this controller",
  },
  {
    file: "test/integration/images.test.ts",
    title: "with their memory limit",
    reason: "a container with cgroup v2 may not delegate this controller",
  },
];

/** Every entry, also those that do not apply to this machine. */
export const LISTED_SKIPS = [...ALWAYS, ...WITHOUT_MICROMAMBA, ...WITH_CGROUP_V2];

export function listAllowedSkips(): readonly AllowedSkip[] {
  return [
    ...ALWAYS,
    ...(process.getuid?.() === 0 ? [] : listRootSkips()),
    ...(succeeds("micromamba", "--version")
      ? []
      : [...WITHOUT_MICROMAMBA, ...listOtherNodeSkips()]),
    ...(existsSync("/sys/fs/cgroup/cgroup.controllers") ? WITH_CGROUP_V2 : []),
  ];
}

/** A run as root repeats these files, and may skip nothing in them. */
function listRootSkips(): readonly AllowedSkip[] {
  return SUITES.filter(({ repeatsAsRoot }) => repeatsAsRoot).flatMap((suite) => {
    const reason = `the suite "${suite.name}" repeats it`;
    return listSuiteFiles(suite).map((file) => ({ file, title: "", reason }));
  });
}

function listOtherNodeSkips(): readonly AllowedSkip[] {
  const jobs = SUITES.filter(({ node }) => node !== undefined).flatMap(listJobs);
  const reason = "there is no micromamba to install another Node.js";
  return jobs.map(({ name }) => ({ file: name, title: "is not the path of Node.js", reason }));
}

/** A job that could not run at all counts as one skip. */
export function listSkips({ job, skipped, pending }: JobOutcome): readonly SkippedTest[] {
  return skipped === undefined ? pending : [{ fullTitle: `all tests: ${skipped}`, file: job.name }];
}

export function findSkipReason(skip: TestId, allowed: readonly AllowedSkip[]): string | undefined {
  return allowed.find(({ file, title }) => file === skip.file && skip.fullTitle.includes(title))
    ?.reason;
}
