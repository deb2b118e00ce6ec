/** What `import … from "skein"` gives. The npm package ships this file as its declarations. */
import type { ApiNode, ApiService, ApiServiceSpec, ApiTask } from "@skein/common/api/objects";

/**
 * Starts a cluster of real processes in a temporary directory. Several can run at once.
 * The cluster is removed by `stop()`, or when this process ends in any way.
 */
export declare function startCluster(options?: TestClusterOptions): Promise<TestCluster>;

/** Connects to a running cluster. Without options it is the one that the `skein` command uses. */
export declare function connect(options?: ConnectOptions): Promise<SkeinClient>;

export interface ConnectOptions {
  /** `unix:///path/to/skein.sock`, or `tcp://host:port` after `skein context create`. */
  readonly host?: string;
  /** The name of a local cluster. */
  readonly cluster?: string;
  /** The state directory of a local cluster. */
  readonly stateDir?: string;
}

/** A failure throws an Error with the cluster's reason and the HTTP `status` (0: no response). */
export interface SkeinClient {
  nodes(): Promise<readonly ApiNode[]>;
  services(): Promise<readonly ApiService[]>;
  service(name: string): Promise<ApiService>;
  /** Lists the tasks of one service or of all, ended ones included. */
  tasks(service?: string): Promise<readonly ApiTask[]>;
  /** Lists a service's running replicas that have their own addresses, on a local cluster. */
  replicas(service: string): Promise<readonly Replica[]>;
  /** Returns the id once the service is stored. Its tasks start afterwards. */
  createService(spec: ApiServiceSpec): Promise<string>;
  /** `edit` is called again if somebody else changed the service meanwhile. */
  updateService(name: string, edit: (spec: ApiServiceSpec) => ApiServiceSpec): Promise<void>;
  scale(name: string, replicas: number): Promise<void>;
  removeService(name: string): Promise<void>;
  /** Returns the last `tail` lines (1,000) of each task. */
  logs(service: string, options?: { readonly tail?: number }): Promise<readonly OutputLine[]>;
  /** Calls any other route of the API, and returns its JSON. */
  request(method: "GET" | "POST" | "DELETE", path: string, body?: unknown): Promise<unknown>;
}

/** Its addresses stay the same through restarts and moves, and work while its node is cut off. */
export interface Replica {
  /** Such as "web.1". */
  readonly name: string;
  /** The node whose task the addresses lead to now. */
  readonly node: string;
  /** "host:port" for the first published TCP port. */
  readonly address: string;
  /** "host:port" for each published TCP port. */
  readonly addresses: Readonly<Record<number, string>>;
}

export interface OutputLine {
  readonly stream: "stdout" | "stderr";
  readonly time: string;
  readonly taskId: string;
  readonly nodeId: string;
  readonly text: string;
}

export interface TestClusterOptions {
  /** Default: 1. Three survive the loss of one. */
  readonly managers?: number;
  /** Default: 3. With none, tasks run on the managers. */
  readonly workers?: number;
  /** Each failure gets a new directory in this one. Default: the temporary directory. */
  readonly evidenceDir?: string;
}

/**
 * Nodes are called `manager-1`, `worker-1` and so on. If `run`, `until` or `chaos` throws, it has
 * saved the evidence. The error names the directory in its message and in `evidence`.
 */
