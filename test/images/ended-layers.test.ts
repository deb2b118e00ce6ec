/** The writable layers of ended tasks, on the only node's small disk. Tests run in order. */
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { measureDiskSpace, NoRoomError, runAboveReserve } from "@skein/common/system/fs/disk-space";
import { skipSuite } from "@skein/common/system/skip.testing";
import { EndedLayers } from "@skein/worker/eviction/shell/ended-layers";
import { expect } from "chai";
import { fill, mountSmallDisk } from "../failures/support/small-disk.ts";
import { until } from "../support/wait.ts";
import { BuildBench, checkBuildSupport } from "./support/build-bench.ts";

const MISSING = process.getuid?.() === 0 ? checkBuildSupport() : "root";
const MIB = 2 ** 20;

describe("the writable layers of ended tasks", function () {
  this.timeout(180_000);
  if (MISSING !== undefined) skipSuite(this, `it needs ${MISSING}`);
  let bench: BuildBench;
  let disk: string;

  const listFiles = (name: string): string[] =>
    spawnSync("find", [join(disk, "tasks"), "-name", name], { encoding: "utf8" })
      .stdout.split("\n")
      .filter(Boolean);
  const listContainers = async (query: string) =>
    (await bench.cluster.get(`/containers/json?${query}`)).map((row) => Object(row));

  async function run(name: string, condition: string, script: string): Promise<void> {
    const flags = ["--name", name, "--restart-condition", condition, "--stop-grace-period", "0s"];
    await bench.cluster.skein(
      "service",
      "create",
      "--detach",
      ...flags,
      "base",
      "sh",
      "-c",
      script,
    );
  }

  before(async () => {
    bench = new BuildBench();
    await bench.up();
    disk = join(bench.cluster.stateDir, "manager-1");
    await bench.cluster.skein("down");
    expect(mountSmallDisk(disk, 200), "a small disk").to.equal(true);
    await bench.cluster.skein("up", "--detach");

    await run("shop", "none", `echo saved; head -c ${20 * MIB} /dev/zero >/upload`);
    await run(
      "blog",
      "any",
      "touch /alive; until [ -e /go ]; do sleep 0.2; done; cat /dev/zero >/junk; sleep 2; cat /dev/zero >>/junk",
    );
    await until(60_000, "shop has ended, and blog runs", async () => {
      const states = (await listContainers("all=1")).map(({ State }) => State);
      return states.includes("exited") && listFiles("alive").length === 1;
    });
  });

  after(async () => {
    await bench.cluster.attempt("down");
    spawnSync("umount", ["--lazy", disk]);
    await bench.down();
  });

  it("have a size, and a service in system df", async () => {
    const shop = (await listContainers("all=1&size=1")).find(({ State }) => State === "exited");
    expect(shop.SizeRw).to.be.within(20 * MIB, 21 * MIB);
    expect(await bench.cluster.skein("system", "df")).to.match(/^shop +manager-1 +21 MB +21 MB$/m);
  });

  it("outlast a build that fills the disk", async () => {
    const context = bench.context({ Dockerfile: "FROM base\nRUN cat /dev/zero >/big; sleep 60" });
    expect((await bench.cluster.attempt("build", context)).err).to.contain("free up space");
    await until(
      60_000,
      "its files are gone",
      async () => measureDiskSpace(disk).freeBytes > 50 * MIB,
    );
    expect(listFiles("upload")).to.have.length(1);
  });

  it("outlast a verification, which stops at the reserve", async () => {
    const error = await runAboveReserve(disk, (signal) => {
      fill(join(disk, "restored"));
      return new Promise((_, reject) => signal.addEventListener("abort", reject));
    }).catch((cause: unknown) => cause);
    rmSync(join(disk, "restored"));
    expect(error).to.be.instanceOf(NoRoomError);
    expect(listFiles("upload")).to.have.length(1);
  });

  it("are evicted from a full disk, only the largest, which is reported for a day", async () => {
    const [first] = listFiles("alive");
    await bench.cluster.attempt("exec", "blog.1", "touch", "/go");
    // The evicted layer has another name while it is being deleted.
    const isSuccessor = (path: string) => path !== first && path.endsWith("/upper/alive");
    await until(
      90_000,
      "a successor runs",
      async () => listFiles("alive").some(isSuccessor) && listFiles("junk").length === 0,
    );
    expect(listFiles("upload")).to.have.length(1);
    await until(30_000, "status reports it", async () =>
      /layers\s+of\s+ended\s+tasks\s+of\s+blog/.test((await bench.cluster.attempt("status")).out),
    );

    const restarted = new EndedLayers(join(disk, "tasks"), silentLog);
    expect(restarted.faults()[0]?.problem).to.match(/ of blog$/);
    expect(restarted.faults(Date.now() + 25 * 3_600_000)).to.deep.equal([]);
  });

  it("are pruned, which leaves their output and running tasks", async () => {
    const filters = encodeURIComponent(JSON.stringify({ "label!": ["com.docker.swarm.task"] }));
    await bench.cluster.request(`POST /containers/prune?filters=${filters}`);
    expect(listFiles("upload")).to.have.length(1);

    await bench.cluster.request("POST /containers/prune");
    expect([listFiles("upload").length, listFiles("alive").length]).to.deep.equal([0, 1]);
    expect(await bench.cluster.skein("logs", "shop")).to.contain("saved");

    const { Id } = (await listContainers("all=1")).find(({ Names }) => Names[0].includes("shop"));
    const changes = await bench.cluster.request(`GET /containers/${Id}/changes`);
    expect(JSON.stringify(changes)).to.contain("its writable layer was pruned or evicted");
  });
});
