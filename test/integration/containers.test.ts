/**
 * Tests the container API from a manager's socket through the tunnel to the node's API. Programs
 * really run. A pair of streams stands in for the tunnel's link.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Duplex, duplexPair } from "node:stream";
import { containerId } from "@skein/common/api/container";
import { nodeId, taskId } from "@skein/common/ids";
import { noMetrics } from "@skein/common/io/metrics";
import type { Task } from "@skein/common/model/task";
import { ok } from "@skein/common/result";
import { type HttpStreamServer, serveHttpStreams } from "@skein/common/system/http/http-server";
import { skip } from "@skein/common/system/skip.testing";
import { systemClock } from "@skein/common/system/system-clock";
import { ContainerApi } from "@skein/worker/api/container-api";
import type { ContainerDeps } from "@skein/worker/api/deps";
import { NO_STANDALONE_CONTAINERS } from "@skein/worker/api/testing";
import { defaultOomScore } from "@skein/worker/engine/limits/priority";
import { VolumeStore } from "@skein/worker/engine/volumes/store";
import { openNodeImageService } from "@skein/worker/images/open-images";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { until } from "../support/wait.ts";

const SPEC = {
  Name: "web",
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: {
    ContainerSpec: {
      Image: "host",
      Args: ["sleep", "9"],
      Env: ["GREETING=hello"],
      Mounts: [{ Type: "volume", Source: "held", Target: "/data" }],
    },
  },
};
/** The signals sent to tasks. */
const signals: string[] = [];
const VOLUMES = mkdtempSync(join(tmpdir(), "skein-volumes-"));

