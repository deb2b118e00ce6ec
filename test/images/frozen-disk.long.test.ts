/** A container on a file system that this test has made and frozen. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { canUseLoopDisks } from "../support/server-disk.ts";
import { until } from "../support/wait.ts";
import { BoxMachine } from "./support/box-machine.ts";

const DEADLINE_MS = 30_000;

interface Health {
  readonly Status: string;
  readonly Log: readonly { readonly Start: string; readonly ExitCode: number }[];
}

describe("a container on a frozen disk", function frozenDisk() {
  this.timeout(120_000);
  let box: BoxMachine;
  let disk = "";

  before(async function start() {
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
    box = await BoxMachine.start(this);
    await box.machine.stop();
    const [image, containers] = [
      join(box.scratch, "disk"),
      join(box.machine.directory, "containers"),
    ];
    execFileSync("mkfs.ext4", ["-q", image, "64M"]);
    execFileSync("mount", ["-o", "loop", image, containers]);
    disk = containers;
    await box.machine.start();
  });
  after(async () => {
    if (disk !== "") spawnSync("fsfreeze", ["--unfreeze", disk]);
    await box?.machine.stop();
    if (disk !== "") execFileSync("umount", ["-l", disk]);
    await box?.remove();
  });

  async function readHealth(): Promise<Health> {
    const { body } = await box.machine.request("GET /containers/db/json");
    return (body as { State: { Health: Health } }).State.Health;
  }

  it("goes on passing its health checks", async () => {
    const check = "--health-cmd true --health-interval 200ms --health-timeout 10s";
    await box.ok(`run -d --network none --name db ${check} box sleep 600`);
    await until(
      DEADLINE_MS,
      "db is healthy",
      async () => (await readHealth()).Status === "healthy",
    );
    execFileSync("fsfreeze", ["--freeze", disk]);
    const since = Date.now();
    const fresh = await until(DEADLINE_MS, "two checks", async () => {
      const checks = (await readHealth()).Log.filter(({ Start }) => Date.parse(Start) > since);
      return checks.length >= 2 && checks.slice(0, 2);
    });
    expect(fresh.map(({ ExitCode }) => ExitCode)).to.deep.equal([0, 0]);
  });
});
