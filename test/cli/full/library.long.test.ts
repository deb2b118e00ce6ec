/** Tests the library API (`import … from "skein"`) against real clusters. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { connect, startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";

const SERVER = `console.log("up");
  require("http").createServer((_, to) => to.end(process.env.WORD)).listen(3000)`;

describe("the library", () => {
  let cluster: TestCluster;
  let evidenceDir: string;
  const failure = (call: Promise<unknown>) =>
    call.then(
      () => expect.fail("it succeeded"),
      (error) => error,
    );
  const workerIs = (state: string) =>
    cluster.until(async () => {
      const nodes = await cluster.nodes();
      return nodes.some(({ Spec, Status }) => Spec.Role === "worker" && Status.State === state);
    });

  before(async () => {
    evidenceDir = mkdtempSync(join(tmpdir(), "skein-library-"));
    cluster = await startCluster({ workers: 1, evidenceDir });
  });
  after(() => cluster?.stop());
  after(() => rmSync(evidenceDir, { recursive: true }));

  it("runs a program, reads its logs, scales and removes it", async () => {
    const program = { name: "web", command: ["node", "-e", SERVER], env: { WORD: "a b=$c" } };
    const { url, nodeUrls } = await cluster.run({ ...program, port: 3000 });
    expect(await (await fetch(url)).text()).to.equal("a b=$c");
    expect(nodeUrls).to.have.keys("manager-1", "worker-1");
    for (const own of Object.values(nodeUrls))
      await cluster.until(async () => (await fetch(own)).ok);
    const api = await connect({ host: cluster.host });
    expect((await api.logs("web")).map(({ text }) => text)).to.deep.equal(["up"]);
    await api.scale("web", 2);
    await cluster.until(async () => (await api.services())[0]?.ServiceStatus?.RunningTasks === 2);
    expect((await api.tasks("web")).map(({ Slot }) => Slot)).to.have.members([1, 2]);
    await api.removeService("web");
    expect(await failure(api.service("web"))).to.include({ status: 404 });
  });

  it("leaves a program's --env-file to the program", async () => {
    const create = ["service", "create", "--detach", "--name", "env", "--replicas", "0"];
    await cluster.skein(...create, "host", "node", "--env-file=/app/.env", "server.js");
    expect(JSON.stringify(await cluster.service("env"))).to.include("--env-file=/app/.env");
    await cluster.removeService("env");
  });

  it("throws the last lines of a program that crashes", async () => {
    const command = ["sh", "-c", "echo $((6 * 7)) apples; exit 1"];
    const error = await failure(cluster.run({ name: "crash", command, port: 3000 }));
    expect(error.message).to.include("42 apples");
    await cluster.removeService("crash");
  });

  it("freezes, cuts off and kills a node, and brings it back", async () => {
    expect(await cluster.leader()).to.equal("manager-1");
    const pairs = [
      [cluster.freeze, cluster.thaw],
      [cluster.cut, cluster.heal],
      [cluster.kill, cluster.start],
    ] as const;
    for (const [harm, undo] of pairs) {
      await harm("worker-1");
      await workerIs("down");
      await undo("worker-1");
      await workerIs("ready");
    }
  });

  it("slows a node down until it is healed", async () => {
    await cluster.slow(["manager-1", "worker-1"], { diskMs: 200, linkMs: 10 });
    await cluster.slow("worker-1", { diskMs: 0 });
    expect(await cluster.skein("status"))
      .to.include("manager-1 is slowed (disk +200ms, link +10ms)")
      .and.include("worker-1 is slowed (link +10ms)");
    const since = performance.now();
    await cluster.request("POST", "/configs/create", { Name: "slow", Data: "eA==" });
    expect(performance.now() - since).to.be.at.least(199);
    await cluster.heal();
    expect(await cluster.skein("status")).not.to.include("slowed");
  });

  it("gives up on a check that never returns", async () => {
    const error = await failure(cluster.until(() => new Promise(() => 0), { timeoutMs: 10 }));
    expect(error.message).to.include("Condition not met within 10 ms (it never returned)");
  });

  it("removes a second cluster whose test process is killed", async () => {
    const script = `const { createRequire } = await import("node:module");
      const { startCluster } = createRequire(import.meta.url)("skein");
      console.log((await startCluster({ workers: 0 })).host);
      setInterval(() => {}, 1000);`;
    const child = spawn(process.execPath, ["--input-type=module", "-e", script]);
    const [host] = await once(child.stdout, "data");
    const stateDir = dirname(String(host).replace("unix://", ""));
    expect(existsSync(stateDir)).to.equal(true);
    child.kill("SIGKILL");
    await cluster.until(() => !existsSync(stateDir));
    expect(await cluster.nodes()).to.have.length(2);
  });
});
