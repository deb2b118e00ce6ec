/** Runs a plan of tests in a process of its own. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestOutcome, TestPlan } from "./run-tests.ts";

/** If the process ends early, every file counts as failed. */
export async function runTestPlan(
  plan: TestPlan,
): Promise<TestOutcome & { readonly output: string }> {
  const directory = mkdtempSync(join(tmpdir(), "skein-check-"));
  // A file, because a pipe would stay open for as long as any process that a test left.
  const log = join(directory, "output");
  const descriptor = openSync(log, "w");
  try {
    const child = fork("scripts/check/run-tests.ts", {
      execArgv: ["--import", "tsx"],
      stdio: ["ignore", descriptor, descriptor, "ipc"],
    });
    let outcome: TestOutcome = { failed: [...plan.required, ...plan.optional], leftOut: [] };
    child.once("message", (message: TestOutcome) => {
      outcome = message;
    });
    child.send(plan);
    await once(child, "close");
    return { ...outcome, output: readFileSync(log, "utf8") };
  } finally {
    closeSync(descriptor);
    rmSync(directory, { recursive: true });
  }
}
