/** Standalone containers on overlay networks, and `--network host`: a manager and a worker. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { NOBODY, needRootless } from "../kernel/rootless.ts";
import { DockerCli } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { BUSYBOX, needContainerNetworks } from "./busybox.ts";

const LIMIT_MS = 60_000;
const RUN = "run --pull never --stop-timeout 0";
const SERVICE = "service create -d --no-resolve-image --stop-grace-period 10ms";
const serve = (text: string, port = 80): string =>
  `echo ${text} >/index.html; exec httpd -f -p ${port} -h /`;

/** Runs the docker CLI. `line` is split at spaces. */
function dockerAt(machine: Machine) {
  const cli = DockerCli.at(machine.socket);
  const ok = (line: string, ...rest: string[]) => cli.ok(...line.split(" "), ...rest);
  return {
    ok,
    failure: async (line: string) => (await cli.run(line.split(" "))).err,
    shows: (pattern: RegExp, line: string) => cli.shows(pattern, ...line.split(" ")),
    /** Waits until the container gets a page from the host. */
    page: async (from: string, host: string) => {
      const get = () => ok(`exec ${from} timeout 3 wget -qO- http://${host}/`);
      return (await until(LIMIT_MS, `${from} reaches ${host}`, get)).trim();
    },
  };
}

function writeImage(directory: string): string {
  const root = join(directory, "root");
  fs.cpSync(BUSYBOX, join(root, "bin/busybox"), { dereference: true });
  for (const tool of ["sh", "httpd", "wget", "timeout", "hostname", "ip", "killall"])
    fs.symlinkSync("busybox", join(root, "bin", tool));
  spawnSync("tar", ["-cf", `${root}.tar`, "-C", root, "."]);
  return `${root}.tar`;
}

for (const plane of selectRows({ full: ["loopback"], long: ["rootless", "kernel"] })) {
  describe(`attachable overlay networks on the ${plane} plane`, function () {
    this.timeout(3 * LIMIT_MS);
    const hosts = new BridgedHosts(2);
    const machines = [1, 2].map((at) => {
      const where = { address: hosts.address(at), inside: hosts.inside(at) };
      const user = plane === "rootless" ? { uid: NOBODY } : {};
      return new Machine(at, { ...where, ...user, options: ["--plane", plane] });
    });
    const [first, second] = machines as [Machine, Machine];
    const manager = dockerAt(first);
    const worker = dockerAt(second);
    const directory = fs.mkdtempSync(join(tmpdir(), "skein-attach-"));
    const ADDRESS = "inspect box -f {{.NetworkSettings.Networks.shared.IPAddress}}";
    const address = async () => (await worker.ok(ADDRESS)).trim();
    const fromOutside = (port: number) =>
      until(LIMIT_MS, `port ${port} answers`, async () => {
        const options = { headers: { connection: "close" }, signal: AbortSignal.timeout(5000) };
        return (await fetch(`http://${second.address}:${port}/`, options)).text();
      });

    before(async function () {
      needContainerNetworks(this);
      needRoot(this);
      if (plane === "rootless") needRootless(this);
      await hosts.make();
      await Promise.all(machines.map((machine) => machine.start()));
      expect((await first.init()).status).to.equal(200);
      const { Worker } = await until(LIMIT_MS, "tokens", () => first.tokens());
      expect((await second.join(first, Worker)).status).to.equal(200);
      const image = writeImage(directory);
      await Promise.all([manager, worker].map((docker) => docker.ok(`import ${image} box`)));
      const options = plane === "loopback" ? "" : "--ipv6 ";
      await manager.ok(`network create -d overlay --attachable ${options}shared`);
      const on = "--constraint node.role==manager --network shared";
      await manager.ok(`${SERVICE} --name web ${on} box sh -c`, serve("web"));
    });
    afterEach(function () {
      if (this.currentTest?.state !== "failed") return;
      for (const machine of machines)
        console.log(machine.output().split("\n").slice(-6).join("\n"));
    });
    after(async () => {
      await second.remove();
      await first.remove();
      await hosts.remove();
      fs.rmSync(directory, { recursive: true });
    });

    it("runs a service in the node's network", async () => {
      const on = "--constraint node.role==worker --network host";
      const port = "-p mode=host,published=8090,target=8090";
      await manager.ok(`${SERVICE} --name bare ${on} ${port} box sh -c`, serve("bare", 8090));
      expect(await fromOutside(8090)).to.equal("bare\n");
      expect(await worker.ok("exec bare.1 ip addr")).to.include(`${second.address}/24`);
    });

    it("connects a worker's container and a service on another node, both ways", async () => {
      const on = "--network shared --network-alias db -p 8080:80 --restart always";
      await worker.ok(`${RUN} -d --name box ${on} box sh -c`, `(${serve("box")}) & wait`);
      expect(await worker.page("box", "web")).to.equal("web");
      const own = await address();
      for (const host of ["box", "db", own])
        expect(await manager.page("web.1", host)).to.equal("box");
      expect(await worker.ok("exec box hostname -i")).to.include(own);
      expect(await fromOutside(8080)).to.equal("box\n");
      expect(await worker.ok("network inspect shared")).to.include(`${own}/23`);
    });

    it("keeps the container's address and traffic when its worker is killed", async () => {
      const own = await address();
      await second.kill();
      await second.start();
      expect(await worker.page("box", "web")).to.equal("web");
      expect(await manager.page("web.1", "box")).to.equal("box");
      expect(await address()).to.equal(own);
      expect(await worker.ok("inspect box -f {{.RestartCount}}")).to.equal("0\n");
    });

    if (plane !== "loopback") return;

    it("connects and disconnects a running container that is on a bridge network", async () => {
      await manager.ok("network create -d bridge local");
      await manager.ok(`${RUN} -d --name both --network local box sh -c`, serve("both"));
      await manager.ok("network connect --alias proxy shared both");
      expect(await manager.ok("network inspect shared")).to.include('"both"');
      expect(await manager.page("both", "box")).to.equal("box");
      expect(await worker.page("box", "proxy")).to.equal("both");
      const get = "box wget -qO- http://both/";
      expect(await manager.ok(`${RUN} --rm --network local ${get}`)).to.equal("both\n");
      await manager.ok("network disconnect shared both");
      expect(await manager.ok("exec both ip addr")).not.to.include("eth1");
      expect(await manager.ok("network inspect shared")).not.to.include("both");
    });

    it("refuses a network that is not attachable", async () => {
      await manager.ok("network create -d overlay closed");
      const said = await worker.failure(`${RUN} --rm --network closed box sh`);
      expect(said).to.include("network closed not manually attachable");
    });

    it("restarts a container without a leader, and attaches no new one", async () => {
      const own = await address();
      await first.stop();
      await worker.failure("exec box killall httpd");
      await worker.shows(/^1,running/, "inspect box -f {{.RestartCount}},{{.State.Status}}");
      expect(await address()).to.equal(own);
      const said = await worker.failure(`${RUN} --rm --network shared box sh`);
      expect(said).to.include("no connection to a leader");
      await first.start();
      expect(await manager.page("web.1", "box")).to.equal("box");
    });

    it("releases the address of a container that stops", async () => {
      await manager.ok("service rm web");
      expect(await manager.failure("network rm shared")).to.include("in use by container box");
      await worker.ok("stop box");
      await until(LIMIT_MS, "the network is free", () => manager.ok("network rm shared"));
      expect((await first.skein("network", "doctor")).text).to.include("No problems found");
    });
  });
}
