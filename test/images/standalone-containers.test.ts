/** `docker run` and `docker compose` on one machine: first standalone, then as a manager. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { DockerCli } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const BUSYBOX = "/bin/busybox";
const SERVE = "echo served > /index.html; echo ready; exec httpd -f -p 80 -h /";

function has(program: string): boolean {
  return spawnSync(program, ["--version"]).status === 0;
}

describe("standalone containers", function () {
  this.timeout(120_000);
  const directory = fs.mkdtempSync(join(tmpdir(), "skein-singles-"));
  const machine = new Machine(1);
  const client = DockerCli.at(machine.socket);
  const argv = (line: string) => line.replace(/^(run|create) /, "$1 --pull never ").split(" ");
  const ok = (line: string, ...rest: string[]) => client.ok(...argv(line), ...rest);
  const failure = async (line: string) => (await client.run(argv(line))).err;
  const shows = (pattern: RegExp, line: string) => client.shows(pattern, ...line.split(" "));
  const served = (): Promise<string> =>
    until(30_000, "web answers", async () => {
      return (await fetch(`http://${(await ok("port web 80")).trim()}`)).text();
    });

  before(async function () {
    const isStatic = fs.existsSync(BUSYBOX) && spawnSync("ldd", [BUSYBOX]).status !== 0;
    if (!isStatic || !["crun", "docker", "nft"].every(has)) {
      skip(this, "it needs crun, nft, busybox-static and the docker CLI");
    }
    await machine.start();
    const root = join(directory, "root");
    fs.cpSync(BUSYBOX, join(root, "bin/busybox"), { dereference: true });
    for (const tool of ["sh", "cat", "sleep", "httpd", "wget", "rm", "ip", "hostname"])
      fs.symlinkSync("busybox", join(root, "bin", tool));
    spawnSync("tar", ["-cf", `${root}.tar`, "-C", root, "."]);
    await ok(`import ${root}.tar box`);
  });
  after(async () => {
    await machine.remove();
    fs.rmSync(directory, { recursive: true });
  });

  it("runs an image with input, output and exit code", async () => {
    const args = [...argv("run --rm -i -e A={{x}} box sh -c"), "cat; echo $A >&2; exit 3"];
    expect(await client.run(args, "in")).to.deep.equal({ code: 3, out: "in", err: "{{x}}\n" });
    expect(await ok("ps -aq")).to.equal("");
  });

  it("passes the node's later mounts on to an rslave bind, and to no other", async function () {
    const shared = join(directory, "shared");
    fs.mkdirSync(join(shared, "later"), { recursive: true });
    const mount = (...args: string[]) => spawnSync("mount", args).status === 0;
    if (!mount("--bind", "--make-shared", shared, shared)) {
      skip(this, "it needs the right to mount");
    }
    try {
      await ok(
        `run -d --name binds --network none -v ${shared}:/a:rslave -v ${shared}:/b box sleep 600`,
      );
      expect(mount("-t", "tmpfs", "later", join(shared, "later"))).to.equal(true);
      expect((await ok("exec binds cat /proc/mounts")).match(/\/.\/later/g)).to.deep.equal([
        "/a/later",
      ]);
      const format = "{{range .Mounts}}{{.Destination}}={{.Propagation}} {{end}}";
      // The docker CLI sends binds in any order.
      const shown = (await ok("inspect binds -f", format)).trim().split(" ");
      expect(shown).to.have.members(["/a=rslave", "/b=rprivate"]);
    } finally {
      await client.run(argv("rm -f binds"));
      spawnSync("umount", ["--recursive", "--lazy", shared]);
    }
  });

  it("publishes a port, and resolves names on a bridge network only", async () => {
    await ok("network create front");
    await ok(
      "run -d --name web --network front -p 127.0.0.1::80 --stop-timeout 0 box sh -c",
      SERVE,
    );
    expect(await served()).to.equal("served\n");
    expect(await ok("run --rm --network front box wget -qO- http://web")).to.equal("served\n");
    expect(await failure("run --rm box wget -qO- http://web")).to.contain("bad address");
    expect(await failure("network rm front")).to.contain("active endpoints");
    const taken = (await ok("port web 80")).trim();
    expect(await failure(`run --rm -p ${taken}:80 box sh`)).to.contain("publish another port");
  });

  it("honours IPv6, MAC and link-local addresses, and the MTU of a bridge network", async () => {
    await ok("network create --ipv6 --subnet fd77::/64 -o com.docker.network.driver.mtu=1400 six");
    const own = "--ip6 fd77::f00d --mac-address 02:42:00:00:00:0a --link-local-ip 169.254.8.8";
    await ok(`run -d --name six --network six ${own} --stop-timeout 0 box sh -c`, SERVE);
    await shows(/ready/, "logs six");
    expect(await ok("exec six ip link show eth0")).to.match(/mtu 1400.*02:42:00:00:00:0a/s);
    const get = (host: string) => `until wget -qO- http://${host}; do sleep 0.2; done`;
    const script = ["[fd77::f00d]", "169.254.8.8"].map(get).join("; ");
    expect(await ok("run --rm --network six box sh -c", script)).to.equal("served\nserved\n");
    expect(await failure("run --rm box wget -qO- http://169.254.8.8")).to.contain("can't connect");
    await ok("rm -f six");
    await ok("network rm six");
  });

  it("sets the variables of --link, and shares the hostname with --uts host", async () => {
    await ok("run -d --name db -e A=1 --expose 5432 --stop-timeout 0 box sleep 600");
    const script = "echo $MY_DB_ENV_A $MY_DB_PORT_5432_TCP_PORT $(hostname)";
    const shown = await ok("run --rm --link db:my-db --uts host box sh -c", script);
    expect(shown).to.equal(`1 5432 ${hostname()}\n`);
    expect(await failure("create --pid host box sh")).to.contain("--pid host is not supported");
    await ok("rm -f db");
  });

  it("copies files before, during and after a run, and keeps them over restarts", async () => {
    const note = join(directory, "note");
    fs.writeFileSync(note, "one\n");
    await ok("create --name notes -v /data box sh -c", "cat /note >> /data/all; cat /data/all");
    await ok(`cp ${note} notes:/`);
    await machine.stopWorker();
    await machine.start();
    expect(await ok("start -a notes")).to.equal("one\n");
    expect(await ok("start -a notes")).to.equal("one\none\n");
    await ok(`cp notes:/data/all ${note}`);
    await ok(`cp ${note} web:/kept`);
    await ok("restart web");
    expect(await ok("exec web cat /kept")).to.equal("one\none\n");
    expect(await ok("run --rm --volumes-from notes box cat /data/all")).to.equal("one\none\n");
    await ok("rm -v notes");
    expect(await ok("volume ls -q")).to.equal("");
  });

  it("copies into a process's directory as its user", async function () {
    needRoot(this);
    const at = (path: string): string => join(directory, path);
    fs.chmodSync(directory, 0o755);
    for (const path of ["own", "closed", "site/conf"])
      fs.mkdirSync(at(path), { recursive: true, mode: 0o755 });
    fs.chownSync(at("own"), 4321, 4321);
    fs.symlinkSync(at("closed"), at("own/conf"));
    fs.writeFileSync(at("site/conf/tool"), "");
    fs.chmodSync(at("site/conf/tool"), 0o4755);
    await ok(`run -d --name plain -u 4321:4321 -w ${at("own")} host sleep 600`);
    expect(await failure(`cp ${at("site")}/. plain:.`)).to.match(/task's user 4321\n.*--user 0/);
    expect(fs.readdirSync(at("closed"))).to.deep.equal([]);
    await ok(`cp ${at("site/conf/tool")} plain:.`);
    const { uid, mode } = fs.statSync(at("own/tool"));
    expect({ uid, setuid: mode & 0o4000 }).to.deep.equal({ uid: 4321, setuid: 0 });
    await ok("rm -f plain");
  });

  it("follows a restart policy, until the container is stopped", async () => {
    await ok("run -d --name again --restart on-failure:2 host false");
    await shows(/^exited,2\n/, "inspect -f {{.State.Status}},{{.RestartCount}} again");
    await ok("update --restart always again");
    await ok("start again");
    await shows(/^[3-9]/, "inspect -f {{.RestartCount}} again");
    await ok("stop again");
    expect(await ok("inspect -f {{.State.Status}} again")).to.equal("exited\n");
    await ok("container prune -f --filter label=other");
    await ok("rm again");
  });

  it("reports health, and a recovery", async () => {
    await ok(
      "run -d --name ill --health-interval 100ms --health-cmd",
      "cat /well",
      "box",
      "sleep",
      "600",
    );
    await shows(/\(unhealthy\)/, "ps");
    await ok("exec ill sh -c", ": > /well");
    await shows(/ill/, "ps --filter health=healthy");
    await ok("rm -f ill");
  });

  it("frames exec output according to the start request", async () => {
    const body = { Cmd: ["sh", "-c", "printf x"], Tty: true, AttachStdout: true };
    const { Id } = (await machine.request("POST /containers/web/exec", { body })).body as {
      Id: string;
    };
    const reply = await machine.request(`POST /exec/${Id}/start`, { body: {} });
    expect(reply.body).to.equal("\x01\0\0\0\0\0\0\x01x");
  });

  it("shows the output of a short program in a terminal as it is", async () => {
    const worker = fs.readFileSync(join(machine.directory, "ready"), "utf8").trim();
    const status = fs.readFileSync(`/proc/${worker}/status`, "utf8");
    const [, cores = "0"] = /^Cpus_allowed_list:\s*(.+)$/m.exec(status) ?? [];
    const schedule = (policy: string, list: string) => {
      spawnSync("chrt", [policy, "--pid", "0", worker]);
      spawnSync("taskset", ["--cpu-list", "--pid", list, worker]);
    };
    // On one core and as a batch job, the program often ends before crun runs again.
    schedule("--batch", String(Number.parseInt(cores, 10)));
    try {
      const lines = [...Array(4).fill("exec -t web"), ...Array(2).fill("run --rm -t box")];
      for (let round = 0; round < 10; round += 1) {
        const output = lines.map((line) =>
          client.run([...argv(line), "sh", "-c", "echo x; exit 3"]),
        );
        for (const one of await Promise.all(output)) {
          expect(one).to.deep.equal({ code: 3, out: "x\r\n", err: "" });
        }
      }
    } finally {
      schedule("--other", cores);
    }
  });

  it("exits with 127 for a program that is missing in the container", async () => {
    for (const program of ["bash", "/bin/bash", "./sh"]) {
      expect((await client.run(["exec", "web", program])).code, program).to.equal(127);
    }
    expect(await ok("exec -w /bin web ./sh -c", "echo there")).to.equal("there\n");
  });

  it("counts the traffic of a container's own interface", async () => {
    await served();
    const { body } = await machine.request("GET /containers/web/stats?stream=0&one-shot=1");
    const sent = Object.values(Object(body).networks).map((network) => Object(network).tx_bytes);
    expect(sent).to.have.length(1);
    expect(sent[0]).to.be.above("served".length);
  });

  it("bounds output by --log-opt max-size", async () => {
    const loud = "run -d --name loud --log-opt max-size=8k --stop-timeout 0 host sh -c";
    await ok(loud, "seq 30000; exec sleep 600");
    expect(await ok("inspect -f {{.HostConfig.LogConfig.Config}} loud")).to.contain("max-size:8k");
    await until(60_000, "the oldest lines are gone", async () => {
      const kept = await ok("logs loud");
      return kept.endsWith("30000\n") && kept.length < 20_000;
    });
    await ok("rm -f loud");
  });

  it("serves docker compose on a standalone node", compose);

  it("refuses swarm init settings that would have no effect", async () => {
    const init = `swarm init --advertise-addr ${machine.address}`;
    expect(await failure(`${init} --default-addr-pool 10.50.0.0/16`)).to.contain("only 10.64.0.0");
    for (const flag of ["--data-path-port 4790", "--max-snapshots 2"]) {
      expect(await failure(`${init} ${flag}`)).to.contain("Cannot set");
    }
    const body = { Spec: { CAConfig: { SigningCACert: "x" } } };
    expect((await machine.request("POST /swarm/init", { body })).status).to.equal(501);
  });

  it("keeps its containers across swarm init, and applies its settings", async () => {
    const pid = await ok("inspect -f {{.State.Pid}} web");
    await ok(
      `swarm init --advertise-addr ${machine.address} --task-history-limit 2 --cert-expiry 48h ` +
        "--snapshot-interval 5000 --default-addr-pool-mask-length 26 " +
        "--dispatcher-heartbeat 7s",
    );
    expect(await ok("info")).to.match(
      /Retention Limit: 2[^]*Heartbeat Period: 7 seconds[^]*Expiry Duration: 2 days/,
    );
    await shows(/^Ready/, "node ls --format {{.TLSStatus}}");
    await shows(new RegExp(`^${pid}`), "inspect -f {{.State.Pid}} web");
    expect(await served()).to.equal("served\n");
    await shows(/front +bridge +local/, "network ls");
    expect(await ok("info")).to.contain("Snapshot Interval: 5000");
    await ok("network create -d overlay small");
    await shows(/"Subnet": "[\d.]+\/26"/, "network inspect small");
  });

  it("serves docker compose at a manager", compose);

  it("runs a service on the host network, with its config in /", async () => {
    await ok("image inspect box");
    await client.run(["config", "create", "greeting", "-"], "hi\n");
    await ok(
      "service create -d --no-resolve-image --name c --network host --config greeting box sh -c",
      "cat /greeting",
    );
    await shows(/^hi\n/, "service logs --raw c");
    await ok("service rm c");
  });

  it("exits cleanly on a SIGTERM that arrives while it leaves the cluster", async () => {
    await ok("swarm leave --force");
    await machine.stop();
    // A worker that had to be killed leaves this file behind.
    expect(fs.existsSync(join(machine.directory, "ready"))).to.equal(false);
    expect(machine.output()).to.not.contain('"bug"');
  });

  async function compose(this: Mocha.Context): Promise<void> {
    if (!has("docker-compose")) skip(this, "it needs docker-compose");
    const usual = { image: "box", pull_policy: "never", stop_signal: "SIGKILL" };
    const healthcheck = { test: "wget -qO- http://127.0.0.1", interval: "200ms", retries: 200 };
    const services = {
      db: { ...usual, command: ["sh", "-c", SERVE], healthcheck },
      app: { ...usual, command: "sleep 600", depends_on: { db: { condition: "service_healthy" } } },
    };
    const file = join(directory, "compose.json");
    fs.writeFileSync(file, JSON.stringify({ name: "shop", services }));
    const program = new DockerCli({ stateDir: machine.directory }, "docker-compose");
    const run = (line: string) => program.ok("-f", file, ...line.split(" "));
    await run("up -d");
    expect(await run("ps")).to.match(/shop-app-1[^]*shop-db-1.*\(healthy\)/);
    await program.shows(/db-1 +\| ready/, "-f", file, "logs");
    expect(await run("exec -T app wget -qO- http://db")).to.equal("served\n");
    await run("down");
    expect((await ok("ps -a")) + (await ok("network ls"))).to.not.contain("shop");
  }
});
