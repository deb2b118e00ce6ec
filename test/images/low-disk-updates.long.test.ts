/** Updates on a worker with a small disk, beside one with room. Tests run in order. */
import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { nodeId } from "@skein/common/ids";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { skipSuite } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { mountSmallDisk } from "../failures/support/small-disk.ts";
import { until } from "../support/wait.ts";
import { BuildBench, checkBuildSupport } from "./support/build-bench.ts";

/** Its reserve is 20 MiB, of which urgent writes leave 8. */
const DISK_MIB = 400;
const IN_RESERVE_MIB = 13;
const ON_WORKER = "node.hostname==worker-1";
const NO_ROOM = /on worker-1, (image|bundle) \S+ cannot be fetched: .*free/;
const MISSING = process.getuid?.() === 0 ? checkBuildSupport() : "root";

describe("updates on a nearly full disk", function () {
  this.timeout(180_000);
  if (MISSING !== undefined) skipSuite(this, `it needs ${MISSING}`);
  let bench: BuildBench;
  let disk: string;
  let cache: string;

  const attempt = (line: string) => bench.cluster.attempt(...line.split(" "));
  const skein = (line: string) => bench.cluster.skein(...line.split(" "));
  const read = async (task: string) => (await attempt(`exec ${task} cat version`)).out;

  before(async () => {
    bench = new BuildBench();
    await bench.up(2);
    disk = join(bench.cluster.stateDir, "worker-1");
    cache = resolveBundleDirectory(disk, nodeId(bench.cluster.node("worker-1").id));
    await skein("down");
    expect(mountSmallDisk(disk, DISK_MIB), "a small disk").to.equal(true);
    for (const path of [cache, join(disk, "cache")]) fs.mkdirSync(path, { recursive: true });
    execFileSync("mount", ["--bind", join(disk, "cache"), cache]);
    await skein("up --detach");

    for (const version of ["1", "2", "3", "large"]) {
      const data = version === "large" ? randomBytes(15 << 20).toString("base64") : "";
      const files = { Dockerfile: "FROM base\nCOPY version data /", version, data };
      await bench.build(bench.context(files), "-t", `app:${version}`);
    }
  });

  after(async () => {
    await attempt("down");
    spawnSync("umount", ["--lazy", cache, disk]);
    spawnSync("rmdir", [cache]);
    await bench.down();
  });

  function leaveFree(mebibytes: number): void {
    const filler = join(disk, "filler");
    fs.rmSync(filler, { force: true });
    const bytes = measureDiskSpace(disk).freeBytes - (mebibytes << 20);
    execFileSync("fallocate", ["-l", String(bytes), filler]);
  }

  function deploy(version: string, constraints = [ON_WORKER], others = {}) {
    const db = {
      image: `app:${version}`,
      command: ["sleep", "600"],
      stop_grace_period: "0s",
      deploy: { placement: { constraints }, update_config: { monitor: "1s" } },
    };
    const directory = bench.context({ "c.yml": JSON.stringify({ services: { db, ...others } }) });
    return attempt(`stack deploy -c ${directory}/c.yml app`);
  }

  async function expectRefused(update: () => ReturnType<typeof attempt>): Promise<void> {
    const listTasks = async () => {
      const tasks = (await bench.cluster.get("/tasks")).map((task) => Object(task));
      return tasks.filter((task) => task.DesiredState === "running").map(({ ID }) => ID);
    };
    const before = await listTasks();
    const { code, out, err } = await update();
    expect(code, out + err).to.equal(1);
    expect(out + err)
      .to.match(NO_ROOM)
      .and.not.contain("or its settings");
    expect(await listTasks()).to.have.members(before);
  }

  it("keeps the old task if a large layer does not fit above the reserve", async () => {
    for (const version of ["1", "2"]) expect((await deploy(version)).code).to.equal(0);
    leaveFree(45);
    await expectRefused(() => deploy("large"));
    expect(await read("app_db.1")).to.equal("2");
  });

  it("keeps the old task if only the reserve is left, and says so in the status", async () => {
    leaveFree(IN_RESERVE_MIB);
    await until(30_000, "the status has the disk", async () =>
      (await attempt("status")).out.includes("it unpacks no new images or bundles"),
    );
    await expectRefused(() => deploy("3"));
    expect(await read("app_db.1")).to.equal("2");
  });

  it("unpacks a deleted layer into the reserve for a stack's rollback", async () => {
    for (const name of fs.readdirSync(join(cache, "layers"))) {
      const file = join(cache, "layers", name, "version");
      if (spawnSync("grep", ["-qx", "1", file]).status === 0)
        fs.rmSync(join(file, ".."), { recursive: true, force: true });
    }
    await skein("stack rollback --to 1 app");
    expect(await read("app_db.1")).to.equal("1");
  });

  it("runs a deployment and its migration on the node that has room", async () => {
    const settings = { mode: "replicated-job", replicas: 2, restart_policy: { condition: "none" } };
    const migrate = { image: "app:3", command: ["true"], deploy: settings };
    const { code, err } = await deploy("3", [], { migrate });
    expect(code, err).to.equal(0);
    expect(await read("app_db.1")).to.equal("3");
    expect((await attempt("stack ps app")).out).not.to.match(/rejected/i);
  });

  it("does the same for a bundle, and for a service's rollback", async () => {
    const bundle = (version: string) => `--bundle ${bench.context({ version })}`;
    leaveFree(200);
    await skein(
      `run --name web --constraint ${ON_WORKER} --update-monitor 1s ${bundle("1")} -- sleep 600`,
    );
    const first = fs.readdirSync(cache).filter((name) => name.length === 64);
    expect(first).to.have.length(1);

    leaveFree(IN_RESERVE_MIB);
    await expectRefused(() => attempt(`service update ${bundle("2")} web`));
    await skein("service rollback web");
    leaveFree(200);
    await skein(`service update ${bundle("2")} web`);

    fs.rmSync(join(cache, ...first), { recursive: true, force: true });
    leaveFree(IN_RESERVE_MIB);
    await skein("service rollback web");
    expect(await read("web.1")).to.equal("1");
  });
});
