/** Pauses and locks of a volume, with real processes and cgroups. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import type { VolumeJobOf } from "@skein/common/model/volume-job";
import { readBootId } from "@skein/common/system/process/boot-id";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { killProcess, killProcessGroup } from "@skein/common/system/process/kill";
import { needRoot } from "@skein/common/system/skip.testing";
import { systemClock } from "@skein/common/system/system-clock";
import { PortProbes } from "@skein/worker/dataplane/shell/probes/port-probes";
import {
  isFreezeRequested,
  listFreezerGroups,
  thawGroup,
} from "@skein/worker/engine/limits/freezer";
import { ProcessTrees } from "@skein/worker/engine/process/process-tree";
import { findTaskCgroup, killTaskQuickly } from "@skein/worker/engine/process/quick-kill";
import { readCommandLine, readProcessTree } from "@skein/worker/engine/process/stat";
import { GroupPause } from "@skein/worker/volume-jobs/writers/pause";
import { PAUSE_GUARD_NAME } from "@skein/worker/volume-jobs/writers/pause-guard";
import { gatherTaskProcesses } from "@skein/worker/volume-jobs/writers/task-group";
import { expect } from "chai";
import { eventually, pause, until, within } from "../support/wait.ts";
import { WriterNode } from "./support/writer-node.ts";

const WAIT_MS = 30_000;
/** Longer than every wait, so that no test passes by the limit's thaw. */
const LIMIT_MS = 300_000;
const AGENT = fileURLToPath(new URL("support/pausing-agent.ts", import.meta.url));
const writeTo = (file: string) => ["sh", "-c", `while :; do echo >>${file}; sleep 0.01; done`];
const python = (script: string) => ["python3", "-c", script];

const THREADS = `import os, threading
def write(n):
    file = os.open(f"thread{n}", os.O_CREAT | os.O_WRONLY)
    while True: os.pwrite(file, os.urandom(1 << 20), 0)
for n in range(4): threading.Thread(target=write, args=(n,)).start()`;

/** Makes an AIO context, and opens one file for direct writes and one for buffered ones. */
const DIRECT = `import ctypes, os, platform, time
setup = {"x86_64": 206, "aarch64": 0}[platform.machine()]
assert ctypes.CDLL(None).syscall(setup, 8, ctypes.byref(ctypes.c_ulong(0))) == 0
os.open("direct", os.O_CREAT | os.O_RDWR | os.O_DIRECT)
os.open("buffered", os.O_CREAT | os.O_RDWR)
time.sleep(600)`;