export interface TestCluster extends SkeinClient, AsyncDisposable {
  /** The value for `DOCKER_HOST` or `SKEIN_HOST`. */
  readonly host: string;
  /** Runs a program as a service and waits until it serves. A crash throws with its last lines. */
  run(program: ProgramOptions & { readonly port: number }): Promise<ProgramUrls>;
  run(program: ProgramOptions): Promise<Partial<ProgramUrls>>;
  /** Waits until a manager leads, and returns its name. */
  leader(): Promise<string>;
  /** Crashes tasks such as "web.1", or nodes with their tasks, as the loss of a machine does. */
  kill(...nodesOrTasks: readonly string[]): Promise<void>;
  start(...nodes: readonly string[]): Promise<void>;
  /** Suspends tasks, or nodes with their tasks. Their connections stay open. */
  freeze(...nodesOrTasks: readonly string[]): Promise<void>;
  thaw(...nodesOrTasks: readonly string[]): Promise<void>;
  /**
   * Cuts these nodes off from the rest, and their tasks from the machine's ports, except those of
   * this process. A process warning names the connections that a fault misses.
   */
  cut(...nodes: readonly string[]): Promise<void>;
  /** Slows down the disk or the link of nodes, also across their restarts, until `heal()`. */
  slow(nodes: string | readonly string[], options: SlowOptions): Promise<void>;
  /** Makes a service's connections to a peer hang, wherever its tasks run, until `heal()`. */
  cutLink(service: string, peer: LinkPeer, options?: CutLinkOptions): Promise<void>;
  /** Adds a delay of at most 5,000 to each round trip of that link. 0 ends the link's fault. */
  slowLink(service: string, peer: LinkPeer, delayMs: number): Promise<void>;
  /** Ends all cuts and delays. */
  heal(): Promise<void>;
  /** Runs `skein chaos` on services or stacks. Throws only if it cannot run: assert `passed`. */
  chaos(names: string | readonly string[], options?: ChaosOptions): Promise<ChaosReport>;
  /** Calls `check` until its result is truthy, for `timeoutMs` (30 s). It may throw meanwhile. */
  until<T>(check: () => T | Promise<T>, options?: WaitOptions): Promise<Truthy<T>>;
  /** Runs any `skein` command against this cluster, and returns what it printed. */
  skein(...args: readonly string[]): Promise<string>;
  /** Saves the logs, the timeline and the faults in a directory that outlives `stop()`. */
  saveEvidence(name?: string): Promise<string>;
  /** Kills every process and deletes every file of the cluster. `await using` calls it too. */
  stop(): Promise<void>;
}

export interface ProgramUrls {
  /** Like a load balancer, it uses the running nodes on the majority's side. */
  readonly url: string;
  /** Each node's own URL, by the node's name. */
  readonly nodeUrls: Readonly<Record<string, string>>;
}

export interface ProgramOptions {
  readonly name: string;
  readonly command: readonly string[];
  readonly replicas?: number;
  /** The port that the program listens on. It is published on a free port, which `url` names. */
  readonly port?: number;
  readonly env?: Readonly<Record<string, string>>;
  /** The working directory. Default: that of this process. */
  readonly cwd?: string;
  /** More flags of `skein run`, such as `["--network", "back"]`. */
  readonly flags?: readonly string[];
}

/** The name of another service, or the number of a port of this machine. */
export type LinkPeer = string | number;

export interface CutLinkOptions {
  /** Resets open connections, and refuses new ones. */
  readonly reset?: boolean;
}

/** Give at least one delay. 0 removes a delay, and one that is left out stays as it is. */
export interface SlowOptions {
  /** Added to every sync of Skein's own files. At most 10,000. With "hang", none completes. */
  readonly diskMs?: number | "hang";
  /** Added to each round trip to other nodes and to the machine's ports. At most 5,000. */
  readonly linkMs?: number;
}

export interface ChaosOptions {
  /** Pass an app whose tasks crash, if it recovers. */
  readonly allowCrashes?: boolean;
  /** Pass an app whose SQLite database a fault discards. */
  readonly allowDiscardedDatabases?: boolean;
  /** Pass an app that stores a write twice. */
  readonly allowDuplicates?: boolean;
  /** With `false`, fail if a list during a fault lacks an acknowledged ID. */
  readonly staleReads?: boolean;
  /** A shell command to repeat instead of requests to the published port. */
  readonly check?: string;
  /**
   * Stores the ID through the app, in place of requests. The write counts as acknowledged unless
   * this throws, or returns `false` or a response that is not `ok`. It needs `list`.
   */
  readonly write?: (id: string, replica: ChaosReplica) => unknown;
  /** Returns all stored IDs, as text or as an array of IDs or of rows that contain them. */
  readonly list?: (replica: ChaosReplica) => StoredIds | Promise<StoredIds>;
  /** Writes a JUnit XML report to this file. */
  readonly junit?: string;
  readonly maxOutageMs?: number;
  /** The faults to inject, such as `cut-node`, `cut-node:web` or `cut-node:db.2`. */
  readonly only?: string | readonly string[];
  /** Faults to leave out, such as `cut-link`. */
  readonly skip?: string | readonly string[];
  /** Injects random, overlapping faults for this time, in place of the fixed list. */
  readonly randomMs?: number;
  /** Repeats the random faults of the report that has this seed. */
  readonly seed?: number;
  /** The time to recover from a fault, and then to list every write. Default: 60,000. */
  readonly timeoutMs?: number;
}

