/** Typical user programs: with a hard-coded, wrong or unused port, busy, or in Python. */
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { textAt } from "@skein/cli/api/json-path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BACKEND_WAIT_MS, CONNECT_TIMEOUT_MS } from "../../packages/worker/src/limits.ts";
import { findFreePort } from "../support/free-port.ts";
import { pause, until } from "../support/wait.ts";
import { send } from "./support/load.ts";
import { useCluster } from "./support/suite.ts";
import { runWeb, waitForAllReplicas } from "./support/web.ts";

const WRONG_PORT = "require('http').createServer((q, r) => r.end('x')).listen(4001, '0.0.0.0')";
/** Responds with its number of connections. `/block` blocks it until the file `argv[1]` exists. */
const COUNTER = `
let connections = 0;
const server = require("http").createServer((request, response) => {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  const file = process.argv[1];
  while (request.url === "/block" && !require("fs").existsSync(file)) Atomics.wait(cell, 0, 0, 50);
  response.end("(" + connections + ")");
});
server.on("connection", () => connections++);
server.listen({ port: 3000, host: process.env.HOST, backlog: 2 });
`;
/** Opens port 3000 at once, and port 3001 three seconds later. */
const TWO_STEPS = `
const listen = (port) => require("http").createServer((q, r) => r.end("x")).listen(port);
listen(3000);
setTimeout(listen, 3000, 3001);
`;

describe("programs", function programs() {
  this.timeout(60_000);
  const cluster = useCluster(1, 1);

  it("three replicas with a hard-coded port run on one node and all respond", async () => {
    const web = await runWeb(cluster());
    const nodes = new Set((await cluster().running("web")).map((task) => textAt(task, "NodeID")));
    expect([...nodes]).to.deep.equal([cluster().node("worker-1").id]);
    for (const { address } of cluster().nodes()) {
      await waitForAllReplicas(cluster(), web, 3, { address });
    }
    await cluster().skein("service", "rm", "web");
  });

  it("the Python example responds from each of its replicas", async function python() {
    if (spawnSync("python3", ["--version"]).status !== 0) skip(this, "no python3 on PATH");
    await runWeb(cluster(), {
      name: "py",
      replicas: 2,
      command: ["python3", "examples/hello-python/server.py"],
    });
    await cluster().skein("service", "rm", "py");
  });

  it("a program that listens on another port is named in service ps and status", async () => {
    const port = await findFreePort();
    const publish = ["-p", `${port}:3000`];
    await cluster().skein("run", "-d", "--name", "odd", ...publish, "--", "node", "-e", WRONG_PORT);
    const named =
      /odd\.1 listens on (\S+:4001), not on 127\.\d+\.\d+\.\d+:3000: use \$HOST and \$PORT/;
    await until(10_000, "the manager knows", () => cluster().reports("odd.1 listens on"));
    await until(10_000, "service ps names it", async () => {
      const output = await cluster().skein("service", "ps", "odd");
      if (named.test(output)) return true;
      throw new Error(output);
    });
    expect(await cluster().skein("status")).to.match(named);
    const sent = await send("127.0.0.1", port);
    expect(sent.error, "a client is cut off, not kept for ever").to.not.equal(undefined);
    await cluster().skein("service", "rm", "odd");
  });

  it("a program with an unused port is served, and sees no connection of a probe", async () => {
    const [open, unused] = [await findFreePort(), await findFreePort()];
    const flags = ["-p", `${open}:3000`, "-p", `${unused}:3443`, "--label", "skein.protocol=tcp"];
    await cluster().skein("run", "--name", "half", ...flags, "--", "node", "-e", COUNTER);
    expect(await cluster().skein("status")).to.include("service update --publish-rm 3443 half");
    await pause(2000);
    const sent = await send(cluster().node("worker-1").address, open);
    expect(sent.error).to.equal(undefined);
    expect(sent.taskId, "connections that the program has seen").to.equal("1");
    await cluster().skein("service", "rm", "half");
  });

  it("a single busy replica keeps its clients, even more than its accept queue holds", async () => {
    const port = await findFreePort();
    // Tasks cannot read the cluster's state directory.
    const release = `/tmp/skein-release-${process.pid}-${port}`;
    const program = ["node", "-e", COUNTER, release];
    await cluster().skein("run", "--name", "busy", "-p", `${port}:3000`, "--", ...program);
    const { address } = cluster().node("worker-1");
    const get = async (path: string): Promise<number> =>
      (await fetch(`http://${address}:${port}${path}`)).status;
    const statuses = [get("/block")];
    await until(20_000, "the task is busy", async () => {
      statuses.push(get("/"));
      return (await cluster().skein("status")).includes("is not accepting connections");
    });
    for (let client = 0; client < 6; client += 1) statuses.push(get("/"));
    // Longer than a port without tasks holds its clients, after their first attempt.
    await pause(BACKEND_WAIT_MS + 2 * CONNECT_TIMEOUT_MS);
    writeFileSync(release, "");
    const received = await Promise.all(statuses).finally(() => rmSync(release));
    expect([...new Set(received)]).to.deep.equal([200]);
    await cluster().skein("service", "rm", "busy");
  });

  it("an update keeps the old task until the new one has opened all its ports", async () => {
    const [first, second] = [await findFreePort(), await findFreePort()];
    const flags = ["-p", `${first}:3000`, "-p", `${second}:3001`, "--update-order", "start-first"];
    await cluster().skein("run", "--name", "steps", ...flags, "--", "node", "-e", TWO_STEPS);
    const { address } = cluster().node("worker-1");
    const isComplete = async (): Promise<boolean> =>
      !(await cluster().reports("--publish-rm 3001"));
    await until(20_000, "the first task serves both ports", isComplete);
    const old = textAt((await cluster().running("steps"))[0], "ID");
    await cluster().skein("service", "update", "--detach", "--force", "steps");
    await until(40_000, "the old task has ended", async () => {
      const running = await cluster().running("steps");
      expect(await isComplete(), "no task is in rotation with a closed port").to.equal(true);
      expect((await send(address, second)).error).to.equal(undefined);
      return running.every((task) => textAt(task, "ID") !== old);
    });
    await cluster().skein("service", "rm", "steps");
  });

  it("a program that listens nowhere is named too", async () => {
    const port = await findFreePort();
    const publish = ["-p", `${port}:3000`];
    await cluster().skein("run", "-d", "--name", "mute", ...publish, "--", "sleep", "1000");
    await until(15_000, "the manager knows", () => cluster().reports("mute.1 does not listen"));
    await until(15_000, "service ps names it", async () => {
      const output = await cluster().skein("service", "ps", "mute");
      if (/mute\.1 does not listen on 127\.\d+\.\d+\.\d+:3000 yet/.test(output)) return true;
      throw new Error(output);
    });
    await cluster().skein("service", "rm", "mute");
  });
});
