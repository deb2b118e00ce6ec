/** `SKEIN_GUEST_ARCH=arm64 npm run test:systemd`: an ARM server, with an x86 manager and alone. */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";
import { MAKE_IMAGE, testContainers } from "./containers.ts";
import { Guest } from "./guest.ts";

const [MANAGER, WORKER] = ["192.0.2.1", "192.0.2.2"];
const TAP = "guest0";
const SLOW_CLOCK = fileURLToPath(new URL("slow-clock.cjs", import.meta.url));
/** In real time, in which an emulated guest is slow. */
const WAIT_MS = 1_200_000;
const ON_ARM = ["--constraint", "node.platform.arch==aarch64"];
const SERVER = 'require("http").createServer((q, s) => s.end(process.arch)).listen(3000)';

const guest = new Guest();
/** Holds the network namespace of the manager and the guest, until its input closes. */
const NETWORK = `ip link set lo up; ip tuntap add ${TAP} mode tap; ip link set ${TAP} up
  ip address add ${MANAGER}/24 dev ${TAP}; echo ready; read -r end`;
const network = spawn("unshare", ["--net", "sh", "-ec", NETWORK]);
const inside = ["nsenter", `--net=/proc/${network.pid}/ns/net`];

before(async () => {
  network.stderr.pipe(process.stderr);
  await once(network.stdout, "data");
  await guest.boot({}, { tap: TAP, inside });
  await guest.run(MAKE_IMAGE);
  expect(await guest.run("uname -m")).to.equal("aarch64");
});
guest.explainFailures();
after(async () => {
  await guest.switchOff();
  network.stdin.end();
});

describe("an arm64 worker of an x86 manager", () => {
  let manager: Machine;

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, text } = await manager.skein(...args);
    if (code !== 0) throw new Error(`skein ${args.join(" ")} ended with ${code}: ${text}`);
    return text;
  }

  const create = (name: string, ...args: readonly string[]) =>
    skein("service", "create", "--detach", "--name", name, ...args);

  async function curl(...args: readonly string[]): Promise<string> {
    const line = [...inside.slice(1), "curl", "-fsS", "-m", "300", ...args];
    return (await promisify(execFile)("nsenter", line)).stdout.trim();
  }

  const fetchPage = (port: number) =>
    until(WAIT_MS, `port ${port} answers`, () => curl(`http://${MANAGER}:${port}`));

  async function importBox(name: string, architecture: string): Promise<void> {
    const url = `http://skein/images/create?fromSrc=-&repo=${name}&platform=linux/${architecture}`;
    const archive = join(manager.directory, "box.tar");
    writeFileSync(archive, await guest.run("base64 -w0 /srv/box.tar"), "base64");
    await curl("--unix-socket", manager.socket, "--data-binary", `@${archive}`, url);
  }

  before(async () => {
    await guest.run(`modprobe virtio_net
      ip link set eth0 up; ip address add ${WORKER}/24 dev eth0`);
    const slowly = ["env", `NODE_OPTIONS=--require ${JSON.stringify(SLOW_CLOCK)}`];
    manager = new Machine(1, { address: MANAGER, inside: [...inside, ...slowly] });
    await manager.start();
    expect((await manager.init()).status).to.equal(200);
    // An idle guest's clock runs in real time, and would find the manager slow.
    await skein("swarm", "update", "--dispatcher-heartbeat", "1m");
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") console.log(manager.output().slice(-6000));
  });
  after(() => manager.remove());

  it("installs Skein and joins, with the line that the manager prints", async () => {
    const printed = await skein("swarm", "join-token", "worker");
    await guest.run(/^ +\(.*\)$/m.exec(printed)?.[0] ?? "false");
    await until(WAIT_MS, "the guest is ready", async () =>
      /guest +ready/i.test(await skein("node", "ls")),
    );
    const [node] = JSON.parse(await skein("node", "inspect", "guest"));
    expect(node.Description.Platform).to.deep.equal({ Architecture: "aarch64", OS: "linux" });
  });

  it("serves a container and a plain process at the manager's ports", async () => {
    await importBox("box", "arm64");
    const web = "uname -m >/data/index.html; exec httpd -f -h /data";
    const volume = ["--mount", "source=pages,target=/data"];
    const schedule = ["--label", "skein.snapshot.schedule=0 0 29 2 *"];
    await create("web", ...ON_ARM, ...volume, ...schedule, "-p", "8080:80", "box", "sh", "-c", web);
    await create("plain", ...ON_ARM, "-p", "8081:3000", "host", "node", "-e", SERVER);
    expect(await fetchPage(8080)).to.equal("aarch64");
    expect(await fetchPage(8081)).to.equal("arm64");
  });

  it("gets no task of an x86 image, and a deploy that needs that is rejected", async () => {
    // Only the declared platform matters, since the task never starts on the guest.
    await importBox("other", "amd64");
    const said = await create("misfit", ...ON_ARM, "other", "true").catch(String);
    expect(said).to.match(/image is for linux\/amd64, but .* linux\/arm64/);
    await create("all", "--mode", "global", "--restart-condition", "none", "other", "true");
    const tasks = await until(WAIT_MS, "the manager has a task", async () => {
      const shown = await skein("service", "ps", "all");
      return shown.includes(manager.name) && shown;
    });
    expect(tasks).not.to.include("guest");
  });

  it("ends a container that exceeds its memory limit, and nothing else", async () => {
    const pids = "pgrep -x httpd; pgrep -f 'skein-worke[r]|createServe[r]'";
    const before = await guest.run(pids);
    const limit = ["--limit-memory", "32M", "--restart-condition", "none"];
    await create("leak", ...ON_ARM, ...limit, "box", "tail", "/dev/zero");
    await until(WAIT_MS, "the task is killed", async () =>
      (await skein("service", "ps", "--no-trunc", "leak")).includes("killed for lack of memory"),
    );
    expect(await guest.run(pids)).to.equal(before);
    expect(await curl(`http://${MANAGER}:8080`)).to.equal("aarch64");
  });

  it("takes snapshots of a volume in use, with the standby on x86", async () => {
    const data = "/var/lib/skein/volumes/pages/_data";
    const find = ["-name", "noise", "-execdir", "sha256sum", "noise", ";"];
    const readStandby = () => String(execFileSync("find", [manager.directory, ...find])).trim();
    // The second snapshot sends only the changed block.
    for (const blocks of ["count=200", "count=1 seek=77"]) {
      const digest = await guest.run(`cd ${data}
        dd if=/dev/urandom of=noise bs=4K ${blocks} conv=notrunc status=none; sha256sum noise`);
      await skein("volume", "snapshot", "pages");
      await until(WAIT_MS, "the standby has the file", () => readStandby() === digest);
    }
    expect(await curl(`http://${MANAGER}:8080`)).to.equal("aarch64");
  });
});

describe("containers on arm64", () => {
  before(() => guest.run("skein swarm leave"));
  testContainers(guest, {
    isRoot: true,
    socket: "/run/skein/skein.sock",
    restart: () => guest.run("systemctl daemon-reload; systemctl restart skein"),
  });
});
