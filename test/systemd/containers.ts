/** Containers under systemd and cgroup v2, through the Engine API of a node outside a cluster. */
import { expect } from "chai";
import type { Guest } from "./guest.ts";

export interface GuestNode {
  readonly socket: string;
  readonly isRoot: boolean;
  /** Restarts the agent, after systemd has reloaded its units. */
  restart(): Promise<unknown>;
}

/** Makes /srv/box.tar: busybox, and a device node with the numbers of /dev/zero. */
export const MAKE_IMAGE = `mkdir -p /srv/box/bin /srv/box/data; cd /srv/box
  cp /bin/busybox bin; chroot . /bin/busybox --install -s /bin
  mknod -m 666 data/zero c 1 5; echo page >data/index.html; tar cf ../box.tar .`;

const MIB = 2 ** 20;
const LIMITS = { NanoCpus: 5e8, Memory: 32 * MIB, PidsLimit: 20 };
const READ_LIMITS = "cd /sys/fs/cgroup; cat /proc/self/cgroup cpu.max memory.max pids.max | xargs";
const LIMITED = "0::/ 50000 100000 33554432 20";

class GuestEngine {
  readonly #guest: Guest;
  readonly #curl: string;

  constructor(guest: Guest, socket: string) {
    this.#guest = guest;
    this.#curl = `curl -sS --fail-with-body --unix-socket ${socket}`;
  }

  get(path: string, options = ""): Promise<string> {
    return this.#guest.run(`${this.#curl} ${options} 'http://skein${path}'`);
  }

  post(path: string, body: object = {}): Promise<string> {
    return this.get(path, `--json '${JSON.stringify(body).replaceAll("'", "\\u0027")}'`);
  }

  async start(name: string, script: string, HostConfig: object = {}): Promise<void> {
    const config = { Image: "box", Cmd: ["sh", "-c", script], StopTimeout: 0, HostConfig };
    await this.post(`/containers/create?name=${name}`, config);
    await this.post(`/containers/${name}/start`);
  }

  /** Returns the output of a container that has run to its end. */
  async run(name: string, script: string, HostConfig: object = {}): Promise<string> {
    await this.start(name, script, { NetworkMode: "none", ...HostConfig });
    await this.post(`/containers/${name}/wait`);
    return unframe(await this.get(`/containers/${name}/logs?stdout=1&stderr=1`));
  }

  async exec(name: string, script: string): Promise<string> {
    const config = { Cmd: ["sh", "-c", script], AttachStdout: true, AttachStderr: true };
    const { Id } = JSON.parse(await this.post(`/containers/${name}/exec`, config));
    return unframe(await this.post(`/exec/${Id}/start`));
  }
}

/** Removes the 8-byte headers of Docker's stream format. Each frame here is a short line. */
function unframe(stream: string): string {
  return stream.replaceAll(/.\0{6}./gs, "").trim();
}

/** Adds the tests to the current suite, whose `before` must start the node. */
export function testContainers(guest: Guest, node: GuestNode): void {
  const engine = new GuestEngine(guest, node.socket);
  before(async () => {
    await engine.get("/images/create?fromSrc=-&repo=box", "--data-binary @/srv/box.tar");
    const PortBindings = { "80/tcp": [{ HostIp: "127.0.0.1", HostPort: "8090" }] };
    await engine.start("web", "exec httpd -f -h /data", { ...LIMITS, PortBindings });
  });
  after(() => engine.get("/containers/web?force=1", "-X DELETE"));
  testLimits(engine, node);
  testIsolation(engine);

  it("serve their port, and keep their limits when the agent restarts", async () => {
    const page = "curl -fsS --retry 20 --retry-all-errors --retry-delay 1 http://127.0.0.1:8090";
    const pid = async () => JSON.parse(await engine.get("/containers/web/json")).State.Pid;
    const before = await pid();
    await guest.run(`${page} -o /run/page`);
    await node.restart();
    await engine.get("/containers/web/json", "--retry 60 --retry-all-errors --retry-delay 1");
    expect(await pid()).to.equal(before);
    expect(await engine.exec("web", READ_LIMITS)).to.equal(LIMITED);
    expect(await guest.run(`${page} -o /run/page; cat /run/page`)).to.match(/page$/);
  });
}

function testLimits(engine: GuestEngine, { isRoot }: GuestNode): void {
  it("find their limits at the top of /sys/fs/cgroup", async () => {
    expect(await engine.run("limited", READ_LIMITS, LIMITS)).to.equal(LIMITED);
    expect(await engine.run("free", READ_LIMITS)).to.match(/^0::\/ max 100000 max \d{3,}$/);
  });

  it("run an exec within their limits", async () => {
    expect(await engine.exec("web", READ_LIMITS)).to.equal(LIMITED);
    expect(await engine.exec("web", "tail /dev/zero; echo $?")).to.match(/137$/);
    const { memory_stats } = JSON.parse(await engine.get("/containers/web/stats?stream=0"));
    expect(memory_stats.limit).to.equal(LIMITS.Memory);
  });

  it("are killed at their memory limit, and say so", async () => {
    await engine.run("leak", "exec tail /dev/zero", LIMITS);
    const { State } = JSON.parse(await engine.get("/containers/leak/json"));
    expect(State).to.include({ ExitCode: 137, OOMKilled: true });
  });

  it("have CPU shares, a reservation and a swap limit", async () => {
    const memory = { Memory: 32 * MIB, MemorySwap: 40 * MIB, MemoryReservation: 16 * MIB };
    const script = "cd /sys/fs/cgroup; cat cpu.weight memory.low memory.swap.max | xargs";
    const shown = await engine.run("shared", script, { CpuShares: 512, ...memory });
    expect(shown).to.equal(`50 ${16 * MIB} ${8 * MIB}`);
  });

  it(isRoot ? "have a CPU set" : "are refused a CPU set, which a user lacks", async () => {
    const pin = (CpusetCpus: string) =>
      engine.run(`on${CpusetCpus}`, "cat /sys/fs/cgroup/cpuset.cpus", { CpusetCpus }).catch(String);
    expect(await pin("0")).to.match(isRoot ? /^0$/ : /cpuset is not delegated/);
    if (isRoot) expect(await pin("1")).to.include("requested 1, available: 0");
  });
}

function testIsolation(engine: GuestEngine): void {
  it("cannot change their cgroup", async () => {
    const script = "cd /sys/fs/cgroup; mkdir own; echo max >memory.max; cat memory.max";
    const said = await engine.exec("web", `(${script}) 2>&1`);
    expect(said).to.match(/Read-only.*Read-only.*\n33554432$/s);
  });

  it("have a filter of system calls", async () => {
    const script = "unshare -U true; chroot / true && grep Seccomp: /proc/self/status";
    expect(await engine.run("filtered", `(${script}) 2>&1`)).to.match(
      /not permitted\nSeccomp:\s2$/,
    );
  });

  it("open no device of an image, a volume, a bind mount or mknod", async () => {
    const script = `mknod /dev/disk b $(tr : ' ' </sys/block/vda/dev) 2>/dev/null
      for at in /data/zero /bind/zero /dev/disk /dev/vda /dev/zero; do
        ! head -c 1 $at >/dev/null 2>&1 || echo $at
      done`;
    const Binds = ["data:/data", "/srv/box/data:/bind:ro"];
    expect(await engine.run("devices", script, { Binds, CapAdd: ["MKNOD"] })).to.equal("/dev/zero");
  });
}
