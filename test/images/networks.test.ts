/**
 * Tasks with their own network namespace, on a real cluster with two workers. The cluster uses the
 * loopback plane, where other tasks share the host's network.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { containerId } from "@skein/common/api/container";
import { must } from "@skein/common/assert";
import { taskId } from "@skein/common/ids";
import { killProcess } from "@skein/common/system/process/kill";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { NOBODY, needRootless } from "../kernel/rootless.ts";
import { findFreePort } from "../support/free-port.ts";
import { makeImage } from "../support/image.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { BUSYBOX, needContainerNetworks, OUTSIDE } from "./busybox.ts";

const LIMIT_MS = 60_000;
const IMAGE = ["--mount", `type=bind,src=${BUSYBOX},dst=/bin/busybox,ro`, "tools:v1"];
/** Responds with its slot number, on port 80 and on an unprivileged port. */
const WEB =
  "echo $SKEIN_TASK_SLOT >/index.html; busybox httpd -p 8765; exec busybox httpd -f -p 80";
/** Nothing answers at this DNS server, and the cluster's names must resolve all the same. */
const CLIENT = ["--dns=127.0.0.1", "--add-host=machine:host-gateway"];
const serving = (text: string): string =>
  `require("http").createServer((_, res) => res.end("${text}")).listen(8766)`;

