/**
 * The first five minutes of a stranger, as a test: get Skein, `up`, a web service with three
 * replicas, `kill -9` of the leader, of a worker, of every manager.
 *
 *   --from checkout   a fresh clone without `node_modules`, and `npm run up` (the default)
 *   --from tarball    the file of `npm pack`, installed into an empty folder, and `npx skein up`
 *   --from git        the same from the repository's URL
 *   --node DIR        with the Node.js in that directory
 *   --as-user         as an unprivileged user with a home of its own (needs root to become one)
 */
import { chownSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Experiment } from "./main-job/experiment.ts";
import { install } from "./main-job/install.ts";
import { isOrigin, NewUser, ORIGINS } from "./main-job/new-user.ts";

const USER = 64_000;
const {
  "as-user": asUser,
  from,
  node,
} = parseArgs({
  options: {
    "as-user": { type: "boolean", default: false },
    from: { type: "string", default: "checkout" },
    node: { type: "string" },
  },
}).values;
if (!isOrigin(from)) {
  console.error(`Cannot start from ${from}: it is one of ${ORIGINS.join(", ")}`);
  process.exit(2);
}
if (asUser && process.getuid?.() !== 0) {
  console.log("skipped: only root can become another user");
  console.log("0 passed, 0 failed");
  process.exit(0);
}

// A user's shell lacks the entries that npm has added for this script, and tasks get its PATH.
const path = (process.env["PATH"] ?? "").replace(/^.*\/node-gyp-bin:/, "");
process.env["PATH"] = node === undefined ? path : `${node}:${path}`;
const home = mkdtempSync(join(tmpdir(), "skein-main-job-"));
if (asUser) chownSync(home, USER, USER);
const stranger = new NewUser(home, asUser ? USER : undefined, from);
const experiment = new Experiment(stranger);
let passed = 0;
let failed = 0;

try {
  const startedAt = Date.now();
  await install(stranger, from);
  console.log(`  from ${from} (${Date.now() - startedAt} ms)`);
  for (const [name, step] of experiment.steps()) {
    const startedAt = Date.now();
    try {
      const output = await step();
      passed += 1;
      console.log(
        `  ok   ${name} (${Date.now() - startedAt} ms)${output === "" ? "" : `: ${output}`}`,
      );
    } catch (error) {
      failed += 1;
      console.log(`  FAIL ${name}: ${error instanceof Error ? error.message : String(error)}`);
      if (experiment.isFatal(name)) break;
    }
  }
} finally {
  await stranger.skein(["down", "--purge"]).catch(() => undefined);
  // Retry, since processes that are just ending may still write files.
  rmSync(home, { recursive: true, force: true, maxRetries: 20 });
}
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
