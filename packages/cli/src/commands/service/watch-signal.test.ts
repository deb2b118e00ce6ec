import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";

/** The signal is caught during the wait, but the wait ends before a listener hears of it. */
const PROGRAM = `
import { withInterruptNotice } from "./packages/cli/src/commands/service/wait.ts";
import { watchDirectory } from "./packages/cli/src/commands/service/watch.ts";
setTimeout(() => process.exit(0), 5000);
const wait = () => withInterruptNotice(async () => void process.kill(process.pid, "SIGINT"));
await watchDirectory({ directory: process.argv[1], ignored: [] }, wait, wait);`;

describe("skein run --watch", () => {
  it("ends at a Ctrl-C that arrives just as a rollout completes", () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-watch-"));
    const args = ["--import=tsx", "--input-type=module", "-e", PROGRAM, directory];
    const { signal, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    rmSync(directory, { recursive: true });
    expect(signal, stderr).to.equal("SIGINT");
  });
});
