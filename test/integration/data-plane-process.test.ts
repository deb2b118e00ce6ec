/** Failures of the data plane when it runs as a separate process that outlives the agent. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { listTaskPids } from "@skein/cli/local/processes";
import { clusterId, nodeId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { NodeConfig } from "@skein/common/model/node-config";
import { killProcess } from "@skein/common/system/process/kill";
import { systemClock } from "@skein/common/system/system-clock";
import { startDataPlane } from "@skein/worker/planes/data-plane-runner";
import { findDataPlanePid } from "@skein/worker/planes/find-data-plane";
import { StallReporter } from "@skein/worker/watchdog/stall-reports";
import { expect } from "chai";
import { MessageSocket } from "../../packages/worker/src/dataplane/shell/sockets/process-socket.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";

/** Reports ready and then exits, like a data plane that crashes on its routing table. */
const PROGRAM = `
import { appendFileSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { serialize } from "node:v8";
const directory = dirname(JSON.parse(process.argv[2]).identityDirectory);
const path = join(directory, "data-plane.sock");
rmSync(path, { force: true });
appendFileSync(join(directory, "starts"), "x");
if (readFileSync(join(directory, "starts")).length === 3) process.send("the port is taken");
createServer((socket) => {
  const body = serialize({ kind: "ready" });
  const length = Buffer.alloc(4);
  length.writeUInt32BE(body.length);
  // The agent closes its end when it has read everything.
  socket.on("error", () => {}).on("close", () => process.exit(1)).resume();
  socket.once("data", () => socket.end(Buffer.concat([length, body])));
}).listen(path);
`;

const CONFIG: NodeConfig = {
  schema: 1,
  clusterId: clusterId("c"),
  clusterName: "c",
  nodeId: nodeId("n"),
  name: "n",
  role: "worker",
  availability: "active",
  address: "127.0.0.1",
  managerPort: 2377,
  controlPort: 7946,
  dataPort: 4789,
  apiSocket: "/none",
  plane: "kernel",
  taskPool: "10.65.0.0/16",
  managers: [],
  local: false,
};

function createStalls(): StallReporter {
  return new StallReporter({ clock: systemClock(), log: silentLog, metrics: noMetrics });
}

describe("a data plane that cannot start", () => {
  it("gives its reason to an agent that was busy until the process had ended", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
    const id = nodeId(`busy${process.pid}`);
    const dataPlane = startDataPlane({
      entry: pathToFileURL(join(REPOSITORY, "packages/worker/dist/skein-worker.mjs")).href,
      config: { ...CONFIG, nodeId: id },
      identityDirectory: join(directory, "identity"),
      stalls: createStalls(),
      onCrash: () => undefined,
      onRestart: () => undefined,
    });
    try {
      const pid = await until(
        60_000,
        "the process starts",
        () => listTaskPids(directory, [{ id, name: "" }])[0],
      );
      // This blocks the event loop, so the process stays a zombie after it exits.
      const waitForEnd = `until grep -q zombie /proc/${pid}/status; do sleep 0.05; done`;
      execFileSync("sh", ["-c", waitForEnd], { timeout: 60_000 });
      expect(await dataPlane.ready).to.include(join(directory, "identity"));
    } finally {
      await dataPlane.close(false);
      rmSync(directory, { recursive: true, force: true });
    }
  });

  it("starts no successor, which would report that it is ready", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
    const program = join(REPOSITORY, "packages/worker/dist/dataplane-process.mjs");
    const identityDirectory = join(directory, "identity");
    const argument = JSON.stringify({ config: CONFIG, identityDirectory, version: "old" });
    const child = spawn(process.execPath, [program, argument], {
      stdio: ["ignore", "pipe", "inherit", "ipc"],
    });
    // A successor inherits this output, so it closes only when both have ended.
    const closed = once(child, "close");
    let output = "";
    child.stdout?.on("data", (text) => (output += text));
    try {
      const [reason] = await once(child, "message");
      expect(reason).to.include(identityDirectory);
      const socket = connect(join(directory, "data-plane.sock"));
      const link = new MessageSocket(socket, { message: () => undefined, closed: () => undefined });
      link.send({ kind: "attach", version: "new", successor: ["echo", "successor"] });
      await closed;
      expect(output).to.equal("");
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
});

describe("a data plane that exits after every start", () => {
  it("is restarted with backoff, and each restart is reported with its cause", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
    mkdirSync(join(directory, "identity"));
    writeFileSync(join(directory, "dataplane-process.mjs"), PROGRAM);
    const events: string[] = [];
    const dataPlane = startDataPlane({
      entry: pathToFileURL(join(directory, "worker.mjs")).href,
      config: CONFIG,
      identityDirectory: join(directory, "identity"),
      stalls: createStalls(),
      onCrash: () => undefined,
      onRestart: (reason) => events.push(reason),
    });
    try {
      expect(await dataPlane.ready).to.equal(undefined);
      const since = performance.now();
      await until(60_000, "six more starts", () => events.length >= 7);
      // The last four delays are 100, 200, 400 and 800 ms. A slow machine only adds to them.
      expect(performance.now() - since).to.be.above(1500);
      const starts = readFileSync(join(directory, "starts"), "utf8").length;
      expect(starts).to.be.within(events.length - 1, events.length + 1);
      expect(new Set(events)).to.deep.equal(new Set(["exit 1", "the port is taken"]));
    } finally {
      await dataPlane.close(false);
      rmSync(directory, { recursive: true, force: true });
    }
  });
});

