/** A local cluster with per-task networks: cleanup, and the data plane outliving its agent. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { nodeId } from "@skein/common/ids";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { namespacePrefix, nftTableName } from "../../packages/worker/src/planes/kernel/names.ts";
import { findFreePort } from "../support/free-port.ts";
import { LocalCluster, REPOSITORY } from "../support/local-cluster.ts";
import { waitForRoutes } from "../support/routes.ts";
import { until } from "../support/wait.ts";
import { NOBODY, needRootless } from "./rootless.ts";

for (const plane of ["kernel", "rootless"] as const) {
  describe(`a local cluster of the ${plane} plane`, function () {
    this.timeout(60_000);
    const cluster = new LocalCluster(plane, plane === "rootless" ? NOBODY : undefined);
    let port = 0;

    before(async function begin() {
      if (plane === "rootless") needRootless(this);
      port = await findFreePort();
      const size = ["--managers", "1", "--workers", "1"];
      await cluster.skein("up", "--detach", "--plane", plane, ...size);
      const program = ["--", process.execPath, join(REPOSITORY, "examples/hello/server.js")];
      const families = plane === "kernel" ? ["--ipv6"] : [];
      await cluster.skein("network", "create", ...families, "both");
      const on = ["--network", "both", "-p", `${port}:3000`];
      await cluster.skein("run", "--name", "web", ...on, ...program);
      await waitUntilEveryNodeServes();
    });
    after(() => cluster.down());

    /** Pids of worker-1's data plane process, which outlives its agent. */
    function serving(): readonly number[] {
      return cluster.taskPids(cluster.node("worker-1")).filter((pid) => {
        return readCommandLine(pid).some((arg) => arg.endsWith("/dataplane-process.mjs"));
      });
    }

    async function visit(host = "127.0.0.1"): Promise<string> {
      const response = await fetch(`http://${host}:${port}/`).catch(() => undefined);
      return (await response?.text()) ?? "";
    }

    /**
     * All nodes accept on 127.0.0.1, so one response there says nothing about the others. A node
     * that could not reach worker-1 has no backend until its agent has sent it a new table.
     */
    async function waitUntilEveryNodeServes(): Promise<void> {
      await until(30_000, "every node is ready, and web has one task", async () => {
        const states = (await cluster.get("/nodes")).map((node) => textAt(node, "Status", "State"));
        const tasks = (await cluster.wanted("web")).map((task) => textAt(task, "Status", "State"));
        return states.every((state) => state === "ready") && tasks.join() === "running";
      });
      const hosts = [...cluster.nodes(), { address: "127.0.0.1" }];
      await waitForRoutes(hosts, { port, limitMs: 30_000 });
    }

    it("cleans up on down, and is restored by up", async () => {
      const { id } = cluster.node("worker-1");
      expect(await traces(id)).to.have.length(plane === "kernel" ? 3 : 0);
      expect(await visit()).to.match(/^Hello from web.1 /);
      await cluster.skein("down");
      expect(await traces(id)).to.deep.equal([]);
      expect(cluster.leftBehind()).to.deep.equal([]);
      await cluster.skein("up", "--detach");
      await waitUntilEveryNodeServes();
      expect(await traces(id)).to.have.length(plane === "kernel" ? 3 : 0);
    });

    it("restarts the data plane process when it is killed, and reports that", async () => {
      const { id } = cluster.node("worker-1");
      const [previous] = serving();
      killProcess(previous, "SIGKILL");
      await until(30_000, "there is another", () => serving().some((pid) => pid !== previous));
      await until(30_000, "the node answers by itself", async () => {
        return (await visit(cluster.node(id).address)).startsWith("Hello from web.1 ");
      });
      await until(30_000, "status has the problem", async () => {
        const { bytes } = await cluster.request("GET /skein/v1/status");
        return bytes.includes("proxy-restarted");
      });
    });

    it("cleans up after a failed start, and starts once the cause is fixed", async () => {
      const { address, pids } = cluster.node("worker-1");
      killProcess(pids.worker, "SIGKILL");
      await until(30_000, "its agent is gone", () => {
        return cluster.node("worker-1").pids.worker === undefined;
      });
      for (const pid of serving()) killProcess(pid, "SIGKILL");
      // The killed process releases the port a moment later.
      const other = await until(30_000, "the port is free", () => listen(4789, address));
      const { code, err } = await cluster.attempt("start", "worker-1");
      expect(code).to.equal(1);
      expect(err).to.include(`Cannot listen for streams on ${address}:4789`);
      await until(30_000, "nothing is left of it", () => serving().length === 0);
      other.close();
      await cluster.skein("start", "worker-1");
      await waitUntilEveryNodeServes();
    });

    it("keeps serving without its agents, and still cleans up on down", async () => {
      const nodes = cluster.nodes();
      for (const { pids } of nodes) killProcess(pids.worker, "SIGKILL");
      await until(30_000, "they are gone", () => cluster.nodes().every(({ pids }) => !pids.worker));
      for (let times = 0; times < 10; times += 1) {
        expect(await visit()).to.match(/^Hello from web.1 /);
      }
      expect(cluster.taskPids()).to.not.deep.equal([]);
      await cluster.skein("down");
      expect(cluster.leftBehind()).to.deep.equal([]);
      for (const { id } of nodes) expect(await traces(id)).to.deep.equal([]);
    });
  });
}

async function listen(port: number, address: string): Promise<Server> {
  const server = createServer().listen(port, address);
  await once(server, "listening");
  return server;
}

function readCommandLine(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
  } catch {
    return []; // The process has exited.
  }
}

/** Lists a node's task namespaces and its nftables tables in the machine's own namespace. */
async function traces(id: string): Promise<readonly string[]> {
  const { stdout } = await promisify(execFile)("nft", ["list", "tables"]);
  const spaces = readdirSync("/run/netns").filter((name) => {
    return name.startsWith(namespacePrefix(nodeId(id)));
  });
  return [
    ...spaces,
    ...stdout.split("\n").filter((line) => line.endsWith(nftTableName(nodeId(id)))),
  ];
}
