/**
 * A manager and a worker, each on its own loop disk, which is frozen and later turns read-only.
 * The test touches only the file systems that it has made.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { basename } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import type { ApiService, ApiTask } from "@skein/common/api/objects";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { send } from "../failures/support/load.ts";
import { Machine } from "../support/machine.ts";
import { canUseLoopDisks } from "../support/server-disk.ts";
import { pause, until } from "../support/wait.ts";

const DEADLINE_MS = 90_000;
const REPORTED_MS = 30_000;
const PORT = 18_314;
const HELLO = fileURLToPath(new URL("../../examples/hello/server.js", import.meta.url));

function mountDisk({ directory }: Machine): void {
  execFileSync("mkfs.ext4", ["-q", "-E", "lazy_itable_init=1", `${directory}.disk`, "4G"]);
  const options = "loop,errors=remount-ro,noinit_itable";
  execFileSync("mount", ["-o", options, `${directory}.disk`, directory]);
}

/** The kernel takes it for damage, and makes the file system read-only. */
function breakDisk({ directory }: Machine): void {
  const source = execFileSync("findmnt", ["-no", "SOURCE", "--mountpoint", directory]);
  const device = basename(String(source).trim());
  expect(device).to.match(/^loop\d+$/);
  writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, "test");
}

/** `fsfreeze` accepts any directory, so it must be known to be the loop disk. */
function freeze({ directory }: Machine, flag: "--freeze" | "--unfreeze"): void {
  if (spawnSync("mountpoint", ["-q", directory]).status === 0)
    spawnSync("fsfreeze", [flag, directory]);
}

