/** Runs images as containers, with real disks and a real `crun`, but no cluster. */

import { execFileSync, spawnSync } from "node:child_process";
import { createReadStream, existsSync, promises as fs, mkdirSync, readdirSync } from "node:fs";
import os from "node:os";
import { join } from "node:path";
import { containerId } from "@skein/common/api/container";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { requireImage } from "@skein/common/system/image/image-store";
import { loadImages } from "@skein/common/system/image/load";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { systemClock } from "@skein/common/system/system-clock";
import type { RunSpec } from "@skein/worker/engine/engine";
import { buildSpawnCommand } from "@skein/worker/engine/process/launch";
import { ImageLayerCache } from "@skein/worker/images/image-layers";
import { LocalImageStore } from "@skein/worker/images/local-image-store";
import { expect } from "chai";
import { tinyArchive, tinyImage, tinyLayer } from "../images/support/tiny-image.ts";
import { makeImage, type TestImage, type TestImageOptions } from "../support/image.ts";
import { EngineBench, listProcesses, spec } from "./support/engine-bench.ts";

/** An ELF file for 32-bit x86: its header, its program header, and the call `exit(0)`. */
const EXIT_0_ON_X86 = Buffer.from(
  "7f454c46010101000000000000000000020003000100000054800408340000000000000000000000" +
    "340020000100000000000000" +
    "010000000000000000800408008004085d0000005d0000000500000000100000" +
    "b80100000031dbcd80",
  "hex",
);

