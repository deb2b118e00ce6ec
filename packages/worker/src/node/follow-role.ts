/**
 * Follows a change of this node's role, once its certificate shows it. Updates `node.json` and
 * starts or stops the manager process. How that manager joins or leaves the Raft group is described
 * in docs/internals/consensus.md.
 */
import type { Log } from "@skein/common/io/log";
import type { NodeConfig } from "@skein/common/model/node-config";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { isDiskFullError } from "@skein/common/system/fs/no-space";
import type { MessageFromLauncher } from "@skein/common/wire/local-messages";
import { ManagerSupervisor } from "./manager-supervisor.ts";
import { writeNodeConfig } from "./membership.ts";

/** A change of role that failed is tried again after this. Each try starts a process. */
const MANAGER_RETRY_MS = 3000;

export interface NodeRoleReconcilerOptions {
  readonly stateDir: string;
  readonly log: Log;
  /** Called when the manager is asked to leave the cluster. The manager waits for `begun`. */
  readonly leave: (begun: () => void) => void;
  /** Called when the manager is about to restart. The manager waits for `begun`. */
  readonly restart: (begun: () => void) => void;
  /** Called when a manager process has taken over the node's API socket. */
  readonly serves: () => void;
  /** Starts or stops serving the API socket in this process. Otherwise the manager serves it. */
  readonly serve: (isWorker: boolean) => Promise<void>;
  /** Frees the port on which a manager process is about to listen. */
  readonly releaseTcpPort: () => Promise<void>;
}

export class NodeRoleReconciler {
  readonly #options: NodeRoleReconcilerOptions;
  #manager: ManagerSupervisor | undefined;
  /** The latest setting of each kind. Every new manager process gets them. */
  readonly #settings = new Map<MessageFromLauncher["kind"], MessageFromLauncher>();
  #queue: Promise<void> = Promise.resolve();
  #retry: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: NodeRoleReconcilerOptions) {
    this.#options = options;
  }

  /** Call when the node starts. Returns why the node cannot run, or undefined. */
  async start(config: NodeConfig): Promise<string | undefined> {
    const failed = runsManager(config) ? await this.#startManager() : undefined;
    if (failed === undefined || !isDiskFullError(failed)) return failed;
    // The node serves its tasks without a manager process until there is space.
    this.follow("manager");
    return undefined;
  }

  /** Applies role changes one at a time, in order. A failed change is retried. */
  follow(role: NodeConfig["role"]): void {
    this.#queue = this.#queue
      .then(() => this.#follow(role))
      .catch((error: unknown) => {
        this.#options.log.write("error", "role change failed", { role, error: String(error) });
        this.#retry = setTimeout(() => this.follow(role), MANAGER_RETRY_MS);
      });
  }

  /** Passes a setting from a local cluster's launcher on to the manager process. */
  relay(setting: MessageFromLauncher): void {
    this.#settings.set(setting.kind, setting);
    this.#manager?.send(setting);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#queue;
    await this.#manager?.stop();
  }

  async #follow(role: NodeConfig["role"]): Promise<void> {
    clearTimeout(this.#retry);
    const { stateDir, log, serve, releaseTcpPort } = this.#options;
    const config = readNodeConfigFile(stateDir);
    if (config === undefined || this.#isStopped) return;
    if (config.role !== role) {
      // The Raft id and the bootstrap configuration belong to the previous membership.
      const { raftId: _raftId, bootstrap: _bootstrap, ...rest } = config;
      writeNodeConfig(stateDir, { ...rest, role });
      log.write("info", "role changed", { role });
    } else if (!runsManager(config) || this.#manager !== undefined) return;
    if (role === "worker") {
      await (this.#manager ?? this.#createSupervisor()).stop();
      this.#manager = undefined;
      // After a failed promotion this process already serves the API, so stop serving first.
      await serve(false);
      return serve(true);
    }
    await releaseTcpPort();
    const failed = await this.#startManager();
    await serve(false);
    if (failed === undefined) return;
    await serve(true);
    throw new Error(failed);
  }

  async #startManager(): Promise<string | undefined> {
    this.#manager = this.#createSupervisor();
    const failed = await this.#manager.start();
    if (failed !== undefined) this.#manager = undefined;
    return failed;
  }

  #createSupervisor(): ManagerSupervisor {
    const { stateDir, log, leave, restart } = this.#options;
    const serves = (): void => {
      for (const setting of this.#settings.values()) this.#manager?.send(setting);
      this.#options.serves();
    };
    return new ManagerSupervisor({ stateDir, log, leave, restart, serves });
  }
}

/** A local cluster's launcher starts the first managers itself. Only they have `bootstrap`. */
function runsManager(config: NodeConfig): boolean {
  return config.role === "manager" && !(config.local && config.bootstrap !== undefined);
}
