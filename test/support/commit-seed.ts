/** A seed that differs from commit to commit, and is the same in every run of one commit. */
import { spawnSync } from "node:child_process";
import { REPOSITORY } from "./local-cluster.ts";

/** A source archive has no commit, and gets seed 1. */
export function readCommitSeed(): number {
  const head = spawnSync("git", ["rev-parse", "HEAD"], { cwd: REPOSITORY, encoding: "utf8" });
  return head.status === 0 ? Number.parseInt(head.stdout.slice(0, 7), 16) : 1;
}
