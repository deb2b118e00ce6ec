/**
 * Follows docs/guides/traefik.md on two installed servers, with the real Traefik and Prometheus.
 * Run it with `npm run test:real-programs`, or give this file to `npx mocha`.
 */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { CLI_SCRIPT_PATH, findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { buildTarball } from "../support/builds.ts";
import { Server } from "../support/server.ts";
import { eventually, pause } from "../support/wait.ts";
import { buildToolImages } from "./tool-images.ts";

const DEADLINE_MS = 120_000;
const REQUEST_MS = 30_000;
const LOAD_PAUSE_MS = 50;
const POLL_MS = 1000;
const EXAMPLE = join(findPackageRoot(), "examples/traefik");

interface Target {
  readonly labels: { readonly task: string };
  readonly health: string;
  readonly lastError: string;
}

describe("Traefik and Prometheus on two servers", function () {
  this.timeout(5 * DEADLINE_MS);
  const hosts = new BridgedHosts(2);
  let servers: readonly Server[] = [];
  let manager: Server;
  let worker: Server;
  let scratch: string | undefined;
  let tools: readonly string[];

  const deploy = (file: string, stack: string, env = "") =>
    manager.sh(`${env} skein stack deploy --resolve-image never -c ${EXAMPLE}/${file} ${stack}`);

  async function get({ address }: Server, host: string, agent: Agent | false = false) {
    const signal = AbortSignal.timeout(REQUEST_MS);
    const sent = request({ host: address, headers: { host }, agent, signal }).end();
    const [response] = await once(sent, "response");
    return `${response.statusCode} ${(await text(response)).trim()}`;
  }

  async function awaitRoute(host: string, expected: string): Promise<void> {
    for (const server of servers) {
      await eventually(DEADLINE_MS, `Traefik routes ${host}`, async () => {
        expect(await get(server, host)).to.equal(expected);
      });
    }
  }

  /** Returns the distinct answers of both servers during `work`, on new and kept connections. */
  async function responsesDuring(work: () => Promise<unknown>): Promise<readonly string[]> {
    const counts = new Map<string, number>();
    const over = new AbortController();
    const kept = new Agent({ keepAlive: true });
    const load = async (server: Server, agent: Agent | false): Promise<void> => {
      while (!over.signal.aborted) {
        const response = await get(server, "app.example.com", agent).catch(String);
        counts.set(response, (counts.get(response) ?? 0) + 1);
        await pause(LOAD_PAUSE_MS);
      }
    };
    const loads = servers.flatMap((server) => [load(server, false), load(server, kept)]);
    await work().finally(() => over.abort());
    await Promise.all(loads);
    kept.destroy();
    console.log("      responses:", Object.fromEntries(counts));
    return [...counts.keys()];
  }

  async function listTasks(services: string): Promise<readonly string[]> {
    const ids = await manager.sh(`docker service ps -q -f desired-state=running ${services}`);
    return ids.trim().split("\n");
  }

  async function expectTargets(services = "app_web traefik_traefik"): Promise<void> {
    const expected = (await listTasks(`--no-trunc ${services}`)).map((id) => `${id} up`);
    await eventually(DEADLINE_MS, "Prometheus scrapes every task and nothing else", async () => {
      await pause(POLL_MS);
      const response = await fetch(`http://${worker.address}:9090/api/v1/targets`);
      const { data } = (await response.json()) as { data: { activeTargets: readonly Target[] } };
      const found = data.activeTargets.map((at) => `${at.labels.task} ${at.health}${at.lastError}`);
      expect(found, found.join()).to.have.members(expected);
    });
  }

  /** Both tools keep their last result if the socket is dead, so only a new service proves it. */
  async function expectDiscovery(name: string): Promise<void> {
    const labels = [
      "traefik.enable=true",
      `traefik.http.routers.${name}.rule=Host(\`${name}\`)`,
      `traefik.http.services.${name}.loadbalancer.server.port=8000`,
      `prometheus-job=${name}`,
      "prometheus-port=8000",
    ].map((label) => `--label '${label}'`);
    const options = `-d --no-resolve-image --name ${name} --network proxy -e VERSION=${name}`;
    const mount = `--mount type=bind,src=${EXAMPLE}/app.mjs,dst=/app.mjs,ro`;
    const program = "--constraint node.role==worker node:22-alpine node /app.mjs";
    await manager.sh(`docker service create ${options} ${labels.join(" ")} ${mount} ${program}`);
    await awaitRoute(name, `200 version ${name}`);
    await expectTargets(`app_web traefik_traefik ${name}`);
    await manager.sh(`docker service rm ${name}`);
    expect(await listTasks("traefik_traefik monitoring_prometheus")).to.have.members(tools);
  }

  before("two servers without Docker", async function () {
    needContainerNetworks(this);
    scratch = mkdtempSync(join(tmpdir(), "skein-traefik-"));
    await hosts.make();
    manager = new Server("host-1", hosts, 1);
    worker = new Server("host-2", hosts, 2);
    servers = [manager, worker];
  });
  afterEach("logs of a failure", async function () {
    if (this.currentTest?.state !== "failed") return;
    for (const { log } of servers) console.log(log.split("\n").slice(-30).join("\n"));
    const show = "docker service ps --no-trunc $id; docker service logs --tail 15 $id";
    console.log(await manager.sh(`for id in $(docker service ls -q); do ${show}; done || true`));
  });
  after(async () => {
    for (const server of servers.toReversed()) await server.remove();
    await hosts.remove();
    if (scratch !== undefined) rmSync(scratch, { recursive: true, force: true });
  });

  it("skein install links Docker's socket, so that docker needs no setup", async () => {
    for (const server of servers) {
      const output = await server.sh(`${join(findPackageRoot(), CLI_SCRIPT_PATH)} install`);
      expect(output).to.include("Linked /var/run/docker.sock");
      expect(await server.sh("stat -L -c %a /var/run/docker.sock")).to.equal("600\n");
    }
    await manager.sh(`docker swarm init --advertise-addr ${manager.address}`);
    const token = (await manager.sh("docker swarm join-token -q worker")).trim();
    await worker.sh(`docker swarm join --token ${token} ${manager.address}:2377`);
  });

  it("Traefik routes to the application, and Prometheus scrapes every task", async () => {
    for (const { name, root, changes } of buildToolImages(scratch ?? "")) {
      const options = changes.map((change) => `--change '${change}'`).join(" ");
      await manager.sh(`tar -c -C ${root} . | docker import ${options} - ${name}`);
    }
    await manager.sh("skein network create --driver overlay proxy");
    expect(await deploy("traefik.yml", "traefik")).to.include("can administer");
    await deploy("app.yml", "app");
    await deploy("monitoring.yml", "monitoring");
    tools = await listTasks("traefik_traefik monitoring_prometheus");
    await awaitRoute("app.example.com", "200 version 1");
    await expectTargets();
  });

  it("no request fails during an update of the application", async () => {
    const responses = await responsesDuring(async () => {
      await deploy("app.yml", "app", "VERSION=2");
      await expectTargets();
    });
    expect(responses).to.have.members(["200 version 1", "200 version 2"]);
  });

  it("no request fails while the nodes restart, and the mounted socket works", async () => {
    const responses = await responsesDuring(async () => {
      for (const server of [worker, manager]) {
        await server.stopNode();
        // A boot empties /run, so the node must make the link again.
        await server.sh("rm /var/run/docker.sock");
        await server.startNode();
      }
      await expectDiscovery("restarted");
    });
    expect(responses).to.deep.equal(["200 version 2"]);
  });

  it("no request fails during skein upgrade, and the mounted socket works", async () => {
    const tarball = join(scratch ?? "", "next.tgz");
    writeFileSync(tarball, await buildTarball("9.0.0"));
    const responses = await responsesDuring(async () => {
      expect(await manager.sh(`skein upgrade ${tarball}`)).to.include("Upgraded 2 machines");
      await expectDiscovery("upgraded");
    });
    expect(responses).to.deep.equal(["200 version 2"]);
  });

  it("skein uninstall removes the link, and skein install leaves Docker's path alone", async () => {
    await worker.sh("skein swarm leave");
    await worker.stopNode();
    await worker.sh("skein uninstall; test ! -L /var/run/docker.sock");
    const install = `${join(findPackageRoot(), CLI_SCRIPT_PATH)} install`;
    const output = await worker.sh(`touch /usr/bin/dockerd; ${install}`);
    expect(output).to.include("export DOCKER_HOST=unix:///run/skein/skein.sock");
    await worker.sh("test ! -L /var/run/docker.sock");
  });
});
