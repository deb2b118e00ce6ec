/**
 * Tasks in their own mount and network namespaces. Checks that their mounts and networks are hidden
 * from the node, and that they exit, stop, are health-checked and are adopted like other tasks.
 */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import type { RunSpec, TaskMount } from "@skein/worker/engine/engine";
import { TaskNamespaces } from "@skein/worker/engine/mounts/namespaces";
import { buildSpawnCommand, findExecutableInNamespaces } from "@skein/worker/engine/process/launch";
import { expect } from "chai";
import { EngineBench, listProcesses, RUN, shell } from "./support/engine-bench.ts";

const isRoot = process.getuid?.() === 0;
const HOSTS: TaskMount = { kind: "text", target: "/etc/hosts", text: "10.0.0.1 db\n" };

describe("a task with files of its own", function () {
  this.timeout(20_000);
  let bench: EngineBench;

  before(async function () {
    const { unsupportedReason } = new TaskNamespaces();
    if (unsupportedReason !== undefined) skip(this, unsupportedReason);
    bench = new EngineBench();
    // Use the agent's directory mode, so that tasks of other users can traverse it.
    chmodSync(bench.directory, 0o755);
    await new Promise((done) => bench.engine.adopt(done));
  });
  after(() => bench?.close());

  /** Runs a script to its end. Returns its stdout, stderr and exit code, concatenated. */
  async function printed(script: string, options: Partial<RunSpec>): Promise<string> {
    const task = shell(script, options);
    await bench.started(task);
    const { exitCode } = await bench.event("exited", task.taskId);
    return `${bench.output(task.taskId)}${bench.output(task.taskId, "stderr")}${exitCode}`;
  }

  async function rejection(options: Partial<RunSpec>): Promise<string> {
    const task = shell("true", options);
    bench.engine.prepare(task);
    return (await bench.event("rejected", task.taskId)).error;
  }

  it("sees them, and the node does not", async () => {
    const source = join(bench.directory, "site");
    mkdirSync(source);
    writeFileSync(join(source, "index.html"), "hello");
    const mounts: readonly TaskMount[] = [
      { kind: "tmpfs", target: "/mnt", sizeBytes: 65_536, mode: 0o755 },
      { kind: "bind", source, target: "/mnt/site", readOnly: true },
      HOSTS,
    ];
    const script =
      "cat site/index.html; echo x >site/x || echo no; echo y >/mnt/y && ls /mnt; cat /etc/hosts";
    const seen = await printed(`${script}; exit 3`, { mounts, directory: "/mnt" });
    expect(seen).to.match(/^hellono\nsite\ny\n10\.0\.0\.1 db\n.*Read-only file system\n3$/s);
    expect(readdirSync("/mnt")).to.not.include.members(["site", "y"]);
    expect(execFileSync("mount").toString()).to.not.include(bench.directory);
  });

  it("has mount points that the node lacks, where its user may not make them", async () => {
    const source = join(bench.directory, "deep");
    mkdirSync(source, { recursive: true });
    writeFileSync(join(source, "file"), "in it");
    const user = isRoot ? { user: "nobody" } : {};
    const mounts: readonly TaskMount[] = [
      { kind: "bind", source, target: `/skein-${process.pid}/a/b` },
      { kind: "text", target: "/etc/skein/made.conf", text: "made" },
      { kind: "tmpfs", target: `/skein-${process.pid}/c` },
    ];
    const script = `cd /skein-${process.pid} && ls && cat a/b/file /etc/skein/made.conf &&
      echo x >c/x && test -r /etc/passwd; mkdir /etc/x /x`;
    const seen = await printed(script, { ...user, mounts });
    expect(seen).to.match(/^a\nc\nin itmade/);
    expect(seen.match(/cannot create directory/g)).to.have.length(2);
    expect(existsSync(`/skein-${process.pid}`), "made on the node").to.equal(false);
    expect(existsSync("/etc/skein"), "made on the node").to.equal(false);
  });

  it("may be kept from writing to what it does not mount", async () => {
    const mounts: readonly TaskMount[] = [{ kind: "tmpfs", target: "/mnt" }];
    const script = "echo x >/mnt/x && echo x >/dev/shm/$$ && rm /dev/shm/$$ && echo y >y";
    const directory = bench.directory;
    const seen = await printed(script, { mounts, readOnly: true, directory });
    expect(seen).to.match(/y: Read-only file system\n[12]$/);
  });

  it("keeps what it writes to a volume, which each node has for itself", async () => {
    const volume = { kind: "volume", name: "data", labels: {}, target: "/mnt" } as const;
    const user = isRoot ? { user: "nobody" } : {};
    await printed("echo kept >/mnt/file", { mounts: [volume], ...user });
    const apart = { ...volume, name: "", target: "/srv" };
    const seen = await printed("cat /mnt/file; ls /srv", { mounts: [volume, apart], ...user });
    expect(seen).to.equal("kept\n0");
  });

  it("has its own /etc/hosts and resolv.conf", async () => {
    const names = { servers: ["192.0.2.1"], search: ["example.org"], options: ["ndots:0"] };
    const seen = await printed("head -1 /etc/hosts; cat /etc/resolv.conf", {
      hosts: ["10.0.0.1 db"],
      names,
    });
    const expected = ["nameserver 192.0.2.1", "search example.org", "options ndots:0"];
    expect(seen).to.equal(`10.0.0.1 db\n${expected.join("\n")}\n0`);
  });

  it("finds its secrets at /run/secrets, and configs where they were requested", async () => {
    const file = { uid: "0", gid: "0", mode: 0o440, data: Buffer.from("hidden") };
    const files = [
      { ...file, kind: "secret", target: "key" },
      { ...file, kind: "config", target: "/etc/hostname", data: Buffer.from("conf") },
    ] as const;
    const user = isRoot ? { user: "nobody" } : {};
    const script =
      'cd /run/secrets; stat -c %a-%U key; cat key "$SKEIN_SECRETS_DIR/key" /etc/hostname; id -un';
    const seen = await printed(script, { files, ...user });
    const me = isRoot ? "nobody" : execFileSync("id", ["-un"]).toString().trim();
    expect(seen).to.equal(`440-${me}\nhiddenhiddenconf${me}\n0`);
  });

  it("does not see other tasks' files and secrets, nor its own record", async () => {
    const file = { uid: "0", gid: "0", mode: 0o444, data: Buffer.from("theirs") };
    const files = [{ ...file, kind: "secret", target: "key" }] as const;
    const other = shell("sleep 1000", { files });
    await bench.started(other);
    const secrets = bench.secrets.root ?? "";
    expect(readdirSync(secrets)).to.include(other.taskId);
    const mine = shell(`ls ${join(bench.directory, "tasks")}; ls ${secrets}`, { files });
    await bench.started(mine);
    await bench.event("exited", mine.taskId);
    expect(bench.output(mine.taskId)).to.equal(`${mine.taskId}\n`);
    bench.engine.stop(other.taskId);
    await bench.event("exited", other.taskId);
  });

  it("has kernel settings of its own, but for those of its node's network", async function () {
    needRoot(this); // Older kernels let only root set sysctls.
    const read = "cat /proc/sys/kernel/shmmax";
    const there = execFileSync("sh", ["-c", read]).toString();
    expect(await printed(read, { sysctls: { "kernel.shmmax": "65536" } })).to.equal("65536\n0");
    expect(execFileSync("sh", ["-c", read]).toString()).to.equal(there);
    expect(await rejection({ sysctls: { "net.core.somaxconn": "1" } })).to.equal(
      "cannot set net.core.somaxconn: the task uses the node's network",
    );
    expect(await rejection({ sysctls: { "kernel.sem": "x" } })).to.match(
      /^cannot set kernel\.sem: /,
    );
  });

  it("has the groups and capabilities it asks for, and no others", async function () {
    needRoot(this);
    const rights = { groups: ["4", "5"], drop: ["ALL"], add: ["CAP_NET_BIND_SERVICE"] };
    const read = "grep -E '^(Uid|Groups|CapEff|CapBnd)' /proc/self/status";
    const bits = "0000000000000400";
    const expected = new RegExp(
      `^Uid:\\t(\\d+).*\nGroups:\\t4 5 \nCapEff:\\t${bits}\nCapBnd:\\t${bits}\n0$`,
    );
    const hosts = ["10.0.0.1 db"];
    for (const how of [{}, { hosts }, { user: "nobody" }, { user: "nobody", hosts }]) {
      const seen = await printed(read, { ...how, rights });
      expect(seen, JSON.stringify(how)).to.match(expected);
      expect(seen.startsWith("Uid:\t0")).to.equal(!("user" in how));
    }
    const mounts: readonly TaskMount[] = [{ kind: "tmpfs", target: "/usr/bin" }];
    expect(await rejection({ rights, mounts })).to.match(
      /the mount at \/usr\/bin covers system files$/,
    );
  });

  it("is rejected with Docker's message when a source is missing", async () => {
    const task = shell("true", { mounts: [{ kind: "bind", source: "/no/where", target: "/mnt" }] });
    bench.engine.prepare(task);
    const { error } = await bench.event("rejected", task.taskId);
    const reason = "bind source path does not exist: /no/where";
    expect(error).to.equal(`invalid mount config for type "bind": ${reason}`);
  });

  it("finds its program there, and is rejected if it is not", async () => {
    const mounts = [HOSTS];
    const directory = "/etc";
    for (const [argv, error] of [
      [["nosuch"], 'exec: "nosuch": executable file not found in $PATH'],
      [["./hosts"], 'exec: "./hosts": permission denied'],
      [["./no"], 'exec: "./no": stat /etc/no: no such file or directory'],
    ] as const) {
      const task = { ...shell("true", { mounts, directory }), argv };
      bench.engine.prepare(task);
      expect((await bench.event("rejected", task.taskId)).error).to.equal(error);
    }
  });

  it("is checked, entered, adopted and stopped there, with all it started", async () => {
    const task = shell("setsid sleep 1000 & sleep 1000", { mounts: [HOSTS] });
    const pid = await bench.started(task);
    expect(await bench.restart()).to.deep.include({ taskId: task.taskId, state: "running", pid });
    const { PATH = "" } = task.env;
    const check = { taskId: task.taskId, env: { PATH }, timeoutMs: 5000 };
    bench.engine.check({ ...check, argv: ["cat", "/etc/hosts"] });
    expect(await bench.event("checked", task.taskId)).to.include({ output: "10.0.0.1 db" });

    const entrance = bench.engine.nsenter(task.taskId);
    if (entrance === undefined) throw new Error("no way into its namespaces");
    const run = { argv: ["cat"], env: { PATH }, directory: "/etc" };
    const found = await findExecutableInNamespaces(run, undefined, entrance);
    if (!found.ok) throw new Error(found.error);
    const launch = { ...found.value, args: ["hosts"], env: { PATH } };
    const { file, args, options } = buildSpawnCommand(launch, entrance);
    expect((await promisify(execFile)(file, args, options)).stdout).to.equal("10.0.0.1 db\n");

    bench.engine.stop(task.taskId);
    const exited = await bench.event("exited", task.taskId);
    expect(exited).to.deep.include({ exitCode: 143, stopped: true });
    expect(listProcesses(task.taskId)).to.deep.equal([]);
  });

  it("is the user it was, with its environment and limits", async () => {
    const user = isRoot ? "nobody" : undefined;
    const script = 'id -u; echo "$LD_LIBRARY_PATH|$A"; ulimit -n; ls /proc/self/fd | wc -l';
    const env = { LD_LIBRARY_PATH: "/it's", A: "b  c" };
    const ulimits = [{ name: "nofile", soft: 77, hard: 99 }];
    const plain = { env, ulimits, ...(user === undefined ? {} : { user }) };
    const expected = await printed(script, plain);
    expect(await printed(script, { ...plain, mounts: [HOSTS] })).to.equal(expected);
    expect(expected).to.include("/it's|b  c\n77\n");
  });

  it("cannot lead what runs with root's rights to files of its own (N1)", async function () {
    needRoot(this);
    const trace = join(bench.directory, "trace");
    mkdirSync(trace);
    chmodSync(trace, 0o777);
    const env = { LD_DEBUG: "libs", LD_DEBUG_OUTPUT: join(trace, "of") };
    await printed("true", { env, user: "nobody", mounts: [HOSTS] });
    const owners = readdirSync(trace).map((name) => statSync(join(trace, name)).uid);
    expect(owners).to.not.be.empty;
    expect(owners).to.not.include(0);
  });

  it("has a network of its own", async function () {
    needRoot(this);
    if (spawnSync("ip", ["-V"]).status !== 0) skip(this, "it needs ip (Debian: iproute2)");
    const name = `skein-test-${process.pid}`;
    const networkNamespace = `/run/netns/${name}`;
    execFileSync("ip", ["netns", "add", name]);
    try {
      const seen = await printed("tail -n +3 /proc/net/dev | wc -l", { networkNamespace });
      expect(seen).to.match(/^1\n0$/);
    } finally {
      execFileSync("ip", ["netns", "delete", name]);
    }
  });

  it("leaves nothing when its agent goes before it began", async () => {
    const task = shell("true", { mounts: [HOSTS] });
    await bench.prepared(task);
    await bench.restart();
    await bench.until(() => listProcesses(RUN).length === 0, "end of all it had begun");
  });
});
