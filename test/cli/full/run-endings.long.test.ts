/** How `skein run DIRECTORY` ends for a worker, for a slow crash loop, and if a manager is lost. */
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findManagerPid } from "@skein/cli/local/cluster-file";
import type { ApiTask } from "@skein/common/api/objects";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { until } from "../../support/wait.ts";
import { Shell } from "../support/shell.ts";

describe("skein run with a project", function () {
  this.timeout(180_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  let shared: string;
  const attempt = (...args: readonly string[]) => shell.skein(["--state-dir", stateDir, ...args]);

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await attempt(...args);
    expect(code, err).to.equal(0);
    return err + out;
  }

  function writeProject(name: string, script: string): string {
    const directory = join(shell.home, name);
    fs.mkdirSync(directory);
    fs.writeFileSync(join(directory, "Procfile"), "worker: exec sh start");
    fs.writeFileSync(join(directory, "start"), script);
    return directory;
  }

  before(() => skein("up", "--detach", "--no-dashboard", "--managers", "3", "--workers", "1"));
  // Under root, a task is another user, and cannot enter the shell's home.
  before(() => {
    shared = fs.mkdtempSync(join(tmpdir(), "skein-shared-"));
    fs.chmodSync(shared, 0o777);
  });
  after(() => shell.close());
  after(() => fs.rmSync(shared, { recursive: true }));

  it("takes the guessed port from a worker that goes on running", async () => {
    const project = writeProject("jobs", 'echo "job with $(printenv PORT)"; exec sleep 600');
    const printed = await skein("run", "--replicas=2", project);
    expect(printed).to.include("jobs has not opened a port, so no port is published.");
    expect(printed).to.match(/^jobs is running: 2 of 2 running$/m);
    const listJobs = async () => (await skein("logs", "--raw", "jobs")).trim().split("\n");
    const [job] = await listJobs();
    expect(job).to.match(/^job with 30\d\d$/);
    expect(await listJobs()).to.deep.equal([job, job]);
    expect(await skein("status")).not.to.include("jobs.");

    await skein("kill", "jobs.1");
    await until(30_000, "the replacement starts", async () => (await listJobs()).length === 3);
    expect(await listJobs()).to.deep.equal([job, job, job]);
    await skein("rm", "jobs");
  });

  it("fails if a replica crashes later than the cluster looks, while another runs", async () => {
    const crash = 'sleep 10; echo "Address already in use"; exit 1';
    const project = writeProject("slow", `[ $SKEIN_TASK_SLOT = 1 ] && exec sleep 600; ${crash}`);
    const { code, out, err } = await attempt("run", "--replicas=2", "--timeout=2m", project);
    expect(code, out + err).to.equal(1);
    expect(err).to.include("  Address already in use\n").and.include("slow.2 failed 3 times");
    await skein("rm", "slow");
  });

  it("succeeds once a task has outlived the one that crashed", async () => {
    const mark = join(shared, "has-crashed");
    const script = `[ -s ${mark} ] && exec sleep 600; echo >${mark}; sleep 1.5; exit 1`;
    expect(await skein("run", "--name=once", "--", "sh", "-c", script)).to.include("1 of 1");
    const endedAt = Date.now();
    const tasks: ApiTask[] = JSON.parse(await skein("service", "ps", "--json", "once"));
    const running = tasks.find(({ Status }) => Status.State === "running");
    expect(endedAt - Date.parse(running?.Status.Timestamp ?? "")).to.be.at.least(1.5 * 1500);
    await skein("rm", "once");
  });

  it("goes on if the manager is killed that receives the upload", async () => {
    const project = writeProject("large", "ls files | wc -l; exec sleep 600");
    fs.mkdirSync(join(project, "files"));
    for (let at = 0; at < 300; at += 1)
      fs.writeFileSync(join(project, "files", `${at}`), Buffer.alloc(200_000, at));

    const running = attempt("run", "--name=large", "--bundle", project, "--", "sh", "start");
    const isReceiving = (name: string): boolean => {
      const bundles = join(stateDir, name, "manager", "bundles");
      return (
        fs.existsSync(bundles) &&
        fs.readdirSync(bundles).some((file) => file.startsWith("incoming-"))
      );
    };
    const managers = ["manager-1", "manager-2", "manager-3"];
    const receiver = await until(60_000, "the upload begins", () => managers.find(isReceiving));
    killProcess(findManagerPid(stateDir, receiver) ?? expect.fail("no manager runs"), "SIGKILL");

    const { code, out, err } = await running;
    expect(code, err).to.equal(0);
    expect(out).to.include("large is running");
    expect((await skein("logs", "--raw", "large")).trim()).to.equal("300");
  });
});
