/** What a node starts for its users ranks below its agent when memory or CPU runs short. */
import fs from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { skip } from "@skein/common/system/skip.testing";
import { listChildGroups } from "@skein/worker/engine/limits/cgroup-files";
import { countTaskKills } from "@skein/worker/engine/limits/memory-counters";
import { defaultOomScore } from "@skein/worker/engine/limits/priority";
import { expect } from "chai";
import { NOBODY } from "../kernel/rootless.ts";
import { DockerCli } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";
import { BoxMachine } from "./support/box-machine.ts";

const SCORE = "cat /proc/self/oom_score_adj";
/** The worker inherits this process's score. */
const DEFAULT = `${defaultOomScore()}\n`;

describe("the priority of tasks", function () {
  this.timeout(120_000);
  let box: BoxMachine;

  before(async function () {
    box = await BoxMachine.start(this);
  });
  after(() => box?.remove());

  for (const [image, options, score] of [
    ["box", "--network none", DEFAULT],
    ["host", "--oom-score-adj 321", "321\n"],
  ] as const) {
    it(`of ${image} with ${options} also holds for its execs and health checks`, async () => {
      const run = `run -d --name ${image} ${options} --health-interval 100ms --health-cmd`;
      await box.ok(run, SCORE, image, "sh", "-c", `${SCORE}; sleep 600`);
      expect(await box.docker.shows(/\n/, "logs", image)).to.equal(score);
      expect(await box.ok(`exec ${image} sh -c`, SCORE)).to.equal(score);
      const format = "{{(index .State.Health.Log 0).Output}}";
      expect(await box.docker.shows(/\d/, "inspect", "-f", format, image)).to.equal(`${score}\n`);
      await box.ok(`rm -f ${image}`);
    });
  }

  it("is above that of a build", async () => {
    fs.writeFileSync(join(box.scratch, "Dockerfile"), `FROM box\nRUN echo score $(${SCORE})\n`);
    expect((await box.machine.skein("build", box.scratch)).text).to.include("score 1000\n");
  });

  it("needs neither root nor a cgroup", async () => {
    const machine = await new Machine(2, { address: "", inside: [], uid: NOBODY }).start();
    try {
      const run = ["run", "-v", "data:/data", "host", "sh", "-c", `${SCORE}; nice`];
      const ran = await DockerCli.at(machine.socket).ok(...run);
      expect(ran).to.equal(`${DEFAULT}${Math.min(19, getPriority() + 6)}\n`);
    } finally {
      await machine.remove();
    }
  });

  it("makes the kernel kill a task's small processes before the larger agent", async function () {
    const settings = { "memory.limit_in_bytes": "300M", "memory.swappiness": "0" };
    await inGroup(this, "memory", async (machine, group) => {
      for (const [file, value] of Object.entries(settings))
        fs.writeFileSync(join(group, file), value);
      const hold = "dd if=/dev/zero bs=20M count=1 2>/dev/null | sleep 600";
      const script = `for n in $(seq 20); do ${hold} & done; wait`;
      await DockerCli.at(machine.socket).run(["run", "-d", "host", "sh", "-c", script]);
      await until(60_000, "the kernel kills three processes", () => {
        const tasks = listChildGroups(group).flatMap(listChildGroups);
        return tasks.some((task) => countTaskKills(task) >= 3);
      });
      expect((await machine.request("GET /_ping")).status).to.equal(200);
    });
  });

  it("starts one program at a time under a small CPU quota", async function () {
    await inGroup(this, "cpu", async (machine, group) => {
      const docker = DockerCli.at(machine.socket);
      await machine.init();
      fs.writeFileSync(join(group, "cpu.cfs_quota_us"), "45000");
      const file = join(box.scratch, "starts");
      const work = "n=0; while [ $n -lt 20000 ]; do n=$((n + 1)); done";
      const script = `printf '(' >>${file}; ${work}; printf ')' >>${file}; exec sleep 600`;
      const program = ["--user=0", "host", "sh", "-c", script];
      const printed = (length: number) =>
        until(60_000, "all have started", () => {
          const text = fs.readFileSync(file, "utf8");
          return text.length === length && text;
        });
      await Promise.all([1, 2, 3].map(() => docker.ok("run", "-d", ...program)));
      expect(await printed(6)).to.equal("()()()");
      await docker.ok("service", "create", "-d", "--no-resolve-image", "--replicas=3", ...program);
      expect(await printed(12)).to.equal("()()()()()()");
      fs.writeFileSync(join(group, "cpu.cfs_quota_us"), "-1");
    });
  });
});

/** Runs `test` with a worker in a new cgroup of version 1. */
async function inGroup(
  context: Mocha.Context,
  controller: "cpu" | "memory",
  test: (machine: Machine, group: string) => Promise<void>,
): Promise<void> {
  const parent = findCgroupDirectory(controller);
  if (parent === undefined) skip(context, `it needs the ${controller} controller of cgroup v1`);
  const group = fs.mkdtempSync(join(parent, "skein-test-"));
  const inside = ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group];
  const machine = new Machine(3, { address: `127.99.${process.pid % 250}.3`, inside });
  try {
    await test(await machine.start(), group);
  } finally {
    await machine.remove();
    await removeGroup(group);
  }
}

/** The worker's helpers may take a moment to exit. */
function removeGroup(group: string): Promise<unknown> {
  return until(30_000, "the cgroup is removed", async () => {
    const inner = fs
      .readdirSync(group, { withFileTypes: true })
      .filter((entry) => entry.isDirectory());
    await Promise.all(inner.map(({ name }) => removeGroup(join(group, name))));
    fs.rmdirSync(group);
    return true;
  });
}
