/** A cluster from `up` to `down`: signals, moved or damaged state directories, and shutdowns. */

import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { fieldAt, textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { CommandResult } from "../support/shell.ts";
import { lines, processesNaming, Shell, SKEIN, waitForExit } from "../support/shell.ts";

describe("the life of a local cluster", function () {
  this.timeout(60_000);
  const shell = new Shell();
  after(() => shell.close());

  const size = (workers = 0) => ["--managers", "1", "--workers", `${workers}`, "--no-dashboard"];
  const up = (stateDir: string, workers = 0): Promise<CommandResult> =>
    shell.skein(["up", "--detach", ...size(workers), "--state-dir", stateDir]);
  const down = (stateDir: string): Promise<CommandResult> =>
    shell.skein(["down", "--state-dir", stateDir]);

  function clusterFile(stateDir: string): unknown {
    return JSON.parse(readFileSync(join(stateDir, "cluster.json"), "utf8"));
  }

  // Wait for a file: a fixed delay would be too early on one machine and too late on another.
  for (const [when, sign] of [
    ["it has its directory", "."],
    ["its processes start", "cluster.json"],
  ] as const) {
    it(`Ctrl-C as soon as ${when} leaves nothing behind`, async () => {
      const stateDir = shell.stateDir(`early-${sign}`);
      const child = shell.start([
        process.execPath,
        SKEIN,
        "up",
        ...size(),
        "--state-dir",
        stateDir,
      ]);
      const poll = setInterval(() => {
        if (!existsSync(join(stateDir, sign))) return;
        clearInterval(poll);
        child.kill("SIGINT");
      }, 2);
      const result = await waitForExit(child);
      clearInterval(poll);
      expect(result.code).to.equal(130);
      expect(result.err).to.match(/data is preserved/);
      expect(processesNaming(stateDir)).to.deep.equal([]);
    });
  }

  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    it(`${signal} once it is ready ends everything and keeps the state`, async () => {
      const stateDir = shell.stateDir("signals");
      const child = shell.start([
        process.execPath,
        SKEIN,
        "up",
        ...size(),
        "--state-dir",
        stateDir,
      ]);
      const result = await waitForExit(child, { signalOn: { text: "Ctrl-C", signal } });
      expect(result.code).to.equal(0);
      expect(result.err).to.match(/Stopped\. To resume the cluster, run: skein up$/m);
      expect(processesNaming(stateDir)).to.deep.equal([]);
    });
  }

  it("a closed terminal ends everything, too", async () => {
    const stateDir = shell.stateDir("signals");
    const child = shell.start([process.execPath, SKEIN, "up", ...size(), "--state-dir", stateDir]);
    const result = await waitForExit(child, { signalOn: { text: "Ctrl-C", signal: "SIGHUP" } });
    expect(result.code ?? result.signal).to.equal("SIGHUP");
    expect(processesNaming(stateDir)).to.deep.equal([]);
    expect(textAt(clusterFile(stateDir), "name")).to.equal("default");
  });

  it("points to skein up after down, also if a killed manager left its socket", async () => {
    const stateDir = shell.stateDir("stale");
    await up(stateDir);
    expect((await shell.skein(["kill", "leader", "--state-dir", stateDir])).code).to.equal(0);
    await down(stateDir);
    const status = await shell.skein(["status", "--state-dir", stateDir]);
    expect(status.err).to.match(/cluster default is down\nRun: skein up/);
    expect(status.code).to.equal(1);
  });

  it("keeps name, ids and services over down and up, wherever it is moved", async () => {
    const stateDir = shell.stateDir("kept");
    expect((await up(stateDir)).err).to.equal("");
    const run = ["run", "--name", "s", "--state-dir", stateDir, "--", "sleep", "1000"];
    expect((await shell.skein(run)).code).to.equal(0);
    const before = clusterFile(stateDir);
    expect((await down(stateDir)).out).to.match(/^Cluster default is down; its data is in /);
    expect((await down(stateDir)).out).to.match(/is already down/);
    expect(fieldAt(clusterFile(stateDir), "launcher")).to.equal(undefined);
    const status = await shell.skein(["status", "--state-dir", stateDir]);
    expect(status.err).to.match(/cluster default is down\nRun: skein up/);
    expect(status.code).to.equal(1);
    const moved = shell.stateDir("moved");
    renameSync(stateDir, moved);
    expect((await up(moved)).err).to.equal("");
    expect(fieldAt(clusterFile(moved), "clusterId")).to.equal(fieldAt(before, "clusterId"));
    await shell.shows(/ s +1\/1/, ["service", "ls", "--state-dir", moved]);
    await down(moved);
  });

  it("recovers from a damaged cluster.json, running or not", async () => {
    const stateDir = shell.stateDir("damaged");
    const path = join(stateDir, "cluster.json");
    await up(stateDir, 1);
    const whole = readFileSync(path, "utf8");
    writeFileSync(path, whole.slice(0, 100));
    const status = await shell.skein(["status", "--state-dir", stateDir]);
    expect(status.err).to.match(
      /cluster.json is damaged \(it is not JSON\)\nRun skein up to rebuild it/,
    );
    expect((await up(stateDir, 1)).code).to.equal(0);
    expect(readFileSync(path, "utf8")).to.equal(whole);
    await down(stateDir);
    rmSync(path);
    expect((await up(stateDir, 1)).err).to.match(/cluster.json was rebuilt from the nodes' files/);
    await down(stateDir);
  });

  it("reports damage that it cannot repair, and loses nothing", async () => {
    const stateDir = shell.stateDir("damaged");
    const path = join(stateDir, "manager-1", "node.json");
    const whole = readFileSync(path, "utf8");
    rmSync(path);
    const missing = await up(stateDir, 1);
    expect(missing.code).to.equal(1);
    expect(lines(missing.err)[0]).to.match(/^Cannot start the cluster: no manager runs/);
    expect(missing.err).to.match(/node.json cannot be read \(ENOENT.*\n.*run: skein restore/);
    expect((await down(stateDir)).out).to.match(/^Cluster default is down/);

    writeFileSync(path, whole.replace(/"clusterId": "\w+"/, '"clusterId": "another"'));
    expect((await up(stateDir, 1)).err).to.match(/belongs to another cluster \(another, not /);
    writeFileSync(path, whole);
    expect((await up(stateDir, 1)).code).to.equal(0);
    await down(stateDir);
  });

  it("starts without a node that cannot, and adds it once it can", async () => {
    const stateDir = shell.stateDir("damaged");
    const identity = join(stateDir, "worker-1", "identity");
    renameSync(identity, `${identity}.away`);
    const partial = await up(stateDir, 1);
    expect(partial.code, partial.err).to.equal(0);
    expect(partial.err).to.match(/^! node worker-1: it did not start: .*\n.*run: skein up/m);
    expect(partial.out).to.match(/^Running without worker-1: 1 manager and 0 workers/);

    renameSync(`${identity}.away`, identity);
    expect((await up(stateDir, 1)).out).to.match(/^Ready: 1 manager and 1 worker/);
    await down(stateDir);

    const worker = fieldAt(clusterFile(stateDir), "nodes", "1");
    const other = createServer((socket) => socket.destroy());
    await once(
      other.listen(Number(fieldAt(worker, "port")), textAt(worker, "address")),
      "listening",
    );
    const blocked = await up(stateDir, 1).finally(() => other.close());
    expect(blocked.err).to.include(`is in use by pid ${process.pid}`);
    expect(blocked.out).to.match(/^Running without worker-1: /);
    await down(stateDir);
  });

  it("keeps running without its launcher, reports it, and can be stopped", async () => {
    const stateDir = shell.stateDir("orphaned");
    await up(stateDir, 1);
    killProcess(Number(fieldAt(clusterFile(stateDir), "launcher", "pid")), "SIGKILL");
    const skein = (...args: readonly string[]): Promise<CommandResult> =>
      shell.skein([...args, "--state-dir", stateDir]);
    expect((await skein("status")).out).to.match(
      /! the launcher is not running: nodes keep serving/,
    );
    expect((await skein("kill", "worker-1")).out).to.match(/killed worker-1 \(1 process/);
    expect((await skein("start", "worker-1")).out).to.match(/started worker-1 \(without 127.0.0.1/);
    expect((await skein("partition", "manager-1", "/", "rest")).err).to.match(
      /launcher .* not run/,
    );
    expect((await skein("down")).out).to.match(/is down; its data is in /);
    expect(processesNaming(stateDir)).to.deep.equal([]);
  });

  it("puts its sockets elsewhere when the state directory has 150 characters", async () => {
    const stateDir = shell.stateDir("x".repeat(150 - shell.home.length - 1));
    expect(stateDir).to.have.length(150);
    const env = { XDG_RUNTIME_DIR: shell.home };
    const args = ["up", "--detach", ...size(), "--state-dir", stateDir];
    expect((await shell.skein(args, { env })).err).to.equal("");
    const api = textAt(clusterFile(stateDir), "api").replace("unix://", "");
    expect(api).to.match(new RegExp(`^${shell.home}/skein-\\d+-`));
    // The cluster is still found from a shell without XDG_RUNTIME_DIR, and by its socket alone.
    expect((await shell.skein(["node", "ls", "--state-dir", stateDir])).code).to.equal(0);
    expect((await shell.skein(["node", "ls", "--host", api])).code).to.equal(0);
    mkdirSync(`${stateDir}/manager-1/volumes/pgdata/_data`, { recursive: true });
    const gone = await shell.skein(["down", "--purge"], { env: { SKEIN_HOST: `unix://${api}` } });
    expect(gone.out).to.match(/its data is deleted\.\nDeleted volume pgdata on manager-1\./);
    expect([stateDir, api].map((path) => existsSync(path))).to.deep.equal([false, false]);
  });

  it("shows coloured progress on a terminal", async () => {
    const stateDir = shell.stateDir("terminal");
    const command = [process.execPath, SKEIN, "up", "-d", ...size(1), "--state-dir", stateDir];
    const result = await shell.run(["script", "-qec", command.join(" "), "/dev/null"]);
    expect(result.out).to.match(/Starting cluster default: 2 of 3 processes running/);
    expect(result.out).to.contain("\u001b[32mReady\u001b[39m");
    await down(stateDir);
  });
});
