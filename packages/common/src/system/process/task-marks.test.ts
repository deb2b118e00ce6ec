import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { needLinux } from "../skip.testing.ts";
import { readProcessStat } from "./process-stat.ts";
import { readTaskMarkers, TASK_MARKER_FD, withDescendantProcesses } from "./task-marks.ts";

describe("marks of a task's process", () => {
  let directory: string;
  let child: ChildProcess | undefined;

  before(function () {
    needLinux(this);
    directory = mkdtempSync(join(tmpdir(), "skein-marks-"));
    mkdirSync(join(directory, "task-1"));
  });
  afterEach(() => child?.kill("SIGKILL"));
  after(() => {
    if (directory !== undefined) rmSync(directory, { recursive: true });
  });

  async function marks(env: Record<string, string>, outputAt: number) {
    const output = openSync(join(directory, "task-1", "stdout"), "a");
    const stdio = Array.from({ length: outputAt }, () => "ignore" as const);
    child = spawn("/bin/sleep", ["60"], { env, stdio: [...stdio, output] });
    const pid = child.pid ?? 0;
    // `spawn` returns in the middle of the exec, before the kernel shows the new environment.
    while (readProcessStat(pid)?.isInExec === true) await sleep(1);
    return readTaskMarkers(pid);
  }

  it("are Skein's variables, and no others", async () => {
    const found = await marks({ SKEIN_TASK_ID: "task-2", A: "1" }, 3);
    expect(found.has("SKEIN_TASK_ID=task-2")).to.equal(true);
    expect(found.has("A=1")).to.equal(false);
    expect(found.has("task-1")).to.equal(false);
  });

  for (const outputAt of [1, 2, TASK_MARKER_FD]) {
    it(`are where its output goes, at descriptor ${outputAt}`, async () => {
      expect((await marks({}, outputAt)).has("task-1")).to.equal(true);
    });
  }

  it("do not include text inside another variable", async () => {
    const found = await marks({ A: "SKEIN_TASK_ID=task-3", MY_SKEIN_TASK_ID: "task-4" }, 3);
    expect([...found].filter((mark) => mark.includes("SKEIN_"))).to.deep.equal([]);
  });

  it("are empty for a process that does not exist", () => {
    expect([...readTaskMarkers(2 ** 30)].filter((mark) => mark !== "")).to.deep.equal([]);
  });
});

describe("the offspring of a task's process", () => {
  const kin = (pid: number, parent: number, session: number) => ({ pid, parent, session });

  it("include its descendants in any session, and the rest of its own session", () => {
    const leader = kin(10, 1, 10);
    const own = [kin(9, 12, 12), leader, kin(11, 1, 10), kin(12, 11, 12)];
    const others = [kin(1, 0, 1), kin(20, 1, 20), kin(21, 20, 20)];
    expect(withDescendantProcesses([leader], [...own, ...others])).to.deep.equal(own);
  });

  it("do not include the session that it inherited", () => {
    const found = kin(12, 11, 10);
    expect(
      withDescendantProcesses([found], [kin(10, 1, 10), kin(11, 10, 10), found]),
    ).to.deep.equal([found]);
  });
});
