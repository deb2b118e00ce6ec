/** A failure of the node is not counted against a container, and loses none of its files. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { readCommandLine, readProcessTree } from "@skein/worker/engine/process/stat";
import { expect } from "chai";
import { fill } from "../failures/support/small-disk.ts";
import { until } from "../support/wait.ts";
import { BoxMachine } from "./support/box-machine.ts";

const DEADLINE_MS = 60_000;
const RUN = "run -d --network none";

interface Health {
  readonly Status: string;
  readonly Log: readonly { readonly Start: string; readonly Output: string }[];
}

describe("a container on a node that fails", function () {
  this.timeout(120_000);
  let box: BoxMachine;
  let disk = "";

  before(async function () {
    box = await BoxMachine.start(this);
    await box.machine.stop();
    const containers = join(box.machine.directory, "containers");
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=8m", "none", containers]);
    disk = containers;
    await box.machine.start();
    const check = "--health-cmd true --health-interval 200ms --health-retries 1";
    await box.ok(`${RUN} --name db ${check} box sleep 600`);
    await until(
      DEADLINE_MS,
      "db is healthy",
      async () => (await readHealth()).Status === "healthy",
    );
  });
  after(async () => {
    await box?.machine.stop();
    if (disk !== "") execFileSync("umount", ["-l", disk]);
    await box?.remove();
  });

  const attempt = (line: string) => box.docker.run(line.split(" "));

  async function readHealth(): Promise<Health> {
    const { body } = await box.machine.request("GET /containers/db/json");
    return (body as { State: { Health: Health } }).State.Health;
  }

  /** Waits for a new check with this output, and expects the container to be healthy after it. */
  async function expectHealthyAfter(output: RegExp): Promise<void> {
    const since = Date.now();
    const { Status } = await until(DEADLINE_MS, `a check prints ${output}`, async () => {
      const health = await readHealth();
      const fresh = health.Log.filter(({ Start }) => Date.parse(Start) > since);
      return fresh.some(({ Output }) => output.test(Output)) ? health : undefined;
    });
    expect(Status).to.equal("healthy");
  }

  function findRecord(name: string): string {
    const paths = fs.readdirSync(disk).map((file) => join(disk, file));
    const isNamed = (path: string) => JSON.parse(fs.readFileSync(path, "utf8")).name === name;
    return paths.find((path) => path.endsWith(".json") && isNamed(path)) ?? "";
  }

  it("stays healthy while the node has no descriptor for a check", async () => {
    const worker = Number(fs.readFileSync(join(box.machine.directory, "ready"), "utf8"));
    const spawner = readProcessTree(worker).find(({ pid }) =>
      readCommandLine(pid).includes("spawner.mjs"),
    );
    const limit = (files: number) =>
      execFileSync("prlimit", [`--pid=${spawner?.pid}`, `--nofile=${files}:`]);
    limit(3);
    await expectHealthyAfter(/^the node could not run the check/).finally(() => limit(1024));
    await expectHealthyAfter(/^$/);
  });

  it("is checked, entered and stopped on a full disk, and keeps its exit code", async () => {
    await box.ok("create --network none --name late box sleep 600");
    await box.ok(`${RUN} --name job box sh -c`, "until [ -e /dev/shm/end ]; do sleep 0.1; done");
    // The file of a check in progress would leave its block free.
    await box.ok("pause db");
    const filler = join(disk, "filler");
    fill(filler);
    await box.ok("unpause db");
    fill(filler);
    await expectHealthyAfter(/^$/);
    expect(await box.ok("exec db sh -c", "echo in")).to.equal("in\n");
    expect(await box.ok("exec -t db sh -c", "echo in")).to.equal("in\r\n");
    expect((await attempt("start late")).err).to.include("the node's disk is full");
    fill(filler);
    expect((await attempt(`${RUN} box ls`)).err).to.include("the node's disk is full");
    await box.ok("exec -d job sh -c", ": >/dev/shm/end");
    expect(await box.ok("wait job")).to.equal("0\n");
    fs.rmSync(filler);
    await until(DEADLINE_MS, "the record has the exit", () =>
      fs.readFileSync(findRecord("job"), "utf8").includes('"state":"complete"'),
    );
  });

  it("keeps its files while its record is unreadable, and returns with the record", async () => {
    await box.ok("network create own");
    await box.ok("create --network own --name idle box cat /note");
    fs.writeFileSync(join(box.scratch, "note"), "kept");
    await box.ok(`cp ${box.scratch}/note idle:/note`);
    const paths = [findRecord("idle"), findRecord("db"), join(disk, "../networks.json")];
    await box.machine.stopWorker();
    const whole = new Map(paths.map((path) => [path, fs.readFileSync(path)]));
    for (const path of paths) fs.truncateSync(path, 5);
    await box.machine.start();

    expect((await attempt("network create other")).err).to.include("networks.json is unreadable");
    expect((await attempt("create box ls")).err).to.include("(and 1 more) is unreadable");
    await box.ok("container prune -f");
    await box.machine.init();
    const { text } = await box.machine.skein("doctor");
    expect(text).to.include("(and 1 more) is unreadable").and.include("networks.json");
    await box.machine.stop();
    expect(paths.map((path) => fs.statSync(path).size)).to.deep.equal([5, 5, 5]);

    for (const [path, bytes] of whole) fs.writeFileSync(path, bytes);
    await box.machine.start();
    expect(await box.ok("start -a idle")).to.equal("kept");
    // The shutdown has stopped it, even without a record.
    expect(await box.ok("inspect -f {{.State.Status}} db")).to.equal("exited\n");
  });
});