/** Answers pings. At the message "scrape" it stalls, in the way that its node's name says. */
const STALLING = `
import { readlinkSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { parentPort, workerData } from "node:worker_threads";
const { config, identityDirectory } = workerData ?? JSON.parse(process.argv[2]);
const threadId = Number(readlinkSync("/proc/thread-self").split("/").at(-1));
const sleep = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
function serve(send) {
  send({ kind: "pong", threadId, relayed: [] });
  send({ kind: "ready" });
  return (message) => {
    if (message.kind === "ping") send({ kind: "pong", threadId, relayed: [] });
    if (message.kind === "close") process.exit();
    if (message.kind === "slow") send({ kind: "unreachable", nodes: [String(threadId)] });
    if (message.kind !== "scrape") return;
    send({ kind: "metrics", id: message.id, text: "stalling" });
    if (config.name === "stopped") process.kill(process.pid, "SIGSTOP");
    if (config.name === "blocked") sleep(Infinity);
    if (config.name === "looping") for (;;);
    for (const end = Date.now() + 8000; config.name === "busy" && Date.now() < end; sleep(20)) {
      readFileSync("/proc/self/stat");
    }
  };
}
if (parentPort) parentPort.on("message", serve((message) => parentPort.postMessage(message)));
else {
  const path = join(dirname(identityDirectory), "data-plane.sock");
  rmSync(path, { force: true });
  createServer((socket) => {
    const handle = serve((message) => {
      const [length, body] = [Buffer.alloc(4), serialize(message)];
      length.writeUInt32BE(body.length);
      socket.write(Buffer.concat([length, body]));
    });
    socket.on("error", () => {}).on("readable", () => {
      for (let head; (head = socket.read(4)); ) {
        handle(deserialize(socket.read(head.readUInt32BE())));
      }
    });
  }).listen(path);
}
`;

