/** Background work, with real processes and cgroups. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { getPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { SSH_KEY_VARIABLE } from "@skein/common/model/offsite-destination";
import {
  type BackgroundOptions,
  saveTasksCgroup,
  startBackground,
  waitForSuccess,
  yieldToTasks,
} from "@skein/common/system/process/background";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { withRestic } from "@skein/common/system/restic/restic";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { needRestic } from "../support/s3-server.ts";
import { until } from "../support/wait.ts";
import { CopyFixture, createFreeze, IS_ROOT } from "./volume-copy/fixture.ts";

function start(script: string, options?: BackgroundOptions) {
  return startBackground(["sh", ["-c", script]], options);
}

describe("background work", function () {
  this.timeout(120_000);
  let home = "";
  const groups: string[] = [];

  function createGroup(context: Mocha.Context, controller: "cpu" | "memory"): string {
    const parent = findCgroupDirectory(controller);
    if (parent === undefined || !IS_ROOT) {
      skip(context, `it needs root and the ${controller} controller of cgroup v1`);
    }
    const group = fs.mkdtempSync(join(parent, "skein-test-"));
    groups.push(join(group, "background"), group);
    return group;
  }

  beforeEach(() => {
    home = fs.mkdtempSync(join(tmpdir(), "skein-background-"));
    yieldToTasks(home);
  });
  afterEach(async () => {
    fs.rmSync(home, { recursive: true });
    for (const group of groups.splice(0).filter(fs.existsSync)) {
      await until(30_000, "the cgroup is removed", () => {
        fs.rmdirSync(group);
        return true;
      });
    }
  });

  it("has the highest OOM score, and a nice value unless an application may wait", async () => {
    const read = (options: BackgroundOptions) =>
      text(start("cat /proc/self/oom_score_adj; nice", options).stdout);
    expect(await read({})).to.equal(`1000\n${Math.min(19, getPriority() + 12)}\n`);
    expect(await read({ isUrgent: true })).to.equal(`1000\n${getPriority()}\n`);
    expect(await read({ canBecomeUrgent: true })).to.equal(`1000\n${getPriority()}\n`);
  });

  it("takes its children with it", async () => {
    expect(await text(start("sleep 600 & echo done").stdout)).to.equal("done\n");
  });

  it("ends with its node, children included", async () => {
    const program = `import("@skein/common/system/process/background").then((it) =>
      it.startBackground(["sh", ["-c", "sleep 600 & echo $!; wait"]]).stdout.pipe(process.stdout))`;
    const node = spawn(process.execPath, ["--import", "tsx", "-e", program]);
    const path = `/proc/${Number(await once(node.stdout, "data"))}/cmdline`;
    await until(30_000, "the child runs", () => readProcOrEmpty(path).startsWith("sleep"));
    node.kill("SIGKILL");
    await until(30_000, "the child ends", () => readProcOrEmpty(path) === "");
  });

  it("names memory as the cause when the kernel kills it", async function () {
    const cwd = createGroup(this, "memory");
    const script = `set -e; echo 8M >memory.limit_in_bytes; echo 0 >memory.swappiness
      echo 0 >cgroup.procs; exec dd if=/dev/zero of=/dev/null bs=32M count=1`;
    expect(await waitForSuccess(start(script, { cwd })).catch(String)).to.include("out of memory");
  });

  it("leaves its CPU group only for a pause and for a final pass", async function () {
    const tasks = createGroup(this, "cpu");
    saveTasksCgroup(tasks);
    const read = (file: string) => fs.readFileSync(join(tasks, "background", file), "utf8");
    const fixture = new CopyFixture();
    try {
      await fixture.capture({ mode: "final" });
      expect(fs.existsSync(join(tasks, "background"))).to.equal(false);
      // The process sends this between its two pauses, and cannot pass the second by itself.
      fs.writeFileSync(join(fixture.data, "file"), Buffer.alloc(2 ** 23, 1));
      const seen: string[] = [];
      const note = (when: string) => () => seen.push(`${when} ${read("tasks") ? "low" : "high"}`);
      const output = new PassThrough().on("data", note("sends"));
      await fixture.capture({ output, freeze: createFreeze(note("pause"), note("pause")) });
      expect(seen).to.include.members(["pause high", "sends low"]).and.not.include("pause low");
      expect(read("cpu.shares")).to.equal("256\n");
    } finally {
      await fixture.close();
    }
  });

  it("keeps the SSH key out of restic's directory", async function () {
    needRestic(this);
    const environment = { [SSH_KEY_VARIABLE]: "the private key" };
    const access = { url: "sftp://user@127.0.0.1:1//never-dialled", password: "p", environment };
    const files = await withRestic(access, { scratch: home }, async () =>
      execFileSync("grep", ["-r", "", home], { encoding: "utf8" }),
    );
    expect(files).to.include("ssh -F").and.not.include("the private key");
  });

  it("has its leftovers removed by a node that starts without a manager or a job", async () => {
    const machine = new Machine(1);
    // After a reboot, the pid in the name may be in use again.
    const left = ["restic", "manager/restic"].map((path) =>
      join(machine.directory, path, "skein-restic-1-a"),
    );
    for (const directory of left) {
      fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
      fs.writeFileSync(join(directory, "key"), "the private key");
    }
    try {
      await machine.start();
      await until(30_000, "both are removed", () => !left.some(fs.existsSync));
    } finally {
      await machine.remove();
    }
  });
});
