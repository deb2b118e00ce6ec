/** What a node starts for its users ranks below its agent when memory or CPU runs short. */
import fs from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import { groupFolder } from "@skein/common/system/control-groups";
import { defaultOomScore } from "@skein/worker/engine/shell/priority";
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
      expect(await box.docker.shows(/\d/, "inspect", "-f", format, image)).to.equal(score);
      await box.ok(`rm -f ${image}`);
    });
  }

  it("holds for a build", async () => {
    fs.writeFileSync(join(box.scratch, "Dockerfile"), `FROM box\nRUN echo score $(${SCORE})\n`);
    expect((await box.machine.skein("build", box.scratch)).text).to.include(`score ${DEFAULT}`);
  });

  it("needs neither root nor a cgroup", async () => {
    const machine = await new Machine(2, { address: "", inside: [], uid: NOBODY }).start();
    try {
      const ran = await DockerCli.at(machine.socket).ok(
        "run",
        "host",
        "sh",
        "-c",
        `${SCORE}; nice`,
      );
      expect(ran).to.equal(`${DEFAULT}${Math.min(19, getPriority() + 6)}\n`);
    } finally {
      await machine.remove();
    }
  });

  it("makes the kernel kill a task's small processes before the larger agent", async function () {
    const parent = groupFolder("memory");
    if (parent === undefined) {
      process.stdout.write("skipped: it needs the memory controller of cgroup v1\n");
      return this.skip();
    }
    const group = fs.mkdtempSync(join(parent, "skein-test-"));
    fs.writeFileSync(join(group, "memory.limit_in_bytes"), "300M");
    fs.writeFileSync(join(group, "memory.swappiness"), "0");
    const inside = ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group];
    const machine = await new Machine(3, { address: "", inside }).start();
    try {
      const hold = "dd if=/dev/zero bs=20M count=1 2>/dev/null | sleep 3";
      const script = `for n in $(seq 20); do ${hold} & done; wait`;
      await DockerCli.at(machine.socket).run(["run", "host", "sh", "-c", script]);
      const counters = fs.readFileSync(join(group, "memory.oom_control"), "utf8");
      expect(counters).to.match(/^oom_kill [1-9]/m);
      expect((await machine.ask("GET /_ping")).status).to.equal(200);
    } finally {
      await machine.remove();
      await removeGroup(group);
    }
  });
});

/** The worker's helpers may take a moment to exit. */
function removeGroup(group: string): Promise<unknown> {
  return until(30_000, "the cgroup is removed", () => {
    const inner = fs.readdirSync(group, { withFileTypes: true }).filter((one) => one.isDirectory());
    for (const { name } of inner) fs.rmdirSync(join(group, name));
    fs.rmdirSync(group);
    return true;
  });
}
