/** A laptop and two other machines on one switch, each with a visitor that keeps requesting. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { expect } from "chai";
import { EmulatedHost, HOST_CHECKOUT } from "../support/hosts.ts";
import { until } from "../support/wait.ts";
import { Reader } from "./reader.ts";

export const MACHINES = ["laptop", "pi", "nuc"] as const;
export type MachineName = (typeof MACHINES)[number];

export const WAIT_MS = 60_000;

/** The laptop publishes on loopback, and a joined machine on its network address. */
const URLS = {
  laptop: "http://127.0.0.1:8080/",
  pi: "http://192.0.2.20:8080/",
  nuc: "http://192.0.2.30:8080/",
};

/** Prints "ok" or the error of each request. A request may wait for a failover. */
const VISITOR = `(async () => { for (;;) {
  const signal = AbortSignal.timeout(20000);
  console.log(await fetch(process.argv[1], { signal, headers: { connection: "close" } }).then(
    async (response) => (await response.text()).startsWith("Hello") ? "ok" : response.status,
    (error) => error.cause?.code ?? error.name));
  await new Promise((resolve) => setTimeout(resolve, 100));
} })()`;

export class ThreeMachines {
  readonly on: Readonly<Record<MachineName, Reader>>;
  /** The outcomes of each machine's requests to its own published port. */
  readonly visits: Record<MachineName, string[]> = { laptop: [], pi: [], nuc: [] };
  readonly #switch: EmulatedHost;
  readonly #visitors: ChildProcess[] = [];

  static async start(): Promise<ThreeMachines> {
    const [hub, laptop, pi, nuc] = await Promise.all([
      EmulatedHost.start("linux"),
      Reader.start("linux"),
      Reader.start("pi"),
      Reader.start("pi"),
    ]);
    const machines = new ThreeMachines(hub, { laptop, pi, nuc });
    const uts = nuc.host.networkNamespace.replace(/net$/, "uts");
    execFileSync("nsenter", [`--uts=${uts}`, "hostname", "nuc"]);

    machines.#ip("link add lan up type bridge");
    for (const [at, name] of MACHINES.entries()) {
      const reader = machines.on[name];
      const peer = `peer name eth0 netns ${reader.host.networkNamespace}`;
      machines.#ip(`link add ${name} up master lan type veth ${peer}`);
      reader.ip(`address add 192.0.2.${10 * (at + 1)}/24 dev eth0`);
      reader.ip("link set eth0 up");
      await reader.type(`PATH=${HOST_CHECKOUT}/packages/cli/bin:$PATH`);
    }
    await laptop.type(`mkdir examples && cp -r ${HOST_CHECKOUT}/examples/hello examples`);
    return machines;
  }

  private constructor(hub: EmulatedHost, on: ThreeMachines["on"]) {
    this.#switch = hub;
    this.on = on;
  }

  /** Its packets are dropped, and nobody gets an error. */
  unplug(...names: readonly MachineName[]): void {
    for (const name of names) this.#ip(`link set ${name} nomaster`);
  }

  plug(...names: readonly MachineName[]): void {
    for (const name of names) this.#ip(`link set ${name} master lan`);
  }

  /** Starts the visitors once the service answers on every machine. */
  async visit(): Promise<void> {
    for (const name of MACHINES) {
      await until(WAIT_MS, `${name} serves`, () => this.on[name].type(`curl -fsm 5 ${URLS[name]}`));
      const [file, ...args] = this.on[name].host.wrap(["node", "-e", VISITOR, URLS[name]]);
      const child = spawn(file, args, { stdio: ["ignore", "pipe", "inherit"] });
      createInterface({ input: child.stdout }).on("line", (line) => this.visits[name].push(line));
      this.#visitors.push(child);
    }
  }

  async readStatus(name: MachineName): Promise<ManagerStatusResponse> {
    return JSON.parse(await this.on[name].type("skein status --json"));
  }

  /** Waits until a command prints a line that matches, and returns its whole output. */
  waitForLine(name: MachineName, command: string, pattern: RegExp): Promise<string> {
    return until(WAIT_MS, `${command} on ${name} shows ${pattern}`, async () => {
      const { out, err } = await this.on[name].try(command);
      if (pattern.test(out + err)) return out + err;
      throw new Error(`it shows ${out}${err}`);
    });
  }

  /** Runs the command of the line that matches, on the machine that the line names or on `here`. */
  follow(message: string, pattern: RegExp, here: MachineName = "laptop"): Promise<string> {
    const line = message.split("\n").find((each) => pattern.test(each)) ?? "";
    const [, lead = "", command] = /^(.*)\b(?:[Rr]un|data): (.*)$/.exec(line) ?? [];
    const places: readonly [RegExp, MachineName][] = [
      [/\bon (pi|a joined manager),/i, "pi"],
      [/\bon nuc,/i, "nuc"],
      [/\bon the machine of skein up,/i, "laptop"],
    ];
    const [, name = here] = places.find(([place]) => place.test(lead)) ?? [];
    return this.on[name].type(`{ ${command ?? expect.fail(`no advice in ${message}`)}; } 2>&1`);
  }

  async stop(): Promise<void> {
    const hosts = [this.#switch, ...MACHINES.map((name) => this.on[name].host)];
    await Promise.all(hosts.map((host) => host.stop()));
    for (const child of this.#visitors) child.kill();
  }

  #ip(line: string): void {
    execFileSync("nsenter", [`--net=${this.#switch.networkNamespace}`, "ip", ...line.split(" ")]);
  }
}