describe("a disk that takes no writes", function failedDisk() {
  this.timeout(240_000);
  const machines: Machine[] = [];
  let manager: Machine;
  let worker: Machine;
  let singleton = "";
  let alerts: string[] = [];
  const receiver = createServer((request, response) => {
    void text(request).then((body) => {
      alerts.push(body);
      response.end();
    });
  });

  before("a manager and a worker, with a service, a singleton and a webhook", async function up() {
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
    [manager, worker] = [new Machine(1), new Machine(2)];
    machines.push(worker, manager);
    for (const machine of machines) mountDisk(machine);
    await Promise.all(machines.map((machine) => machine.start(`${machine.directory}.ready`)));
    expect((await manager.init()).status).to.equal(200);
    const { Worker } = await until(DEADLINE_MS, "tokens", () => manager.tokens());
    expect((await worker.join(manager, Worker)).status).to.equal(200);
    await once(receiver.listen(0, "127.0.0.1"), "listening");
    await run("alert", "add", `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`);
    await run("config", "create", "page", HELLO);
    const create = ["service", "create", "--user", "root", "--name"];
    await run(
      ...create,
      "web",
      "--replicas",
      "2",
      "-p",
      `${PORT}:3000`,
      "host",
      process.execPath,
      HELLO,
    );
    const tied = ["--constraint", "node.hostname==host-2", "--label", "skein.singleton=true"];
    await run(...create, "one", ...tied, "host", "sleep", "1000");
    singleton = (await listRunning("one")).join();
  });
  after("no trace", async () => {
    receiver.close();
    for (const machine of machines) freeze(machine, "--unfreeze");
    for (const machine of machines) {
      await machine.stop();
      spawnSync("umount", ["--lazy", machine.directory]);
      await machine.remove();
      for (const suffix of [".disk", ".ready"]) rmSync(machine.directory + suffix, { force: true });
    }
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of machines)
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-25).join("\n")}`);
  });

  it("is named when a worker's hangs, and an update goes on without it", async () => {
    freeze(worker, "--freeze");
    const named = expectNamed(worker, "hangs", true);
    await Promise.all([named, update("--config-add", "page")]);
    await expectDoctor(worker, "hangs");
    await thaw(worker);
    await run("service", "scale", "web=3");
    expect(await listRunning("web", worker)).to.have.length(1);
  });

  it("is named when the only manager's hangs, also after a write was tried", async () => {
    freeze(manager, "--freeze");
    const named = expectNamed(manager, "hangs", true);
    const body = { Name: "late", Data: "eA==" };
    await Promise.allSettled([manager.request("POST /configs/create", { body })]);
    await named;
    await expectDoctor(manager, "hangs");
    await thaw(manager);
    await run("service", "scale", "web=4");
  });

  it("is named when an idle worker's is read-only, and an update goes on without it", async () => {
    breakDisk(worker);
    await expectNamed(worker, "is read-only", false);
    await update("--env-add", "V=2");
    await expectDoctor(worker, "is read-only");
  });

  it("is named when the only manager's is read-only, and its tasks serve on", async () => {
    breakDisk(manager);
    await expectNamed(manager, "is read-only", false);
    await pause(15_000);
    expect(manager.output()).to.include("waiting for the disk");
    await expectDoctor(manager, "is read-only");
    expect((await send(manager.address, PORT)).error).to.equal(undefined);
    expect(await listRunning("one")).to.deep.equal([singleton]);
  });

  async function run(...args: readonly string[]): Promise<void> {
    const { code, text: output } = await manager.skein(...args);
    expect(code, output).to.equal(0);
  }

  async function listRunning(service: string, on?: Machine): Promise<readonly string[]> {
    const filters = { service: [service], ...(on && { node: [on.name] }) };
    const { body } = await manager.request("GET /tasks", {
      query: { filters: JSON.stringify(filters) },
    });
    return (body as readonly ApiTask[])
      .filter(
        ({ DesiredState, Status }) => DesiredState === "running" && Status.State === "running",
      )
      .map(({ ID }) => ID);
  }

  async function findProblem({ name }: Machine): Promise<string | undefined> {
    const { problems } = (await manager.request("GET /skein/v1/status"))
      .body as ManagerStatusResponse;
    return problems.find(({ kind, subject }) => kind === "disk-failed" && subject === name)
      ?.problem;
  }

  /** An alert that has not been resolved yet does not fire again. */
  async function expectNamed(machine: Machine, state: string, isNewAlert: boolean): Promise<void> {
    alerts = [];
    const since = performance.now();
    const note = (what: string): void =>
      console.log(`      ${what} after ${((performance.now() - since) / 1000).toFixed(1)} s`);
    const problem = await until(REPORTED_MS, "the problem", () => findProblem(machine));
    expect(problem).to.include(`its disk ${state}`);
    note("status");
    if (!isNewAlert) return;
    await until(REPORTED_MS - (performance.now() - since), "the alert", () =>
      alerts.some((body) => body.includes("disk-failed") && body.includes(machine.name)),
    );
    note("alert");
  }

  async function expectDoctor(machine: Machine, state: string): Promise<void> {
    for (const result of [
      await manager.skein("doctor"),
      await machine.skein("doctor", "--machine"),
    ]) {
      expect(result.text).to.include(`node ${machine.name}: its disk ${state}`);
      expect(result.code).to.equal(1);
    }
  }

  /** The update must complete, the worker must route to the new tasks, and the singleton stay. */
  async function update(...flags: readonly string[]): Promise<void> {
    const since = performance.now();
    const old = await listRunning("web");
    expect(await listRunning("web", worker)).not.to.have.length(0);
    await run("service", "update", "--detach", ...flags, "web");
    await until(DEADLINE_MS, "the update", async () => {
      const { UpdateStatus } = (await manager.request("GET /services/web")).body as ApiService;
      const running = await listRunning("web");
      return UpdateStatus?.State === "completed" && !running.some((id) => old.includes(id));
    });
    console.log(`      updated after ${((performance.now() - since) / 1000).toFixed(1)} s`);
    const { error, taskId } = await send(worker.address, PORT);
    expect(error).to.equal(undefined);
    expect(await listRunning("web", manager)).to.include(taskId);
    expect(await listRunning("one")).to.deep.equal([singleton]);
  }

  async function thaw(machine: Machine): Promise<void> {
    const since = performance.now();
    freeze(machine, "--unfreeze");
    await until(REPORTED_MS, "its return", async () => (await findProblem(machine)) === undefined);
    console.log(`      back after ${((performance.now() - since) / 1000).toFixed(1)} s`);
    expect(await listRunning("one")).to.deep.equal([singleton]);
  }
});