describe("container images", function () {
  this.timeout(60_000);
  let root: string;

  before(function () {
    const has = ["crun", "ldd"].every((tool) => {
      return (process.env["PATH"] ?? "")
        .split(":")
        .some((folder) => existsSync(join(folder, tool)));
    });
    if (!has) skip(this, "it needs crun and ldd");
  });
  beforeEach(async () => {
    root = await fs.mkdtemp(join(os.tmpdir(), "skein-images-"));
  });
  afterEach(async () => {
    await removeTree(root);
  });

  function make(options: TestImageOptions = {}): TestImage {
    const directory = join(root, `made-${readdirSync(root).length}`);
    mkdirSync(directory);
    return makeImage(directory, options);
  }

  describe("run", () => {
    let bench: EngineBench;
    let bundles: string;

    beforeEach(async () => {
      bench = new EngineBench();
      await new Promise((done) => bench.engine.adopt(done));
      bundles = join(root, "bundles");
      await fs.mkdir(bundles, { mode: 0o755 });
      await fs.chmod(root, 0o755);
    });
    afterEach(() => bench.close());

    /** Loads and unpacks an image, as the worker does before calling the engine. Returns its id. */
    function fetched(options: TestImageOptions = {}): Promise<string> {
      return fetchedFrom(createReadStream(make(options).archive));
    }

    async function fetchedFrom(archive: AsyncIterable<Uint8Array>): Promise<string> {
      const store = await LocalImageStore.open(join(root, "images"), () => []);
      await loadImages(store, archive, () => undefined);
      const digest = requireImage(await store.read(), "tools:v1").id;
      await new ImageLayerCache(bundles, systemClock()).open(digest, (blob) => store.blob(blob));
      return digest;
    }

    function contained(digest: string, args: readonly string[], options: Partial<RunSpec> = {}) {
      const image = { bundles, command: [], args, hasOwnSignal: true };
      const task = spec([], { bundle: { name: "tools", digest }, image, ...options });
      const { PATH: _node, ...env } = task.env;
      return { ...task, env, image };
    }

    async function readOutput(task: RunSpec, exitCode = 0): Promise<string> {
      await bench.started(task);
      const exited = await bench.event("exited", task.taskId);
      const output = bench.output(task.taskId, "stderr");
      expect(exited, output).to.deep.include({ exitCode, stopped: false });
      return bench.output(task.taskId);
    }

    it("with their own command and environment, and end with its exit code", async () => {
      const digest = await fetched();
      expect(await readOutput(contained(digest, []))).to.equal("hello\n");
      const other = contained(digest, ["sh", "-c", "echo $GREETING; exit 7"], {
        env: { GREETING: "mine" },
      });
      expect(await readOutput(other, 7)).to.equal("mine\n");
    });

    it("see their layers as one, without what an upper one deleted", async () => {
      const digest = await fetched({ files: { "srv/a": "text of a layer" } });
      const script = "ls /etc /old; cat /srv/a; touch /srv/b && ls /srv";
      const seen = await readOutput(contained(digest, ["sh", "-c", script]));
      expect(seen).to.include("passwd").and.include("new").and.include("text of a layer");
      expect(seen).not.to.include("gone");
      expect(seen).not.to.include("file\n");
      // One container's writes are not visible to the next.
      expect(await readOutput(contained(digest, ["ls", "/srv"]))).to.equal("a\n");
    });

    it("with a repeated layer, whose topmost position wins", async () => {
      const twice = await tinyLayer({ name: "word", data: "twice" });
      const between = await tinyLayer({ name: "word", data: "between" });
      const image = tinyImage([...make().layers, twice, between, twice]);
      const digest = await fetchedFrom(tinyArchive(image, "tools:v1"));
      expect(await readOutput(contained(digest, ["cat", "/word"]))).to.equal("twice");
    });

    it("with layers that depend on those below them", async () => {
      const lower = await tinyLayer(
        { name: "tmp/", type: "directory", mode: 0o1777 },
        { name: "home/app/", type: "directory", mode: 0o750, uid: 1000, gid: 1000 },
        { name: "srv/first", data: "linked\n" },
      );
      const upper = await tinyLayer(
        ...["tmp/a", "home/app/a", "new/.wh.nothing", "new/file"].map((name) => ({ name })),
        { name: "opt/second", type: "link", linkname: "srv/first" },
        { name: "third", type: "link", linkname: "./opt/second" },
      );
      const image = tinyImage([...make().layers, lower, upper, await tinyLayer({ name: "tmp/b" })]);
      const digest = await fetchedFrom(tinyArchive(image, "tools:v1"));
      const script = `ls -ld /home/app /new /tmp | while read -r mode _; do echo $mode; done
        touch /home/app/mine; ls /new; cat /opt/second /third`;
      const output = await readOutput(contained(digest, ["sh", "-ec", script], { user: "app" }));
      expect(output).to.equal("drwxr-x---\ndrwxr-xr-x\ndrwxrwxrwt\nfile\nlinked\nlinked\n");
    });

    it("with more layers than fsconfig(2) takes in one option", async () => {
      const layers = [...make().layers];
      while (layers.length < 32) layers.push(await tinyLayer({ name: `n${layers.length}` }));
      const digest = await fetchedFrom(tinyArchive(tinyImage(layers), "tools:v1"));
      const task = contained(digest, ["sh", "-c", "set /n*; echo $#"]);
      expect(await readOutput(task)).to.equal("30\n");
    }).timeout(120_000);

    it("with every mount below /sys read-only", async () => {
      const listed = await readOutput(contained(await fetched(), ["cat", "/proc/mounts"]));
      const below = listed.split("\n").filter((line) => /^\S+ \/sys\b/.test(line));
      expect(below).not.to.deep.equal([]);
      expect(below.filter((line) => !/^(\S+ ){3}ro\b/.test(line))).to.deep.equal([]);
    });

    it("as the user that the image or the service names", async () => {
      const digest = await fetched({ config: { User: "app", WorkingDir: "/srv" } });
      const own = await readOutput(
        contained(digest, ["sh", "-c", "id -u; pwd; touch /proc/self/x"]),
        1,
      );
      expect(own).to.equal("1000\n/srv\n");
      expect(await readOutput(contained(digest, ["id", "-u"], { user: "0" }))).to.equal("0\n");
      const odd = contained(digest, ["id"], { user: "nosuch" });
      bench.engine.prepare(odd);
      const { error } = await bench.event("rejected", odd.taskId);
      expect(error).to.include("unable to find user nosuch");
    });

    it("with volumes, secrets and texts at their places", async () => {
      const digest = await fetched();
      const script = "cat /run/secrets/key /data/kept; cat /etc/hosts; touch /data/new";
      await fs.mkdir(join(root, "data"), { mode: 0o777 });
      await fs.writeFile(join(root, "data/kept"), "kept\n");
      const task = contained(digest, ["sh", "-c", script], {
        hosts: ["10.0.0.1 db"],
        files: [
          {
            kind: "secret",
            target: "key",
            uid: "0",
            gid: "0",
            mode: 0o444,
            data: Buffer.from("s\n"),
          },
        ],
        mounts: [{ kind: "bind", source: join(root, "data"), target: "/data" }],
      });
      expect(await readOutput(task)).to.include("s\nkept\n10.0.0.1\tdb");
      expect(await fs.readdir(join(root, "data"))).to.include("new");
    });

    it("with Docker's files, readable by every user whatever the worker's umask", async () => {
      const implied = await tinyLayer({ name: "opt/app/main", data: "code\n" });
      const archive = tinyArchive(tinyImage([...make().layers, implied]), "tools:v1");
      const script = "cat /opt/app/main /etc/hostname /.dockerenv; cat /etc/hosts /etc/mtab >&2";
      const before = process.umask(0o077);
      try {
        const task = contained(await fetchedFrom(archive), ["sh", "-ec", script], { user: "app" });
        expect(await readOutput(task)).to.equal(`code\n${containerId(task.taskId).slice(0, 12)}\n`);
      } finally {
        process.umask(before);
      }
    });

    it("with mounts behind a symlink, and secrets in one place with their ids", async function () {
      needRoot(this);
      const linked = await tinyLayer(
        { name: "run/app/seed", data: "" },
        { name: "var/run", type: "symlink", linkname: "/run" },
      );
      const image = tinyImage([...make().layers, linked]);
      const secret = (target: string, uid: string) =>
        ({ kind: "secret", target, uid, gid: "0", mode: 0o400, data: Buffer.from("s\n") }) as const;
      const script = "ls /run/app /run/secrets; cat /etc/key; cat /run/secrets/root || echo denied";
      const task = contained(await fetchedFrom(tinyArchive(image, "tools:v1")), [], {
        user: "app",
        files: [secret("root", "0"), secret("/etc/key", "1000")],
        mounts: [
          { kind: "tmpfs", target: "/var/run" },
          { kind: "volume", name: "", labels: {}, target: "/var/run/app" },
        ],
      });
      const output = await readOutput({
        ...task,
        image: { ...task.image, args: ["sh", "-c", script] },
      });
      expect(output).to.equal("/run/app:\nseed\n\n/run/secrets:\nroot\ns\ndenied\n");
    });

    it("with their memory limit at the top of /sys/fs/cgroup", async function () {
      const limitMemoryBytes = 200 * 1024 ** 2;
      const script = "cd /sys/fs/cgroup; cat memory.max || cat memory/memory.limit_in_bytes";
      const task = contained(await fetched(), ["sh", "-c", script], { limitMemoryBytes });
      if (bench.cgroups.checkSpec(task) !== undefined) {
        skip(this, "it needs a writable memory cgroup");
      }
      expect(await readOutput(task)).to.equal(`${limitMemoryBytes}\n`);
    });

    it("with 32-bit programs", async function () {
      const path = join(root, "old");
      await fs.writeFile(path, EXIT_0_ON_X86, { mode: 0o755 });
      if (process.arch !== "x64" || spawnSync(path).status !== 0) {
        skip(this, "it needs an x86 machine that runs 32-bit programs");
      }
      const mounts = [{ kind: "bind", source: path, target: "/old/run" }] as const;
      await readOutput(contained(await fetched(), ["/old/run"], { mounts }));
    });

    it("keep all their output when they open /dev/stdout anew", async () => {
      const script = "echo one; echo two >/dev/stdout; echo three >/dev/stdout";
      const task = contained(await fetched(), ["sh", "-c", script], { user: "app" });
      expect(await readOutput(task)).to.equal("one\ntwo\nthree\n");
    });

    it("with a volume where the image names one, filled with the image's files", async () => {
      const digest = await fetched({
        files: { "srv/a": "" },
        config: { Volumes: { "/srv/": {} } },
      });
      const task = contained(digest, ["sh", "-c", "touch /srv/b && ls /srv"], { readOnly: true });
      expect(await readOutput(task)).to.equal("a\nb\n");
    });

    it("fill a named volume only while it is empty, and not with nocopy", async () => {
      const digest = await fetched({ files: { "srv/a": "image\n" } });
      const mounts = [{ kind: "volume", name: "data", labels: {}, target: "/srv" }] as const;
      const run = (script: string) => contained(digest, ["sh", "-c", script], { mounts });
      const bare = run("ls /srv");
      expect(await readOutput({ ...bare, image: { ...bare.image, noCopy: ["/srv"] } })).to.equal(
        "",
      );
      expect(await readOutput(run("cat /srv/a; echo mine >/srv/a"))).to.equal("image\n");
      expect(await readOutput(run("cat /srv/a"))).to.equal("mine\n");
    });

    it("get no directory before their volume exists, and nor does a host program", async () => {
      mkdirSync(join(bench.directory, "volumes"));
      await fs.writeFile(join(bench.directory, "volumes/data"), "in the way");
      const mounts = [{ kind: "volume", name: "data", labels: {}, target: "/srv" }] as const;
      const container = contained(await fetched(), ["ls"], { mounts });
      for (const task of [container, spec(["ls"], { mounts })]) {
        bench.engine.prepare(task);
        expect((await bench.event("rejected", task.taskId)).error).to.include("not a directory");
        expect(readdirSync(join(bench.directory, "tasks"))).not.to.include(task.taskId);
      }
    });

    it("report their image's health check, also after the agent restarts", async () => {
      const Healthcheck = { Test: ["CMD", "ls"], Interval: 2e9, Retries: 5 };
      const task = contained(await fetched({ config: { Healthcheck } }), ["sleep", "600"]);
      const image = { ...task.image, health: { retries: 1 } };
      await bench.started({ ...task, image, stopGraceMs: 1 });
      const imageHealth = {
        test: ["ls"],
        intervalMs: 2000,
        timeoutMs: 30_000,
        startPeriodMs: 0,
        retries: 1,
      };
      expect(await bench.event("started", task.taskId)).to.deep.include({ imageHealth });
      expect((await bench.restart())[0]).to.deep.include({ imageHealth });
      bench.engine.stop(task.taskId);
      await bench.event("exited", task.taskId);
    });

    it("are checked inside from their first moment, and never on the node", async () => {
      const digest = await fetched();
      const check = async ({ taskId }: RunSpec, timeoutMs: number, script: string) => {
        bench.engine.check({ taskId, env: {}, timeoutMs, argv: ["/bin/sh", "-c", script] });
        return bench.event("checked", taskId);
      };
      const [running, ended] = [contained(digest, ["sleep", "600"]), contained(digest, ["id"])];
      await bench.started(running);
      expect(await check(running, 15_000, "echo /old/*")).to.include({ output: "/old/new" });
      await bench.engine.signal(running.taskId, "SIGKILL");
      await bench.event("exited", running.taskId);
      await readOutput(ended);
      expect(await check(ended, 200, `: >${root}/outside`)).to.include({ healthy: false });
      expect(existsSync(join(root, "outside"))).to.equal(false);
    });

    it("with --init, end at a signal that they have no handler for", async function () {
      if (findHostTool("catatonit") === "") skip(this, "it needs catatonit");
      const script = "echo ready; exec sleep 600";
      const task = contained(await fetched(), ["sh", "-c", script], { stopGraceMs: 60_000 });
      await bench.started({ ...task, image: { ...task.image, init: true } });
      await bench.printed(task.taskId, "ready");
      bench.engine.stop(task.taskId);
      expect((await bench.event("exited", task.taskId)).exitCode).to.equal(143);
    });

    it("are reported if they ignore their stop signal, and not if they handle it", async () => {
      const digest = await fetched();
      // Like Node.js, the first has a handler that removes itself.
      const stops = ["trap - TERM", "echo handled"].map(async (handler) => {
        const script = `trap '${handler}' TERM; echo ready; while :; do sleep 0.05; done`;
        const task = contained(digest, ["sh", "-c", script], { stopGraceMs: 2000 });
        await bench.started(task);
        await bench.printed(task.taskId, "ready");
        bench.engine.stop(task.taskId);
        return (await bench.event("exited", task.taskId)).taskId;
      });
      const [taskId] = await Promise.all(stops);
      const ignored = bench.events.filter(({ kind }) => kind === "ignored-stop");
      expect(ignored).to.deep.equal([{ kind: "ignored-stop", taskId }]);
    });

    it("stop at their signal, once, and leave no process", async () => {
      const digest = await fetched({ config: { StopSignal: "SIGQUIT" } });
      const script = "trap 'echo told; exit 3' QUIT; echo ready; while :; do sleep 0.05; done";
      const task = contained(digest, ["sh", "-c", script]);
      await bench.started(task);
      await bench.printed(task.taskId, "ready");
      bench.engine.stop(task.taskId);
      const exited = await bench.event("exited", task.taskId);
      expect(exited).to.deep.include({ exitCode: 3, stopped: true });
      expect(bench.output(task.taskId)).to.equal("ready\ntold\n");
      expect(listProcesses(task.taskId)).to.deep.equal([]);
    });

    it("run on without their agent, and can be entered and killed by the next", async () => {
      const digest = await fetched();
      const task = contained(digest, ["sh", "-c", "echo ready; sleep 600"]);
      await bench.started(task);
      await bench.printed(task.taskId, "ready");
      expect(await bench.restart()).to.deep.include.members([
        {
          taskId: task.taskId,
          state: "running",
          pid: (await bench.event("started", task.taskId)).pid,
        },
      ]);
      const entrance = bench.engine.nsenter(task.taskId);
      const launch = { program: "sh", args: ["-c", "echo $GREETING $MORE; cat /proc/1/comm"] };
      const inside = { ...launch, directory: "", env: { MORE: "words" } };
      const { file, args, options } = buildSpawnCommand(inside, entrance);
      const output = execFileSync(file, args, { ...options, encoding: "utf8" });
      expect(output).to.equal("hello words\nsh\n");
      const command = {
        program: "cat",
        args: ["/proc/self/status"],
        user: { uid: 1000, gid: 1000 },
      };
      const other = buildSpawnCommand({ ...command, directory: "/", env: {} }, entrance);
      const status = execFileSync(other.file, other.args, { ...other.options, encoding: "utf8" });
      expect(status).to.match(/^CapEff:\t0+$/m);
      await bench.engine.signal(task.taskId, "SIGKILL");
      const exited = await bench.event("exited", task.taskId);
      expect(exited.exitCode).to.equal(137);
    });

    it("not on another processor, and say so", async () => {
      const digest = await fetched({ architecture: "s390x" });
      const task = contained(digest, []);
      bench.engine.prepare(task);
      const { error } = await bench.event("rejected", task.taskId);
      expect(error).to.include("the image is for linux/s390x");
    });
  });
});