describe("the writers of a volume", function writers() {
  this.timeout(120_000);
  let node: WriterNode;
  let agent: ChildProcess | undefined;

  beforeEach(async function open() {
    needRoot(this);
    node = new WriterNode();
    return node.open();
  });
  afterEach(() => {
    agent?.kill("SIGKILL");
    return node?.remove();
  });

  const inVolume = (...path: string[]) => join(node.root, "data/_data", ...path);
  const describeFiles = () =>
    String(execFileSync("sh", ["-c", "find . -type f | sort | xargs cksum"], { cwd: inVolume() }));
  const waitFor = (file: string) => until(WAIT_MS, file, () => fs.existsSync(inVolume(file)));
  const getTree = () => must(node.standalone.listTrees()[0], "a container");
  const getGroups = () => listFreezerGroups(getTree().taskId, getTree().identity.pid);

  async function start(...args: Parameters<WriterNode["create"]>): Promise<void> {
    await node.create(...args);
    await node.ok(`POST /containers/${args[0]}/start`);
  }

  async function startWriter(extra: object = {}): Promise<void> {
    await start("db", writeTo("main"), extra);
    await waitFor("main");
  }

  async function freeze(limitMs = LIMIT_MS) {
    const frozen = await node.writers.freeze(["data"], limitMs);
    return frozen.ok ? frozen.value : expect.fail(frozen.error);
  }

  async function expectStill(): Promise<void> {
    const before = describeFiles();
    await pause(200);
    expect(describeFiles()).to.equal(before);
  }

  async function expectWrites(): Promise<void> {
    const before = describeFiles();
    await eventually(WAIT_MS, "it writes", () => expect(describeFiles()).not.to.equal(before));
  }

  it("are frozen with all threads, execs and subpaths, while a reader runs on", async () => {
    await start("db", python(THREADS));
    await waitFor("thread3");
    fs.mkdirSync(inVolume("part"));
    await start("part", writeTo("file"), {}, { VolumeOptions: { Subpath: "part" } });
    await start("reader", ["sleep", "600"], {}, { ReadOnly: true });
    // Without its environment, nothing but its mounts ties it to the container.
    await node.exec("db", ["env", "-i", ...writeTo("exec")]);
    await Promise.all(["exec", "part/file"].map(waitFor));
    expect(node.writers.list(["data"])).to.deep.equal(["container db", "container part"]);
    expect(node.writers.list(["other"])).to.deep.equal([]);
    const frozen = await freeze();
    await expectStill();
    await within(WAIT_MS, "an exec of the reader", node.exec("reader", ["true"]));
    expect(await frozen.thaw()).to.include({ ok: true });
    await expectWrites();
  });

  it("wait for the thaw if they are new: a start, an exec and a copy", async () => {
    await startWriter();
    await node.create("late", writeTo("started"));
    const frozen = await freeze();
    const before = describeFiles();
    const archive = execFileSync("tar", ["-cf", "-", "-C", "/etc", "passwd"], { encoding: "utf8" });
    // A plain process that does not run has no mounts, so the copy needs the node's path.
    await node.create("idle", ["true"], { WorkingDir: inVolume() });
    const copy = { text: archive, query: { path: "." } };
    const waiting = Promise.all([
      node.ok("POST /containers/late/start"),
      node.exec("db", writeTo("exec")),
      node.request("PUT /containers/idle/archive", copy),
    ]);
    await pause(500);
    expect(describeFiles()).to.equal(before);
    expect(await frozen.thaw()).to.include({ ok: true });
    await waiting;
    await Promise.all(["started", "exec", "passwd"].map(waitFor));
  });

  it("are found after the agent has restarted, and while they stop", async () => {
    await start("db", ["sh", "-c", `trap '' TERM; ${writeTo("main")[2]}`], { StopTimeout: 600 });
    await waitFor("main");
    await node.close();
    await node.open();
    await node.ok("POST /containers/db/kill?signal=SIGTERM");
    const frozen = await freeze();
    await expectStill();
    expect(await frozen.thaw()).to.include({ ok: true });
  });

  it("are seen by a watch, even if they have gone again", async () => {
    await node.create("brief", ["true"]);
    expect(node.writers.watch(["data"]).end()).to.equal(undefined);
    const watch = node.writers.watch(["data"]);
    await node.ok("POST /containers/brief/start");
    await node.ok("POST /containers/brief/wait");
    expect(watch.end()).to.equal("brief");
  });

  it("stay paused by the user after a thaw, and frozen after the user's unpause", async () => {
    await startWriter();
    await node.ok("POST /containers/db/pause");
    expect(await (await freeze()).thaw()).to.include({ ok: true });
    await expectStill();
    const frozen = await freeze();
    const unpaused = node.ok("POST /containers/db/unpause");
    await expectStill();
    expect(await frozen.thaw()).to.include({ ok: true });
    await unpaused;
    await expectWrites();
  });

  for (const action of ["stop", "kill"]) {
    it(`end at once by docker ${action}, which voids the capture`, async () => {
      await startWriter({ StopTimeout: 600 });
      const frozen = await freeze();
      await within(WAIT_MS, action, node.ok(`POST /containers/db/${action}`));
      const error = "a task was stopped or killed during the pause";
      expect(await frozen.thaw()).to.deep.equal({ ok: false, error });
    });
  }

  it("void the capture if another program thaws them", async () => {
    await startWriter();
    const frozen = await freeze();
    getGroups().forEach(thawGroup);
    expect(JSON.stringify(await frozen.thaw())).to.include("thawed early");
  });

  it("fail no health check that a pause has delayed", async () => {
    const check = "until [ -e go ]; do touch hangs; sleep 0.02; done";
    const [Interval, Timeout] = [50e6, 3e9];
    await node.ok("POST /volumes/create", { Name: "data" });
    fs.writeFileSync(inVolume("go"), "");
    await startWriter({
      Healthcheck: { Test: ["CMD-SHELL", check], Interval, Timeout, Retries: 99 },
    });
    const getHealth = async () => JSON.stringify(await node.ok("GET /containers/db/json"));
    await (await freeze()).thaw();
    fs.rmSync(inVolume("go"));
    await waitFor("hangs");
    const frozen = await freeze();
    const streak = must(/"FailingStreak":\d+,/.exec(await getHealth())?.[0], "a streak");
    await until(WAIT_MS, "it times out", async () =>
      (await getHealth()).includes("for a snapshot"),
    );
    expect(await getHealth()).to.include(streak);
    expect(await frozen.thaw()).to.include({ ok: true });
  });

  it("do not count as busy by the connections that queue up during a pause", async () => {
    const listen = `import os, socket, time
server = socket.create_server(("127.0.0.1", 0))
open("new", "w").write(str(server.getsockname()[1])); os.rename("new", "port"); time.sleep(600)`;
    await start("db", python(listen));
    await waitFor("port");
    const port = Number(fs.readFileSync(inVolume("port"), "utf8"));
    const client = connect(port, "127.0.0.1").on("error", () => undefined);
    await once(client, "connect");
    const { taskId, identity } = getTree();
    const target = { taskId, pid: identity.pid, address: "127.0.0.1", ports: [port], verify: [] };
    const probes = new PortProbes(() => expect.fail("no connection"));
    const probe = () => probes.run({ kind: "probe", ...target, withPeers: true, inspect: false });
    const frozen = await freeze();
    expect(await probe()).to.nested.include({ "ports[0].waiting": 0, stopped: false });
    await frozen.thaw();
    expect(await probe()).to.nested.include({ "ports[0].waiting": 1 });
    client.destroy();
  });

  it("name the files on which an asynchronous direct write may be in flight", async () => {
    await start("db", python(DIRECT));
    await waitFor("buffered");
    const { unsettled = [] } = await freeze();
    expect([...unsettled]).to.deep.equal([fs.statSync(inVolume("direct"), { bigint: true }).ino]);
  });

  if (findCgroupDirectory("freezer") !== undefined) {
    async function moveToVersion1() {
      const tree = getTree();
      const folder = must(findCgroupDirectory("freezer"), "version 1");
      const own = must(findTaskCgroup(tree.taskId, tree.identity), "a cgroup");
      const group = { version: 1, directory: join(folder, ...own.split("/").slice(-2)) } as const;
      fs.mkdirSync(group.directory, { recursive: true });
      await gatherTaskProcesses(new ProcessTrees(readBootId(), systemClock()), tree, group);
      return { tree, own, group };
    }

    // About one request in forty misses such a shell.
    it("are frozen by version 1 while a shell starts programs", async () => {
      await start("db", ["sh", "-c", "echo >main; while :; do /bin/true; done"]);
      await waitFor("main");
      const { group } = await moveToVersion1();
      for (let round = 0; round < 200; round += 1) {
        const frozen = new GroupPause(node.root, systemClock());
        await frozen.freeze([group], WAIT_MS);
        expect(await frozen.thaw()).to.include({ ok: true });
      }
    });

    it("are frozen by version 1 too, and a singleton's guard can then kill them", async () => {
      await startWriter();
      const { tree, own, group } = await moveToVersion1();
      const frozen = new GroupPause(node.root, systemClock());
      await frozen.freeze([group], LIMIT_MS);
      await expectStill();
      killTaskQuickly(tree.identity, readBootId(), own);
      await within(WAIT_MS, "it ends", node.ok("POST /containers/db/wait"));
      expect(await frozen.thaw()).to.include({ ok: false });
    });
  }

  describe("whose agent fails during a pause", () => {
    async function freezeInAgent(limitMs: number) {
      await startWriter();
      await (await freeze()).thaw();
      const args = [AGENT, node.root, JSON.stringify(getGroups()), `${limitMs}`];
      const child = spawn(process.execPath, ["--import", "tsx", ...args]);
      agent = child;
      await once(child.stdout, "data");
      const pid = must(child.pid, "a pid");
      const guard = readProcessTree(pid).find((one) =>
        readCommandLine(one.pid).endsWith(`${PAUSE_GUARD_NAME}\0`),
      );
      return { child, pid, guard: must(guard, "a guard").pid };
    }

    it("are thawed as soon as it is killed", async () => {
      const { child } = await freezeInAgent(LIMIT_MS);
      await expectStill();
      child.kill("SIGKILL");
      await expectWrites();
    });

    it("are thawed at the limit if it is stopped, and it learns of that", async () => {
      const { child } = await freezeInAgent(3000);
      child.kill("SIGSTOP");
      expect(getGroups().every(isFreezeRequested)).to.equal(true);
      await expectWrites();
      child.kill("SIGCONT");
      child.stdin.end();
      expect(await text(child.stdout)).to.include('"ok":false');
    });

    it("are thawed by the next agent if the guard is killed too", async () => {
      const { child, pid, guard } = await freezeInAgent(LIMIT_MS);
      killProcess(pid, "SIGSTOP");
      await until(WAIT_MS, "it stops", () => readProcessTree(pid)[0]?.state === "T");
      killProcessGroup(guard, "SIGKILL");
      child.kill("SIGKILL");
      await node.close();
      await expectStill();
      await node.open();
      await expectWrites();
    });
  });

  describe("that is locked", () => {
    function buildLock(): VolumeJobOf<"lock"> {
      const identity = must(node.volumes.inventory.inspect("data")?.identity, "an identity");
      return { kind: "lock", id: "1", setId: "s", epoch: 1, volumes: [{ name: "data", identity }] };
    }

    it("cannot start, copy, remove or restore it, also after a restart", async () => {
      await node.create("db", writeTo("main"));
      await node.ok("POST /volumes/create", { Name: "data" });
      await node.writers.setLocks([buildLock()]);
      await node.close();
      await node.open();
      const expectRefusal = async (what: string) =>
        expect((await node.request(what)).message, what).to.include("volume data is locked");
      await expectRefusal("POST /containers/db/start");
      await expectRefusal("PUT /containers/db/archive?path=.");
      await node.ok("DELETE /containers/db");
      await expectRefusal("DELETE /volumes/data");
      await expectRefusal(`POST /skein/v1/nodes/${node.id}/volume?name=data&replace=true`);
      const pruned = await node.ok('POST /volumes/prune?filters={"all":["true"]}');
      expect(pruned).to.deep.include({ VolumesDeleted: [] });
      await node.writers.setLocks([]);
      await startWriter();
    });

    it("is named if it is a container that runs, which no leader stops", async () => {
      await start("reader", ["sleep", "600"], { StopTimeout: 0 }, { ReadOnly: true });
      await node.writers.setLocks([buildLock()]);
      const wait = () => node.writers.waitUntilUnused(buildLock(), AbortSignal.timeout(WAIT_MS));
      expect(textAt(await wait(), "error")).to.match(/^container reader uses data.*docker stop/);
      await node.ok("POST /containers/reader/stop");
      expect(await wait()).to.include({ ok: true });
    });
  });
});
