/**
 * A whole cluster in one process. Managers and workers run their real code over simulated ports,
 * with one virtual clock and one seed. A run depends only on its seed and options, and `trace`
 * records it.
 */
import { assert } from "@skein/common/assert";
import { clusterId, nodeId, raftId, requestId } from "@skein/common/ids";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { Result } from "@skein/common/result";
import type { Manager } from "@skein/manager/manager";
import type { ReplicationError } from "@skein/manager/replication/errors";
import type { CommittedWrite } from "@skein/manager/replication/proposals";
import type { Command } from "@skein/manager/store/command";
import { createRaft } from "@skein/raft/raft";
import type { ClientNode, ClientWorld } from "../clients/server.ts";
import { SimClock } from "../sim-clock.ts";
import { SimNetwork } from "../sim-network.ts";
import { SimRandom } from "../sim-random.ts";
import { configNode } from "./config-server.ts";
import type { Restore } from "./manager-shell.ts";
import { NoHarmChecks } from "./no-harm-checks.ts";
import { RaftChecks } from "./raft-checks.ts";
import { type ExtraDeps, SimNode } from "./sim-node.ts";
import { WatchChecks } from "./watch-checks.ts";

export interface WorldOptions {
  readonly seed: number;
  readonly managers: number;
  readonly workers: number;
  readonly extras?: ExtraDeps;
  /** A forced cluster forks the log, so the checks that assume one history are off. */
  readonly mayFork?: boolean;
  /** Called for each manager process, before it starts. */
  readonly follow?: (manager: Manager) => void;
  /** Changes a node's usual settings. */
  readonly configure?: (config: NodeConfig) => NodeConfig;
  /** The first state of a restored cluster. */
  readonly restore?: Restore;
}

export class World implements ClientWorld {
  readonly clock = new SimClock();
  readonly random: SimRandom;
  readonly network: SimNetwork;
  readonly nodes: readonly SimNode[];
  readonly clientNodes: readonly ClientNode[];
  readonly trace: string[] = [];
  readonly raft = new RaftChecks();
  readonly watches = new WatchChecks();
  readonly noHarm = new NoHarmChecks();
  /** The managers' counter metrics, summed by name. */
  readonly counted = new Map<string, number>();
  #requests: number;

  constructor(options: WorldOptions) {
    // A restored store remembers the IDs of the old cluster's requests.
    this.#requests = options.restore ? 1_000_000 : 0;
    this.random = new SimRandom(options.seed);
    this.network = new SimNetwork({ clock: this.clock, random: this.random });
    const configs = layOut(options).map((config) => options.configure?.(config) ?? config);
    this.nodes = configs.map(
      (config) =>
        new SimNode({
          config,
          extras: options.extras,
          restore: options.restore,
          clusterId: config.clusterId,
          clock: this.clock,
          network: this.network,
          random: this.random.fork(config.name),
          note: (line) => this.note(line),
          createRaft: options.mayFork ? createRaft : this.raft.create,
          managerMade: (name, manager) => {
            if (options.mayFork) return;
            this.watches.follow(name, manager);
            this.noHarm.follow(manager);
            options.follow?.(manager);
          },
          count: (name, by) => this.counted.set(name, (this.counted.get(name) ?? 0) + by),
        }),
    );
    this.clientNodes = this.managers.map((node) => configNode(node, () => this.managers));
  }

  get managers(): readonly SimNode[] {
    return this.nodes.filter((node) => node.config.role === "manager");
  }

  get workers(): readonly SimNode[] {
    return this.nodes.filter((node) => node.config.role === "worker");
  }

  note(line: string): void {
    this.trace.push(`${this.clock.now()} ${line}`);
  }

  start(): void {
    for (const node of this.nodes) node.startAll();
  }

  /** The ready, running leader with the highest term, if there is one. */
  leader(): SimNode | undefined {
    const leaders = this.managers.filter((node) => node.liveManager?.status().ready === true);
    const term = (node: SimNode): number => node.manager?.status().raft.term ?? 0;
    return leaders.toSorted((a, b) => term(b) - term(a))[0];
  }