describe("containers", () => {
  let cluster: FakeCluster;
  let socket = "";
  let id = "";
  let startedAt = 0;
  let node: HttpStreamServer;
  const bugs: unknown[] = [];

  before(async () => {
    cluster = await FakeCluster.start(2, 1);
    socket = cluster.managers[1]?.socket ?? "";
    const api = new ContainerApi(nodePorts(cluster, bugs));
    node = serveHttpStreams(api.router);
    cluster.dialNode = () => ok(connectTo(node));
    await requestApi(socket, "POST /services/create", { body: SPEC });
    const task = await until(10_000, "a task that runs", () => running(cluster));
    id = containerId(task.id);
    startedAt = Date.now();
  });
  after(async () => {
    node.close();
    await cluster.close();
    rmSync(VOLUMES, { recursive: true });
    expect(bugs).to.deep.equal([]);
  });

  const exec = async (body: object): Promise<string> => {
    const created = await requestApi(socket, `POST /containers/${id}/exec`, { body });
    expect(created.status, String(created.message)).to.equal(201);
    return (created.body as { Id: string }).Id;
  };

  it("lists and inspects them through any manager", async () => {
    const listed = await requestApi(socket, "GET /containers/json");
    expect(listed.body).to.have.nested.property("[0].Id", id);
    expect(listed.body).to.have.nested.property("[0].State", "running");
    const shown = await requestApi(socket, `GET /v1.41/containers/${id.slice(0, 12)}/json`);
    expect(shown.body).to.have.nested.property("State.Running", true);
    const missing = await requestApi(socket, "GET /containers/nosuch/json");
    expect([missing.status, missing.message]).to.deep.equal([404, "No such container: nosuch"]);
  });

  it("counts them in a manager's info", async () => {
    const { body } = await requestApi(socket, "GET /info");
    expect(body).to.include({ Containers: 1, ContainersRunning: 1, ContainersStopped: 0 });
  });

  it("executes a program with the task's environment, its streams framed", async () => {
    const run = "echo $GREETING; echo oops >&2; exit 5";
    const execId = await exec({ Cmd: ["sh", "-c", run], AttachStdout: true, AttachStderr: true });
    const out = await upgrade(socket, `/exec/${execId}/start`, { body: '{"Detach":false}' });
    expect(out.head).to.match(/^HTTP\/1\.1 101 UPGRADED\r\n/);
    expect(out.head)
      .to.match(/Upgrade: tcp/)
      .and.match(/multiplexed-stream/);
    expect(frames(out.bytes)).to.have.deep.members([
      [1, "hello\n"],
      [2, "oops\n"],
    ]);
    const state = await requestApi(socket, `GET /exec/${execId}/json`);
    expect(state.body).to.include({ Running: false, ExitCode: 5, ContainerID: id });
    const again = await requestApi(socket, `POST /exec/${execId}/start`, { body: {} });
    expect(again.status).to.equal(409);
  });

  it("carries standard input, and its end, while output goes on", async () => {
    const execId = await exec({ Cmd: ["wc", "-c"], AttachStdin: true, AttachStdout: true });
    const input = "x".repeat(300_000);
    const out = await upgrade(socket, `/exec/${execId}/start`, { body: "{}", input });
    expect(frames(out.bytes)).to.deep.equal([[1, "300000\n"]]);
  });

  it("gives a terminal of the requested size, and resizes it", async function () {
    const run = "stty size; read line; stty size; exit 7";
    const body = { Cmd: ["sh", "-c", run], Tty: true, AttachStdin: true, AttachStdout: true };
    const created = await requestApi(socket, `POST /containers/${id}/exec`, { body });
    if (created.status === 501) skip(this, String(created.message));
    const execId = (created.body as { Id: string }).Id;
    const out = await upgrade(socket, `/exec/${execId}/start`, {
      body: '{"Tty":true,"ConsoleSize":[33,111]}',
      when: async (text, write) => {
        if (!text.includes("33 111") || text.includes("go")) return;
        const resized = await requestApi(socket, `POST /exec/${execId}/resize?h=20&w=50`);
        expect(resized.status, String(resized.message)).to.equal(200);
        write("go\r");
      },
    });
    expect(out.bytes.toString())
      .to.match(/33 111\r\n/)
      .and.match(/20 50\r\n$/);
    const state = await requestApi(socket, `GET /exec/${execId}/json`);
    expect(state.body).to.include({ ExitCode: 7 });
  });

  it("explains why a program cannot be executed, with a shell's exit codes", async () => {
    const execId = await exec({ Cmd: ["no-such-program"], AttachStdout: true });
    const out = await upgrade(socket, `/exec/${execId}/start`, { body: "{}" });
    expect(frames(out.bytes)[0]?.[1]).to.match(/executable file not found in \$PATH/);
    const state = await requestApi(socket, `GET /exec/${execId}/json`);
    expect(state.body).to.include({ ExitCode: 127 });
    const empty = await requestApi(socket, `POST /containers/${id}/exec`, { body: { Cmd: [] } });
    expect([empty.status, empty.message]).to.deep.equal([400, "No exec command specified"]);
  });

  for (const [signal, code] of Object.entries({ SEGV: 139, INT: 130, TERM: 143, KILL: 137 })) {
    it(`tells the exit code of a program that SIG${signal} ended, as a shell does`, async () => {
      const execId = await exec({ Cmd: ["sh", "-c", `kill -${signal} $$`], AttachStdout: true });
      await upgrade(socket, `/exec/${execId}/start`, { body: "{}" });
      const state = await requestApi(socket, `GET /exec/${execId}/json`);
      expect(state.body).to.include({ ExitCode: code });
    });
  }

  it("does not kill a task before its stop timeout, however long that is", async () => {
    const stop = (seconds: number): void => {
      requestApi(socket, `POST /containers/${id}/stop?t=${seconds}`).catch(() => undefined);
    };
    stop(9_999_999);
    await until(5000, "the first signal", () => signals[0]);
    stop(1);
    await until(5000, "the end of the second stop", () => signals[2]);
    expect(signals.slice(0, 3)).to.deep.equal(["SIGTERM", "SIGTERM", "SIGKILL"]);
  });

  it("kills again, and does not claim success while the task still runs", async function () {
    this.timeout(60_000);
    const calls = [
      "POST /containers/$/kill",
      "POST /containers/$/stop?t=0",
      "DELETE /containers/$?force=1",
    ];
    const responses = await Promise.all(
      calls.map((call) => requestApi(socket, call.replace("$", id))),
    );
    for (const { status, message } of responses) {
      expect(status).to.equal(500);
      expect(message).to.match(/^Cannot kill \w+: it is still running 10 s after SIGKILL: /);
    }
    expect(signals.filter((signal) => signal === "SIGKILL").length).to.be.above(4);
  });

  it("asks the node of a task without a leader, too", async () => {
    cluster.leader = undefined;
    const shown = await requestApi(socket, `GET /containers/${id}/json`);
    const listed = await requestApi(socket, "GET /containers/json");
    cluster.leader = 0;
    expect(shown.status).to.equal(200);
    expect(listed.message).to.match(/The swarm does not have a leader/);
  });

  it("explains a rejected upgrade: unknown exec, unknown route, unreachable node", async () => {
    const none = await upgrade(socket, `/exec/${"0".repeat(64)}/start`, { body: "{}" });
    expect(none.head).to.match(/^HTTP\/1\.1 404 /);
    const route = await upgrade(socket, "/grpc", { body: "" });
    expect(route.head).to.match(/^HTTP\/1\.1 404 /);
    const dial = cluster.dialNode;
    cluster.dialNode = () => ({ ok: false, error: "connection refused" });
    const execId = "f".repeat(64).replace(/^f{32}/, id.slice(0, 32));
    const gone = await upgrade(socket, `/exec/${execId}/start`, { body: "{}" });
    cluster.dialNode = dial;
    expect(gone.head).to.match(/^HTTP\/1\.1 503 /);
    expect(gone.bytes.toString()).to.match(
      /Cannot reach node \S+, which runs web\.1: connection ref/,
    );
  });

  it("refuses to start, change or delete a service's container", async () => {
    const output = async (what: string) => {
      const { status, message } = await requestApi(socket, what);
      return `${status} ${String(message)}`;
    };
    expect((await requestApi(socket, `POST /containers/${id}/start`)).status).to.equal(304);
    expect(await output(`POST /containers/${id}/update`)).to.match(
      /^501 .*a task is immutable\nUse skein service update/,
    );
    expect(await output(`DELETE /containers/${id}`)).to.match(
      /^409 cannot remove container "\/web\.1/,
    );
    expect(await output(`POST /containers/${id}/kill?signal=FOO`)).to.equal(
      "400 Invalid signal: FOO",
    );
    expect(await output("POST /containers/create")).to.equal("400 no image specified");
  });

  it("says which node's lines a log lacks: at the end, and while it follows", async () => {
    const task = running(cluster);
    cluster.silentNodes.add(task?.nodeId ?? "");
    const ended = await requestApi(socket, "GET /services/web/logs?stdout=1&stderr=1");
    expect(frames(ended.bytes).at(-1)).to.satisfy(
      ([stream, text]: [number, string]) =>
        stream === 3 && /incomplete log stream.*node \S+ is not available: \S/s.test(text),
    );
    const target = "/services/web/logs?stderr=1&follow=1&details=1";
    const followed = await upgrade(socket, target, { body: "", plain: true, method: "GET" });
    cluster.silentNodes.clear();
    expect(followed.bytes.toString()).to.match(
      /com\.docker\.swarm\.node\.id=\w+,.* skein: incomplete log stream: node /,
    );
  });

  it("asks each node once for the logs of a stack, and names the tasks", async () => {
    const names = Array.from({ length: 70 }, (_, at) => `many_${at}`);
    const Labels = { "com.docker.stack.namespace": "many" };
    const TaskTemplate = { ContainerSpec: { Image: "host", Args: ["sleep", "9"] } };
    for (const Name of names) {
      await requestApi(socket, "POST /services/create", { body: { Name, Labels, TaskTemplate } });
    }
    const { view } = cluster.store;
    await until(
      10_000,
      "all tasks are placed",
      () => view.tasks.list().filter(({ nodeId }) => nodeId).length > 70,
    );
    const { lines } = cluster;
    cluster.lines = () => [["stdout", "up\n"]];
    cluster.logDials.length = 0;
    const { bytes } = await requestApi(socket, "GET /skein/v1/logs?names=many");
    cluster.lines = lines;
    for (const name of names) await requestApi(socket, `DELETE /services/${name}`);
    await until(10_000, "only web's task is left", () => view.tasks.list().length === 1);
    const shown = [...bytes.toString().matchAll(/"name":"(\w+)\.1@\w[^\n]*\nup\n/g)];
    expect(shown.map(([, name]) => name)).to.have.members(names);
    expect(cluster.logDials).to.deep.equal([...new Set(cluster.logDials)]);
  });

  it("shows the managers' copy of a lost node's logs, and says what is missing", async () => {
    const dial = cluster.dialNode;
    cluster.dialNode = () => ({ ok: false, error: "connection refused" });
    const task = running(cluster);
    const target = `GET /containers/${id}/logs?stdout=1&stderr=1`;
    // Use the manager that has no connection to the node yet.
    const other = cluster.managers[0]?.socket ?? "";
    const unkept = await requestApi(other, target);
    const part = { taskId: task?.id ?? taskId("none"), stream: "stdout", from: 0 } as const;
    const bytes = Buffer.from("one\ntwo\n");
    const copied = { ...part, bytes, times: [8, 1000], last: false };
    cluster.logCopies.set(part.taskId, [copied]);
    const cutOff = await requestApi(other, `${target}&tail=1`);
    cluster.logCopies.set(part.taskId, [
      { ...copied, last: true },
      { ...part, stream: "stderr", bytes: Buffer.alloc(0), times: [], last: true },
    ]);
    const ended = await requestApi(other, target);
    const shown = await requestApi(other, `GET /containers/${id}/json`);
    const stats = await requestApi(other, `GET /containers/${id}/stats?stream=0`);
    cluster.dialNode = dial;
    cluster.logCopies.clear();
    expect([unkept.status, unkept.message]).to.satisfy(
      ([status, text]: [number, string]) => status === 503 && text.startsWith("Cannot reach node "),
    );
    expect(frames(cutOff.bytes)[0]).to.deep.equal([1, "two\n"]);
    expect(frames(cutOff.bytes)[1]?.[0]).to.equal(3);
    expect(frames(cutOff.bytes)[1]?.[1]).to.match(
      /^node \S+ is not available: connection refused; missing: the output after 19.* of web\.1/,
    );
    expect(frames(ended.bytes)).to.deep.equal([
      [1, "one\n"],
      [1, "two\n"],
    ]);
    expect(shown.body).to.have.nested.property("State.Running", true);
    expect(shown.body)
      .to.have.nested.property("State.Error")
      .that.matches(/^node \S+ is not/);
    expect(stats.message).to.match(/^Cannot reach node /);
  });

  it("reports container events with Docker's attributes", async () => {
    // `until` is in whole seconds, so wait for the second of the events to pass.
    await until(10_000, "another second", () => Date.now() - startedAt >= 1000);
    const since = `${Math.floor(Date.now() / 1000) - 60}`;
    const filters = JSON.stringify({ type: ["container"], label: ["com.docker.swarm.task"] });
    const query = { since, until: `${Math.floor(Date.now() / 1000)}`, filters };
    const response = await requestApi(socket, "GET /events", { query });
    const lines = response.bytes.toString().trimEnd().split("\n");
    const [first, second] = lines.map((line) => JSON.parse(line));
    expect(first).to.include({ Type: "container", Action: "create", id, scope: "local" });
    expect(second).to.include({ Action: "start", status: "start", from: "host" });
    expect(second.Actor.Attributes).to.include({ "com.docker.swarm.service.name": "web" });
  });

  it("has the volumes of its own node", async () => {
    const create = (body: object) => requestApi(socket, "POST /volumes/create", { body });
    const names = async (filters: object): Promise<readonly string[]> => {
      const { body } = await requestApi(socket, "GET /volumes", {
        query: { filters: JSON.stringify(filters) },
      });
      return (body as { Volumes: { Name: string }[] }).Volumes.map(({ Name }) => Name);
    };
    const created = await create({ Name: "free", Labels: { tier: "db" } });
    expect(created.status).to.equal(201);
    expect(created.body).to.include({ Name: "free", Driver: "local", Scope: "local" });
    writeFileSync(join((created.body as { Mountpoint: string }).Mountpoint, "file"), "x");
    await create({ Name: "held" });
    const unnamed = ((await create({})).body as { Name: string }).Name;
    expect(unnamed).to.match(/^[0-9a-f]{64}$/);
    expect(await names({})).to.have.members(["free", "held", unnamed]);
    expect(await names({ dangling: ["false"] })).to.deep.equal(["held"]);
    expect(await names({ label: ["tier=db"] })).to.deep.equal(["free"]);
    const used = await requestApi(socket, "DELETE /volumes/held");
    const inUse = `remove held: volume is in use - [${id}]`;
    expect([used.status, used.message]).to.deep.equal([409, inUse]);
    const prune = async (filters: object) =>
      (
        await requestApi(socket, "POST /volumes/prune", {
          query: { filters: JSON.stringify(filters) },
        })
      ).body;
    expect(await prune({})).to.deep.include({ VolumesDeleted: [unnamed] });
    expect(await prune({ all: ["1"] })).to.deep.include({ VolumesDeleted: ["free"] });
    const gone = await requestApi(socket, "GET /volumes/free");
    expect([gone.status, gone.message]).to.deep.equal([404, "get free: no such volume"]);
  });

  it("rejects invalid volume names, and unsupported drivers and options", async () => {
    const output = async (body: object) =>
      (await requestApi(socket, "POST /volumes/create", { body })).message;
    expect(await output({ Name: "a/b" })).to.match(
      /includes invalid characters for a local volume/,
    );
    expect(await output({ Name: "v1", Driver: "nfs" })).to.match(/plugin "nfs" not found/);
    expect(await output({ Name: "v1", DriverOpts: { type: "nfs" } })).to.match(
      /missing required option: "device"/,
    );
    expect(await output({ Name: "v1", ClusterVolumeSpec: {} })).to.match(/need storage plugins/);
  });

  it("responds to a wait with its headers at once", async () => {
    const began = await upgrade(socket, `/containers/${id}/wait`, { body: "", plain: true });
    expect(began.head).to.match(/^HTTP\/1\.1 200 OK/);
  });
});

function running(cluster: FakeCluster): Task | undefined {
  return cluster.store.view.tasks.list().find((task) => task.status.state === "running");
}

function nodePorts(cluster: FakeCluster, bugs: unknown[]): ContainerDeps {
  return {
    config: { nodeId: nodeId("n"), name: "worker-1" },
    worker: {
      tasks: () => cluster.store.view.tasks.list().map((task) => localTask(task)),
      task: (taskId) => {
        const task = cluster.store.view.tasks.get(taskId);
        return task === undefined ? undefined : localTask(task);
      },
      watchTasks: () => ({ cancel: () => undefined }),
      readLogs: () => ({ close: () => undefined }),
    },
    engine: {
      signal: async (_task, signal) => signals.push(signal) > 0,
      pause: () => Promise.resolve(false),
      members: () => Promise.resolve([]),
      nsenter: () => undefined,
      execSettings: () => ({ oomScoreAdj: defaultOomScore(), cgroups: [], env: {} }),
      directory: (task) => `/nowhere/${task}`,
    },
    standalone: NO_STANDALONE_CONTAINERS,
    builder: {
      build: () => expect.fail("no build"),
      prune: () => expect.fail("no prune"),
      usage: async () => [],
      listStamps: () => expect.fail("no image"),
      readContainer: () => expect.fail("no image"),
    },
    images: openNodeImageService({
      stateDir: join(VOLUMES, ".node"),
      cacheDirectory: join(VOLUMES, ".node"),
      clock: systemClock(),
      log: { write: () => undefined },
    }),
    volumes: new VolumeStore(VOLUMES, Date.now),
    gossip: () => ({}),
    recorded: async () => ({ wall: 0, segments: [] }),
    audit: async () => [],
    metricsText: () => Promise.resolve(""),
    defaults: { env: { PATH: process.env["PATH"] ?? "" }, directory: "/" },
    log: { write: () => undefined },
    metrics: noMetrics,
    bug: (error) => bugs.push(error),
  };
}

function localTask(task: Task): ReturnType<ContainerDeps["worker"]["tasks"]>[number] {
  const { id: taskId, serviceId, serviceName, slot, ports, desired, status } = task;
  const { directory: _, ...process } = task.spec.process;
  const spec = { ...task.spec, process };
  const named = { taskId, serviceId, serviceName, slot, spec, ports, desired };
  const where = { nodeId: nodeId("n"), nodeHostname: "worker-1", nodeLabels: {} };
  return {
    taskId,
    assignment: () => ({ ...named, ...where }),
    status: () => status,
    healthReport: () => undefined,
  };
}

function connectTo(server: HttpStreamServer): Duplex {
  const [near, far] = duplexPair();
  server.accept(far);
  return near;
}

interface Upgrade {
  readonly body: string;
  readonly input?: string;
  /**
   * Omits the upgrade headers. Resolves at the response head, or at the first body bytes of a GET.
   */
  readonly plain?: boolean;
  readonly method?: "GET";
  readonly when?: (text: string, write: (text: string) => void) => Promise<void>;
}

/** Sends a handwritten HTTP request, and returns the raw response. */
function upgrade(
  path: string,
  target: string,
  options: Upgrade,
): Promise<{ readonly head: string; readonly bytes: Buffer }> {
  const { body, input, plain = false, when, method = "POST" } = options;
  const upgrade = plain ? "" : "Connection: Upgrade\r\nUpgrade: tcp\r\n";
  const client = net.connect({ path, allowHalfOpen: true });
  client.write(
    `${method} ${target} HTTP/1.1\r\nHost: docker\r\n${upgrade}Content-Type: application/json\r\n` +
      `Content-Length: ${body.length}\r\n\r\n${body}`,
  );
  if (input !== undefined) client.end(input);
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0);
    const finish = (): void => {
      const at = received.indexOf("\r\n\r\n");
      client.destroy();
      const head = received.subarray(0, at).toString();
      resolve({ head, bytes: received.subarray(at + 4) });
    };
    client.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      const at = received.indexOf("\r\n\r\n");
      if (plain && at > 0 && (method === "POST" || received.length > at + 4)) finish();
      when?.(received.toString(), (text) => client.write(text)).catch(reject);
    });
    client.on("end", finish);
    client.on("error", reject);
  });
}

function frames(bytes: Buffer): readonly (readonly [number, string])[] {
  const found: [number, string][] = [];
  for (let at = 0; at + 8 <= bytes.length; ) {
    const length = bytes.readUInt32BE(at + 4);
    found.push([bytes[at] ?? 0, bytes.subarray(at + 8, at + 8 + length).toString()]);
    at += 8 + length;
  }
  return found;
}
