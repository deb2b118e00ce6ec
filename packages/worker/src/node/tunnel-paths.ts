/**
 * Checks the kernel plane's VXLAN paths, and finds those within a private network. There a node
 * behind 1:1 NAT sends from its private address, which it does not advertise.
 *
 * Invariants:
 * T1. A private address is admitted only after the node has shown its certificate there. In
 *     another network, the same address belongs to a stranger.
 * T2. Packets go to it only after a probe has passed, since a firewall may allow only the other.
 * T3. Both decisions are saved, so that an agent's restart interrupts no traffic.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Network } from "@skein/common/io/network";
import { parseNodeAddress, parseNodeHost } from "@skein/common/relay/node-address";
import { decodeJson } from "@skein/common/schema";
import { saveFile } from "@skein/common/system/fs/background-writes";
import * as v from "valibot";
import { findOwnAddress } from "../dataplane/shell/listen-addresses.ts";
import { ipv4Schema, type PathEndpoints, type PathPeer } from "../discovery/path-peers.ts";
import type { PrivateAddress } from "../planes/kernel/plan.ts";
import type { KernelPlane } from "../planes/kernel/shell/kernel-plane.ts";
import { TunnelProber, type TunnelResult } from "../planes/kernel/shell/tunnel-prober.ts";
import type { NodeContext } from "./context.ts";
import { echo } from "./echo.ts";

export const PRIVATE_ADDRESSES_FILE = "private-addresses.json";
/** Bounds the handshakes of a node that joins a large cluster. */
const ATTEMPTS_MAX = 16;

const fileSchema = v.array(
  v.tuple([v.string(), v.object({ host: ipv4Schema, address: ipv4Schema, isUsed: v.boolean() })]),
);

export class TunnelPaths {
  readonly #context: NodeContext;
  readonly #plane: KernelPlane;
  readonly #network: Network;
  readonly #file: string;
  readonly #prober = new TunnelProber();
  /** By node ID, as the next two are. */
  readonly #found: Map<string, PrivateAddress>;
  readonly #attempts = new Map<string, Promise<void>>();
  #tried = new Set<string>();
  /** Undefined until this node answers probes. */
  own: PathEndpoints["tunnel"];

  constructor(context: NodeContext, plane: KernelPlane, network: Network) {
    this.#context = context;
    this.#plane = plane;
    this.#network = network;
    this.#file = join(context.stateDir, PRIVATE_ADDRESSES_FILE);
    const saved = existsSync(this.#file) ? readFileSync(this.#file, "utf8") : "[]";
    this.#found = new Map(decodeJson(fileSchema, saved)); // T3
    void plane.setPrivateAddresses([...this.#found.values()]);
  }

  /** Resolves only once the cluster has a second machine. */
  async open(): Promise<void> {
    const mtu = await this.#plane.tunnelMtu;
    await this.#prober.listen();
    this.own = { host: findOwnAddress(this.#context.config), mtu };
  }

  /** Forgets outdated addresses, and tries new ones. Returns false if some must wait. */
  update(peers: readonly PathPeer[]): boolean {
    if (this.own === undefined) return true;
    const byId = new Map<string, PathPeer>(peers.map((peer) => [peer.id, peer]));
    for (const [id, { host, address }] of this.#found) {
      const peer = byId.get(id);
      const claimed = peer?.endpoints?.tunnel?.host ?? address;
      if (peer && parseNodeHost(peer.address) === host && claimed === address) continue;
      this.#tried.delete(id);
      void this.#set(id, undefined);
    }

    this.#tried = new Set([...this.#tried].filter((id) => byId.get(id)?.endpoints?.tunnel));
    for (const peer of peers) {
      const isSettled = this.#tried.has(peer.id) || this.#found.get(peer.id)?.isUsed;
      if (isSettled || !peer.isAlive || !peer.endpoints?.tunnel) continue;
      if (this.#attempts.size >= ATTEMPTS_MAX) return false;
      this.#tried.add(peer.id);
      void this.#attempt(peer);
    }
    return true;
  }

  async check(peer: PathPeer, isResponding: () => Promise<boolean>): Promise<TunnelResult> {
    const far = peer.endpoints?.tunnel;
    if (this.own === undefined || far === undefined) return "unknown";
    const mtu = Math.min(this.own.mtu, far.mtu);
    const replyTo = this.#context.config.address;
    const probe = { to: parseNodeHost(peer.address), replyTo, mtu, isResponding };
    const first = await this.#prober.probe(probe);
    if (first === "passed" || first === "unknown") return first;

    await this.#attempt(peer);
    return this.#prober.probe(probe);
  }

  close(): void {
    this.own = undefined;
    this.#prober.close();
  }

  #attempt(peer: PathPeer): Promise<void> {
    const attempt =
      this.#attempts.get(peer.id) ??
      this.#tryPrivateAddress(peer).finally(() => this.#attempts.delete(peer.id));
    this.#attempts.set(peer.id, attempt);
    return attempt;
  }

  async #tryPrivateAddress({ id, address: control, endpoints }: PathPeer): Promise<void> {
    const host = parseNodeHost(control);
    const address = endpoints?.tunnel?.host ?? host;
    const replyTo = this.own?.host;
    if (address === host || replyTo === undefined) return;

    const direct = parseNodeAddress(control).address.replace(host, address);
    const answer = await echo(this.#network, { address: direct, path: "/ping", expect: id });
    // Other failures may come from an agent that restarts, while its tasks use the address.
    if (answer === "blocked") await this.#set(id, undefined);
    if (answer !== "passed") return; // T1
    if (!this.#found.has(id)) await this.#set(id, { host, address, isUsed: false });

    const result = await this.#prober.probe({ to: address, replyTo, mtu: 0 });
    if (result === "passed") await this.#set(id, { host, address, isUsed: true }); // T2
  }

  async #set(id: string, found: PrivateAddress | undefined): Promise<void> {
    if (this.own === undefined || isDeepStrictEqual(found, this.#found.get(id))) return;
    if (found === undefined) this.#found.delete(id);
    else this.#found.set(id, found);
    saveFile(this.#file, JSON.stringify([...this.#found]), this.#context.log);
    await this.#plane.setPrivateAddresses([...this.#found.values()]);
  }
}
