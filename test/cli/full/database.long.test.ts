/** Runs the example of docs/guides/database.md, and backs up, moves and restores its data. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { findFreePort } from "../../support/free-port.ts";

const NEEDED = ["redis-server", "python3", "nft"];

describe("an app with a database", () => {
  const ports: number[] = [];
  let cluster: TestCluster;
  let visits = 0;

  const holder = async () => JSON.parse(await cluster.skein("volume", "ls", "--json"))[0].node;
  const other = async () => ((await holder()) === "worker-1" ? "worker-2" : "worker-1");
  const visit = (port = ports[0]) =>
    cluster.until(async () => Number(await (await fetch(`http://127.0.0.1:${port}/`)).text()));

  async function expectCountGoesOn(): Promise<void> {
    for (const port of ports) {
      const now = await visit(port);
      expect(now).to.be.above(visits);
      visits = now;
    }
  }

  async function whileStopped(act: () => Promise<unknown>): Promise<void> {
    await cluster.skein("scale", "visits_db=0");
    await cluster.until(async () => (await cluster.tasks("visits_db")).length === 0);
    await act();
    await cluster.skein("scale", "visits_db=1");
  }

  before(async function () {
    const missing = NEEDED.filter((name) => spawnSync(name, ["--version"]).status !== 0);
    if (missing.length > 0) skip(this, `not installed: ${missing.join(", ")}`);
    ports.push(await findFreePort(), await findFreePort());
    Object.assign(process.env, { NODE_PORT: ports[0], PYTHON_PORT: ports[1], DB_PASSWORD: 'a "b' });
    cluster = await startCluster({ workers: 2 });
    await cluster.skein("stack", "deploy", "-c", "examples/database/compose.yml", "visits");
  });
  after(() => cluster?.stop());

  it("counts in one Redis from Node.js and from Python", expectCountGoesOn);

  it("goes on when another node is killed", async () => {
    const victim = await other();
    await cluster.kill(victim);
    await expectCountGoesOn();
    await cluster.start(victim);
  });

  it("is backed up, moved and restored", async () => {
    const cwd = mkdtempSync(join(tmpdir(), "skein-backup-"));
    const file = join(cwd, "visits.tar.gz");
    try {
      const saved = visits;
      const target = await other();
      await whileStopped(async () => {
        await cluster.skein("volume", "backup", "visits_data", file);
        await cluster.skein("volume", "move", "visits_data", target);
      });
      expect(await holder()).to.equal(target);
      await expectCountGoesOn();
      await whileStopped(() =>
        cluster.skein("volume", "restore", "--replace", "visits_data", file),
      );
      expect(await visit()).to.equal(saved + 1);
    } finally {
      rmSync(cwd, { recursive: true });
    }
  });
});
