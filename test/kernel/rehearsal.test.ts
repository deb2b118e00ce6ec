/** A rehearsal reaches nothing outside, on every plane. Each host is a network namespace. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { BUSYBOX, needContainerNetworks } from "../images/busybox.ts";
import { Machine } from "../support/machine.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { NOBODY, needRootless } from "./rootless.ts";

const DEADLINE_MS = 90_000;
/** Several rounds of every sender. */
const QUIET_MS = 3000;
const OUTSIDE = 3;
/** Prints whatever arrives: at a TCP port, a syslog port and a DNS port, which knows no name. */
const SERVER = `const print = (bytes) => console.log(bytes.toString("latin1"));
require("net").createServer((socket) => {
  socket.on("error", () => {}).on("data", print).once("data", () => socket.end());
}).listen(9001);
require("dgram").createSocket("udp4", print).bind(514);
const dns = require("dgram").createSocket("udp4", (query, from) => {
  print(query);
  query.writeUInt16BE(0x8183, 2);
  dns.send(query, from.port, from.address);
}).bind(53);`;
const WAYS = ["tcp", "udp", "dns"];
const PLAIN = ["tcp-plain"];

for (const plane of selectRows({ full: ["loopback"], long: ["rootless", "kernel"] })) {
  describe(`a rehearsal on the ${plane} plane`, function rehearsal() {
    this.timeout(3 * DEADLINE_MS);
    let hosts: BridgedHosts;
    let first: Machine;
    let second: Machine;
    let server: ChildProcess;
    let scratch = "";
    let received = "";
    const restored = [...PLAIN, "syslog-web", ...listMarks("web", "bare", "shared")];

    function listMarks(...names: readonly string[]): readonly string[] {
      return names.flatMap((name) => WAYS.map((way) => `${way}-${name}`));
    }

    async function skein(machine: Machine, line: string, ...rest: readonly string[]) {
      const { code, text } = await machine.skein(...line.split(" "), ...rest);
      expect(code, text).to.equal(0);
      return text;
    }

    /** Tries every way out, from its first instruction on. */
    function send(name: string): string {
      const at = hosts.address(OUTSIDE);
      return `echo up >/index.html; httpd -p 8080 -h /; while :; do
        echo tcp-${name} | nc -w 1 ${at} 9001; nslookup -type=a udp-${name}.example ${at} &
        nslookup -type=a dns-${name}.example & echo syslog-${name}; sleep 0.5; done`;
    }

    async function post(machine: Machine, path: string, body?: object) {
      const response = await machine.request(`POST ${path}`, body && { body });
      return { ...response, id: (response.body as { Id?: string } | undefined)?.Id };
    }

    async function startContainer(machine: Machine, name: string, NetworkMode: string) {
      const HostConfig = { NetworkMode, Dns: [hosts.address(OUTSIDE)] };
      const body = { Image: "box", Cmd: ["sh", "-c", send(name)], HostConfig };
      const created = await post(machine, "/containers/create", body);
      expect(created.status, String(created.message)).to.equal(201);
      return post(machine, `/containers/${created.id}/start`);
    }

    const waitForMarks = (marks: readonly string[]) =>
      until(DEADLINE_MS, "every sender gets through", () => {
        const missing = marks.filter((mark) => !received.includes(mark));
        if (missing.length > 0) throw new Error(`missing: ${missing.join(", ")}`);
        return true;
      });

    async function expectSilence(): Promise<void> {
      await sleep(QUIET_MS);
      expect(received).to.equal("");
    }

    async function listTasks(): Promise<readonly string[]> {
      const { body } = await first.request("GET /tasks");
      const tasks = body as { ID: string; Status: { State: string } }[];
      return tasks.filter(({ Status }) => Status.State === "running").map(({ ID }) => ID);
    }

    async function createServices(): Promise<void> {
      const at = hosts.address(OUTSIDE);
      const bin = join(scratch, "box/root/bin");
      cpSync(BUSYBOX, join(bin, "busybox"), { dereference: true });
      for (const name of ["sh", "sleep", "nc", "nslookup", "httpd", "wget"]) {
        symlinkSync("busybox", join(bin, name));
      }
      const dockerfile = "FROM scratch\nCOPY root /\nSTOPSIGNAL SIGKILL\n";
      writeFileSync(join(scratch, "box/Dockerfile"), dockerfile);
      for (const machine of [first, second]) await skein(machine, `build -t box ${scratch}/box`);
      await skein(first, "network create --attachable back");

      const syslog = `--log-driver syslog --log-opt syslog-address=udp://${at}:514`;
      for (const [name, flags] of [
        ["web", `--mode global --network back -p 8000:8080 ${syslog}`],
        ["bare", "--replicas 1"],
        ["shared", "--network host"],
      ] as const) {
        const line = `service create -d --name ${name} ${flags} --dns ${at} box sh -c`;
        await skein(first, line, send(name));
      }
      const plain = `while :; do echo tcp-plain | ${BUSYBOX} nc -w 1 ${at} 9001; sleep 0.5; done`;
      await skein(first, "service create -d --name plain --workdir / host sh -c", plain);
    }

    before("a backup of a cluster whose services reach outside", async function start() {
      needContainerNetworks(this);
      if (plane === "rootless") needRootless(this);
      scratch = taskDirectory("rehearsal");
      hosts = new BridgedHosts(3);
      await hosts.make();
      const [program = "", ...args] = hosts.inside(OUTSIDE);
      server = spawn(program, [...args, process.execPath, "-e", SERVER]);
      server.stdout?.on("data", (bytes) => (received += bytes));
      const user = plane === "rootless" ? { uid: NOBODY } : {};
      const create = (at: number): Machine => {
        const where = { address: hosts.address(at), inside: hosts.inside(at) };
        return new Machine(at, { ...where, ...user, options: ["--plane", plane] });
      };
      [first, second] = [create(1), create(2)];
      await Promise.all([first.start(), second.start()]);
      await first.init();
      await createServices();
      await waitForMarks(restored);

      writeFileSync(join(scratch, "word"), "open sesame");
      await skein(first, `backup --passphrase-file ${scratch}/word ${scratch}/backup`);
      for (const path of [scratch, join(scratch, "backup")]) chmodSync(path, 0o755);
      await skein(first, "swarm leave --force");
      await sleep(1000);
      received = "";
    });
    afterEach("logs of a failure", async function logs() {
      if (this.currentTest?.state !== "failed") return;
      const status = await first.skein("status");
      console.log(first.output().split("\n").slice(-15).join("\n"), status.text);
    });
    after("no trace", async () => {
      if (scratch === "") return;
      server?.kill("SIGKILL");
      await Promise.all([first?.remove(), second?.remove()]);
      await hosts.remove();
      rmSync(scratch, { recursive: true });
    });

    it("serves its ports and networks, and sends nothing outside", async () => {
      const from = `--from-backup ${scratch}/backup --passphrase-file ${scratch}/word`;
      await skein(first, `swarm init --advertise-addr ${first.address} ${from} --rehearsal`);
      await until(DEADLINE_MS, "the first tasks run", async () => (await listTasks()).length === 2);
      expect((await second.join(first, (await first.tokens()).Worker)).status).to.equal(200);
      await until(DEADLINE_MS, "web runs on both", async () => (await listTasks()).length === 3);
      expect((await startContainer(second, "bridge", "bridge")).status).to.equal(204);
      expect((await startContainer(second, "attached", "back")).status).to.equal(204);

      const both = "for i in 1 2 3 4; do wget -qO- http://web:8080/ || exit 1; done";
      await until(DEADLINE_MS, "names work", () => skein(first, "exec web sh -c", both));
      const [program = "", ...args] = hosts.inside(OUTSIDE);
      for (const { address } of [first, second]) {
        const get = [...args, BUSYBOX, "wget", "-qO-", `http://${address}:8000/`];
        const page = () => promisify(execFile)(program, get, { timeout: 5000 });
        expect((await until(DEADLINE_MS, "the site answers", page)).stdout).to.equal("up\n");
      }
      await expectSilence();
    });

    it("holds what it cannot confine, and reports that once", async () => {
      expect(await skein(first, "ps --no-trunc plain")).to.include("it is a plain process");
      expect(await skein(first, "ps --no-trunc shared")).to.include("it uses its node's network");
      expect((await first.skein("status")).text)
        .to.match(/Held:\s+plain,\s+shared/)
        .and.not.match(/plain\.1|shared\.1/);
      expect((await startContainer(first, "host", "host")).message).to.include("--allow-outbound");
    });

    it("runs one-off commands, and lets only a build out", async () => {
      const connect = `echo tcp-once | nc -w 1 ${hosts.address(OUTSIDE)} 9001`;
      expect(await skein(first, "service run plain -- echo ran")).to.include("ran");
      const output = await skein(first, "service run bare -- sh -c", `${connect} || echo refused`);
      expect(output).to.include("refused");
      expect(received).to.equal("");

      mkdirSync(join(scratch, "step"));
      writeFileSync(join(scratch, "step/Dockerfile"), `FROM box\nRUN ${connect}\n`);
      await skein(first, `build -t step ${scratch}/step`);
      await waitForMarks(["tcp-once"]);
      received = "";
    });

    it("stays confined across a worker's restart without a leader", async () => {
      await first.stop();
      await second.kill();
      await second.start();
      expect((await startContainer(second, "late", "bridge")).status).to.equal(204);
      // The node loads its rules again at its first audit.
      await sleep(5000);
      await expectSilence();
      await first.start();
      await until(DEADLINE_MS, "the tasks are back", async () => (await listTasks()).length === 3);
      await expectSilence();
    });

    it("lifts everything at its end, and restarts nothing", async () => {
      const tasks = await listTasks();
      await skein(first, "swarm update --end-rehearsal");
      await waitForMarks([...restored, ...listMarks("bridge", "attached", "late")]);
      expect(await listTasks()).to.include.members(tasks);
    });
  });
}
