/**
 * `npm run test:real-images`: Debian with nginx, Node.js, PostgreSQL and Redis, as root and as an
 * ordinary user. A node in no cluster builds and pushes them, and an empty cluster pulls them from
 * the mirror on loopback. It needs root, debootstrap, docker-registry, docker-compose and uidmap.
 */
import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { NODE_VERSION_DEFAULT } from "../../packages/cli/src/build/node-version.ts";
import { grantIds } from "../images/support/grant-ids.ts";
import { startRealRegistry } from "../images/support/real-registry.ts";
import { NOBODY } from "../kernel/rootless.ts";
import { CLIS, DockerCli } from "../support/docker-cli.ts";
import { findFreePort } from "../support/free-port.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { eventually, pause, until } from "../support/wait.ts";
import { HERE, makeContexts, NPM_PACKAGES, servePackages } from "./materials.ts";

const WAIT_MS = 300_000;
/** In build order: each image follows its base images. */
const IMAGES = ["debian", "nginx", "postgres", "node", "redis", "vote", "worker", "result"];
const NODE_IMAGE = `node:${NODE_VERSION_DEFAULT}-slim`;

/** Runs a client on the socket in `stateDir`, and returns what it printed. */
function createClient(stateDir: string, program?: string) {
  const cli = new DockerCli({ stateDir }, program);
  return (line: string, ...rest: string[]) => cli.ok(...line.split(" "), ...rest);
}

/** Polls slowly, because each attempt may start a program. */
function expectOutput(expected: string, poll: () => Promise<string>): Promise<unknown> {
  return eventually(WAIT_MS, `the answer is ${JSON.stringify(expected)}`, async () => {
    await pause(500);
    return expect(await poll()).to.equal(expected);
  });
}

async function page(port: number): Promise<string> {
  const signal = AbortSignal.timeout(30_000);
  return (await fetch(`http://127.0.0.1:${port}/`, { signal })).text();
}

async function composeWorks(stateDir: string): Promise<void> {
  const port = await findFreePort();
  process.env["WEB_PORT"] = String(port);
  const compose = (line: string, ...rest: string[]) =>
    createClient(stateDir, "docker-compose")(`-f ${HERE}compose.yml ${line}`, ...rest);
  await compose("up --detach --wait");
  await expectOutput("composed\n", () => page(port));
  expect(await compose("ps")).to.match(/shop-db-1.*\(healthy\)[^]*shop-web-1/);
  expect(await compose("logs")).to.include("ready to accept connections");
  expect(await compose("exec -T db psql -U postgres -Atc", "select 6 * 7")).to.equal("42\n");
  await compose("exec -T web bash -c", "</dev/tcp/db/5432");
  await compose("down --volumes");
  const docker = createClient(stateDir);
  const left = [await docker("ps -a"), await docker("network ls"), await docker("volume ls")];
  expect(left.join()).not.to.include("shop");
}

async function testcontainersWork(stateDir: string): Promise<void> {
  const env = {
    ...process.env,
    DOCKER_HOST: `unix://${stateDir}/skein.sock`,
    NODE_PATH: NPM_PACKAGES,
    TESTCONTAINERS_HOST_OVERRIDE: "127.0.0.1",
    TESTCONTAINERS_RYUK_DISABLED: "true",
  };
  const script = join(HERE, "with-testcontainers.cjs");
  const { stdout } = await promisify(execFile)(process.execPath, [script], { env });
  expect(stdout).to.equal("42 copied 0");
}