/** Where one call of `write` or `list` should connect, so that every replica is tested. */
export interface ChaosReplica {
  /** Such as `web.1`. Undefined for the balanced port. */
  readonly name: string | undefined;
  /** The host and the port, such as `127.1.0.2:8080`. Empty if no port is published. */
  readonly address: string;
}

export type StoredIds = string | Iterable<unknown>;

export interface ChaosWrites {
  readonly acknowledged: number;
  readonly lost: readonly string[];
  /** How many of the lost IDs were written before the fault that lost them. */
  readonly lostEarlier: number;
  /** The IDs that were missing after a fault, and arrived later in the run. They pass. */
  readonly late: readonly string[];
  /** The replicas without some acknowledged IDs that are not lost. That fails the run. */
  readonly lacking: readonly { readonly replica?: string; readonly ids: readonly string[] }[];
  /** They fail the run without `allowDuplicates`. */
  readonly duplicated: readonly string[];
  /** How many lists during a fault lacked an ID that was acknowledged before they began. */
  readonly stale: readonly { readonly replica?: string; readonly reads: number }[];
  /** The replicas that gave no list, as a standby may. */
  readonly unchecked: readonly string[];
  /** Why the writes could not be compared. That fails the run. */
  readonly error?: string;
}

export interface ChaosReport {
  readonly passed: boolean;
  /** The directory with the logs, the timeline and the faults of a run that did not pass. */
  readonly evidence?: string;
  /** The HTML file with the rows and a picture of the requests, also of a run that passed. */
  readonly page?: string;
  readonly faults: readonly ChaosRow[];
  /** The totals and the longest outage of all faults. */
  readonly requests: number;
  readonly failed: number;
  readonly slow: number;
  readonly outageMs: number;
  /** Of all faults. Absent if data was not checked. */
  readonly writes?: ChaosWrites;
  /** The files that tasks had written into their copies of a project, and that faults discarded. */
  readonly discarded: readonly string[];
  /** Of a run with `randomMs`. */
  readonly seed?: number;
  /** The services and ports that were left out, or that the requests may not reach. */
  readonly untested: readonly {
    readonly service: string;
    readonly port?: number;
    readonly cause: string;
    readonly remedy: string;
  }[];
  /** The services whose direct connections `cut-node` does not reach. */
  readonly unaffected: readonly string[];
  readonly warnings: readonly string[];
}

/** A skipped fault has only `fault`, `result` and `cause`. */
export interface ChaosRow {
  readonly fault: string;
  readonly result: "recovered" | "outage-too-long" | "not-recovered" | "skipped";
  /** False also for a `recovered` app that has `failures`. */
  readonly passed?: boolean;
  /** Why it has not passed, the worst first. */
  readonly failures?: readonly (
    | "lost"
    | "not-recovered"
    | "lacking"
    | "outage-too-long"
    | "not-checked"
    | "crashed"
    | "duplicated"
    | "discarded-database"
    | "stale"
  )[];
  /** The tasks that failed although the fault did not hit them. */
  readonly crashes?: number;
  /** The task, node or service that was hit. */
  readonly target?: string;
  readonly requests?: number;
  /** Without the expected failures of a standby, or of a replica that the fault hit. */
  readonly failed?: number;
  readonly slow?: number;
  /** The longest outage. */
  readonly outageMs?: number;
  readonly lastError?: string;
  readonly cause?: string;
  readonly writes?: ChaosWrites;
  readonly discarded?: readonly {
    readonly service: string;
    readonly task: string;
    readonly files: readonly string[];
    /** Those of the files that belong to a SQLite database. */
    readonly databases: readonly string[];
  }[];
  /** The random faults that were due `atMs` after this one, and ended with it. */
  readonly overlaps?: readonly (Pick<ChaosRow, "fault" | "target" | "cause"> & {
    readonly atMs: number;
    readonly result?: "skipped";
  })[];
  /** The command that injects this fault again. It lacks the functions `write` and `list`. */
  readonly repeat?: string;
}

export interface WaitOptions {
  readonly timeoutMs?: number;
}

export type Truthy<T> = Exclude<T, false | 0 | "" | null | undefined>;
