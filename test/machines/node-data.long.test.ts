/** No task starts empty on a machine that lacks its data: in a drain, or in a restored cluster. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { needRestic } from "../support/s3-server.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 90_000;

async function skein(machine: Machine, line: string, ...rest: readonly string[]): Promise<string> {
  const { code, text } = await machine.skein(...line.split(" "), ...rest);
  expect(code, `${line}: ${text}`).to.equal(0);
  return text;
}

describe("data that belongs to one machine", function () {
  this.timeout(4 * DEADLINE_MS);
  this.bail(true);
  const machines: Machine[] = [];
  let home = "";
  let manager: Machine;

  /** A machine with an empty disk, and a name that no earlier one had. */
  function addMachine(): Promise<Machine> {
    const machine = new Machine(machines.length + 1);
    machines.push(machine);
    return machine.start();
  }
  async function addWorker(): Promise<void> {
    const token = await until(DEADLINE_MS, "tokens", async () => (await manager.tokens()).Worker);
    expect((await (await addMachine()).join(manager, token)).status).to.equal(200);
  }
  async function restore(source: string): Promise<void> {
    await Promise.all(machines.map((machine) => machine.stop()));
    writeFileSync(join(home, "log"), "");
    manager = await addMachine();
    const from = `--from-backup ${home}/${source} --passphrase-file ${home}/word`;
    await skein(manager, `swarm init --advertise-addr ${manager.address} ${from}`);
  }
  const readLog = () => readFileSync(join(home, "log"), "utf8").split("\n").filter(Boolean);
  const findProblem = (pattern: RegExp) =>
    until(DEADLINE_MS, `the problem ${pattern}`, async () => {
      const { body } = await manager.request("GET /skein/v1/status");
      return (body as ManagerStatusResponse).problems?.find(({ problem }) => pattern.test(problem));
    });

  before(async function () {
    needRoot(this);
    needRestic(this);
    home = mkdtempSync(join(tmpdir(), "skein-node-data-"));
    chmodSync(home, 0o755);
    for (const name of ["log", "word"]) writeFileSync(join(home, name), "a long passphrase\n");
    chmodSync(join(home, "log"), 0o666);
    manager = await addMachine();
    await manager.init();
    await addWorker();
  });
  afterEach("the status of a failure", async function () {
    if (this.currentTest?.state === "failed") console.log((await manager.skein("status")).text);
  });
  after(async () => {
    await Promise.all(machines.map((machine) => machine.remove()));
    if (home !== "") removeScratch(home);
  });

  it("keeps the writer of an absolute directory, and a drain says so", async () => {
    for (const name of ["a", "b"]) mkdirSync(join(home, name));
    const db = { image: "host", command: "sleep 600", volumes: [`${home}/a:/data`] };
    writeFileSync(join(home, "s.yml"), JSON.stringify({ services: { db } }));
    const lines = {
      s_db: `deploy -c ${home}/s.yml s`,
      web: `run --update --name web -v ${home}/b:/data -- sleep 600`,
    };
    for (const [name, line] of Object.entries(lines)) {
      expect(await skein(manager, line)).to.contain(
        `${name} stays on the machine that has its data`,
      );
      expect(await skein(manager, line)).to.not.match(/stays on|protection|labels/);

      const [node = ""] = /host-\d/.exec(await skein(manager, `ps ${name}`)) ?? [];
      const drain = await manager.skein(
        ...`node update --availability drain --wait ${node}`.split(" "),
      );
      expect(drain.text).to.match(
        new RegExp(`${name}.1 runs on no other node: waiting for bind source`),
      );
      expect(drain.text).to.not.contain("can be switched off");
      await skein(manager, `node update --availability active ${node}`);
      await skein(manager, name === "web" ? "rm web" : "stack rm s");
    }
  });

  it("comes back to a global service on other host names, before a scheduled run", async () => {
    const stamp = 'test -f /data/id || echo "$NODE" >/data/id';
    const serve = `${stamp}; cat /data/id >>${home}/log; exec sleep 600`;
    const flags = "--mode global -v files:/data -e NODE={{.Node.Hostname}}";
    await skein(
      manager,
      `run --name app ${flags} --label skein.snapshot.max-pause=60s -- sh -c`,
      serve,
    );
    const job = "run --detach --name report --mode replicated-job --label";
    await skein(manager, job, "skein.schedule=* * * * *", "--", "touch", `${home}/a/ran`);
    await skein(manager, `backup --to ${home}/offsite --passphrase-file ${home}/word`);
    await skein(manager, `backup ${home}/cluster.bak --passphrase-file ${home}/word`);
    await skein(manager, `volume backup --live --node host-2 files ${home}/files.tgz`);

    await restore("offsite");
    removeScratch(join(home, "a"));
    mkdirSync(join(home, "a"));
    chmodSync(join(home, "a"), 0o777);
    await findProblem(/report.* waiting while volume files is being restored/);
    expect(await skein(manager, "ps app")).to.contain(
      "waiting while volume files is being restored",
    );
    expect([readLog(), existsSync(join(home, "a/ran"))]).to.deep.equal([[], false]);

    await addWorker();
    await until(DEADLINE_MS, "the job runs", () => existsSync(join(home, "a/ran")));
    expect(readLog()).to.have.members(["host-1", "host-2"]);
  });

  it("is awaited after the restore of a file, until the commands that status prints", async () => {
    await restore("cluster.bak");
    const { remedy } = await findProblem(/app.* waits for volume files/);
    expect(readLog()).to.deep.equal([]);
    const [, upload = ""] = /skein (volume restore .*? FILE)/.exec(remedy) ?? [];
    await skein(
      manager,
      upload.replace("FILE", `${home}/files.tgz`).replace(/host-[12]/, "host-2"),
    );
    await eventually(DEADLINE_MS, "it starts", () => expect(readLog()).to.deep.equal(["host-2"]));

    await addWorker();
    await findProblem(/app.* waits for volume files of the old cluster's host-1$/);
    await skein(manager, `volume restore --from host-1 --node host-6 --at now --yes files`);
    await eventually(DEADLINE_MS, "it starts", () => expect(readLog()).to.include("host-1"));
  });

  it("is given up by the command that status prints", async () => {
    await restore("cluster.bak");
    const { remedy } = await findProblem(/app.* waits for volume files/);
    for (const [, line] of remedy.matchAll(/skein (volume forget \S+ \S+ \S+)/g))
      await skein(manager, `${line}`);
    await eventually(DEADLINE_MS, "it starts", () => expect(readLog()).to.deep.equal(["host-7"]));
  });
});
