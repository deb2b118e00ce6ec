/** A local cluster's two ways to one replica: its own address, and steering at the printed URL. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { Agent, get, type IncomingMessage, type RequestOptions } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectLibrary } from "@skein/cli/library";
import { getSteeringSocketPath } from "@skein/cli/local/paths";
import { fetchLocalReplicas, type LocalReplica } from "@skein/cli/local/replica-addresses";
import { resolveSocketDirectory } from "@skein/cli/local/state-directory";
import { type Steering, startSteering } from "@skein/cli/local/steering";
import { findPortListeners } from "@skein/common/system/process/socket-owner";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";

const SERVER = `require("http").createServer((_, to) =>
  to.end(process.env.SKEIN_TASK_SLOT + " " + process.env.SKEIN_TASK_ID + "\\n")).listen(3000)`;
/** Starts steering, and keeps it. */
const STEERER = `const socket = require("net").connect(process.argv[1]);
  socket.write(JSON.stringify({ do: "start", services: ["web"] }) + "\\n");
  socket.pipe(process.stdout);`;
const USERS = "ann:$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
const NOBODY = 65_534;
const WAIT_MS = 60_000;

/** Returns the body, or the status if it is not 200. Each request has its own connection. */
async function request(address: string, options: RequestOptions = {}): Promise<string> {
  const call = get(`http://${address}/`, { agent: false, ...options });
  const [response]: IncomingMessage[] = await once(call, "response");
  const body = response ? await text(response) : "";
  return response?.statusCode === 200 ? body : String(response?.statusCode);
}

function getAddress({ addresses }: LocalReplica): string {
  return addresses[0]?.address ?? "";
}

function getAnswer({ name, taskId }: LocalReplica): string {
  return `${name.split(".")[1]} ${taskId}\n`;
}

