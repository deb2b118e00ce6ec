/**
 * Serves each replica's own addresses. The launcher accepts there, and passes each client to the
 * ingress of the replica's node, pinned to its task. So every restriction of the service applies,
 * and a partition does not stand in the way.
 *
 * An address is open while its replica has a task on this machine.
 */
import type { ChildProcess } from "node:child_process";
import type { Server, Socket } from "node:net";
import { join } from "node:path";
import { taskId as toTaskId } from "@skein/common/ids";
import { SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import { count, decodeJson, text } from "@skein/common/schema";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import type { ReplicaTask } from "@skein/common/wire/local-messages";
import * as v from "valibot";
import { REPLICA_SOCKETS_MAX } from "../limits.ts";
import { compareNames } from "../output/order.ts";
import { readTextFile } from "../read-text.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { acceptUnread, type ConnectionHandover } from "./connection-handover.ts";
import { isRunning } from "./node-state.ts";
import { formatSystemError } from "./paths.ts";
import { bindLoopbackPort } from "./port-handover.ts";
import type { LocalReplica } from "./replica-addresses.ts";
import { chooseSlotTask } from "./replica-choice.ts";
import { getReplicaService, ReplicaNumbers } from "./replica-numbers.ts";

const numbersSchema = v.array(v.tuple([text, count]));

/** A node's worker process. */
export interface ReplicaHost {
  readonly node: { readonly name: string };
  readonly child: ChildProcess;
}

interface HostedTask extends ReplicaTask {
  readonly taskId: string;
  readonly host: ReplicaHost;
}

interface Replica {
  /** By ID, the oldest first. */
  readonly tasks: Map<string, HostedTask>;
  /** By published port. */
  readonly sockets: Map<number, { readonly server: Server; readonly address: string }>;
}

export interface ReplicaPortsDeps {
  readonly stateDir: string;
  readonly file: Pick<ClusterFile, "index" | "nodes">;
  readonly connections: ConnectionHandover;
  readonly isCutOff: (node: string) => boolean;
  /** Must lead to `pass`, now or later. */
  readonly onClient: (socket: Socket, publishedPort: number, replica: string) => void;
  readonly warn: (line: string) => void;
}

export class ReplicaPorts {
  readonly #deps: ReplicaPortsDeps;
  readonly #path: string;
  readonly #numbers: ReplicaNumbers;
  readonly #replicas = new Map<string, Replica>();
  readonly #tasks = new Map<string, HostedTask>();
  readonly #socketsMax = Math.min(REPLICA_SOCKETS_MAX, readDescriptorLimit() / 4);
  #sockets = 0;
  #isSaved = true;

  constructor(deps: ReplicaPortsDeps) {
    this.#deps = deps;
    this.#path = join(deps.stateDir, "replica-addresses.json");
    const saved = readTextFile(this.#path);
    const entries = decodeJson(numbersSchema, saved.ok ? saved.value : "") ?? [];
    const hasOneAddress = deps.file.nodes[0]?.address === SHARED_LOOPBACK;
    this.#numbers = new ReplicaNumbers(deps.file.index, hasOneAddress, entries);
  }

  /** Takes a node's report of a task. Undefined: it has ended. */
  setTask(host: ReplicaHost, taskId: string, task: ReplicaTask | undefined): void {
    const name = (task ?? this.#tasks.get(taskId))?.name;
    if (name === undefined) return;
    const replica = this.#replicas.get(name) ?? { tasks: new Map(), sockets: new Map() };
    for (const tasks of [this.#tasks, replica.tasks]) {
      if (task === undefined) tasks.delete(taskId);
      else tasks.set(taskId, { taskId, host, ...task });
    }
    if (replica.tasks.size > 0) this.#replicas.set(name, replica);
    else this.#replicas.delete(name);
    this.#reconcile(name, replica);
  }

  /** Forgets the tasks of a process that has exited. */
  forget(child: ChildProcess): void {
    for (const { host, taskId } of this.#tasks.values())
      if (host.child === child) this.setTask(host, taskId, undefined);
  }

  /** Also opens what could not be opened before, and saves the addresses before they are shown. */
  list(): readonly LocalReplica[] {
    const listed = [...this.#replicas].flatMap(([name, replica]): LocalReplica[] => {
      this.#reconcile(name, replica);
      const task = this.#choose(name);
      const addresses = (task?.ports ?? []).flatMap((publishedPort) => {
        const address = replica.sockets.get(publishedPort)?.address;
        return address === undefined ? [] : [{ publishedPort, address }];
      });
      if (task === undefined || addresses.length === 0) return [];
      const { taskId, host } = task;
      return [{ name, service: getReplicaService(name), node: host.node.name, taskId, addresses }];
    });
    this.#save();
    return listed.toSorted((a, b) => compareNames(a.name, b.name));
  }

  /** The services that have a task on this machine, by their published ports. */
  indexServices(): ReadonlyMap<number, ReadonlySet<string>> {
    const services = new Map<number, Set<string>>();
    for (const { name, ports } of this.#tasks.values()) {
      for (const port of ports)
        services.set(port, (services.get(port) ?? new Set()).add(getReplicaService(name)));
    }
    return services;
  }

  /** Passes a client to the replica's task, and to no other. Without one it is reset. */
  pass(socket: Socket, publishedPort: number, replica: string): void {
    const reset = (): void => void socket.resetAndDestroy();
    const task = this.#choose(replica);
    if (task === undefined) return reset();
    const message = { kind: "connection", publishedPort, pinnedTo: toTaskId(task.taskId) } as const;
    this.#deps.connections.pass(task.host.child, socket, message, reset);
  }

  #choose(name: string): HostedTask | undefined {
    const { connections, isCutOff } = this.#deps;
    const tasks = [...(this.#replicas.get(name)?.tasks.values() ?? [])];
    const candidates = tasks.map((task) => ({
      isCutOff: isCutOff(task.host.node.name),
      // Without /proc, each such question starts a program.
      isFrozen: tasks.length > 1 && !isRunning(task.host.child.pid),
      ...task,
    }));
    const chosen = chooseSlotTask(candidates);
    return chosen && connections.takesConnections(chosen.host.child) ? chosen : undefined;
  }

  #reconcile(name: string, { tasks, sockets }: Replica): void {
    const wanted = new Set([...tasks.values()].flatMap(({ ports }) => ports));
    for (const [port, { server }] of sockets) {
      if (wanted.has(port)) continue;
      server.close();
      sockets.delete(port);
      this.#sockets -= 1;
    }
    for (const port of wanted) {
      const opened = sockets.has(port) ? undefined : this.#open(name, port);
      if (opened === undefined) continue;
      sockets.set(port, opened);
      this.#sockets += 1;
    }
  }

  #open(name: string, publishedPort: number): { server: Server; address: string } | undefined {
    if (this.#sockets >= this.#socketsMax) return undefined;
    const endpoint = this.#numbers.assign(name, publishedPort, (each) => this.#replicas.has(each));
    if (endpoint === undefined) return undefined;
    const handle = bindLoopbackPort(endpoint.host, endpoint.port);
    if (handle instanceof Error) return undefined;

    this.#isSaved = false;
    const server = acceptUnread(handle, (socket) => {
      // With `route_localnet`, which other programs set, a neighbor can reach a loopback address.
      if (socket.remoteAddress?.startsWith("127."))
        this.#deps.onClient(socket, publishedPort, name);
      else socket.resetAndDestroy();
    });
    return server && { server: server.unref(), address: `${endpoint.host}:${endpoint.port}` };
  }

  /** Nobody knows an address before it is listed, so nothing is written for any other user. */
  #save(): void {
    if (this.#isSaved) return;
    try {
      replaceFile(this.#path, JSON.stringify(this.#numbers.listEntries()));
      this.#isSaved = true;
    } catch (error) {
      this.#deps.warn(`cannot save the replicas' addresses: ${formatSystemError(error)}`);
    }
  }
}

function readDescriptorLimit(): number {
  const [, limit] = /^Max open files +(\d+)/m.exec(readProcOrEmpty("/proc/self/limits")) ?? [];
  return limit === undefined ? Infinity : Number(limit);
}