for (const uid of selectRows({ full: [NOBODY], long: [undefined] })) {
  const who = uid === undefined ? "this user" : "an ordinary user";
  describe(`networks of image tasks, as ${who}`, function () {
    this.timeout(2 * LIMIT_MS);
    let cluster: LocalCluster;
    let port: number;

    const create = (name: string, node: string, ...rest: readonly string[]) => {
      const options = `--detach --name ${name} --network back --stop-grace-period 10ms`;
      const constraint = `--constraint=node.hostname==${node}`;
      return cluster.skein("service", "create", ...options.split(" "), constraint, ...rest);
    };
    const shell = (task: string, script: string) => cluster.skein("exec", task, "sh", "-c", script);
    const wget = (...hosts: readonly string[]): string =>
      hosts.map((host) => `busybox wget -qO- http://${host}/`).join(" && ");
    const eventually = (task: string, script: string) =>
      until(LIMIT_MS, script, () => shell(task, script));

    async function get(path: string, at = port): Promise<string> {
      const reply = await fetch(`http://127.0.0.1:${at}/${path}`, {
        headers: { connection: "close" },
        signal: AbortSignal.timeout(5000),
      });
      if (!reply.ok) throw new Error(`status ${reply.status}`);
      return (await reply.text()).trim();
    }

    async function allReplicasRespond(): Promise<void> {
      const seen = new Set<string>();
      await until(
        LIMIT_MS,
        "three replicas answer",
        async () => seen.add(await get("")).size === 3,
      );
      expect([...seen]).to.have.members(["1", "2", "3"]);
    }

    before(async function () {
      needContainerNetworks(this);
      if (uid !== undefined) needRootless(this);
      cluster = new LocalCluster("nets", uid);
      await cluster.up(1, 2);
      const created = join(cluster.stateDir, "image");
      mkdirSync(created);
      await cluster.skein("image", "load", makeImage(created).archive);
      await cluster.skein("network", "create", "back");
      port = await findFreePort();
      const node = ["--workdir=/", "host", process.execPath, "-e"];
      const own = ["--replicas=2", "--own-network"];
      const web = ["--replicas=3", "--hostname=site-{{.Task.Slot}}", `--publish=${port}:80`];
      await Promise.all([
        create("web", "worker-1", ...web, ...IMAGE, "sh", "-c", WEB),
        create("client", "worker-2", ...CLIENT, ...IMAGE, "sleep", "600"),
        create("plain", "worker-1", ...node, serving("plain")),
        create("fixed", "worker-2", ...own, ...node, serving("fixed")),
      ]);
    });
    after(() => cluster?.down());

    it("runs three replicas on port 80 of one node behind a published port", allReplicasRespond);

    it("finds them by name from another node: round-robin, and by slot", async () => {
      expect(await eventually("client.1", wget("1.web", "2.web", "3.web"))).to.equal("1\n2\n3\n");
      await until(LIMIT_MS, "each replica has its turn", async () => {
        const output = await shell("client.1", wget("web", "web", "web"));
        return output.trim().split("\n").toSorted().join() === "1,2,3";
      });
    });

    it("finds a task by its hostname, its short id and its name", async () => {
      const id = (await shell("web.2", "echo $SKEIN_TASK_ID")).trim();
      const names = ["site-2", containerId(taskId(id)).slice(0, 12), `web.2.${id}`];
      expect(await eventually("client.1", wget(...names))).to.equal("2\n2\n2\n");
    });

    it("lets members reach each other by service name before they are healthy", async () => {
      const member = (name: string, node: string, peer: string) => {
        const check = [`--health-cmd=${wget(peer)}`, "--health-interval=300ms"];
        const patience = ["--health-start-period=5m", "--health-start-interval=300ms"];
        return create(name, node, ...check, ...patience, ...IMAGE, "sh", "-c", WEB);
      };
      await Promise.all([member("m1", "worker-1", "m2"), member("m2", "worker-2", "m1")]);
      // These names resolve only to healthy tasks.
      expect(await eventually("client.1", wget("tasks.m1", "tasks.m2"))).to.equal("1\n1\n");
      await cluster.skein("service", "rm", "m1", "m2");
    });

    it("answers at 127.0.0.11 over UDP and TCP, beside a program on port 53", async () => {
      const script = `require("dgram").createSocket("udp4").bind(53).unref();
        require("net").createServer().listen(53).unref();
        const resolver = new (require("dns").promises.Resolver)();
        resolver.setServers(["127.0.0.11"]);
        const query = Buffer.from("0015000101000001000000000000037765620000010001", "hex");
        const socket = require("net").connect(53, "127.0.0.11", () => socket.write(query));
        socket.once("data", async (reply) => {
          console.log(reply.subarray(-4).join("."), ...(await resolver.resolve4("web")));
          socket.destroy();
        });`;
      const output = await eventually("fixed.1", `${process.execPath} -e '${script}'`);
      expect(output).to.match(/^(10\.[\d.]+) \1\n$/);
    });

    it("reaches the machine at host-gateway", async () => {
      const server = createServer((_, response) => response.end("machine")).listen(0, "0.0.0.0");
      await once(server, "listening");
      try {
        const at = `machine:${(server.address() as AddressInfo).port}`;
        expect(await shell("client.1", wget(at))).to.equal("machine");
      } finally {
        server.close();
      }
    });

    it("refuses a port that nobody listens on", async () => {
      const output = await shell("client.1", `${wget("web:81")} 2>&1 || true`);
      expect(output).to.include("Connection refused");
    });

    it("connects image tasks and host tasks both ways", async () => {
      expect(await eventually("web.1", wget("2.web", "plain:8766"))).to.equal("2\nplain");
      const query = (host: string) => `fetch("http://${host}:8765/").then((one) => one.text())`;
      const script = `${query("web")}.then(() => ${query("3.web")}).then(console.log)`;
      const output = await eventually("plain.1", `${process.execPath} -e '${script}'`);
      expect(output.trim()).to.equal("3");
    });

    it("gives a host task its own network on request", async () => {
      const output = await eventually("fixed.1", wget("127.0.0.1:8766", "2.fixed:8766", "1.web"));
      expect(output).to.equal("fixedfixed1\n");
    });

    it("keeps a container on its internal network, and publishes its port", async () => {
      await cluster.skein("network", "create", "--internal", "inside");
      const own = await findFreePort();
      const run = (name: string, ...rest: readonly string[]) =>
        cluster.skein("service", "create", "-d", `--name=${name}`, "--network=inside", ...rest);
      const node = ["--workdir=/", "host", process.execPath, "-e", serving("both")];
      const sealed = ["--constraint=node.hostname==worker-2", "--stop-grace-period=10ms", ...IMAGE];
      await run("sealed", `--publish=127.0.0.1:${own}:80`, ...sealed, "sh", "-c", WEB);
      await create("peer", "worker-1", "--network=inside", ...IMAGE, "sh", "-c", WEB);
      await create("both", "worker-1", "--network=inside", ...node);
      await run("open", ...node);

      expect(await eventually("sealed.1", wget("peer", "both:8766"))).to.equal("1\nboth");
      expect(await eventually("peer.1", wget("sealed"))).to.equal("1\n");
      const lookup = "busybox nslookup -type=a outside.example 2>&1 || true";
      expect(await shell("sealed.1", lookup)).to.match(/SERVFAIL|REFUSED/);
      const served = await until(LIMIT_MS, "its port", () => fetch(`http://127.0.0.1:${own}/`));
      expect(await served.text()).to.equal("1\n");
      expect(await cluster.skein("service", "ls")).to.include(`127.0.0.1:${own}->80/tcp`);
      await until(LIMIT_MS, "the plain process has its reason", async () =>
        (await cluster.skein("service", "ps", "--no-trunc", "open")).includes("Use --own-network"),
      );
      await cluster.skein("service", "rm", "sealed", "peer", "both", "open");
    });

    it("lets TCP and UDP out", async function () {
      if (OUTSIDE === undefined) skip(this, "it needs an IPv4 address besides loopback");
      const server = createServer((_, response) => response.end("outside")).listen(0, OUTSIDE);
      const echo = createSocket("udp4").bind(0, OUTSIDE);
      echo.on("message", (bytes, from) => echo.send(bytes, from.port, from.address));
      await Promise.all([once(server, "listening"), once(echo, "listening")]);
      try {
        const at = `${OUTSIDE}:${(server.address() as AddressInfo).port}`;
        expect(await shell("client.1", wget(at))).to.equal("outside");
        const script = `const socket = require("dgram").createSocket("udp4");
          socket.on("message", (bytes) => socket.close(() => console.log(String(bytes))));
          socket.send("echo", ${echo.address().port}, "${OUTSIDE}");`;
        expect(await shell("fixed.1", `${process.execPath} -e '${script}'`)).to.equal("echo\n");
      } finally {
        server.close();
        echo.close();
      }
    });

    it("sends requests to an only task that ignores its stop signal", async () => {
      const published = await findFreePort();
      // As process 1, httpd ignores SIGTERM. The new version handles it, so the cluster stops fast.
      const script =
        "echo $V >/index.html; [ $V = old ] && exec busybox httpd -f; " +
        "trap exit TERM; busybox httpd -f & wait";
      const options = ["--env=V=old", `--publish=${published}:80`, "--stop-grace-period=8s"];
      await create("only", "worker-1", ...options, ...IMAGE, "sh", "-c", script);
      const answers = (text: string) =>
        until(LIMIT_MS, `${text} answers outside and inside`, async () => {
          const both = [get("", published), shell("client.1", wget("only"))];
          return (await Promise.all(both)).every((answer) => answer.trim() === text);
        });
      await answers("old");

      await cluster.skein("service", "update", "--detach", "--env-add=V=new", "only");
      await until(LIMIT_MS, "the signal is ignored", async () =>
        JSON.stringify(await cluster.tasks("only")).includes("ignores its stop signal"),
      );
      await answers("old");
      await answers("new");
    });

    it("serves the same containers after their agent was killed", async () => {
      // This CGI script, called from outside, tests DNS and outbound connections in the container.
      const script = `#!/bin/sh\nprintf "Expires: 0\r\n\r\n"\n${wget("2.fixed:8766")}`;
      const write = `echo '${script}' >/cgi-bin/ask; busybox chmod +x /cgi-bin/ask`;
      await shell("web.1", `busybox mkdir /cgi-bin; ${write}`);
      const reachesOut = () =>
        until(
          LIMIT_MS,
          "web.1 reaches a service",
          async () => (await get("cgi-bin/ask")) === "fixed",
        );
      await reachesOut();
      const { worker } = cluster.node("worker-1").pids;
      // Freeze the manager so that it cannot mark the node down and replace its tasks.
      const manager = must(cluster.node("manager-1").pids.manager, "the manager");
      killProcess(manager, "SIGSTOP");
      try {
        killProcess(must(worker, "the worker"), "SIGKILL");
        await cluster.seesEnd(worker);
        await cluster.skein("start", "worker-1");
        await allReplicasRespond();
        await reachesOut();
      } finally {
        killProcess(manager, "SIGCONT");
      }
    });

    it("leaves no process behind", async () => {
      await cluster.skein("down");
      await until(LIMIT_MS, "all processes end", () => cluster.leftBehind().length === 0);
    });
  });
}