for (const plane of selectRows({ full: ["loopback"], long: ["kernel", "rootless"] })) {
  describe(`the way to one replica on the ${plane} plane`, function () {
    this.bail(true);
    const uid = plane === "rootless" ? NOBODY : undefined;
    let cluster: LocalCluster;
    let port: number;
    let url: string;
    let first: readonly LocalReplica[];

    const list = (service = "web") => fetchLocalReplicas(cluster.stateDir, [service]);
    const run = (name: string, ...flags: readonly string[]) =>
      cluster.skein("run", `--name=${name}`, "--workdir=/", ...flags, "--", "node", "-e", SERVER);
    const steer = async (): Promise<Steering> => {
      const started = await startSteering(cluster.stateDir, ["web"]);
      return started.ok ? started.value : expect.fail(started.error);
    };
    const runSteered = async (steering: Steering, replica: string, command: string) => {
      const steered = steering.beginRun(replica);
      const child = spawn(command, { shell: true, detached: true, cwd: "/", uid, gid: uid });
      steered.started(child.pid);
      const [out] = await Promise.all([text(child.stdout), once(child, "close")]);
      return { out, outcome: await steered.end() };
    };
    const countHolders = async () => (await findPortListeners("127.0.0.1", port)).length;
    const waitForReplicas = (what: string, fits: (replica: LocalReplica) => boolean) =>
      until(WAIT_MS, what, async () => {
        const found = (await list()).filter(fits);
        const answers = found.map((each) => request(getAddress(each)).catch(() => ""));
        return (await Promise.all(answers)).filter((body) => body.length > 3).length === 3 && found;
      });
    const expectSameAddresses = async (replicas: readonly LocalReplica[]): Promise<void> => {
      expect(replicas.map(getAddress)).to.deep.equal(first.map(getAddress));
      for (const replica of replicas) {
        const answers = await Promise.all([1, 2, 3, 4].map(() => request(getAddress(replica))));
        expect([...new Set(answers)]).to.deep.equal([getAnswer(replica)]);
      }
    };

    before(async function () {
      // The other planes need root: for namespaces, or to become another user.
      if (plane !== "loopback") needRoot(this);
      cluster = new LocalCluster("replicas", uid);
      await cluster.skein("up", "--detach", "--managers=1", "--workers=2", `--plane=${plane}`);
      port = await findFreePort();
      url = `127.0.0.1:${port}`;
      await run("web", "--replicas=3", `--publish=${port}:3000`);
      first = await list();
    });
    after(() => cluster?.down());

    it("gives each replica an address, which ps and the library show", async () => {
      expect(first.map(({ name }) => name)).to.deep.equal(["web.1", "web.2", "web.3"]);
      await expectSameAddresses(first);

      const table = await cluster.skein("ps", "web");
      const tasks = JSON.parse(await cluster.skein("ps", "web", "--json"));
      const shown = await (await connectLibrary({ stateDir: cluster.stateDir })).replicas("web");
      for (const [at, replica] of first.entries()) {
        const { name, node, taskId } = replica;
        const address = getAddress(replica);
        expect(address).to.match(new RegExp(`^127\\.[1-9]\\d?\\.0\\.${at + 1}:${port}$`));
        expect(table).to.match(new RegExp(`${name} +${node} .* ${address}$`, "m"));
        expect(tasks.find(({ ID }: { ID: string }) => ID === taskId)).to.deep.include({
          ReplicaAddresses: [{ PublishedPort: port, Address: address }],
        });
        expect(shown[at]).to.deep.equal({ name, node, address, addresses: { [port]: address } });
      }
    });

    it("steers each run wholly to its replica, and balances all other clients", async () => {
      const steering = await steer();
      const curl = `curl -sS ${url}`;
      // The last client is an orphan.
      const command = `${curl}; ${curl} & ${curl}; ( (sleep 0.1; ${curl}) & )`;
      const runs = Promise.all(first.map(({ name }) => runSteered(steering, name, command)));
      const others = await Promise.all(Array.from({ length: 30 }, () => request(url)));

      expect(await runs).to.deep.equal(
        first.map((replica) => ({ out: getAnswer(replica).repeat(4), outcome: "whole" })),
      );
      expect([...new Set(others)]).to.have.members(first.map(getAnswer));
      const [own, other] = first.map((replica) => `curl -sS ${getAddress(replica)}`);
      const outcomes = { [`${own}`]: "whole", [`${curl}; ${other}`]: "part", true: "none" };
      for (const [each, outcome] of Object.entries(outcomes))
        expect(await runSteered(steering, "web.1", each), each).to.include({ outcome });
      expect(await startSteering(cluster.stateDir, ["web"])).to.include({ ok: false });
      steering.close();
    });

    it("drops no connection when steering begins, or ends with its process", async () => {
      await until(WAIT_MS, "the nodes have the port", async () => (await countHolders()) === 4);
      const agent = new Agent({ keepAlive: true, maxSockets: 1 });
      const sockets = new Set<unknown>();
      agent.on("free", (socket) => sockets.add(socket));
      let isDone = false;
      const load = async (options: RequestOptions): Promise<void> => {
        expect(await request(url, options)).to.be.oneOf(first.map(getAnswer));
        if (!isDone) await pause(5).then(() => load(options));
      };
      const steerAndDie = async (): Promise<void> => {
        const path = getSteeringSocketPath(resolveSocketDirectory(cluster.stateDir));
        const child = spawn(process.execPath, ["-e", STEERER, path]);
        const [reply] = await once(child.stdout, "data");
        const holders = await countHolders();
        child.kill("SIGKILL");
        expect([JSON.parse(reply), holders]).to.deep.equal([{ kind: "started" }, 1]);
        await until(WAIT_MS, "the nodes have it back", async () => (await countHolders()) === 4);
      };

      await Promise.all([load({}), load({ agent }), steerAndDie().finally(() => (isDone = true))]);
      expect(sockets.size).to.equal(1);
      agent.destroy();
    });

    it("reaches a task that is cut off until the heal, although its slot has another", async () => {
      const [cut = expect.fail()] = first;
      const steering = await steer();
      await cluster.skein("partition", cut.node, "/", "rest");
      const isReplacement = (body: string) => body.startsWith("1 ") && body !== getAnswer(cut);
      await until(WAIT_MS, "the slot has a replacement", async () =>
        isReplacement(await request(url)),
      );

      await expectSameAddresses(await list());
      expect(await request(getAddress(cut))).to.equal(getAnswer(cut));
      expect(await runSteered(steering, cut.name, `curl -sS ${url}`)).to.deep.equal({
        out: getAnswer(cut),
        outcome: "whole",
      });
      const others = await Promise.all(Array.from({ length: 12 }, () => request(url)));
      expect(others).not.to.include(getAnswer(cut));

      await cluster.skein("heal");
      steering.close();
      await expectSameAddresses(
        await waitForReplicas("all moved", ({ node }) => node !== cut.node),
      );
    });

    it("applies the password and the allow list, and refuses without a task", async () => {
      const users = join(cluster.stateDir, "users");
      writeFileSync(users, USERS);
      await cluster.skein("secret", "create", "users", users);
      const labels = ["skein.http.basic-auth=users", "skein.lb.allow=127.0.0.9"];
      const publish = `--publish=127.0.0.1:${await findFreePort()}:3000`;
      await run("safe", "--replicas=2", publish, ...labels.map((label) => `--label=${label}`));
      const [, second = expect.fail()] = await list("safe");
      const address = getAddress(second);

      const login = { auth: "ann:secret", localAddress: "127.0.0.9" };
      expect(await request(address, login)).to.equal(getAnswer(second));
      expect(await request(address, { ...login, auth: "ann:guess" })).to.equal("401");
      expect(await request(address, { ...login, localAddress: "127.0.0.1" })).to.equal("403");

      await cluster.skein("scale", "safe=1");
      await until(WAIT_MS, "a replica has ended", async () => (await list("safe")).length === 1);
      const [left = expect.fail()] = await list("safe");
      const gone = address === getAddress(left) ? address.replace(".2:", ".1:") : address;
      expect(await request(gone, login).catch(({ code }) => code)).to.equal("ECONNREFUSED");
    });

    it("keeps the addresses through down and up", async () => {
      const safe = (await list("safe")).map(getAddress);
      await cluster.skein("down");
      await cluster.skein("up", "--detach");
      await expectSameAddresses(await waitForReplicas("all replicas answer", () => true));
      await until(WAIT_MS, "the other service runs", async () => (await list("safe")).length > 0);
      expect((await list("safe")).map(getAddress)).to.deep.equal(safe);
    });
  });
}
