/** A singleton's guard, with real processes and without a cluster. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@skein/common/assert";
import { taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { readBootId } from "@skein/common/system/process/boot-id";
import { removeEmptyCgroups } from "@skein/common/system/process/cgroups";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { skip } from "@skein/common/system/skip.testing";
import type { RunSpec } from "@skein/worker/engine/engine";
import { GuardProcessWatchdog } from "@skein/worker/engine/guard/guards";
import { readProcessIdentity } from "@skein/worker/engine/guard/lease-file";
import { Cgroups } from "@skein/worker/engine/limits/cgroup";
import { isProcessAlive, type ProcessIdentity } from "@skein/worker/engine/process/stat";
import { expect } from "chai";
import { pause, until } from "../support/wait.ts";

const GUARD = pathToFileURL(join(findPackageRoot(), "packages/worker/dist/guard.mjs"));
const TASK = taskId(`guarded${String(process.pid).padStart(18, "0")}`);
const PROGRAM = "sh -c 'echo $$ >pid.new; mv pid.new pid; exec sleep 100'";
const DEADLINE_MS = 30_000;

describe("the guard of a singleton", function () {
  this.timeout(2 * DEADLINE_MS);
  const bootId = readBootId();
  let root: string;
  let directory: string;
  let started: ProcessIdentity[];

  function identify(pid: number): ProcessIdentity {
    const identity = { pid, startTime: must(readProcessStat(pid), "a process").startTime, bootId };
    started.push(identity);
    return identity;
  }

  /** Like the engine's wrapper, it runs `command` when its input ends. */
  function startWrapper(command: string): ChildProcess {
    const wrapper = spawn("sh", ["-c", `read go; ${command}; :`], {
      cwd: directory,
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    const identity = identify(must(wrapper.pid, "a pid"));
    writeFileSync(join(directory, "task.json"), JSON.stringify(identity));
    return wrapper;
  }

  function openWatchdog(program = GUARD): GuardProcessWatchdog {
    return new GuardProcessWatchdog(root, program, silentLog);
  }

  const guardPid = () => must(readProcessIdentity(directory, "guard.json"), "a guard").pid;
  const readPid = async () => Number(readFileSync(join(directory, "pid"), "utf8"));
  const waitForProgram = async () => identify(await until(DEADLINE_MS, "it runs", readPid));
  const waitForEnd = (program: ProcessIdentity) =>
    until(DEADLINE_MS, "it is killed", async () => !isProcessAlive(program, bootId));

  /** Runs the task, stops its guard, and lets the lease expire. No engine scans for the rest. */
  async function expireWithoutGuard(wrapper: ChildProcess): Promise<void> {
    const watchdog = openWatchdog();
    watchdog.set(TASK, watchdog.now() + 100_000);
    wrapper.stdin?.end();
    const program = await waitForProgram();
    killProcess(guardPid(), "SIGSTOP");
    watchdog.set(TASK, watchdog.now());
    await waitForEnd(program);
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-guard-"));
    directory = join(root, TASK);
    mkdirSync(directory);
    started = [];
  });
  afterEach(() => {
    for (const one of [readProcessIdentity(directory, "guard.json"), ...started]) {
      if (one !== undefined && isProcessAlive(one, bootId)) killProcess(one.pid, "SIGKILL");
    }
    rmSync(root, { recursive: true, force: true });
  });

  it("runs before the program does, however long it takes to start", async () => {
    const slow = join(root, "slow.mjs");
    const lines = [
      'import { existsSync } from "fs"; import { setTimeout } from "timers/promises";',
      `while (!existsSync("${root}/ready")) await setTimeout(20);`,
      `await import("${GUARD}");`,
    ];
    writeFileSync(slow, lines.join("\n"));
    const wrapper = startWrapper(PROGRAM);
    const watchdog = openWatchdog(pathToFileURL(slow));
    watchdog.set(TASK, watchdog.now() + 100_000);
    wrapper.stdin?.end();
    await pause(300);
    expect(existsSync(join(directory, "pid"))).to.equal(false);
    writeFileSync(join(root, "ready"), "");
    await waitForProgram();
  });

  it("is not needed while the agent runs, also for a child in another session", async () => {
    await expireWithoutGuard(startWrapper(`setsid -w ${PROGRAM}`));
  });

  it("is not needed for a daemon either, if the task has a cgroup", async function () {
    const cgroups = new Cgroups(`skein-guard-${process.pid}`);
    try {
      if (!cgroups.tracksTasks) skip(this, "this user cannot create a cgroup");
      const wrapper = startWrapper(`setsid -f ${PROGRAM}; sleep 100`);
      await cgroups.enter({ taskId: TASK } as RunSpec, must(wrapper.pid, "a pid"));
      await expireWithoutGuard(wrapper);
    } finally {
      await until(DEADLINE_MS, "its cgroups are gone", async () => {
        cgroups.remove(TASK);
        return cgroups.listGroups(TASK).length === 0;
      });
      removeEmptyCgroups([`skein-guard-${process.pid}`]);
    }
  });
});
