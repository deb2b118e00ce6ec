import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import { readBootId } from "@skein/common/system/process/boot-id";
import { readProcessStartTime } from "@skein/common/system/process/process-stat";
import { TASK_WRAPPER_NAME } from "@skein/common/system/process/task-marks";
import { expect } from "chai";
import { cleanUpTasks, isPidAlive, listRunningTasks } from "./processes.ts";

describe("taking a cluster down", () => {
  const node = { id: randomBytes(12).toString("hex"), name: "worker-1" };
  let stateDir: string;
  let child: ChildProcess;

  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), "skein-processes-"));
  });
  afterEach(() => {
    child.kill("SIGKILL");
    rmSync(stateDir, { recursive: true });
  });

  async function start(program: string, args: readonly string[], env = {}): Promise<number> {
    const started = spawn(program, args, { env, detached: true });
    child = started;
    await once(started.stdout, "data");
    return started.pid ?? expect.fail("no pid");
  }

  async function startRecorded({ root = "tasks", title = TASK_WRAPPER_NAME, change = {} }) {
    const pid = await start("/bin/sh", ["-c", "echo ready; read line", title]);
    const identity = { pid, startTime: readProcessStartTime(pid), bootId: readBootId() };
    const directory = join(stateDir, node.name, root, "t1");
    mkdirSync(directory, { recursive: true });
    const record = { name: "web.1", ...identity, ...change };
    writeFileSync(join(directory, "task.json"), JSON.stringify(record));
    return pid;
  }

  for (const root of ["tasks", "containers/tasks"]) {
    it(`ends a process without marks that is recorded in ${root}`, async () => {
      const pid = await startRecorded({ root });
      expect(listRunningTasks(stateDir, node)[0]).to.include({ id: "t1", name: "web.1", pid });
      expect(await cleanUpTasks(stateDir, [node])).to.equal(1);
      expect(isPidAlive(pid)).to.equal(false);
    });
  }

  const strangers = {
    "started at another time": { change: { startTime: 1 } },
    "was recorded in another boot": { change: { bootId: "earlier" } },
    "is not a task's shell": { title: "editor" },
    "has a damaged record": { change: { startTime: null } },
  };
  for (const [difference, options] of Object.entries(strangers)) {
    it(`spares a process with a recorded pid that ${difference}`, async () => {
      const pid = await startRecorded(options);
      expect(listRunningTasks(stateDir, node)).to.deep.equal([]);
      expect(await cleanUpTasks(stateDir, [node])).to.equal(0);
      expect(isPidAlive(pid)).to.equal(true);
    });
  }

  it("ends the process that holds the networks of a killed node's containers", async () => {
    const env = { SKEIN_NODE_ID: standaloneNodeId(join(stateDir, node.name)) };
    await start(process.execPath, ["-e", "console.log(); process.stdin.resume()"], env);
    expect(await cleanUpTasks(stateDir, [node])).to.equal(1);
  });
});
