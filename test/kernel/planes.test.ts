/**
 * Runs one suite against every plane (way of networking tasks: loopback, rootless, kernel), with
 * three machines, real workers and two networks. The tests that need a network namespace per task
 * come last. The loopback plane runs twice: with `host` tasks, and with `--own-network`.
 */
import { spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { Agent, createServer, get } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { killProcess } from "@skein/common/system/process/kill";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { BUSYBOX } from "../images/busybox.ts";
import { IS_CLOSED } from "../support/closed-clone.ts";
import { findFreePort } from "../support/free-port.ts";
import { Machine } from "../support/machine.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";
import { commandProgram, PORT, PROGRAM, type ProgramCommand } from "./program.ts";
import { NOBODY, needRootless } from "./rootless.ts";

const DEADLINE_MS = 60_000;
/** How many attempts may be made to see round-robin order. Random order passes one in about 120. */
const ATTEMPTS_MAX = 20;
/** The published ports. db is only on the encrypted network. */
const PUBLISHED: Readonly<Record<string, number>> = { web: 8080, db: 8081 };
/** Of the inner source and destination in a VXLAN packet, in bytes from its UDP header. */
const INNER_ADDRESS_OFFSETS = [42, 46];

interface EngineNode {
  readonly ID: string;
  readonly Description: { readonly Hostname: string };
}
interface EngineTask {
  readonly ServiceID: string;
  readonly NodeID: string;
  readonly Slot: number;
  readonly Status: { readonly State: string };
  readonly NetworksAttachments?: readonly { readonly Addresses: readonly string[] }[];
}
interface ServiceOptions {
  readonly Constraints?: readonly string[];
  readonly Healthcheck?: object;
}
interface EngineInfo {
  readonly DriverStatus: readonly (readonly [string, string])[];
}
interface EngineService {
  readonly Endpoint: { readonly VirtualIPs: readonly { readonly Addr: string }[] };
}

// In the full tier, flows.test.ts, reach.test.ts and test/images/networks.test.ts use own networks.
for (const mode of selectRows({
  full: ["kernel"],
  long: ["loopback", "own-network", "rootless"],
})) {
  const plane = mode === "own-network" ? "loopback" : mode;
  const title = `the ${plane} plane${plane === mode ? "" : " with --own-network"}, three machines`;
  describe(title, function planes() {
    this.timeout(120_000);
    const hosts = new BridgedHosts(4);
    const sockets = taskDirectory("planes");
    const machines = [1, 2, 3].map((at) => {
      const where = { address: hosts.address(at), inside: hosts.inside(at) };
      const user = plane === "rootless" ? { uid: NOBODY } : {};
      return new Machine(at, { ...where, ...user, options: ["--plane", plane] });
    });
    const [first, second, third] = machines as [Machine, Machine, Machine];

    before("a cluster", async function cluster() {
      if (plane === "rootless") needRootless(this);
      await hosts.make();
      await Promise.all(machines.map((machine) => machine.start()));
      expect((await first.init()).status).to.equal(200);
      const { Worker } = await until(DEADLINE_MS, "tokens", () => first.tokens());
      for (const machine of [second, third]) {
        const joined = await machine.join(first, Worker);
        expect(joined.status, String(joined.message)).to.equal(200);
      }
      for (const name of ["front", "back"]) await createNetwork(name);
      await createService("web", ["front"], 3);
      await createService("api", ["front", "back"], 1);
      await createService("db", ["back"], 1);
      await until(DEADLINE_MS, "every task finds all of its own service", async () => {
        const checks = TASKS.map(async (task) => {
          const [service = ""] = task.split(".");
          const all = TASKS.filter((other) => other.startsWith(service));
          const responses = await fetchMany(task, toUrl(service), all.length);
          return (
            new Set(responses.map(parseName)).size === all.length &&
            responses[0]?.startsWith(service)
          );
        });
        return (await Promise.all(checks)).every(Boolean);
      });
      // Each node gets its own table, and api and db run on different ones.
      for (const [task, service] of [
        ["api.1", "db"],
        ["db.1", "api"],
      ] as const) {
        await until(DEADLINE_MS, `${task} finds ${service}`, async () => {
          return parseName(await fetchFrom(task, toUrl(service))) === `${service}.1`;
        });
      }
    });
    afterEach("logs of a failure", function logs() {
      if (this.currentTest?.state !== "failed") return;
      for (const machine of machines) {
        console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-15).join("\n")}`);
      }
    });
    after("no trace", async () => {
      await Promise.all([second.remove(), third.remove()]);
      await first.remove();
      try {
        for (const { directory } of machines) {
          await until(DEADLINE_MS, `no process of ${directory} is left`, () => {
            const left = listProcesses(directory);
            if (left === "") return true;
            throw new Error(left);
          });
        }
      } finally {
        await hosts.remove(); // The next plane's hosts reuse the same names.
        const left = endTasks(sockets);
        rmSync(sockets, { recursive: true });
        expect(left, "tasks outlived their nodes").to.equal("");
      }
    });

    const services = new Map<string, string>();
    const TASKS = ["web.1", "web.2", "web.3", "api.1", "db.1"];
    const toUrl = (host: string): string => {
      return `http://${host.includes(":") ? `[${host}]` : host}:${PORT}/`;
    };
    const parseName = (response: string): string => response.split(" ")[0] ?? "";

    async function createNetwork(Name: string): Promise<void> {
      const Options = Name === "back" ? { encrypted: "" } : {};
      const body = { Name, Driver: "overlay", Options, EnableIPv6: plane !== "loopback" };
      const created = await first.request("POST /networks/create", { body });
      expect(created.status, String(created.message)).to.equal(201);
    }

    async function createService(
      Name: string,
      on: readonly string[],
      Replicas: number,
      { Constraints = [], Healthcheck }: ServiceOptions = {},
    ) {
      const Labels = mode === "own-network" ? { "skein.network": "own" } : {};
      const name = "$SKEIN_SERVICE_NAME.$SKEIN_TASK_SLOT";
      const script = `exec "$0" -e "$1" ${name} "$2/${name}"`;
      const Command = ["/bin/sh", "-c", script, process.execPath, PROGRAM, sockets];
      const ports = [PUBLISHED[Name] ?? []].flat().map((PublishedPort) => {
        return { Protocol: "tcp", TargetPort: PORT, PublishedPort };
      });
      const created = await first.request("POST /services/create", {
        body: {
          Name,
          TaskTemplate: {
            ContainerSpec: { Image: "host", Command, Labels, Healthcheck },
            Networks: on.map((Target) => ({ Target })),
            Placement: { Constraints },
          },
          Mode: { Replicated: { Replicas } },
          EndpointSpec: { Ports: ports },
        },
      });
      expect(created.status, String(created.message)).to.equal(201);
      services.set(Name, (created.body as { readonly ID: string }).ID);
    }

    /** Makes a task request a URL, and returns the answer or the error code. */
    async function fetchFrom(task: string, to: string): Promise<string> {
      const [response = ""] = await fetchMany(task, to, 1);
      return response;
    }

    function fetchMany(task: string, to: string, times: number): Promise<readonly string[]> {
      return commandProgram(join(sockets, task), { kind: "get", to, times });
    }

    /**
     * Checks that six requests from api.1 reach the tasks of web in round-robin order. On a busy
     * machine a slow task may lose its turn, so the check is retried.
     */
    async function expectRoundRobin(to: string): Promise<void> {
      for (let attempt = 1; ; attempt += 1) {
        const names = (await fetchMany("api.1", to, 6)).map(parseName);
        const first = names.slice(0, 3);
        const second = names.slice(3);
        const isEach = first.toSorted().join() === "web.1,web.2,web.3";
        if (isEach && second.join() === first.join()) return;
        expect(attempt, names.join()).to.be.below(ATTEMPTS_MAX);
        await pause(250);
      }
    }

    /** The name of the web task that runs on the machine. */
    async function webOn({ name }: Machine): Promise<string> {
      const nodes = (await first.request("GET /nodes")).body as readonly EngineNode[];
      const node = nodes.find(({ Description }) => Description.Hostname === name)?.ID;
      const tasks = (await first.request("GET /tasks")).body as readonly EngineTask[];
      const found = tasks.filter(({ NodeID, Status }) => {
        return NodeID === node && Status.State === "running";
      });
      const names = found.map(({ Slot }) => `web.${Slot}`);
      const [own = ""] = names.filter((_, at) => found[at]?.ServiceID === services.get("web"));
      return own;
    }

    /** A service's IPv4 virtual address. */
    async function findAddress(service: string): Promise<string> {
      const { body } = await first.request(`GET /services/${service}`);
      const { VirtualIPs } = (body as EngineService).Endpoint;
      const { Addr = "" } = VirtualIPs.findLast(({ Addr }) => !Addr.includes(":")) ?? {};
      return Addr.replace(/\/\d+$/, "");
    }

    it("balances a service's name round-robin over tasks on all hosts", async () => {
      await expectRoundRobin(toUrl("web"));
      expect(parseName(await fetchFrom("api.1", toUrl("db")))).to.equal("db.1");
    });

    it("does not resolve names on networks that the task is not attached to", async () => {
      expect(await fetchFrom("web.1", toUrl("db"))).to.match(/^(ENOTFOUND|EAI_AGAIN)$/);
      expect(await fetchFrom("db.1", toUrl("web"))).to.match(/^(ENOTFOUND|EAI_AGAIN)$/);
    });

    it("reaches every task through every host's published port", async () => {
      for (const { address } of machines) {
        const seen = new Set<string>();
        const visitRound = async (): Promise<boolean> => {
          const responses = await Promise.all([1, 2, 3, 4, 5, 6].map(() => visit(address)));
          for (const response of responses) seen.add(parseName(response));
          return seen.size >= 3;
        };
        await until(DEADLINE_MS, `${address} has a route to every task`, visitRound);
        seen.clear();
        // On a busy machine, a faster task may take a slower task's turn.
        for (let round = 0; round < 10 && seen.size < 3; round += 1) await visitRound();
        expect([...seen].toSorted(), address).to.deep.equal(["web.1", "web.2", "web.3"]);
      }
    });

    it("lets a health check call its own service, which then balances", async () => {
      const check = `require("http").get("${toUrl("checked")}", () => process.exit())`;
      const Healthcheck = { Test: ["CMD", process.execPath, "-e", check], StartPeriod: 3600e9 };
      await createService("checked", ["front"], 2, { Healthcheck });
      await until(DEADLINE_MS, "a task reaches both replicas", async () => {
        const responses = await fetchMany("checked.1", toUrl("checked"), 2);
        return responses.map(parseName).toSorted().join() === "checked.1,checked.2";
      });
      await first.request("DELETE /services/checked");
    });

    if (mode === "loopback") return;

    function itUnlessLoopback(what: string, test: Mocha.AsyncFunc): void {
      if (plane !== "loopback") it(what, test);
    }

    function command(task: string, kind: ProgramCommand["kind"], to: string): Promise<string> {
      return commandProgram(join(sockets, task), { kind, to }).then(String);
    }

    /** The IPv4 address of a service's only task, on the last of its networks. */
    async function findTaskAddress(service: string): Promise<string> {
      const query = { filters: { service: [service], "desired-state": ["running"] } };
      const [task] = (await first.request("GET /tasks", { query })).body as readonly EngineTask[];
      const [address = ""] = task?.NetworksAttachments?.at(-1)?.Addresses ?? [];
      return address.replace(/\/\d+$/, "");
    }

    it("carries TCP and UDP with the caller's address, on a port just opened", async () => {
      const answer = `db.1 ${await findTaskAddress("api")}`;
      for (const [at, to] of [await findAddress("db"), await findTaskAddress("db")].entries()) {
        const port = PORT + 1 + at;
        expect(await command("api.1", "reach", `${to}:${port}`)).to.equal("ECONNREFUSED");
        await command("db.1", "open", String(port));
        expect(await command("api.1", "reach", `${to}:${port}`)).to.equal("connected");
        await until(DEADLINE_MS, `TCP and UDP reach ${to}`, async () => {
          const answers = [
            fetchFrom("api.1", `http://${to}:${port}/`),
            command("api.1", "ask", to),
          ];
          return (await Promise.all(answers)).every((each) => each === answer);
        });
      }
    });

    it("answers a ping of a task or a virtual address, within their network", async function () {
      if (BUSYBOX === "") skip(this, "it needs busybox");
      const ping = (task: string, to: string, seconds: number): number | null => {
        const pattern = `^${process.execPath} .* ${join(sockets, task)}$`;
        const pid = spawnSync("pgrep", ["-nf", pattern], { encoding: "utf8" }).stdout.trim();
        const args = [`--net=/proc/${pid}/ns/net`, BUSYBOX, "ping", "-c1", `-W${seconds}`, to];
        return spawnSync("nsenter", args).status;
      };
      const vip = await findAddress("db");
      for (const to of [vip, await findTaskAddress("db")]) {
        await until(DEADLINE_MS, `${to} answers`, () => ping("api.1", to, 5) === 0);
      }
      expect(ping("web.1", vip, 1)).to.equal(1);
    });

    it("reaches a task that is not healthy yet by both addresses, from every machine", async () => {
      const Healthcheck = { Test: ["CMD", "false"], StartPeriod: 3600e9 };
      await createService("member", ["front"], 1, { Healthcheck });
      for (const task of ["web.1", "web.2", "web.3"]) {
        await until(DEADLINE_MS, `${task} reaches the member`, async () => {
          const response = await fetchFrom(task, toUrl(await findTaskAddress("member")));
          return parseName(response) === "member.1";
        });
        await until(DEADLINE_MS, `${task} reaches it by its virtual address`, async () => {
          const response = await fetchFrom(task, toUrl(await findAddress("member")));
          return parseName(response) === "member.1";
        });
      }
      await first.request("DELETE /services/member");
    });

    it("isolates networks: addresses on another network are unreachable", async () => {
      const [, db = ""] = (await fetchFrom("db.1", toUrl(await findAddress("api")))).split(" ");
      expect(parseName(await fetchFrom("api.1", toUrl(db)))).to.equal("db.1");
      // At least one of these machines has no task on db's network.
      for (const task of ["web.1", "web.2", "web.3"]) {
        expect(await fetchFrom(task, toUrl(db)), task).to.match(/^(ENETUNREACH|EHOSTUNREACH)$/);
      }
    });

    itUnlessLoopback("supports names, balancing and isolation over IPv6", async () => {
      const resolveFrom = async (task: string, to: string): Promise<readonly string[]> => {
        const [response = ""] = await commandProgram(join(sockets, task), { kind: "names", to });
        return response.split(",");
      };
      const [web = "", ...others] = await resolveFrom("api.1", "web");
      expect([web, ...others]).to.deep.equal([web]);
      const all = ["web.1", "web.2", "web.3"];
      await expectRoundRobin(toUrl(web));
      const tasks = await resolveFrom("api.1", "tasks.web");
      const each = await Promise.all(tasks.map((name) => fetchFrom("api.1", toUrl(name))));
      expect(each.map(parseName).toSorted()).to.deep.equal(all);
      // This network is encrypted, so its traffic uses the links between nodes.
      const [db = ""] = await resolveFrom("api.1", "tasks.db");
      expect(parseName(await fetchFrom("api.1", toUrl(db)))).to.equal("db.1");
      expect(await fetchFrom("web.1", toUrl(db))).to.match(/^(ENETUNREACH|EHOSTUNREACH)$/);
    });

    it("tunnels an encrypted network over the links between nodes", async () => {
      // api and db run on different machines, because tasks are spread over the nodes.
      const before = await framesOut();
      expect(parseName(await fetchFrom("api.1", toUrl("db")))).to.equal("db.1");
      // A scrape omits metrics that arrive late, so poll.
      await until(DEADLINE_MS, "more frames", async () => (await framesOut()) > before);
    });

    async function framesOut(): Promise<number> {
      const texts = machines.map(async (machine) =>
        String((await machine.request("GET /metrics")).body),
      );
      const found = (await Promise.all(texts)).join("\n");
      const lines = found.matchAll(/^skein_frames_total\{[^}]*direction="out"[^}]*\} (\d+)/gm);
      return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
    }

    itUnlessLoopback(
      "rejects a host without the plane, and leaves no node record",
      async function () {
        if (IS_CLOSED) skip(this, "it needs a clone that other users can read");
        const where = { address: hosts.address(4), inside: hosts.inside(4) };
        const other = new Machine(4, plane === "rootless" ? where : { ...where, uid: NOBODY });
        try {
          await other.start();
          const info = (await other.request("GET /info")).body as EngineInfo;
          const [, problem] = info.DriverStatus.find(([name]) => name === `Plane ${plane}`) ?? [];
          expect(problem).to.match(/^unavailable: (root is required|it is for non-root users)/);
          const joined = await other.join(first, (await first.tokens()).Worker);
          expect(joined.message).to.include(
            `uses the ${plane} plane, which this host does not support`,
          );
          expect((await first.request("GET /nodes")).body).to.have.length(machines.length);
        } finally {
          await other.remove();
        }
      },
    );

    it("gives tasks outbound access from their node's address", async () => {
      const world = createServer((request, response) => response.end(request.socket.remoteAddress));
      world.listen(0, hosts.address(254));
      await once(world, "listening");
      const { port } = world.address() as AddressInfo;
      const responses = await Promise.all(
        ["web.1", "web.2", "web.3"].map((task) =>
          fetchFrom(task, `http://${hosts.address(254)}:${port}/`),
        ),
      );
      world.close();
      expect(responses.toSorted()).to.deep.equal(machines.map(({ address }) => address));
      const echo = createSocket("udp4");
      echo.on("message", (_, from) => echo.send(from.address, from.port, from.address));
      echo.bind(PORT, hosts.address(254));
      await once(echo, "listening");
      const pending = ["web.1", "web.2", "web.3"].map(async (task) => {
        const request = { kind: "ask", to: hosts.address(254), times: 2 } as const;
        return commandProgram(join(sockets, task), request);
      });
      const replies = (await Promise.all(pending)).flat();
      echo.close();
      const twice = machines.flatMap(({ address }) => [address, address]);
      expect(replies.toSorted()).to.deep.equal(twice);
    });

    it("fails an outbound connection as the destination does", async () => {
      const closed = `${hosts.address(254)}:${await findFreePort()}`;
      expect(await command("web.1", "reach", closed)).to.equal("ECONNREFUSED");
      // The machines have no default route.
      expect(await command("web.1", "reach", "198.51.100.1:80")).to.equal("ENETUNREACH");
    });

    if (plane !== "kernel") {
      it("keeps tasks and their connections to other hosts across a restart", async () => {
        const [task, vip] = await Promise.all([webOn(second), findAddress("web")]);
        const request = { kind: "talk", to: `${vip}:${PORT}` } as const;
        const talk = () => commandProgram(join(sockets, task), request);
        const first = await talk();
        expect(first.join()).to.match(/^web/);
        await second.stopWorker();
        await second.start();
        expect(await talk()).to.deep.equal(first);
        expect(await webOn(second)).to.equal(task);
      });
    }

    if (plane === "loopback") {
      it("balances over a service that has tasks of both kinds during an update", async () => {
        const flags = "--detach --update-delay 1h --container-label-rm skein.network".split(" ");
        const { code, text } = await first.skein("service", "update", ...flags, "web");
        expect(code, text).to.equal(0);
        await until(DEADLINE_MS, "each task has its turn", async () => {
          const responses = await fetchMany("api.1", toUrl("web"), 3);
          const callers = responses.map((response) => / (\d+)\./.exec(response)?.[1]).toSorted();
          return new Set(responses.map(parseName)).size === 3 && callers.join() === "10,10,127";
        });
      });
      return;
    }

    it("keeps serving while a worker is dead, and after it restarts", async () => {
      const task = await webOn(second);
      const keepAlive = new Agent({ keepAlive: true, maxSockets: 1 });
      const load = new Load({ port: () => visit(second.address) });
      // The dead worker's tasks may be replaced, and are then stopped when it returns.
      const whileDead = new Load({
        "kept connection": () => visit(second.address, keepAlive),
        name: () => fetchFrom(task, toUrl("web")),
      });
      await Promise.all([load.pass(20), whileDead.pass(20)]);
      await second.kill();
      await Promise.all([load.pass(50), whileDead.pass(50)]);
      expect(await whileDead.end()).to.deep.equal([]);
      keepAlive.destroy();
      await second.start();
      await createService("late", ["front"], 1, { Constraints: [`node.hostname==${second.name}`] });
      await until(DEADLINE_MS, "a new task of its own is in rotation", async () => {
        return parseName(await fetchFrom("late.1", toUrl("late"))) === "late.1";
      });
      await load.pass(100);
      expect(await load.end()).to.deep.equal([]);
    });

    if (plane === "rootless") return;

    it("preserves the client's address, whichever host receives the request", async () => {
      for (const { address } of machines) {
        const responses = await Promise.all([1, 2, 3].map(() => visit(address)));
        for (const response of responses)
          expect(response.split(" ")[1], address).to.equal(hosts.address(254));
      }
    });

    it("sends no cleartext between nodes for a port of an encrypted network", async () => {
      const onWire = (): number => {
        const counted = machines.map((_, at) => run(at + 1, "nft list counter ip wire clear"));
        return counted.reduce((sum, text) => sum + Number(/packets (\d+)/.exec(text)?.[1]), 0);
      };
      // Only this client's packets count. Path probes and other networks use the tunnel too.
      const client = hosts.address(253);
      await hosts.addOutsideAddress(client);
      const agent = new Agent({ localAddress: client });
      const visitDb = ({ address }: Machine) => visit(address, agent, "db");
      await until(DEADLINE_MS, "every machine answers for db", async () => {
        return (await Promise.all(machines.map(visitDb))).every((response) =>
          response.startsWith("db.1 "),
        );
      });

      const hex = Buffer.from(client.split(".").map(Number)).toString("hex");
      for (const at of [1, 2, 3]) {
        run(at, "nft add table ip wire");
        run(at, "nft add counter ip wire clear");
        run(at, "nft add chain ip wire out { type filter hook output priority 0 ; }");
        for (const offset of INNER_ADDRESS_OFFSETS) {
          const match = `oifname eth0 udp dport 4789 @th,${offset * 8},32 0x${hex}`;
          run(at, `nft add rule ip wire out ${match} counter name clear`);
        }
      }

      for (const machine of machines) {
        expect(await visitDb(machine), machine.name).to.equal(`db.1 ${client}`);
      }
      expect(onWire()).to.equal(0);
      // As a control, check that unencrypted traffic is counted.
      await Promise.all([1, 2, 3].map(() => visit(first.address, agent)));
      expect(onWire()).to.be.above(0);
    });

    function run(at: number, line: string): string {
      const [program = "", ...args] = [...hosts.inside(at), ...line.split(" ")];
      return spawnSync(program, args, { encoding: "utf8" }).stdout;
    }
  });
}

