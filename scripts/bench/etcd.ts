/**
 * Three etcd members on loopback, with default settings. Their peer traffic is either plain
 * (etcd's default) or encrypted (as Skein's always is).
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { textAt } from "@skein/cli/api/json-path";
import { findFreePort } from "../../test/support/free-port.ts";
import { until } from "../../test/support/wait.ts";
import { PeerProcess } from "./peer-process.ts";
import {
  type ReplicatedStore,
  type StoreLeader,
  WRITE_VALUE,
  type WriteRequest,
} from "./replicated-store.ts";
import { readProgramVersion } from "./requirements.ts";
import { takeSamples } from "./turns.ts";

const WAIT_MS_MAX = 60_000;
type Links = "http" | "https";

export class EtcdCluster implements ReplicatedStore {
  readonly name: string;
  readonly write: WriteRequest = {
    path: "/v3/kv/put",
    body: (key) => JSON.stringify({ key: Buffer.from(key).toString("base64"), value: WRITE_VALUE }),
  };
  readonly #links: Links;
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-bench-etcd-"));
  readonly #members = new Map<string, PeerProcess>();

  private constructor(version: string, links: Links) {
    this.name = links === "http" ? `etcd ${version}` : `etcd ${version} with peer TLS`;
    this.#links = links;
  }

  /** Returns undefined if etcd is not installed. */
  static create(links: Links): EtcdCluster | undefined {
    const version = readProgramVersion("etcd");
    return version === undefined ? undefined : new EtcdCluster(version, links);
  }

  get targets(): readonly string[] {
    return [...this.#members.keys()];
  }

  async start(): Promise<void> {
    const members = await takeSamples(3, async (at) => ({
      name: `m${at}`,
      target: `127.0.0.1:${await findFreePort()}`,
      peer: `${this.#links}://127.0.0.1:${await findFreePort()}`,
    }));
    for (const { name, target, peer } of members) {
      const flags = {
        name,
        "data-dir": join(this.#directory, name),
        "listen-client-urls": `http://${target}`,
        "advertise-client-urls": `http://${target}`,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": members.map((member) => `${member.name}=${member.peer}`).join(","),
        "log-level": "error",
        "peer-auto-tls": String(this.#links === "https"),
      };
      const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
      const log = join(this.#directory, `${name}.log`);
      this.#members.set(target, new PeerProcess(["etcd", ...args], log));
    }
    for (const [target, member] of this.#members) await member.waitUntil(() => readStatus(target));
    await this.findLeader();
  }

  findLeader(): Promise<StoreLeader> {
    return until(WAIT_MS_MAX, "etcd has a leader", async () => {
      for (const [target, member] of this.#members) {
        const status = await readStatus(target);
        if (textAt(status, "leader") !== textAt(status, "header", "member_id")) continue;
        return { target, kill: () => member.kill(), restart: () => member.restart() };
      }
      return undefined;
    });
  }

  async stop(): Promise<void> {
    for (const member of this.#members.values()) await member.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

async function readStatus(target: string): Promise<unknown> {
  const options = { method: "POST", body: "{}", signal: AbortSignal.timeout(5000) };
  const response = await fetch(`http://${target}/v3/maintenance/status`, options);
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
