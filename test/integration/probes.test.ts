/** Probes of real programs: what /proc shows of their ports, and that they see no connection. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { taskId } from "@skein/common/ids";
import { killProcess } from "@skein/common/system/process/kill";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import type { PortProbe } from "../../packages/worker/src/dataplane/probe.ts";
import { PortProbes } from "../../packages/worker/src/dataplane/shell/probes/port-probes.ts";
import { chooseTcpBackend } from "../../packages/worker/src/dataplane/shell/sockets/raw-tcp.ts";
import { until } from "../support/wait.ts";
import { BASE_PORT, dial, NET, readAll, routeTo, TestTask, useNodes } from "./support/dataplane.ts";

const ADDRESS = `${NET}.240`;
const PORT = BASE_PORT + 820;
const PROBE: PortProbe = {
  kind: "probe",
  taskId: taskId("probed"),
  pid: process.pid,
  address: ADDRESS,
  ports: [PORT],
  verify: [],
  withPeers: true,
  inspect: false,
};

describe("a probe", () => {
  const cleanups: (() => unknown)[] = [];
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0)) await cleanup();
  });

  async function listen(options: { host: string; ipv6Only?: boolean }): Promise<Socket[]> {
    const accepted: Socket[] = [];
    const server = createServer((socket) => accepted.push(socket.end()));
    await once(server.listen({ port: PORT, ...options }), "listening");
    cleanups.push(() => server.close());
    return accepted;
  }

  /** Starts a server as the child of a shell. */
  async function startBelowShell(): Promise<{ shell: ChildProcess; server: number }> {
    const ready = '() => console.log("" + process.pid)';
    const script = `require("net").createServer().listen(${PORT}, "${ADDRESS}", ${ready})`;
    const shell = spawn("sh", ["-c", '"$0" -e "$1"; true', process.execPath, script], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    const [line] = await once(shell.stdout, "data");
    const server = Number(String(line));
    cleanups.push(() => {
      killProcess(server, "SIGKILL");
      return once(shell, "exit");
    });
    return { shell, server };
  }

  it("finds a stopped listener below a running shell, and its queued connections", async () => {
    const { shell, server } = await startBelowShell();
    const probes = new PortProbes(() => expect.fail("the probe connected"));
    const probe = { ...PROBE, pid: shell.pid ?? 0 };
    expect(await probes.run(probe)).to.nested.include({ stopped: false, "ports[0].state": "open" });
    killProcess(server, "SIGSTOP");
    await until(10_000, "the server is stopped", async () => (await probes.run(probe)).stopped);
    const clients = [await dial(ADDRESS, PORT), await dial(ADDRESS, PORT)];
    cleanups.unshift(() => clients.map((client) => client.destroy()));
    await until(10_000, "both clients are queued", async () => {
      const [reading] = (await probes.run(probe)).ports;
      expect(reading?.waiting).to.equal(2);
      // A machine with many connections has more than a probe reads.
      return reading?.peers === undefined || new Set(reading.peers).size === 2;
    });
  });

  it("connects where there is no socket table", async () => {
    const probes = new PortProbes(chooseTcpBackend().connect, "/nonexistent");
    expect((await probes.run(PROBE)).ports).to.deep.equal([{ port: PORT, state: "closed" }]);
    const accepted = await listen({ host: ADDRESS });
    expect((await probes.run(PROBE)).ports).to.deep.equal([{ port: PORT, state: "open" }]);
    await until(10_000, "the connection arrives", () => accepted.length === 1);
  });

  it("finds that a socket accepts only IPv6, once a client was refused", async function () {
    await listen({ host: "::", ipv6Only: true }).catch(() => skip(this, "it needs IPv6"));
    const probes = new PortProbes(chooseTcpBackend().connect);
    expect((await probes.run(PROBE)).ports[0]?.state).to.equal("open");
    expect((await probes.run({ ...PROBE, verify: [PORT] })).ports[0]?.state).to.equal("refused");
  });
});

describe("a node that is said to be down", () => {
  const node = useNodes(71, 72);

  it("is reported as unreachable only while it does not respond", async () => {
    const [a, b] = [node(0), node(1)];
    const task = new TestTask(b);
    await task.start((socket) => socket.end("served"));
    const route = routeTo(PORT + 1, [task]);
    const routes = [{ ...route, backends: [{ ...task.backend(), suspect: "node" as const }] }];
    const reports = (what: string): Promise<true> =>
      until(30_000, `unreachable: [${what}]`, () => {
        const last = a.messages.findLast((message) => message.kind === "unreachable");
        return last?.nodes.join() === what;
      });
    try {
      a.send({ kind: "routes", routes, suspectNodes: [task.backend()] });
      await a.waitFor("listening");
      expect(await readAll(a.address, PORT + 1)).to.equal("served");
      await reports("");
      a.cut([b.address]);
      await reports(b.id);
      a.cut([]);
      await reports("");
    } finally {
      task.close();
    }
  });
});
