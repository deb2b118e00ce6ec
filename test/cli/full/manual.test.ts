/** Runs the `console` blocks of the guides and the operations pages. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { ManualShell } from "../support/manual-shell.ts";

/** These pages copy the cluster or change its nodes, so they run last and one at a time. */
const EXCLUSIVE = ["docs/operations/backup.md", "docs/operations/nodes.md"];

/** This page changes the cluster's settings, and has its own test (cdn-guide.test.ts). */
const SEPARATE = "docs/guides/cdn.md";

const SHARED = ["docs/guides", "docs/operations"]
  .flatMap((directory) => readdirSync(directory).map((name) => `${directory}/${name}`))
  .filter((path) => path !== SEPARATE)
  .filter((path) => !EXCLUSIVE.includes(path) && readFileSync(path, "utf8").includes("```console"));

describe("the manual's examples", function () {
  this.timeout(300_000);

  before(function () {
    const works = (program: string, flag: string): boolean =>
      spawnSync(program, [flag]).status === 0;
    if (works("curl", "--version") && works("openssl", "version")) return;
    console.log("    skipped: curl or openssl is not installed");
    this.skip();
  });

  describe("on a shared cluster", () => {
    let shell: ManualShell;
    const runs = new Map<string, Promise<void>>();

    before(async () => {
      shell = new ManualShell();
      await shell.run("skein up --detach --no-dashboard");
      // The pages mostly wait for updates, so they run concurrently.
      for (const path of SHARED) runs.set(path, shell.runPage(path));
      await Promise.allSettled(runs.values());
    });
    after(() => shell?.close());

    for (const path of SHARED) it(path, () => runs.get(path));
    for (const path of EXCLUSIVE) it(path, () => shell.runPage(path));
  });
});
