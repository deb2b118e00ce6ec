/** The README's main example: `skein chaos --write --list` tells a safe app from one that loses. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { REPOSITORY } from "../support/local-cluster.ts";

const NOTES = join(REPOSITORY, "test/fixtures/chaos/notes.mjs");

describe("skein chaos with --write and --list", () => {
  let cluster: TestCluster;
  let directory: string;
  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-notes-"));
    chmodSync(directory, 0o777); // Under root, a task runs as another user.
    cluster = await startCluster({ workers: 1, evidenceDir: directory });
  });
  after(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true });
  });

  /** The app's name is also its bug. */
  async function testNotes(name: string) {
    const command = ["node", NOTES, join(directory, name), name];
    const { url } = await cluster.run({ name, command, port: 3000 });
    const flags = [`--write=curl -fsS -X POST "${url}$SKEIN_ID"`, `--list=curl -fsS ${url}`];
    const args = ["--host", cluster.host, "chaos", name, "--only=kill-task", "--timeout=8s"];
    const child = spawn(process.execPath, ["packages/cli/bin/skein", ...args, ...flags], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
    return { output, code };
  }

  it("passes an app that keeps its writes", async () => {
    const { output, code } = await testNotes("keeps");
    expect(code, output).to.equal(0);
    expect(output).to.match(/^Lost none of \d+ acknowledged writes\.\n1 passed, 0 failed/m);
  });

  it("fails an app that responds before it stores, and names a write that is lost", async () => {
    const { output, code } = await testNotes("buffers");
    expect(code, output).to.equal(1);
    expect(output).to.include("0 passed, 1 failed");
    const [, id] = /Lost: (skein-[\w-]+)/.exec(output) ?? expect.fail(output);
    expect(readFileSync(join(directory, "buffers"), "utf8").split("\n")).not.to.include(id);
  });
});
