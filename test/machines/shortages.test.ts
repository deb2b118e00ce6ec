/** A machine with little memory and few processes names the service that uses them up. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { followAdvice, type Shell } from "../remedies/follow.ts";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const PROCESSES = 600;
/** Leaves zombies until a fork fails. */
const ZOMBIES = "while (defined(my $pid = fork)) { exit if !$pid } sleep 600";

describe("a machine that runs short", function shortages() {
  this.timeout(120_000);
  let machine: Machine;
  let groups: readonly string[] = [];

  before(async function start() {
    needRoot(this);
    const parents = [findCgroupDirectory("memory"), findCgroupDirectory("pids")];
    if (parents.includes(undefined)) skip(this, "it needs cgroup v1");
    groups = parents.map((parent = "") => join(parent, `short-${process.pid}`));
    for (const group of groups) mkdirSync(group);
    writeFileSync(`${groups[0]}/memory.limit_in_bytes`, "600M");
    writeFileSync(`${groups[0]}/memory.swappiness`, "0");
    writeFileSync(`${groups[1]}/pids.max`, String(PROCESSES));

    const enter = groups.map((group) => `echo $$ >${group}/cgroup.procs`).join("; ");
    const inside = [
      "unshare",
      "--net",
      "sh",
      "-ec",
      `${enter}; ip link set lo up; exec "$@"`,
      "sh",
    ];
    machine = new Machine(1, { address: "127.0.0.2", inside });
    await machine.start();
    expect((await machine.init()).status).to.equal(200);
  });

  after(async () => {
    if (groups.length === 0) return;
    await machine.remove();
    for (const group of groups) {
      await eventually(DEADLINE_MS, "its cgroups are removed", async () => {
        execFileSync("find", [group, "-type", "d", "-delete"], { stdio: "pipe" });
      });
    }
  });

  async function create(Name: string, Command: readonly string[], Limits = {}): Promise<void> {
    const TaskTemplate = {
      ContainerSpec: { Image: "host", Command },
      Resources: { Limits },
      RestartPolicy: { Condition: "none" },
    };
    const { status } = await machine.request("POST /services/create", {
      body: { Name, TaskTemplate },
    });
    expect(status).to.equal(201);
  }

  function expectProblem(kind: string, text: RegExp) {
    return eventually(DEADLINE_MS, kind, async () => {
      const { body } = await machine.request("GET /skein/v1/status");
      const found = (body as ManagerStatusResponse).problems.find((one) => one.kind === kind);
      expect(`${found?.problem}. ${found?.remedy}`).to.match(text);
    });
  }

  it("reports a kill at a task's limit, and one for the machine's lack of memory", async () => {
    const allocate = ["dd", "if=/dev/zero", "of=/dev/null", "bs=700M", "count=1"];
    await create("small", allocate, { MemoryBytes: 16 * 1024 ** 2 });
    await expectProblem("limit-reached", /memory limit.* service small \(peak 16 MiB\)/);

    await create("large", allocate);
    await expectProblem("out-of-memory", /service large \(peak .*--limit-memory SIZE large$/);
  });

  it("processes-exhausted: names a service's zombies, and keeps a reserve", async () => {
    const count = (): number => Number(readFileSync(`${groups[1]}/pids.current`, "utf8"));
    await create("leaky", ["perl", "-e", ZOMBIES]);
    await expectProblem("processes-exhausted", /--limit-pids N leaky$/);

    await create("second", ["perl", "-e", ZOMBIES]);
    await expectProblem("processes-exhausted", /few of its 600 .* is service leaky/);
    await until(DEADLINE_MS, "both have all that they can get", () => count() > PROCESSES - 100);
    expect(count()).to.be.below(PROCESSES - 30);

    const sh: Shell = async (line) => (await machine.skein(...line.split(" ").slice(1))).text;
    await machine.request("DELETE /services/second");
    await followAdvice(sh, { kind: "processes-exhausted", values: { N: "20" } });
    expect(count()).to.be.below(PROCESSES / 2);
  });
});
