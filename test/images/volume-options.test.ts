/** Volumes with driver options, subpaths, tmpfs options and mounted bundles, on a node of root. */
import fs from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { BoxMachine } from "./support/box-machine.ts";
import { checkMountedStack } from "./support/mounted-stack.ts";

describe("a volume with options", function () {
  this.timeout(120_000);
  let box: BoxMachine;
  const run = (options: string, script: string) =>
    box.ok(`run --rm --network none ${options} box sh -c`, script);
  const failure = (options: string) => run(options, ":").then(() => "", String);

  before(async function () {
    box = await BoxMachine.start(this, (root) => {
      fs.mkdirSync(join(root, "data"));
      fs.writeFileSync(join(root, "data/seed"), "");
    });
  });
  after(() => box?.remove());

  it("binds a directory, whose files outlive the volume", async () => {
    const device = join(box.scratch, "bound");
    await box.ok(`volume create -o type=none -o o=bind,noexec -o device=${device} bound`);
    expect(await failure("-v bound:/data")).to.include(`${device}: no such file or directory`);
    fs.mkdirSync(device);
    const mounts = await run("-v bound:/data", "echo >/data/new; cat /proc/mounts");
    expect(mounts).to.match(/ \/data \S+ rw,nodev,noexec/);
    const shown = JSON.parse(await box.ok("volume inspect bound -f", "{{json .Options}}"));
    expect(shown).to.deep.equal({ type: "none", o: "bind,noexec", device });
    expect(await box.ok("volume prune -af")).to.not.include("bound");
    await box.ok("volume rm bound");
    expect(fs.readdirSync(device).sort()).to.deep.equal(["new", "seed"]);
  });

  it("shares a tmpfs until its last user ends, across a restart of the node", async () => {
    const options = "volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=size=1236k";
    await box.ok(`run -d --name a --network none --mount src=mem,dst=/m,${options} box sleep 600`);
    await box.ok("exec a sh -c", "echo shared >/m/file");
    await box.machine.kill();
    await box.machine.start();
    const seen = await box.ok("run --rm -v mem:/m host cat /m/file /proc/mounts");
    expect(seen).to.match(/^shared\n[^]* \/m tmpfs rw,nosuid,nodev\S*size=1236k/);
    await box.ok("stop a");
    await until(30_000, "the tmpfs is unmounted", () => {
      return !fs.readFileSync("/proc/mounts", "utf8").includes("size=1236k");
    });
    expect(await run("-v mem:/m", "ls /m")).to.equal("");
  });

  it("rejects a container with the reason, and without the password", async () => {
    const options = "volume-opt=type=nosuchfs,volume-opt=device=x,volume-opt=o=password=hunter2";
    const error = await failure(`--mount src=bad,dst=/m,${options}`);
    expect(error.replace(options, "")).to.include("has no file system nosuchfs");
    expect(error.replace(options, "")).to.not.include("hunter2");
    await box.ok("volume create plain");
    expect(await failure(`--mount src=plain,dst=/m,${options}`)).to.include("with no options");
  });

  it("mounts a subpath, which it creates and fills, and follows links only inside", async () => {
    const part = (path: string) => `--mount src=parts,dst=/data,volume-subpath=${path}`;
    expect(await run(part("a/b"), "ls /data; echo text >/data/file")).to.equal("seed\n");
    await run("-v parts:/v", "cd /v; busybox ln -s a/b in; busybox ln -s ../.. out");
    expect(await run(part("in"), "ls /data")).to.equal("file\nseed\n");
    const file = "--mount src=parts,dst=/f,volume-subpath=in/file";
    expect(await run(file, "cat /f")).to.equal("text\n");
    expect(await box.ok(`run --rm ${part("in")} host cat /data/file`)).to.equal("text\n");
    for (const path of ["out", "out/new"]) {
      expect(await failure(part(path))).to.include("a symbolic link leads out of the volume");
    }
    expect(fs.existsSync(join(box.machine.directory, "volumes/new"))).to.equal(false);
    expect(await failure(part("in/file/x"))).to.include("file is not a directory");

    await box.ok(`run -d --name part --network none ${part("in")} box sleep 600`);
    await box.ok("restart part");
    fs.writeFileSync(join(box.scratch, "copied"), "copied\n");
    await box.ok(`cp ${box.scratch}/copied part:/data/`);
    expect(await run("-v parts:/v", "cat /v/a/b/copied")).to.equal("copied\n");
  });

  it("runs programs in a tmpfs only with exec, and gives it an owner", async () => {
    const script = "cp /bin/busybox /t; stat -c %u:%g /t; /t/busybox true 2>/dev/null; echo $?";
    expect(await run("--tmpfs /t:exec,uid=5,gid=6", script)).to.equal("5:6\n0\n");
    expect(await run("--tmpfs /t:exec,noexec", script)).to.equal("0:0\n126\n");
    expect(await failure("--tmpfs /t:uid=me")).to.include("uid must be a numeric id");
  });

  it("gives a service a bundle with mounts below it", async () => {
    await box.machine.init();
    await box.ok(`import ${box.scratch}/root.tar box`);
    const skein = async (...args: string[]): Promise<string> => {
      const { code, text } = await box.machine.skein(...args);
      expect(code, text).to.equal(0);
      return text;
    };
    await checkMountedStack(skein, box.scratch, { image: "box" });
    const removal = await box.machine.skein("bundle", "rm", "files");
    expect(removal.text).to.include("used by service mounted_app, stack mounted");
    const found = await box.machine.request("POST /skein/v1/paths/check", {
      body: { Paths: [box.scratch, join(box.scratch, "absent")] },
    });
    expect(found.body).to.have.deep.nested.property("Nodes[0].Found", [box.scratch]);
  });
});
