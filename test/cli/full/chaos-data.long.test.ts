/** `skein chaos` with lost writes, discarded files, dependencies and random faults. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { ChaosOptions, ChaosReport, TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { findFreePort } from "../../support/free-port.ts";
import { REPOSITORY } from "../../support/local-cluster.ts";

const NOTES = join(REPOSITORY, "test/fixtures/chaos/notes.mjs");
const KILL = { only: "kill-task", timeoutMs: 8000 };

const ECHO = `const echo = (peer) => peer.on("error", () => {}).pipe(peer);
process.umask(0);
net.createServer(echo).listen(process.argv[2]);
net.createServer(echo).listen(process.argv[1], "127.0.0.1", () => console.log("ready"))`;

/** Crashes if its database is silent for three seconds. */
const CLIENT = `const db = net.connect(process.argv[1], "127.0.0.1");
net.connect(process.argv[2]);
const timer = setTimeout(() => { throw new Error("no answer"); }, 3000);
db.on("data", () => timer.refresh());
setInterval(() => db.write("?"), 100);
http.createServer((_, to) => to.end()).listen(3000)`;

describe("skein chaos and the app's data", function () {
  this.timeout(300_000);
  let cluster: TestCluster;
  let directory: string;
  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-notes-"));
    chmodSync(directory, 0o777); // Under root, a task runs as another user.
    cluster = await startCluster({ managers: 3, workers: 2, evidenceDir: directory });
  });
  afterEach(async () => {
    for (const { ID } of await cluster.services()) await cluster.removeService(ID);
  });
  after(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true });
  });

  async function runNotes(name: string, replicas = 1) {
    const command = ["node", NOTES, join(directory, name), name];
    const { url } = await cluster.run({ name, command, replicas, port: 3000 });
    const functions = {
      write: (id: string) => fetch(`${url}${id}`, { method: "POST" }),
      list: async () => (await (await fetch(url)).text()).split("\n"),
    };
    return { url, functions };
  }

  it("passes an app that keeps its writes, twice, with commands and a padded list", async () => {
    const { url } = await runNotes("keeps");
    const flags = [
      `--write=curl -fsS -X POST "${url}$SKEIN_ID"`,
      `--list=echo; ids=$(curl -fsS ${url}) && echo "$ids" | sed 's/.*/  & \\r/'`,
    ];
    for (const _run of [1, 2]) {
      const output = await cluster.skein("chaos", "keeps", "--only=kill-task", ...flags);
      expect(output).to.match(/^Lost none of \d+ acknowledged writes\.\n1 passed, 0 failed/m);
    }
  });

  it("fails an app that acknowledges too early, and leaves the evidence", async () => {
    const { functions } = await runNotes("buffers");
    const { passed, faults, writes, evidence } = await cluster.chaos("buffers", {
      ...KILL,
      ...functions,
    });
    expect(passed).to.equal(false);
    expect(faults[0]).to.include({ result: "recovered", passed: false });
    expect(writes?.lost).to.have.length.within(1, 20);
    expect(writes?.lostEarlier).to.equal(0);
    expect(await functions.list()).not.to.include.members([writes?.lost[0]]);
    const summary = readFileSync(join(evidence ?? "", "summary.txt"), "utf8");
    expect(summary).to.include(`Lost: ${writes?.lost.at(-1)}`);
  });

  it("blames a fault for the earlier writes that it loses", async () => {
    const { functions } = await runNotes("truncates");
    const { passed, writes } = await cluster.chaos("truncates", { ...KILL, ...functions });
    expect(passed).to.equal(false);
    expect(writes?.lostEarlier).to.be.at.least(5);
  });

  it("fails a duplicate, unless it is allowed", async () => {
    const { functions } = await runNotes("replays");
    for (const allowDuplicates of [false, true]) {
      const options = { ...KILL, ...functions, allowDuplicates };
      const { passed, faults } = await cluster.chaos("replays", options);
      expect(passed).to.equal(allowDuplicates);
      expect(faults[0]?.writes?.duplicated).to.have.length(1);
    }
  });

  it("waits for a slow queue after every fault", async () => {
    const { functions } = await runNotes("queues");
    const report = await cluster.chaos("queues", { ...functions, only: ["kill-task", "restart"] });
    expect(report.passed, JSON.stringify(report)).to.equal(true);
    expect(report.warnings[0]).to.include("for a slow queue");
  });

  it("reports a list that cannot work after a few attempts", async () => {
    const { functions } = await runNotes("typo");
    let lists = 0;
    const list = () => Promise.reject(new Error(`attempt ${++lists}`));
    const error = await cluster.chaos("typo", { ...functions, list }).catch(String);
    expect(error).to.match(/the list failed: attempt [1-7]\)/);
  });

  it("never passes if the write or the list is of no use", async () => {
    const { url, functions } = await runNotes("useless");
    const cases: [ChaosOptions, string][] = [
      [{ write: () => false }, "the write failed: it returned false"],
      [{ write: () => new Response("", { status: 503 }) }, "it returned status 503"],
      [{ write: () => undefined }, "the list has none of the"],
      [{ list: () => "<h1>Not found</h1>" }, "the list has none of the"],
      [{ list: () => fetch(url) as never }, "it returned no array and no text"],
      [{ list: async () => (await functions.list()).slice(-3) }, "It must give all IDs at once"],
      [{ list: undefined as never }, "write and list must both be functions"],
    ];
    for (const [options, message] of cases) {
      const run = cluster.chaos("useless", { ...KILL, timeoutMs: 1000, ...functions, ...options });
      expect(await run.catch(String)).to.include(message);
    }

    const before = (await cluster.tasks("useless")).length;
    const list = async () => {
      if ((await cluster.tasks("useless")).length > before) throw new Error("gone");
      return functions.list();
    };
    const { passed, writes } = await cluster.chaos("useless", { ...KILL, ...functions, list });
    expect(passed).to.equal(false);
    expect(writes?.error).to.equal("the list failed: gone");
  });

  it("names the files that a fault discards", async () => {
    const project = join(directory, "project");
    mkdirSync(join(project, "storage"), { recursive: true });
    cpSync(NOTES, join(project, "notes.mjs"));
    cpSync(NOTES, join(project, "storage/notes.db"));
    const port = await findFreePort();
    const command = ["node", "notes.mjs", "storage/notes.db"];
    const run = ["run", "--name=files", `-p${port}:3000`, project];
    await cluster.skein(...run, "--", ...command);
    await fetch(`http://127.0.0.1:${port}/milk`, { method: "POST" });

    const output = await cluster.skein("chaos", "files", "--only=restart");
    expect(output).to.match(/but discarded files\n {2}Discarded by files\.1: storage\/notes\.db/);
    expect(output).to.include("Data was not checked");
    expect(output).to.include("0 passed, 1 recovered but discarded files, 0 failed");

    const advice = "--update -v files-data:./storage".split(" ");
    await cluster.skein(...run, ...advice, "--", ...command);
    await fetch(`http://127.0.0.1:${port}/milk`, { method: "POST" });
    expect(await cluster.skein("chaos", "files", "--only=restart")).to.include(
      "\n1 passed, 0 failed",
    );
  });

  it("fails a discarded SQLite database, unless it is allowed or the data is safe", async () => {
    const project = join(directory, "sqlite");
    mkdirSync(project);
    cpSync(NOTES, join(project, "notes.mjs"));
    const start = `printf 'SQLite format 3\\0%s' $SKEIN_TASK_ID >app.db; exec node notes.mjs $0`;
    const port = await findFreePort();
    const command = ["sh", "-c", start, join(directory, "safe")];
    await cluster.skein("run", "--name=lite", `-p${port}:3000`, project, "--", ...command);

    const url = `http://127.0.0.1:${port}/`;
    const write = (id: string) => fetch(`${url}${id}`, { method: "POST" });
    const list = async () => (await fetch(url)).text();
    const cases: [ChaosOptions, string[]][] = [
      [{}, ["discarded-database"]],
      [{ allowDiscardedDatabases: true }, []],
      [{ write, list }, []],
    ];
    for (const [options, failures] of cases) {
      const { faults, discarded } = await cluster.chaos("lite", { only: "restart", ...options });
      expect([faults[0]?.failures, discarded]).to.eql([failures, ["app.db"]]);
    }
  });

  it("cuts a port of the machine that the app uses, and names a Unix socket", async () => {
    const [port, socket] = [`${await findFreePort()}`, join(directory, "db.sock")];
    // No fault reaches the ports of the test's own process.
    const database = spawn(process.execPath, ["-e", ECHO, port, socket]);
    try {
      await once(database.stdout, "data");
      await cluster.run({ name: "app", command: ["node", "-e", CLIENT, port, socket], port: 3000 });
      const { passed, faults, untested } = await cluster.chaos("app", { only: "cut-link" });
      expect(passed).to.equal(false);
      expect(faults.map(({ fault }) => fault)).to.eql([`cut-link:app/:${port}`]);
      expect(faults[0]?.cause).to.match(/^app crashed .*Error: no answer/);
      expect(untested.map(({ cause }) => cause).join()).to.include(`Unix socket ${socket}`);

      await cluster.cutLink("app", `:${port}`);
      expect(await cluster.chaos("app").catch(String)).to.match(/has a fault\nRun: skein .* heal/);
    } finally {
      database.kill();
      await cluster.heal();
    }
  });

  it("repeats overlapping faults from their seed, and leaves none behind", async () => {
    const { functions } = await runNotes("random", 3);
    const listSchedule = ({ faults }: ChaosReport) =>
      faults.flatMap(({ fault, overlaps = [] }) => [fault, ...overlaps.map((each) => each.fault)]);

    const options = { ...functions, randomMs: 25_000 };
    const first = await cluster.chaos("random", options);
    const second = await cluster.chaos("random", { ...options, seed: first.seed ?? -1 });
    for (const report of [first, second]) {
      expect(report.passed, JSON.stringify(report)).to.equal(true);
      expect(report.writes?.acknowledged).to.be.above(50);
    }
    expect(listSchedule(second)).to.eql(listSchedule(first)).and.have.length.at.least(4);
    expect((await cluster.nodes()).map(({ Status }) => Status.State)).to.eql(
      Array(5).fill("ready"),
    );
  });
});
