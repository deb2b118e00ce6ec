/** Fills a small tmpfs that holds the log of the only manager. Needs root. */
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { skip, skipSuite } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { LocalCluster } from "../support/local-cluster.ts";
import { pause } from "../support/wait.ts";
import { fill, mountSmallDisk } from "./support/small-disk.ts";

const isRoot = process.getuid?.() === 0;

describe("a disk that is full (needs root)", function () {
  if (!isRoot) skipSuite(this, "it needs root");
  this.timeout(120_000);
  const cluster = new LocalCluster("disk");
  const directory = join(cluster.stateDir, "manager-1", "manager");
  const filler = join(directory, "filler");
  let isMounted = false;

  after(async () => {
    rmSync(filler, { force: true });
    await cluster.attempt("down");
    if (isMounted) spawnSync("umount", [directory]);
    await cluster.down();
  });

  function create(name: string) {
    const body = { Name: name, Data: Buffer.alloc(20_000, 1).toString("base64") };
    return cluster.request("POST /configs/create", { body, timeoutMs: 20_000 });
  }

  it("rejects writes, serves reads, loses nothing, and recovers by itself", async function () {
    await cluster.up(1, 0);
    await cluster.skein("down");
    if (!mountSmallDisk(directory)) skip(this, "it needs the right to mount");
    isMounted = true;
    await cluster.skein("up", "--detach");
    expect((await create("before")).status).to.equal(201);
    // Wait until the next log segment is preallocated, then use up the remaining space.
    await pause(1000);
    fill(filler);
    const accepted = ["before"];
    let error = "";
    for (let at = 0; at < 2000 && error === ""; at += 1) {
      const response = await create(`during-${at}`);
      if (response.status === 201) accepted.push(`during-${at}`);
      else error = String(response.message);
    }
    expect(error).to.match(/the leader's disk is full, so nothing was written/);
    const pid = cluster.managers()[0]?.pids.manager;
    expect((await cluster.request("GET /configs")).status).to.equal(200);
    const removal = await cluster.request(`DELETE /configs/${accepted.pop()}`);
    expect(removal.status, "a removal may use the log's reserve").to.equal(204);
    rmSync(filler);
    for (let at = 0; ; at += 1) {
      if ((await create(`after-${at}`)).status === 201) break;
      expect(at).to.be.below(50);
      await pause(200);
    }
    expect(cluster.managers()[0]?.pids.manager, "the same process").to.equal(pid);
    await cluster.skein("down");
    await cluster.skein("up", "--detach");
    const names = JSON.stringify(await cluster.get("/configs"));
    expect(accepted.filter((name) => !names.includes(`"${name}"`))).to.deep.equal([]);
    console.log(`      ${accepted.length} configs of 20 kB before the refusal`);
  });
});