for (const uid of [undefined, NOBODY]) {
  describe(`real images, as ${uid === undefined ? "root" : "a user with subordinate ids"}`, () => {
    let scratch: string;
    let inside: readonly string[];
    let registry: Awaited<ReturnType<typeof startRealRegistry>>;
    let packages: Awaited<ReturnType<typeof servePackages>>;

    before(async () => {
      scratch = mkdtempSync(join(tmpdir(), "skein-real-"));
      chmodSync(scratch, 0o755);
      makeContexts(scratch);
      inside = uid === undefined ? [] : grantIds(scratch);
      packages = await servePackages();
      registry = await startRealRegistry(scratch, { isOpen: true });
      mkdirSync(join(scratch, "docker"));
      Object.assign(process.env, {
        SKEIN_REGISTRY_MIRROR: `http://${registry.address}`,
        DOCKER_BUILDKIT: "0",
        DOCKER_CONFIG: join(scratch, "docker"),
      });
    });
    after(() => {
      registry?.close();
      packages?.close();
      rmSync(scratch, { recursive: true });
    });

    describe("on a standalone node", () => {
      let machine: Machine;
      before(async () => {
        machine = new Machine(1, { address: "127.0.0.1", inside, ...(uid && { uid }) });
        await machine.start();
      });
      after(() => machine.remove());

      it("are built and pushed, by each docker CLI in turn", async () => {
        const builds = [
          ...IMAGES.map((name) => ({ name, from: name, argument: `PACKAGES=${packages.url}` })),
          { name: "nginx:two", from: "nginx", argument: "VERSION=two" },
        ];
        for (const [at, { name, from, argument }] of builds.entries()) {
          const docker = createClient(machine.directory, CLIS[at % CLIS.length]);
          const pushed = `${registry.address}/library/${name}`;
          // The packages are served on loopback.
          const flags = `--network host --build-arg ${argument}`;
          await docker(`build -t ${name} -t ${pushed} ${flags} ${scratch}/${from}`);
          await docker(`push ${pushed}`);
        }
      });

      it("include a Node.js app that has no Dockerfile", async () => {
        const docker = createClient(machine.directory);
        const pushed = `${registry.address}/library/app`;
        await docker(`tag node ${NODE_IMAGE}`);
        const { code, text } = await machine.skein("build", "-t", pushed, join(HERE, "app"));
        expect(code, text).to.equal(0);
        await docker(`push ${pushed}`);
      });

      it("serve docker compose", () => composeWorks(machine.directory));
      it("serve testcontainers", () => testcontainersWork(machine.directory));
    });

    describe("in an empty cluster with three workers", () => {
      let cluster: LocalCluster;
      let docker: ReturnType<typeof createClient>;
      let webPort: number;
      let appPort: number;

      before(async () => {
        cluster = new LocalCluster("real", uid, inside);
        await cluster.up(1, 3);
        docker = createClient(cluster.stateDir);
        webPort = await findFreePort();
        appPort = await findFreePort();
      });
      after(() => cluster.down());

      const listNodes = async (service: string) =>
        (await cluster.running(service)).map((task) => textAt(task, "NodeID"));
      async function webResponds(text: string): Promise<void> {
        for (let count = 0; count < 9; count += 1) expect(await page(webPort)).to.equal(text);
      }
      async function sql(statement: string): Promise<string> {
        const psql = ["psql", "-h", "127.0.0.1", "-U", "postgres", "-qAtc", statement];
        return cluster.skein("exec", "db.1", ...psql);
      }

      it("run from the mirror, with no further option", async () => {
        await docker(`service create -q --name web --replicas 3 -p ${webPort}:80 nginx`);
        await docker(`service create -q --name app -p ${appPort}:3000 app`);
        expect(new Set(await listNodes("web")).size).to.equal(3);
        await webResponds("one\n");
        expect(await page(appPort)).to.equal("built\n");
        expect(await docker("service logs web")).to.include('"GET / HTTP/1.1" 200');
      });

      for (const program of CLIS) {
        it(`are updated and rolled back by ${program}`, async () => {
          const cli = createClient(cluster.stateDir, program);
          await cli("service update -q --update-monitor 1s --image nginx:two web");
          await webResponds("two\n");
          await cli("service rollback -q web");
          await webResponds("one\n");
        });
      }

      it("keep a database's rows over a kill, an update and a rollback", async () => {
        const volume = "type=volume,src=rows,dst=/var/lib/postgresql/data";
        await docker(
          `service create -d --name db -e POSTGRES_PASSWORD=x --mount ${volume} postgres`,
        );
        await expectOutput("", () => sql("create table kept as select 42"));
        const killed = (await docker("ps -q --filter name=db.1")).trim();
        await docker(`kill ${killed}`);
        await expectOutput("42\n", () => sql("table kept"));
        for (const change of ["update -q --env-add TZ=UTC", "rollback -q"]) {
          await docker(`service ${change} db`);
          await expectOutput("42\n", () => sql("table kept"));
        }
      });

      it("move when their node is killed or drained", async () => {
        const [lost = ""] = await listNodes("app");
        await cluster.skein("kill", cluster.node(lost).name);
        await expectOutput("3", async () => String((await cluster.running("web", lost)).length));
        await expectOutput("one\n", () => page(webPort));
        await expectOutput("built\n", () => page(appPort));
        await cluster.skein("start", cluster.node(lost).name);

        const drained = await until(WAIT_MS, "db runs", async () => (await listNodes("db"))[0]);
        await docker(`node update --availability drain ${drained}`);
        // A task waits for its volume's node, so remove the mount to let the database move.
        await docker("service update -d --mount-rm /var/lib/postgresql/data db");
        await expectOutput("1", async () => String((await cluster.running("db", drained)).length));
        await expectOutput("1\n", () => sql("select 1"));
        await docker(`node update --availability active ${drained}`);
        await docker("service rm web app db");
      });

      it("run a voting app with docker stack deploy", async () => {
        const [vote, result] = [await findFreePort(), await findFreePort()];
        Object.assign(process.env, { VOTE_PORT: String(vote), RESULT_PORT: String(result) });
        await docker(`stack deploy -c ${HERE}voting.yml voting`);
        const replicas = () => docker("stack services --format {{.Replicas}} voting");
        await expectOutput("1/1\n1/1\n1/1\n2/2\n2/2\n", replicas);
        for (const choice of ["cats", "dogs", "cats"]) {
          const { status } = await fetch(`http://127.0.0.1:${vote}/${choice}`, { method: "POST" });
          expect(status).to.equal(204);
        }
        await expectOutput("cats|2\ndogs|1\n", () => page(result));
        await docker("stack rm voting");
      });

      it("serve docker compose", () => composeWorks(cluster.stateDir));
      it("serve testcontainers", () => testcontainersWork(cluster.stateDir));
    });
  });
}
