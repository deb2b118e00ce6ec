/** The README's main example: `skein chaos --write --list` tells a safe app from one that loses. */
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { ChaosStore, runChaosCommand } from "../support/chaos-store.ts";
import { REPOSITORY } from "../support/local-cluster.ts";

const NOTES = join(REPOSITORY, "test/fixtures/chaos/notes.mjs");

describe("skein chaos with --write and --list", () => {
  const store = new ChaosStore();
  let cluster: TestCluster;
  let directory: string;
  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-notes-"));
    chmodSync(directory, 0o777); // Under root, a task runs as another user.
    await store.start();
    cluster = await startCluster({ workers: 2, evidenceDir: directory });
  });
  afterEach(async () => {
    for (const { ID } of await cluster.services()) await cluster.removeService(ID);
  });
  after(async () => {
    store.stop();
    await cluster?.stop();
    rmSync(directory, { recursive: true });
  });

  /** The app's name is also its bug. */
  async function testNotes(name: string) {
    const command = ["node", NOTES, join(directory, name), name];
    const { url } = await cluster.run({ name, command, port: 3000 });
    return runChaos(name, url, "kill-task");
  }

  function runChaos(name: string, url: string, fault: string) {
    const flags = [`--write=curl -fsS -X POST "${url}$SKEIN_ID"`, `--list=curl -fsS ${url}`];
    return runChaosCommand(cluster, name, `--only=${fault}`, "--timeout=8s", ...flags);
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

  it("fails a store whose replica acknowledges writes while it is cut off", async () => {
    const url = await store.run(cluster, directory, "splits", 2);
    const { output, code } = await runChaos("splits", url, "cut-node");
    expect(code, output).to.equal(1);
    expect(output).to.match(/^cut-node:splits .* lost \d+ writes?$/m);
    expect(output).to.match(/^ {2}Cut off: splits\.\d acknowledged [1-9]/m);
  });

  it("cuts an app off from its dependency, and overlaps random faults", async () => {
    await store.run(cluster, directory, "correct", 2);
    const link = await cluster.chaos("correct", { only: "cut-link" });
    expect(link.passed, JSON.stringify(link)).to.equal(true);
    expect(link.faults[0]?.cause).to.match(/^correct could not reach :\d+$/);
    expect(link.failed).to.be.above(0);

    // This seed draws one short round.
    const only = ["freeze-node", "kill-task"];
    const random = await cluster.chaos("correct", { only, randomMs: 1000, seed: 167 });
    expect(random.passed, JSON.stringify(random)).to.equal(true);
    expect(random.faults.map(({ fault }) => fault)).to.eql(["freeze-node:correct"]);
    expect(random.faults[0]?.overlaps?.[0]?.target).to.match(/^correct\.\d$/);
  });
});
