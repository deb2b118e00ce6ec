/**
 * Programs from Debian's packages, as services on three machines with the default plane. Every
 * client runs on another machine than its server. Run it with `npm run test:real-programs`.
 *
 * `SKEIN_IDLE_SECONDS=20` shortens MariaDB's ten idle minutes. The packages are downloaded once, to
 * `SKEIN_PROGRAMS_DIR` (default /var/cache/skein-real-programs), and are not installed.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { DockerCli } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { pause, until } from "../support/wait.ts";
import { buildProgramsImage } from "./image.ts";

const IDLE_MS = Number(process.env["SKEIN_IDLE_SECONDS"] ?? 600) * 1000;
const DEADLINE_MS = 180_000;
const POLL_MS = 500;
const LOGIN = "mariadb --no-defaults -h db -u app -psecret --skip-column-names -e".split(" ");

describe("Debian's programs on three machines", function () {
  this.timeout(5 * DEADLINE_MS);
  const hosts = new BridgedHosts(3);
  let machines: readonly Machine[] = [];
  let scratch: string | undefined;
  let docker: DockerCli;
  let idleSince: number;

  const waitFor = <T>(what: string, check: () => Promise<T | false>) =>
    until(DEADLINE_MS, what, () => pause(POLL_MS).then(check));
  const shows = (pattern: RegExp, ...args: readonly string[]) =>
    waitFor(`docker ${args.join(" ")} shows ${pattern}`, async () => {
      const output = await docker.ok(...args);
      if (pattern.test(output)) return output;
      throw new Error(`it shows ${output}`);
    });
  const on = (at: number) => `--constraint node.hostname==host-${at}`;
  const ask = (query: string) => docker.ok("exec", "client.1", ...LOGIN, query);

  function create(name: string, options: string, command: string, ...flags: readonly string[]) {
    const common = `-d --name ${name} --network back --no-resolve-image --stop-grace-period 1s`;
    const before = `service create ${common} ${options}`.split(" ");
    return docker.ok(...before, ...flags, "programs", ...command.split(" "));
  }

  before("a cluster with the image", async function () {
    needContainerNetworks(this);
    scratch = mkdtempSync(join(tmpdir(), "skein-programs-"));
    const archive = buildProgramsImage(scratch);
    await hosts.make();
    machines = [1, 2, 3].map((at) => {
      return new Machine(at, { address: hosts.address(at), inside: hosts.inside(at) });
    });
    const [first, ...others] = machines as [Machine, ...Machine[]];
    await Promise.all(machines.map((machine) => machine.start()));
    expect((await first.init()).status).to.equal(200);
    const { Worker } = await until(DEADLINE_MS, "tokens", () => first.tokens());
    for (const machine of others) expect((await machine.join(first, Worker)).status).to.equal(200);
    docker = DockerCli.at(first.socket);
    await docker.ok("import", archive, "programs");
    await docker.ok("network", "create", "--driver", "overlay", "back");
    await create("client", on(2), "sleep 86400");
    await shows(/^Running/, "service", "ps", "client", "--format", "{{.CurrentState}}");
  });
  afterEach("logs of a failure", async function () {
    if (this.currentTest?.state !== "failed") return;
    for (const name of (await docker.ok("service", "ls", "-q")).trim().split("\n")) {
      console.log((await docker.run(["service", "ps", "--no-trunc", name])).out);
      const { out, err } = await docker.run(["service", "logs", "--tail", "8", name]);
      console.log(out + err);
    }
  });
  after(async () => {
    for (const machine of machines.toReversed()) await machine.remove();
    await hosts.remove();
    if (scratch !== undefined) rmSync(scratch, { recursive: true, force: true });
  });

  it("MariaDB accepts logins, from the client's address on the overlay", async () => {
    await create("db", `${on(1)} --publish 3306:3306`, "sh /etc/mariadb.sh");
    const user = await waitFor("a login succeeds", () => ask("select user()"));
    const address = (await docker.ok("exec", "client.1", "hostname", "-i")).trim();
    // MariaDB shows the name instead if the reverse and the forward lookup agree.
    expect(user.trim()).to.match(new RegExp(`^app@(${address}|client\\.1\\.\\w+\\.back)$`));
    expect(await ask("select @@skip_name_resolve, @@host_cache_size > 0")).to.equal("0\t1\n");
    await create("idle", on(3), "sh /etc/idle-client.sh");
    await shows(/^before/, "service", "logs", "--raw", "idle");
    idleSince = performance.now();
  });

  it("nginx finds a service and its tasks through 127.0.0.11", async () => {
    const options = "--replicas 2 --constraint node.hostname!=host-2 --hostname web-{{.Task.Slot}}";
    await create("web", options, "httpd -f -p 8000 -h /etc");
    await create("proxy", `${on(2)} --publish 8080:80`, "nginx -e stderr -c /etc/nginx.conf");
    const get = async (name: string) => {
      const [program = "", ...args] = hosts.inside(1);
      const url = `http://${hosts.address(3)}:8080/${name}`;
      const wget = ["busybox", "wget", "-Y", "off", "-qO-", url];
      return (await promisify(execFile)(program, [...args, ...wget])).stdout.trim();
    };
    for (const name of ["web", "tasks.web"]) {
      const seen = new Set<string>();
      await waitFor(
        `both replicas answer at ${name}`,
        async () => seen.add(await get(name)).size > 1,
      );
      for (let count = 0; count < 20; count += 1) seen.add(await get(name));
      expect([...seen]).to.have.members(["web-1", "web-2"]);
    }
  });

  it("etcd is healthy only once its members have met", async () => {
    const options = "--hostname etcd-{{.Task.Slot}} --replicas-max-per-node 1 --health-interval 2s";
    const check = ["--health-cmd", "etcdctl --command-timeout 2s endpoint health"];
    await create("etcd", `${options} --health-start-period 10m`, "sh /etc/etcd.sh", ...check);
    const health = "{{range .State.Health.Log}}{{.Output}}{{end}}";
    await shows(/unhealthy/, "inspect", "--format", health, "etcd.1");
    const states = ["service", "ps", "etcd", "--format", "{{.CurrentState}}"];
    expect(await docker.ok(...states)).to.match(/^Starting/);
    await docker.ok("service", "scale", "--detach", "etcd=3");
    await shows(/^(Running.*\n){3}$/, ...states);
    const etcdctl = (host: string, ...args: readonly string[]) =>
      docker.ok("exec", "client.1", "etcdctl", "--endpoints", `${host}:2379`, ...args);
    await waitFor("the service's name works", () => etcdctl("etcd", "put", "key", "value"));
    for (const member of ["etcd-1", "etcd-2", "etcd-3"]) {
      expect(await etcdctl(member, "get", "key")).to.equal("key\nvalue\n");
    }
  });

  it("statsd counts every datagram, at the service's name and at the task's address", async () => {
    await create("statsd", on(3), "collectd -f -C /etc/collectd.conf");
    const send = (name: string, metric: string, count: number) => {
      const loop = `for _ in {1..${count}}; do echo "${metric}:1|c"; done >/dev/udp/${name}/8125`;
      return docker.ok("exec", "client.1", "bash", "-c", loop);
    };
    const read = (metric: string) => {
      return ["exec", "statsd.1", "sh", "-c", `cat /tmp/metrics/statsd/statsd/derive-${metric}-*`];
    };
    for (const [metric, name] of Object.entries({ vip: "statsd", task: "tasks.statsd" })) {
      await waitFor(`a datagram arrives at ${name}`, async () => {
        await send(name, `first_${metric}`, 1);
        return docker.ok(...read(`first_${metric}`));
      });
      await send(name, metric, 50);
      await shows(/,50\n$/, ...read(metric));
    }
  });

  it("MariaDB accepts logins after the idle time, and has kept a connection", async function () {
    this.timeout(IDLE_MS + 2 * DEADLINE_MS);
    await pause(idleSince + IDLE_MS - performance.now());
    // Connections that send nothing count here, and 100 of them block their host.
    expect(await ask("show status like 'Aborted_connects'")).to.equal("Aborted_connects\t0\n");
    const published = LOGIN.map((word) => (word === "db" ? hosts.address(3) : word));
    expect(await docker.ok("exec", "client.1", ...published, "select 1")).to.equal("1\n");
    await docker.ok("exec", "idle.1", "sh", "-c", ": > /tmp/wake");
    const output = await shows(/after|ERROR/, "service", "logs", "--raw", "idle");
    expect(output).to.match(/^before\t(\d+)\nafter\t\1\n$/);
  });
});