/** Stalls a data plane. Returns the faults, and how many data planes got the agent's state. */
async function stall(name: string, form: "thread" | "process" | "adopted") {
  const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
  for (const program of ["process", "thread"]) {
    writeFileSync(join(directory, `dataplane-${program}.mjs`), STALLING);
  }
  const stalls = createStalls();
  const restarts: string[] = [];
  const replayedTo = new Set<string>();
  const start = async () => {
    const runner = startDataPlane({
      entry: pathToFileURL(join(directory, "worker.mjs")).href,
      config: { ...CONFIG, name, plane: form === "thread" ? "loopback" : "kernel" },
      identityDirectory: join(directory, "identity"),
      stalls,
      onCrash: (reason) => expect.fail(reason),
      onRestart: (reason) => restarts.push(reason),
    });
    runner.onMessage(
      (message) => message.kind === "unreachable" && replayedTo.add(`${message.nodes}`),
    );
    runner.post({ kind: "slow", linkMs: 0 });
    expect(await runner.ready).to.equal(undefined);
    return runner;
  };
  let dataPlane = await start();
  try {
    await until(60_000, "the first state", () => replayedTo.size === 1);
    await new Promise((resolve) => {
      dataPlane.onMessage(({ kind }) => kind === "metrics" && resolve(undefined));
      dataPlane.post({ kind: "scrape", id: 0 });
    });
    if (form === "adopted") {
      await dataPlane.close(true);
      dataPlane = await start();
    }
    await until(110_000, "an answer", () => dataPlane.check());
    // A new data plane may answer a ping before it has read the state.
    await dataPlane.check();
    expect(restarts, "a stall is reported only once").to.deep.equal([]);
    return [...stalls.faults().map(({ problem }) => problem.replace(/,.*/, "")), replayedTo.size];
  } finally {
    await dataPlane.close(false);
    const argument = {
      config: CONFIG,
      identityDirectory: join(directory, "identity"),
      version: "",
    };
    const left = findDataPlanePid(argument);
    if (left !== undefined) killProcess(left, "SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  }
}

describe("a data plane of a previous agent", () => {
  it("is reported when it is killed, but not when it ends as planned", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
    writeFileSync(join(directory, "dataplane-process.mjs"), STALLING);
    const argument = {
      config: CONFIG,
      identityDirectory: join(directory, "identity"),
      version: "",
    };
    const restarts: string[] = [];
    const start = () =>
      startDataPlane({
        entry: pathToFileURL(join(directory, "worker.mjs")).href,
        stalls: createStalls(),
        onCrash: (reason) => expect.fail(reason),
        onRestart: (reason) => restarts.push(reason),
        ...argument,
      });

    let dataPlane = start();
    try {
      await dataPlane.ready;
      for (const isPlanned of [true, false]) {
        await dataPlane.close(true);
        dataPlane = start();
        await dataPlane.ready;

        if (isPlanned) rmSync(join(directory, "data-plane.sock"));
        killProcess(findDataPlanePid(argument), "SIGKILL");
        await new Promise((resolve) => {
          dataPlane.onMessage(({ kind }) => kind === "ready" && resolve(undefined));
        });
        expect(restarts).to.deep.equal(isPlanned ? [] : ["cause unknown"]);
      }
    } finally {
      await dataPlane.close(false);
      rmSync(directory, { recursive: true, force: true });
    }
  });
});

describe("a data plane that does not answer", () => {
  it("is replaced if it is stopped or blocked, and left alone if it is busy", async () => {
    const results = await Promise.allSettled([
      stall("stopped", "process"),
      stall("stopped", "adopted"),
      stall("blocked", "process"),
      stall("blocked", "thread"),
      stall("busy", "process"),
      stall("busy", "thread"),
    ]);
    const stopped = ["its data plane was stopped by a signal and was replaced", 2];
    const blocked = ["its data plane was blocked and was replaced", 2];
    const outcomes = results.map((one) => (one.status === "fulfilled" ? one.value : one.reason));
    expect(outcomes).to.deep.equal([stopped, stopped, blocked, blocked, [1], [1]]);
  });

  for (const form of selectRows({ full: [], long: ["process", "thread"] })) {
    it(`is replaced if it loops, as a ${form}`, async () => {
      const looping = ["its data plane was in an endless loop and was replaced", 2];
      expect(await stall("looping", form)).to.deep.equal(looping);
    });
  }
});