  /** Whether the configuration is committed and its voters are exactly the current managers. */
  everyManagerVotes(): boolean {
    const raft = this.leader()?.manager?.status().raft;
    if (raft === undefined || raft.configurationIndex > raft.commit) return false;
    const { voters, outgoing } = raft.configuration;
    const ids = this.managers.flatMap((node) => node.raftId ?? []);
    return (
      outgoing === undefined &&
      ids.length === voters.length &&
      ids.every((id) => voters.includes(id))
    );
  }

  run(milliseconds: number): void {
    this.clock.runFor(milliseconds);
  }

  /** Runs until `done` holds; fails with `what` after `limitMs` of virtual time. */
  until(what: string, limitMs: number, done: () => boolean): void {
    const reached = this.clock.runWhileNot(done, limitMs);
    assert(reached, () => `${what}: not within ${limitMs} ms of virtual time`);
    this.note(what);
  }

  /** Proposes once to the current leader. `done` is never called if that manager dies first. */
  propose(
    command: Command,
    done: (result: Result<CommittedWrite, ReplicationError>) => void,
  ): boolean {
    const manager = this.leader()?.manager;
    if (manager === undefined) return false;
    this.#requests += 1;
    manager.propose(command, requestId(`request-${this.#requests}`), done);
    return true;
  }

  /** Retries until the store answers. Retries use new ids, so the command must be idempotent. */
  write(command: Command, limitMs = 20_000): void {
    let state: "idle" | "waiting" | "done" = "idle";
    let error = "";
    let requested: SimNode | undefined;
    let manager: Manager | undefined;
    const again = (): void => {
      // A dead manager never answers. A real client would see its connection close and retry.
      if (state === "waiting" && requested?.manager !== manager) state = "idle";
      if (state !== "idle") return;
      requested = this.leader();
      manager = requested?.manager;
      state = "waiting";
      const sent = this.propose(command, (result) => {
        state = result.ok || isFinal(result.error) ? "done" : "idle";
        if (!result.ok) error = result.error.code;
      });
      if (!sent) state = "idle";
    };
    const tick = (): void => {
      again();
      if (state !== "done") this.clock.after(50, tick);
    };
    tick();
    this.until(`wrote ${command.kind} ${error}`, limitMs, () => state === "done");
  }
}

/** Whether the failure is a refusal by the store. Any other failure is retried. */
export function isFinal(outcome: ReplicationError): boolean {
  const { code } = outcome;
  const retried = ["not-leader", "no-leader", "no-quorum", "overloaded", "outcome-unknown"];
  return !retried.includes(code) && code !== "stopping";
}

function layOut(options: WorldOptions): readonly NodeConfig[] {
  const count = options.managers + options.workers;
  const nodes = Array.from({ length: count }, (_, at) => {
    const isManager = at < options.managers;
    const name = isManager ? `manager-${at + 1}` : `worker-${at + 1 - options.managers}`;
    return { name, role: isManager ? ("manager" as const) : ("worker" as const), at };
  });
  const members = nodes
    .filter((node) => node.role === "manager")
    .map((node) => ({
      raftId: raftId(`raft-${node.at + 1}`),
      nodeId: nodeId(`node-${node.name}`),
      address: `10.0.0.${node.at + 1}:2377`,
    }));
  return nodes.map(({ name, role, at }) => {
    const id = nodeId(`node-${name}`);
    const member = members.find((one) => one.nodeId === id);
    const base: NodeConfig = {
      schema: 1,
      clusterId: clusterId("simulated"),
      clusterName: "sim",
      nodeId: id,
      name,
      role,
      availability: role === "manager" ? "drain" : "active",
      address: `10.0.0.${at + 1}`,
      managerPort: 2377,
      controlPort: 7946,
      dataPort: 4789,
      apiSocket: "/none",
      plane: "loopback",
      taskPool: "10.65.0.0/16",
      managers: members.map((one) => one.address),
      local: false,
    };
    return member === undefined ? base : { ...base, raftId: member.raftId, bootstrap: members };
  });
}
