/** Tests the process engine on real processes: exits, stopping, adoption and cleanup. */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { taskId } from "@skein/common/ids";
import { readUlimit } from "@skein/common/model/ulimit";
import { killProcess, killProcessGroup } from "@skein/common/system/process/kill";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { needLinux, needRoot, skip } from "@skein/common/system/skip.testing";
import type { RunSpec } from "@skein/worker/engine/engine";
import { START_CPU_MS_MAX } from "@skein/worker/engine/process/stat";
import { expect } from "chai";
import { within } from "../support/wait.ts";
import {
  EngineBench,
  inSession,
  listProcesses,
  living,
  RUN,
  shell,
  spec,
  stat,
} from "./support/engine-bench.ts";

describe("the process engine", function () {
  this.timeout(20_000);
  let bench: EngineBench;

  before(function () {
    needLinux(this);
  });
  beforeEach(async () => {
    bench = new EngineBench();
    await new Promise((done) => bench.engine.adopt(done));
  });
  afterEach(() => bench.close());

  describe("tells how a task ended", () => {
    const rows: readonly (readonly [string, string, number])[] = [
      ["success", "exit 0", 0],
      ["its own exit code", "exit 7", 7],
      ["a signal it sent itself", "kill -KILL $$", 137],
      ["a signal it did not catch", "kill -TERM $$", 143],
      ["a command that is not there", "nosuchcommand", 127],
    ];
    for (const [name, script, exitCode] of rows) {
      it(name, async () => {
        const task = shell(script);
        await bench.started(task);
        const exited = await bench.event("exited", task.taskId);
        expect(exited).to.deep.include({ exitCode, stopped: false });
        expect(bench.events.filter((event) => event.kind === "exited")).to.have.length(1);
      });
    }
  });

  it("keeps the output as written, with nothing added by the wrapper shell", async () => {
    const task = shell('printf "out %s\\n" "$HOSTVAR"; printf err >&2; kill -TERM $$', {
      env: { HOSTVAR: "a  b" },
    });
    await bench.started(task);
    await bench.event("exited", task.taskId);
    expect(bench.output(task.taskId)).to.equal("out a  b\n");
    expect(bench.output(task.taskId, "stderr")).to.equal("err");
  });

  it("hands over arguments, environment and directory untouched", async () => {
    const script = `const { argv, env } = process;
      console.log(JSON.stringify([argv.slice(1), process.cwd(), env.A, "HOME" in env]));`;
    const args = ["-e", script, "--", "two words", "$HOME", "*", ""];
    const task = spec([process.execPath, ...args], { directory: "/tmp", env: { A: "x=1\ny" } });
    await bench.started(task);
    await bench.event("exited", task.taskId);
    const expected = [["two words", "$HOME", "*", ""], "/tmp", "x=1\ny", false];
    expect(JSON.parse(bench.output(task.taskId))).to.deep.equal(expected);
  });

  describe("names the program, file or directory that is missing on the node", () => {
    const absent = "is not on worker-2: no such";
    const program = `${absent} program in PATH; check the name, install it, or use a constraint`;
    const path = `${absent} file; check the path, install it, or use a constraint`;
    const file = `${absent} file in /tmp; check the name and --workdir, or use --bundle`;
    const folder = `${absent} directory; set another --workdir, or use --bundle`;
    const assigned =
      "executable file not found; set variables with environment or --env, not in the command";
    const bundle = { name: "web", digest: "sha256:0" };
    const rows: readonly (readonly [readonly string[], Partial<RunSpec>, string])[] = [
      [["nosuch"], {}, `nosuch ${program}`],
      [["/nosuch", "x"], {}, `/nosuch ${path}`],
      [["node", "/nosuch.js"], {}, `/nosuch.js ${path}`],
      [["./nosuch"], { directory: "/tmp" }, `./nosuch ${file}`],
      [["sh"], { directory: "/x/y" }, `/x/y ${folder}`],
      [["node", "server.js"], { directory: "/tmp" }, `server.js ${file}`],
      [[process.execPath, "a/b.mjs", "c.js"], { directory: "/tmp" }, `a/b.mjs ${file}`],
      [["sh", "nosuch.sh"], { directory: "/tmp" }, `nosuch.sh ${file}`],
      [["nosuch"], { bundle }, `nosuch ${program}`],
      [["PIN=12", "node"], {}, `exec: "PIN=********": ${assigned}`],
      [["URL=redis://pw@db", "node"], { bundle }, `exec: "URL=********": ${assigned}`],
      [
        ["node", "server.js"],
        { directory: "/tmp", bundle },
        "server.js is not in bundle web; push the directory that contains it",
      ],
    ];
    for (const [argv, options, error] of rows) {
      it(`${argv.join(" ")}: ${error}`, async () => {
        const task = spec(argv, options);
        bench.engine.prepare(task);
        expect((await bench.event("rejected", task.taskId)).error).to.equal(error);
      });
    }

    const present: readonly (readonly string[])[] = [
      ["node", "-e", "process.exit(0)", "server.js"],
      ["node", "server"],
      ["echo", "server.js"],
      ["sh", "-c", "exit 0", "nosuch.sh"],
    ];
    for (const argv of present) {
      it(`and does not reject what it cannot be sure of: ${argv.join(" ")}`, async () => {
        const task = spec(argv, { directory: "/tmp" });
        await bench.started(task);
        await bench.event("exited", task.taskId);
      });
    }
  });

  describe("rejects with the system's own words", () => {
    const rows: readonly (readonly [readonly string[], Partial<RunSpec>, string])[] = [
      [["/tmp"], {}, 'exec: "/tmp": is a directory'],
      [["/etc/passwd"], {}, 'exec: "/etc/passwd": permission denied'],
      [["sh"], { directory: "/etc/passwd" }, 'chdir to "/etc/passwd": not a directory'],
      [
        ["sh"],
        { user: "nosuchuser" },
        "unable to find user nosuchuser: no matching entries in passwd file",
      ],
    ];
    for (const [argv, options, error] of rows) {
      it(error, async () => {
        const task = spec(argv, options);
        bench.engine.prepare(task);
        expect((await bench.event("rejected", task.taskId)).error).to.equal(error);
      });
    }

    it("too long an argument list", async () => {
      const task = spec(["/bin/true", "x".repeat(200_000)]);
      await bench.prepared(task);
      bench.engine.start(task.taskId);
      const { error } = await bench.event("rejected", task.taskId);
      expect(error).to.equal('exec: "/bin/true": argument list too long');
    });
  });

  it("keeps a limit, or refuses the task with the system's words", async () => {
    const task = shell("cat /proc/self/cgroup; sleep 30", { limitPids: 7 });
    bench.engine.prepare(task);
    if (!bench.cgroups.kinds().includes("pids")) {
      const { error } = await bench.event("rejected", task.taskId);
      expect(error).to.match(/^cannot limit pids: no writable cgroup: /);
      return;
    }
    await bench.event("prepared", task.taskId);
    bench.engine.start(task.taskId);
    await bench.event("started", task.taskId);
    await bench.printed(task.taskId, `skein-test-${RUN}/${task.taskId}`);
    bench.engine.stop(task.taskId);
    await bench.event("exited", task.taskId);
  });

  it("sets ulimits and the out-of-memory score before the program begins", async () => {
    const task = shell("ulimit -n; ulimit -Hn; cat /proc/self/oom_score_adj; sleep 30", {
      ulimits: [{ name: "nofile", soft: 77, hard: 99 }],
      oomScoreAdj: 321,
    });
    await bench.started(task);
    for (const text of ["77", "99", "321"]) await bench.printed(task.taskId, text);
    bench.engine.stop(task.taskId);
    await bench.event("exited", task.taskId);
  });

  it("says that a task was killed for lack of memory", async function () {
    if (!bench.cgroups.kinds().includes("memory")) skip(this, "it needs a writable memory cgroup");
    const task = shell("head -c 200000000 /dev/zero | tail", { limitMemoryBytes: 16 * 1024 ** 2 });
    await bench.started(task);
    const exited = await bench.event("exited", task.taskId);
    expect(exited).to.include({ exitCode: 137, outOfMemory: true });
  });

  it("lifts a ulimit of -1", async () => {
    const task = shell("ulimit -t", { ulimits: [readUlimit({ Name: "cpu", Soft: -1, Hard: -1 })] });
    await bench.started(task);
    expect((await bench.event("exited", task.taskId)).exitCode).to.equal(0);
    expect(bench.output(task.taskId)).to.equal("unlimited\n");
  });

  it("responds to a health check: its exit status, and silence", async () => {
    const id = taskId(`check-${RUN}`);
    const check = { taskId: id, env: { PATH: "/bin:/usr/bin" }, directory: "/" };
    const probe = async (script: string, timeoutMs = 10_000) => {
      bench.events.length = 0;
      bench.engine.check({ ...check, timeoutMs, argv: ["/bin/sh", "-c", script] });
      const { healthy, output } = await bench.event("checked", id);
      return `${healthy} ${output}`;
    };
    expect(await probe("echo fine")).to.equal("true fine");
    expect(await probe("echo bad; exit 3")).to.equal("false bad");
    expect(await probe("exit 4")).to.equal("false exit status 4");
    expect(await probe("sleep 60", 300)).to.equal("false timed out after 300 ms");
  });

  describe("stops", () => {
    it("with the stop signal, which the program may handle", async () => {
      const task = shell('trap "echo bye; exit 5" INT; echo up; while :; do sleep 0.02; done', {
        stopSignal: "SIGINT",
      });
      await bench.started(task);
      await bench.printed(task.taskId, "up");
      bench.engine.stop(task.taskId);
      expect(await bench.event("exited", task.taskId)).to.deep.include({
        exitCode: 5,
        stopped: true,
      });
      expect(bench.output(task.taskId)).to.equal("up\nbye\n");
    });

    it("with SIGKILL after the grace period", async () => {
      const task = shell('trap "" TERM; echo up; while :; do sleep 0.02; done', {
        stopGraceMs: 300,
      });
      await bench.started(task);
      await bench.printed(task.taskId, "up");
      const began = Date.now();
      bench.engine.stop(task.taskId);
      bench.engine.stop(task.taskId);
      // The limit rules out the default grace period, which is ten times as long.
      const exited = await within(2990, "the task is killed", bench.event("exited", task.taskId));
      expect(exited).to.deep.include({ exitCode: 137, stopped: true });
      expect(Date.now() - began).to.be.at.least(290);
    });

    it("the whole tree, a grandchild in a session of its own included", async () => {
      const task = shell(
        "setsid sh -c 'setsid sleep 1000 & sleep 1000' & sleep 1000 & echo up; wait",
      );
      await bench.started(task);
      await bench.printed(task.taskId, "up");
      await bench.until(() => listProcesses(task.taskId).length >= 5, "the tree");
      bench.engine.stop(task.taskId);
      await bench.event("exited", task.taskId);
      expect(listProcesses(task.taskId)).to.deep.equal([]);
    });

    it("the children left by a program that exited", async () => {
      const task = shell("sleep 1000 & setsid sleep 1000 & exit 3");
      await bench.started(task);
      expect(await bench.event("exited", task.taskId)).to.deep.include({ exitCode: 3 });
      expect(listProcesses(task.taskId)).to.deep.equal([]);
    });

    /** Runs `script` outside a task. The task stops after a scan and the script's second step. */
    async function stopBeside(script: (task: string) => string): Promise<ChildProcess> {
      const task = shell("sleep 1000");
      await bench.started(task);
      const other = spawn("/bin/sh", ["-c", script(task.taskId)], { detached: true, env: {} });
      await once(other.stdout, "data");
      await bench.engine.members(task.taskId);
      other.stdin.write("\n");
      await once(other.stdout, "data");
      bench.engine.stop(task.taskId);
      await bench.event("exited", task.taskId);
      return other;
    }

    it("a stray that got the task's variable at an exec, after a scan had seen it", async () => {
      const stray = await stopBeside(
        (task) => `echo; read -r _; SKEIN_TASK_ID=${task} exec /bin/sh -c 'echo; read -r _'`,
      );
      expect(await bench.until(() => stray.signalCode ?? undefined, "its end")).to.equal("SIGTERM");
    });

    it("but no reader that had the task's output open during a scan", async () => {
      const open = (task: string) => `exec 9<${join(bench.directory, "tasks", task, "stdout")}`;
      const reader = await stopBeside(
        (task) => `${open(task)}; echo; read -r _; exec 9<&-; echo; read -r _; exit 7`,
      );
      reader.stdin?.on("error", () => undefined).end();
      await bench.until(() => reader.exitCode ?? reader.signalCode ?? undefined, "its end");
      expect(reader.exitCode).to.equal(7);
    });

    it("a child that cleared its environment", async () => {
      const task = shell("env -i sleep 1000 & env -i sleep 1000");
      const pid = await bench.started(task);
      await bench.until(() => inSession(pid).length >= 4, "the children");
      bench.engine.stop(task.taskId);
      await bench.event("exited", task.taskId);
      expect(inSession(pid)).to.deep.equal([]);
    });

    it("only after every process had its grace period, not just the first", async () => {
      const saves =
        "trap 'sleep 0.5; echo saved; exit' TERM; echo up; while :; do sleep 0.02; done";
      const task = shell(`sh -c "${saves}"; true`);
      await bench.started(task);
      await bench.printed(task.taskId, "up");
      bench.engine.stop(task.taskId);
      await bench.event("exited", task.taskId);
      expect(bench.output(task.taskId)).to.equal("up\nsaved\n");
    });

    it("a daemon that left its session and dropped its environment and files", async () => {
      const seconds = 40_000 + (process.pid % 10_000);
      const daemon = () => living().filter(({ command }) => command === `sleep ${seconds} `);
      const task = shell(`(env -i setsid sleep ${seconds} <&- >/dev/null 2>&1 &); sleep 1000`);
      await bench.started(task);
      await bench.until(() => daemon().length > 0, "the daemon");
      bench.engine.stop(task.taskId);
      await bench.event("exited", task.taskId);
      expect(daemon()).to.deep.equal([]);
    });

    it("a task that is still starting", async () => {
      const task = shell("echo ran; sleep 1000");
      await bench.prepared(task);
      bench.engine.start(task.taskId);
      bench.engine.stop(task.taskId);
      expect(await bench.event("exited", task.taskId)).to.deep.include({ stopped: true });
      expect(bench.output(task.taskId)).to.equal("");
    });

    it("with the stop signal a task that has only just begun", async () => {
      const tasks = Array.from({ length: 30 }, () => spec(["sleep", "1000"]));
      for (const task of tasks) {
        await bench.started(task);
        bench.engine.stop(task.taskId);
      }
      for (const task of tasks) {
        // Exit code 137 would mean that the signal was lost and the grace period ran out.
        expect(await bench.event("exited", task.taskId)).to.deep.include({ exitCode: 143 });
      }
    });

    it("a stopped (SIGSTOP) task after the grace period", async () => {
      const task = shell("sleep 1000", { stopGraceMs: 200 });
      const pid = await bench.started(task);
      killProcessGroup(pid, "SIGSTOP");
      bench.engine.stop(task.taskId);
      expect(await bench.event("exited", task.taskId)).to.deep.include({ exitCode: 137 });
    });
  });

  it("treats the death of the group leader as the task's end, and kills the rest", async () => {
    const task = shell("setsid sleep 1000 & sleep 1000");
    const pid = await bench.started(task);
    killProcess(pid, "SIGKILL");
    expect(await bench.event("exited", task.taskId)).to.deep.include({
      exitCode: 137,
      stopped: false,
    });
  });

  describe("adopts what a previous agent left", () => {
    it("a running task, which goes on, and whose exit code it learns", async () => {
      const go = join(bench.directory, "go");
      const script = `i=0; while [ ! -e ${go} ]; do i=$((i+1)); echo $i; sleep 0.02; done; exit 9`;
      const task = shell(script);
      const pid = await bench.started(task);
      await bench.printed(task.taskId, "1\n");
      expect(await bench.restart()).to.deep.equal([{ taskId: task.taskId, state: "running", pid }]);
      const seen = bench.output(task.taskId);
      writeFileSync(go, "");
      expect(await bench.event("exited", task.taskId)).to.deep.include({
        exitCode: 9,
        stopped: false,
      });
      const lines = bench.output(task.taskId).trimEnd().split("\n");
      expect(bench.output(task.taskId).startsWith(seen)).to.equal(true);
      expect(lines).to.deep.equal(lines.map((_, index) => String(index + 1)));
    });

    it("a task that ended meanwhile, with its exit code", async () => {
      const task = shell("sleep 0.1; exit 4");
      const pid = await bench.started(task);
      bench.engine.close();
      await bench.until(() => !existsSync(`/proc/${pid}`), "end of the task");
      const exited = { taskId: task.taskId, state: "exited", exitCode: 4 };
      expect(await bench.restart()).to.deep.equal([exited]);
    });

    it("a task whose leader was killed meanwhile: 137, and nothing of it left", async () => {
      const task = shell("setsid sleep 1000 & sleep 1000");
      const pid = await bench.started(task);
      await bench.until(() => listProcesses(task.taskId).length >= 4, "the tree");
      bench.engine.close();
      await bench.kill(pid);
      const [found] = await bench.restart();
      expect(found).to.deep.equal({ taskId: task.taskId, state: "exited", exitCode: 137 });
      expect(listProcesses(task.taskId)).to.deep.equal([]);
    });

    it("a task whose leader was killed, and ends children with no environment", async () => {
      const task = shell("env -i sleep 1000 & echo up; wait");
      const pid = await bench.started(task);
      await bench.printed(task.taskId, "up");
      await bench.until(() => inSession(pid).length >= 3, "the child");
      bench.engine.close();
      await bench.kill(pid);
      await bench.restart();
      expect(inSession(pid)).to.deep.equal([]);
    });

    it("and stops it like its own", async () => {
      const task = shell("setsid sleep 1000 & sleep 1000");
      await bench.started(task);
      await bench.restart();
      bench.engine.stop(task.taskId);
      const exited = await bench.event("exited", task.taskId);
      expect(exited).to.deep.include({ exitCode: 143, stopped: true });
    });

    it("never a process that only has the same pid", async () => {
      const task = shell("sleep 1000");
      const pid = await bench.started(task);
      bench.engine.close();
      const path = join(bench.directory, "tasks", task.taskId, "task.json");
      const record = JSON.parse(readFileSync(path, "utf8"));
      const begin = "setsid sleep 1000 >/dev/null 2>&1 & echo $!";
      const stranger = (): number => Number(execFileSync("sh", ["-c", begin]).toString());
      let other = stranger();
      // A reused pid never has the old start time (in 10 ms ticks), but a process this new might.
      while (readProcessStat(other)?.startTime === record.startTime) {
        killProcess(other, "SIGKILL");
        other = stranger();
      }
      writeFileSync(path, JSON.stringify({ ...record, pid: other }));
      const [found] = await bench.restart();
      expect(found).to.deep.equal({ taskId: task.taskId, state: "exited", exitCode: 137 });
      expect(existsSync(`/proc/${other}`), "the stranger lives").to.equal(true);
      const own = living().some((proc) => proc.pid === pid);
      expect(own, "the task's own, found by its environment").to.equal(false);
      killProcess(other, "SIGKILL");
    });

    it("a task of an earlier boot as killed", async () => {
      const task = shell("exit 0");
      await bench.started(task);
      await bench.event("exited", task.taskId);
      const directory = join(bench.directory, "tasks", task.taskId);
      const record = JSON.parse(readFileSync(join(directory, "task.json"), "utf8"));
      writeFileSync(join(directory, "task.json"), JSON.stringify({ ...record, bootId: "other" }));
      rmSync(join(directory, "status"));
      const exited = { taskId: task.taskId, state: "exited", exitCode: 137, isLost: true };
      expect(await bench.restart()).to.deep.equal([exited]);
    });

    it("nothing for a task that never started, even with a damaged record", async () => {
      const task = shell("exit 0");
      await bench.prepared(task);
      const path = join(bench.directory, "tasks", task.taskId, "task.json");
      writeFileSync(path, '{"schema":1,"pid":-1');
      expect(await bench.restart()).to.deep.equal([]);
    });
  });

  describe("gives a terminal", () => {
    const script = 'tty; trap "echo bye; exit 4" TERM; read -r line; echo "got $line"; read -r x';

    it("whose program is typed to, paused, and hears its own signals", async () => {
      const task = shell(script, { terminal: true, keepsInput: true });
      await bench.started(task);
      await bench.printed(task.taskId, "/dev/pts/");
      writeFileSync(join(bench.directory, "tasks", task.taskId, "stdin"), "hello\n");
      await bench.printed(task.taskId, "got hello\r\n");
      expect(await bench.engine.pause(task.taskId, true)).to.equal(true);
      expect(await bench.engine.pause(task.taskId, false)).to.equal(true);
      bench.engine.stop(task.taskId);
      expect(await bench.event("exited", task.taskId)).to.include({ exitCode: 4, stopped: true });
      expect(bench.output(task.taskId)).to.match(/bye\r\n$/);
    });

    it("to an adopted task, whose input did not end with the agent", async () => {
      const task = shell(script, { terminal: true, keepsInput: true });
      await bench.started(task);
      await bench.printed(task.taskId, "/dev/pts/");
      expect(await bench.restart()).to.have.nested.property("[0].state", "running");
      await bench.engine.signal(task.taskId, "SIGTERM");
      expect(await bench.event("exited", task.taskId)).to.include({ exitCode: 4 });
    });
  });

  describe("pauses", () => {
    const ticking = "sleep 1000 & while :; do echo tick; sleep 0.02; done";
    const ticks = (task: RunSpec): number => bench.output(task.taskId).length;
    const states = (task: RunSpec): readonly string[] =>
      listProcesses(task.taskId)
        .map(({ pid }) => stat(pid)[0] ?? "")
        .toSorted();

    it("all of a task, whose wrapper still tells of its end", async () => {
      const task = shell(ticking);
      const wrapper = await bench.started(task);
      await bench.printed(task.taskId, "tick");
      expect(await bench.engine.pause(task.taskId, true)).to.equal(true);
      const stopped = ticks(task);
      // The wrapper woke up when its children stopped, and may still be waiting for a CPU.
      await bench.until(() => stat(wrapper)[0] === "S", "a wrapper that waits");
      expect(new Set(states(task))).to.deep.equal(new Set(["S", "T"]));
      expect(states(task).filter((state) => state === "S")).to.have.length(1);
      const [found] = await bench.restart();
      expect(found).to.include({ state: "running", paused: true });
      expect(ticks(task)).to.equal(stopped);
      expect(await bench.engine.pause(task.taskId, false)).to.equal(true);
      await bench.until(() => ticks(task) > stopped, "another tick");
      await bench.engine.signal(task.taskId, "SIGKILL");
      await bench.event("exited", task.taskId);
    });

    describe("a task that is between vfork and exec", () => {
      /** The child opens a FIFO before its exec. Until then, the parent cannot stop. */
      async function startBlocked() {
        const fifo = join(bench.directory, "fifo");
        execFileSync("mkfifo", [fifo]);
        const open = `file_actions=[(os.POSIX_SPAWN_OPEN, 0, '${fifo}', os.O_RDONLY, 0)]`;
        const spawn = `os.posix_spawnp('sleep', ['sleep', '1000'], os.environ, ${open})`;
        const script = `import os; print('ready'); ${spawn}; print('spawned'); os.wait()`;
        const task = shell(`exec python3 -uc "${script}"`);
        await bench.started(task);
        await bench.printed(task.taskId, "ready");
        const isInVfork = ({ pid }: { pid: number }) =>
          stat(Number(stat(pid)[1]))[0] === "D" && stat(pid)[0] === "S";
        await bench.until(() => listProcesses(task.taskId).some(isInVfork), "the vfork");
        return { task, release: () => closeSync(openSync(fifo, "r+")) };
      }

      it("after the exec", async () => {
        const { task, release } = await startBlocked();
        setTimeout(release, 100);
        expect(await bench.engine.pause(task.taskId, true)).to.equal(true);
        expect(states(task).filter((state) => state === "T")).to.have.length(2);
        await bench.engine.signal(task.taskId, "SIGKILL");
        await bench.event("exited", task.taskId);
      });

      it("or fails, and leaves no stop signal pending", async () => {
        const { task, release } = await startBlocked();
        expect(await bench.engine.pause(task.taskId, true)).to.equal(false);
        release();
        await bench.printed(task.taskId, "spawned");
        await bench.engine.signal(task.taskId, "SIGKILL");
        await bench.event("exited", task.taskId);
      });
    });

    it("and resumes what is asked to end, so that it can", async () => {
      const task = shell('trap "exit 9" TERM; while :; do sleep 0.02; done');
      await bench.started(task);
      await bench.event("settled", task.taskId);
      await bench.engine.pause(task.taskId, true);
      bench.engine.stop(task.taskId);
      expect(await bench.event("exited", task.taskId)).to.include({ exitCode: 9, stopped: true });
      expect(await bench.engine.pause(task.taskId, true)).to.equal(false);
    });
  });

  it("survives the death of its spawner process, and starts a new one", async () => {
    const go = join(bench.directory, "go");
    const task = shell(`until [ -e ${go} ]; do sleep 0.1; done; exit 7`);
    const pid = await bench.started(task);
    await bench.event("settled", task.taskId);
    const spawner = Number(stat(pid)[1]);
    await bench.kill(spawner);
    writeFileSync(go, "");
    expect(await bench.event("exited", task.taskId)).to.deep.include({ exitCode: 7 });
    const next = shell("exit 8");
    await bench.started(next);
    expect(await bench.event("exited", next.taskId)).to.deep.include({ exitCode: 8 });
  });

  it("tells that a program has settled when it waits, not while it computes", async () => {
    const script = "i=0; while [ $i -lt 60000 ]; do i=$((i+1)); done; echo done; sleep 1000";
    const task = shell(script);
    await bench.started(task);
    await bench.event("settled", task.taskId);
    expect(bench.output(task.taskId)).to.equal("done\n");
    bench.engine.stop(task.taskId);
    await bench.event("exited", task.taskId);
  });

  it("reports that a program has settled only when all its threads wait", async () => {
    const work = "let sum = 0; for (let n = 0; n < 2e7; n += 1) sum += n; fs.writeSync(1, 'done')";
    const thread = JSON.stringify(`const fs = require('fs'); ${work}`);
    const script = `new worker_threads.Worker(${thread}, { eval: true }); setInterval(Date, 1e6)`;
    const task = spec([process.execPath, "-e", script]);
    const pid = await bench.started(task);
    await bench.event("settled", task.taskId);
    const printed = bench.output(task.taskId);
    // A slow machine may reach the bound on CPU time first.
    const spentMs = inSession(pid).reduce(
      (sum, proc) => sum + (readProcessStat(proc.pid)?.cpuMs ?? 0),
      0,
    );
    if (spentMs < START_CPU_MS_MAX) expect(printed).to.equal("done");
    bench.engine.stop(task.taskId);
    await bench.event("exited", task.taskId);
  });

  it("never begins a command whose agent died before it was on record", async () => {
    const task = shell("echo ran");
    await bench.prepared(task);
    bench.engine.start(task.taskId);
    bench.engine.close();
    await bench.until(() => listProcesses(task.taskId).length === 0, "end of the wrapper");
    expect(bench.output(task.taskId)).to.equal("");
  });

  it("removes every file of an ended task", async () => {
    const task = shell("echo x");
    await bench.started(task);
    await bench.event("exited", task.taskId);
    bench.engine.remove(task.taskId);
    const directory = join(bench.directory, "tasks", task.taskId);
    await bench.until(() => !existsSync(directory), "removal");
  });

  it("runs as another user when it is root", async function () {
    needRoot(this);
    const task = shell("id -u; echo $HOME $USER; echo again >>/dev/stdout; exit 6", {
      user: "nobody",
    });
    await bench.started(task);
    expect(await bench.event("exited", task.taskId)).to.deep.include({ exitCode: 6 });
    const nobody = execFileSync("id", ["-u", "nobody"]).toString().trim();
    expect(bench.output(task.taskId)).to.match(new RegExp(`^${nobody}\n/\\S* nobody\nagain\n$`));
  });

  it("rejects another user when it is not root", async function () {
    if (process.getuid?.() === 0) skip(this, "it needs an ordinary user");
    const task = shell("exit 0", { user: "root" });
    bench.engine.prepare(task);
    const { error } = await bench.event("rejected", task.taskId);
    expect(error).to.match(/^cannot run as user "root": the worker does not run as root/);
  });

  it("leaves nothing of tasks that are removed while they are prepared", async () => {
    const tasks = Array.from({ length: 20 }, () => spec(["sleep", "1000"]));
    for (const task of tasks) bench.engine.prepare(task);
    for (const task of tasks) bench.engine.remove(task.taskId);
    const later = Array.from({ length: 20 }, () => spec(["sleep", "1000"]));
    for (const task of later) await bench.prepared(task);
    const isGone = (task: RunSpec) => !existsSync(bench.engine.directory(task.taskId));
    await bench.until(() => tasks.every(isGone), "removal");
    expect(bench.events).to.have.length(later.length);
  });

  it("starts a hundred tasks and leaves none", async () => {
    const tasks = Array.from({ length: 100 }, () => spec(["sleep", "1000"]));
    const began = Date.now();
    await Promise.all(tasks.map((task) => bench.started(task)));
    process.stdout.write(`      100 tasks started in ${Date.now() - began} ms\n`);
    for (const task of tasks) bench.engine.stop(task.taskId);
    await Promise.all(tasks.map((task) => bench.event("exited", task.taskId)));
  });
});
