/**
 * Three installed servers whose workers and machines go away separately. The third has no unit,
 * and uses the scripts for other init systems.
 */
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { Server } from "../support/server.ts";
import { pause, until } from "../support/wait.ts";

const DEADLINE_MS = 120_000;
/** Less than the 60 s that a worker announces for its restart. */
const FAILOVER_MS = 45_000;
const INSTALLATION = "/usr/local/lib/skein";
/** Responds after the milliseconds in its path, and exits at its stop signal without draining. */
const WEB = `const note = (line) => fs.appendFileSync("/var/lib/notes/web", line + "\\n");
process.on("SIGQUIT", () => { note("stopped"); process.exit(1); });
require("http").createServer((q, s) => {
  if (q.url !== "/0") note("slow");
  setTimeout(() => s.end("ok"), Number(q.url.slice(1)));
}).listen(3000);`;
const ALONE = `trap "sleep 1; echo stopped >>/var/lib/notes/alone; exit 0" TERM
echo started >>/var/lib/notes/alone; while :; do sleep 0.2; done`;

describe("failover follows the machine", function () {
  this.timeout(2 * DEADLINE_MS);
  const hosts = new BridgedHosts(3);
  const servers: Server[] = [];
  let first: Server;
  let second: Server;
  let third: Server;

  async function countRunning(): Promise<number | undefined> {
    return (await third.readStatus()).services[0]?.running;
  }

  /** Sends a POST, because a proxy must not retry it. */
  async function post({ address }: Server, delayMs = 0): Promise<string> {
    const target = { host: address, port: 8080, path: `/${delayMs}`, method: "POST" };
    const [response] = await once(request({ ...target, agent: false }).end(), "response");
    return `${await text(response)}${response.headers["skein-error"] ?? ""}`;
  }

  before(async () => {
    await hosts.make();
    for (const at of [1, 2, 3]) servers.push(new Server(`s${at}`, hosts, at));
    [first, second, third] = servers as [Server, Server, Server];
    const install = `mkdir -m 777 /var/lib/notes
      ${findPackageRoot()}/packages/cli/bin/skein install`;
    const byScript = `${install} --no-service; ${INSTALLATION}/start`;
    await Promise.all(servers.map((one) => one.sh(one === third ? byScript : install)));
    await third.waitForNode();
    await first.sh(`docker swarm init --advertise-addr ${first.address}`);
    const token = (await first.sh("docker swarm join-token -q manager")).trim();
    for (const server of [second, third])
      await server.sh(`docker swarm join --token ${token} ${first.address}:2377`);
    await until(DEADLINE_MS, "three managers", async () => {
      const listed = await first.sh("docker node ls");
      return listed.match(/Ready .*(Leader|Reachable)/g)?.length === 3;
    });
    await first.sh(`skein service create --name web --replicas 2 --replicas-max-per-node 1 \\
      --constraint node.hostname!=s3 --restart-condition on-failure --stop-signal SIGQUIT \\
      -p 8080:3000 host node -e '${WEB}'`);
    await until(DEADLINE_MS, "two replicas", async () => (await countRunning()) === 2);
  });
  afterEach(function () {
    if (this.currentTest?.state !== "failed") return;
    for (const { log } of servers) console.log(log.split("\n").slice(-20).join("\n"));
  });
  after(async () => {
    for (const server of servers) await server.remove();
    await hosts.remove();
  });

  it("replaces no task when only a worker is killed", async () => {
    const listTasks = () => first.sh("docker service ps -q web | sort");
    const before = await listTasks();
    await second.sh(`kill -9 $(cat ${INSTALLATION}/worker.pid)`);
    const from = second.log.length;
    await until(DEADLINE_MS, "a new worker", () => second.log.includes('"ready"', from));
    expect(await listTasks()).to.equal(before);
    expect(await countRunning()).to.equal(2);
  });

  it("fails no request at the other nodes when the leader's machine shuts down", async () => {
    await first.sh(`docker run -d --name alone --restart on-failure:1 host sh -c '${ALONE}'`);
    const responses = new Set<string>();
    const over = new AbortController();
    const loads = [second, third].map(async (server) => {
      while (!over.signal.aborted) {
        responses.add(await post(server).catch(String));
        await pause(20);
      }
    });
    try {
      await until(DEADLINE_MS, "a slow request is open at the first server", async () => {
        const slow = post(third, 4000).catch(String);
        loads.push(slow.then((response) => void responses.add(response)));
        return first.sh("grep slow /var/lib/notes/web");
      });
      await first.shutDown();
      await until(DEADLINE_MS, "another leader", async () => {
        const { leader } = await third.readStatus();
        return leader !== null && leader.name !== first.name;
      });
      expect(await countRunning()).to.equal(1);
    } finally {
      over.abort();
      await Promise.all(loads);
    }
    expect([...responses]).to.deep.equal(["ok"]);
  });

  it("starts the stopped task and container at the next boot, and counts no failure", async () => {
    await first.boot();
    expect(await first.sh("tail -n 1 /var/lib/notes/web")).to.equal("stopped\n");
    await until(DEADLINE_MS, "two replicas", async () => (await countRunning()) === 2);
    expect(await third.sh("docker service ps web")).not.to.include("Failed");
    await until(DEADLINE_MS, "the container runs", () => first.sh("docker ps | grep alone"));
    await until(DEADLINE_MS, "it wrote", () =>
      first.sh("tail -n 1 /var/lib/notes/alone | grep started"),
    );
    expect(await first.sh("cat /var/lib/notes/alone")).to.equal("started\nstopped\nstarted\n");
    expect(await first.sh("docker inspect -f {{.RestartCount}} alone")).to.equal("0\n");
  });

  it("stops counting a task whose machine goes off during an announced restart", async () => {
    await second.stopNode();
    await until(DEADLINE_MS, "a leader", async () => (await third.readStatus()).leader !== null);
    expect(await countRunning()).to.equal(2);
    await second.cutPower();
    await until(FAILOVER_MS, "one replica", async () => (await countRunning()) === 1);
  });

  it("stops the containers and the node with the script for other init systems", async () => {
    await third.sh(`docker run -d --name alone host sh -c '${ALONE}'`);
    await until(DEADLINE_MS, "it wrote", () => third.sh("cat /var/lib/notes/alone"));
    await third.sh(`${INSTALLATION}/shutdown`);
    expect(await third.sh("cat /var/lib/notes/alone")).to.equal("started\nstopped\n");
    const loopOrWorker = `${INSTALLATION}/[r]un|skein-[w]orker`;
    expect(await third.sh(`pgrep -af '${loopOrWorker}' || true`)).to.equal("");
  });
});