/** Kills leftover task processes, and returns their command lines. */
function endTasks(sockets: string): string {
  const left = listProcesses(sockets);
  for (const line of left.split("\n").filter(Boolean)) {
    killProcess(Number.parseInt(line, 10), "SIGKILL");
  }
  return left;
}

/** Lists the processes whose command line mentions the directory. */
function listProcesses(directory: string): string {
  return spawnSync("pgrep", ["-af", directory], { encoding: "utf8" }).stdout;
}

/** Sends requests in a loop through each named function, until `end` is called. */
class Load {
  readonly #failures: string[] = [];
  readonly #counts = new Map<string, number>();
  readonly #all: readonly Promise<void>[];
  #isOver = false;

  constructor(routes: Readonly<Record<string, () => Promise<string>>>) {
    this.#all = Object.entries(routes).map(([route, send]) => this.#go(route, send));
  }

  /** Waits until every loop has sent this many more requests. */
  async pass(requests: number): Promise<void> {
    const before = new Map(this.#counts);
    await until(DEADLINE_MS, `${requests} requests more`, () => {
      const counts = [...this.#counts];
      return counts.every(([route, count]) => count - (before.get(route) ?? 0) >= requests);
    });
  }

  async end(): Promise<readonly string[]> {
    this.#isOver = true;
    await Promise.all(this.#all);
    return this.#failures;
  }

  async #go(route: string, send: () => Promise<string>): Promise<void> {
    for (let count = 0; !this.#isOver; count += 1) {
      this.#counts.set(route, count);
      // Leave some CPU time for the node.
      await pause(25);
      const response = await send().catch(String);
      if (!/^web\.\d \S+$/.test(response)) this.#failures.push(`${route} ${count}: ${response}`);
    }
  }
}

/** Requests a published port on a new connection, unless a keep-alive agent is given. */
function visit(address: string, agent: Agent | false = false, name = "web"): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { host: address, port: PUBLISHED[name], agent, timeout: DEADLINE_MS };
    const request = get(options, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve(text));
    });
    request.on("timeout", () => request.destroy(new Error("no answer")));
    request.on("error", reject);
  });
}
