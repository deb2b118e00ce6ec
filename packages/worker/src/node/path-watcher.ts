/** Checks this node's paths to others: many for `skein doctor`, and one at a time by itself. */
import type { MachineCheckReport } from "@skein/common/api/machine-info";
import type { NodeId } from "@skein/common/ids";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { pollUntil } from "@skein/common/system/poll";
import { findInterface } from "@skein/common/system/preflight/path-probe";
import { msUntilNextTick } from "@skein/common/system/system-clock";
import { findOwnAddress } from "../dataplane/shell/listen-addresses.ts";
import type { PathDirectory, PathPeer } from "../discovery/path-peers.ts";
import { isPathFault, PathSchedule, selectSharingNodes } from "../discovery/path-schedule.ts";
import type { FirewallWatcher } from "../planes/kernel/shell/firewall-watcher.ts";
import { KernelPlane } from "../planes/kernel/shell/kernel-plane.ts";
import { checkPath, type PathCheckDeps, usesTunnel } from "./check-paths.ts";
import type { NodeContext } from "./context.ts";
import type { Peers, Planes } from "./networking.ts";
import { TunnelPaths } from "./tunnel-paths.ts";

/** `skein doctor` has each node check its paths to this many others, gossip neighbours first. */
const PATH_PEERS_MAX = 16;
/** A node begins at most one check of its own in this time. */
const PATH_POLL_MS = 5000;
/** Changes in gossip are collected for this long. */
const UPDATE_DELAY_MS = 250;
/** A node that has just joined waits this long for the keys of its peers, and for the tunnels. */
const READY_WAIT = { timeoutMs: 3000, intervalMs: 100 };

export class PathWatcher {
  readonly #context: NodeContext;
  readonly #schedule = new PathSchedule();
  readonly #firewall: FirewallWatcher | undefined;
  #deps: PathCheckDeps;
  /** Undefined before `start` and after `close`. */
  #directory: PathDirectory | undefined;
  #sharing: ((peer: NodeId) => boolean) | undefined;
  #update: NodeJS.Timeout | undefined;

  constructor(context: NodeContext, { plane }: Planes, { network, reach }: Peers) {
    const { config } = context;
    const hasTunnel = plane instanceof KernelPlane && !config.local;
    const tunnel = hasTunnel ? new TunnelPaths(context, plane, network) : undefined;
    this.#context = context;
    this.#firewall = hasTunnel ? plane.firewall : undefined;
    this.#deps = { config, network, reach, tunnel };
  }

  /** The nodes of a local cluster share one machine. They only answer those that join them. */
  start(directory: PathDirectory): void {
    const { config, tunnel } = this.#deps;
    const { dataPort } = config;
    this.#directory = directory;
    directory.publishPaths({ dataPort });
    if (config.local) return;

    tunnel?.open().then(() => {
      this.#directory?.publishPaths({ dataPort, tunnel: tunnel.own });
      this.gossipChanged();
    }, this.#warn);
    this.#pollLater();
  }

  close(): void {
    this.#directory = undefined;
    this.#deps.tunnel?.close();
  }

  peers(): readonly PathPeer[] {
    return this.#directory?.listPathPeers() ?? [];
  }

  faults(): readonly MachineFault[] {
    return [...(this.#firewall?.faults() ?? []), ...this.#schedule.faults()];
  }

  gossipChanged(): void {
    const { tunnel } = this.#deps;
    this.#sharing = undefined;
    if (tunnel === undefined || this.#update !== undefined) return;
    this.#update = setTimeout(() => {
      this.#update = undefined;
      if (!tunnel.update(this.peers())) this.gossipChanged();
    }, UPDATE_DELAY_MS).unref();
  }

  async checkAll(reachable: Promise<boolean>): Promise<MachineCheckReport> {
    if (this.#deps.config.local) return { faults: [], notes: [] };
    await Promise.all([this.#readInterface(), pollUntil(() => this.#isReady(), READY_WAIT)]);

    const peers = this.peers()
      .toSorted((a, b) => Number(b.isLinked) - Number(a.isLinked))
      .slice(0, PATH_PEERS_MAX);
    const deps = { ...this.#deps, reachable };
    const found = (await Promise.all(peers.map((peer) => checkPath(deps, peer)))).flat();
    return {
      faults: found.filter(isPathFault),
      notes: found.filter((fault) => !isPathFault(fault)),
    };
  }

  #isReady(): boolean {
    const { config, tunnel } = this.#deps;
    const peers = this.peers();
    if (peers.length === 0) return config.role === "manager";
    return peers.every((peer) =>
      usesTunnel(this.#deps, peer)
        ? tunnel?.own && peer.endpoints?.tunnel
        : peer.isKnown || !peer.isAlive,
    );
  }

  async #readInterface(): Promise<void> {
    const own = await findInterface(findOwnAddress(this.#deps.config));
    this.#deps = { ...this.#deps, own };
  }

  #pollLater(): void {
    if (this.#directory === undefined) return;
    setTimeout(() => {
      void Promise.all([
        this.#poll().catch(this.#warn),
        this.#firewall?.poll().catch(this.#warn),
      ]).finally(() => this.#pollLater());
    }, msUntilNextTick(PATH_POLL_MS)).unref();
  }

  async #poll(): Promise<void> {
    const { config, clock } = this.#context;
    this.#sharing ??= selectSharingNodes(
      config.nodeId,
      this.#directory?.newestRoutes().routes ?? [],
    );
    const peers = this.peers().filter(
      ({ id, isAlive, endpoints }) => isAlive && endpoints && this.#sharing?.(id),
    );
    const next = this.#schedule.next(clock.now(), new Set(peers.map(({ id }) => id)));
    const peer = peers.find(({ id }) => id === next);
    if (peer === undefined) return;

    if (!("own" in this.#deps)) await this.#readInterface();
    const found = await checkPath(this.#deps, peer);
    this.#schedule.record(clock.now(), peer.id, found);
  }

  readonly #warn = (error: unknown): void =>
    this.#context.log.write("warn", "cannot check the paths to other nodes", { error });
}
