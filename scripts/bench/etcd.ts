/**
 * Three etcd members, with default settings. Their peer traffic is either plain
 * (etcd's default) or encrypted (as Skein's always is).
 */
import { join } from "node:path";
import { textAt } from "@skein/cli/api/json-path";
import { findFreePort } from "../../test/support/free-port.ts";
import { until } from "../../test/support/wait.ts";
import type { PeerHost, PeerProcess } from "./peer-process.ts";
import { type ReplicatedStore, WRITE_VALUE, type WriteRequest } from "./replicated-store.ts";
import { readProgramVersion } from "./requirements.ts";

const WAIT_MS_MAX = 60_000;
type Links = "http" | "https";

export class EtcdCluster<Host extends PeerHost> implements ReplicatedStore {
  readonly name: string;
  readonly write: WriteRequest = {
    path: "/v3/kv/put",
    body: (key) => JSON.stringify({ key: Buffer.from(key).toString("base64"), value: WRITE_VALUE }),
  };
  readonly machines: readonly Host[];
  readonly #links: Links;
  readonly #members = new Map<string, PeerProcess>();

  private constructor(version: string, links: Links, machines: readonly Host[]) {
    this.machines = machines;
    this.name = links === "http" ? `etcd ${version}` : `etcd ${version} with peer TLS`;
    this.#links = links;
  }

  /** Returns undefined if etcd is not installed. */
  static create<Host extends PeerHost>(
    links: Links,
    machines: readonly Host[],
  ): EtcdCluster<Host> | undefined {
    const version = readProgramVersion("etcd");
    return version === undefined ? undefined : new EtcdCluster(version, links, machines);
  }

  get targets(): readonly string[] {
    return [...this.#members.keys()];
  }

  async start(): Promise<void> {
    const members = [];
    for (const [at, machine] of this.machines.entries()) {
      const target = `${machine.address}:${await findFreePort()}`;
      const peer = `${this.#links}://${machine.address}:${await findFreePort()}`;
      members.push({ name: `m${at}`, machine, target, peer });
    }
    for (const { name, machine, target, peer } of members) {
      const flags = {
        name,
        "data-dir": join(machine.directory, "data"),
        "listen-client-urls": `http://${target}`,
        "advertise-client-urls": `http://${target}`,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": members.map((member) => `${member.name}=${member.peer}`).join(","),
        "log-level": "error",
        "peer-auto-tls": String(this.#links === "https"),
      };
      const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
      this.#members.set(target, machine.run(["etcd", ...args]));
    }
    for (const [target, member] of this.#members) await member.waitUntil(() => readStatus(target));
    await this.findLeader();
  }

  findLeader(): Promise<string> {
    return until(WAIT_MS_MAX, "etcd has a leader", async () => {
      for (const target of this.targets) {
        const status = await readStatus(target);
        if (textAt(status, "leader") === textAt(status, "header", "member_id")) return target;
      }
      return undefined;
    });
  }

  async stop(): Promise<void> {
    for (const member of this.#members.values()) await member.stop();
  }
}

async function readStatus(target: string): Promise<unknown> {
  const options = { method: "POST", body: "{}", signal: AbortSignal.timeout(5000) };
  const response = await fetch(`http://${target}/v3/maintenance/status`, options);
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
