/**
 * The interface through which the agent runs tasks. `engine/process-engine.ts` implements it for
 * processes and containers, and the simulator has its own. Results arrive as events. No call throws
 * for an error of the user or of the system.
 */

import type { TaskId } from "@skein/common/ids";
import type { MessageCode } from "@skein/common/model/message-codes";
import type { Mount } from "@skein/common/model/mount";
import type { AttachedNetwork } from "@skein/common/model/network";
import type { TaskPrivileges } from "@skein/common/model/privileges";
import type { SecretVariable } from "@skein/common/model/secret-env";
import type { ContainerOptions, HealthCheck } from "@skein/common/model/service";
import type { RequiredVolume } from "@skein/common/model/volume";
import type { ContainerResources } from "./limits/resources.ts";

/** A task with templates expanded and everything resolved that does not touch the system. */
export interface RunSpec {
  readonly taskId: TaskId;
  /** Shown in messages: "web.1". */
  readonly name: string;
  /** The node's name, for messages. Absent when no other node could have run the task. */
  readonly nodeName?: string;
  /** Program and arguments. Empty only when an image supplies them. */
  readonly argv: readonly string[];
  /** The task's whole environment. Nothing is inherited from the agent. */
  readonly env: Readonly<Record<string, string>>;
  /** Absolute; undefined: the engine's default. */
  readonly directory?: string;
  readonly user?: string;
  /** `user` is the service's own default user; the spec named none. */
  readonly ownUser?: true;
  /** Absolute path of the task's HOME, which is created and removed with the task. */
  readonly home?: string;
  readonly stopSignal: string;
  readonly stopGraceMs: number;
  /** The task's own address on the host, as the data plane provides it: "127.65.0.5". */
  readonly hostAddress?: string;
  readonly limitNanoCpus?: number;
  readonly limitMemoryBytes?: number;
  readonly limitPids?: number;
  readonly resources?: ContainerResources;
  readonly ulimits?: readonly {
    readonly name: string;
    readonly soft: number;
    readonly hard: number;
  }[];
  readonly oomScoreAdj?: number;
  /** Absolute path of a named pipe to use as standard input. The caller holds it open. */
  readonly input?: string;
  /** Standard input is the pipe `stdin` in the task's directory, open while the task runs. */
  readonly keepsInput?: true;
  /** The task runs in a terminal, whose output becomes the task's standard output. */
  readonly terminal?: true;
  /** The task's output is discarded. */
  readonly dropOutput?: true;
  readonly files?: readonly TaskSecretFile[];
  /** Variables that the engine fills in from `files`. They are not in `env`. */
  readonly secretVariables?: readonly SecretVariable[];
  /** With `hostUts`, a container shares the machine's hostname and domain name. */
  readonly rights?: TaskPrivileges & { readonly hostUts?: true };
  /** Kernel settings, applied only in the task's own namespaces. */
  readonly sysctls?: Readonly<Record<string, string>>;
  /** The task's overlay networks. It has their addresses only in a network namespace of its own. */
  readonly networks?: readonly AttachedNetwork[];
  /** Path of the task's network namespace. Absent: the task uses the node's network. */
  readonly networkNamespace?: string;
  /** The user namespace that owns that network namespace, if the worker is not root. */
  readonly userNamespace?: string;
  /** That namespace's localhost leads to the machine, except at the task's listeners and ports. */
  readonly localhost?: { readonly ownPorts: readonly number[] };
  /** The mounts that only this task sees. */
  readonly mounts?: readonly TaskMount[];
  /** The bundle that must be unpacked in `directory` before the program starts. */
  readonly bundle?: { readonly name: string; readonly digest: string };
  /** Its image and bundles may use the disk's reserve. */
  readonly mayUseReserve?: true;
  /** The task starts in a copy of its bundle or project snapshot instead (bundle-copy.ts). */
  readonly isWritable?: true;
  /** The task gets the variables of the `.env` in `directory`, except for the `fixed` ones. */
  readonly dotenv?: { readonly fixed: readonly string[] };
  /** The bundle is an image, and the task runs in a container. */
  readonly image?: RunImageSpec;
  /** The image's health check. Known once the task is prepared. */
  readonly imageHealth?: HealthCheck;
  /** The container's user and added groups, by name. Known once the task is prepared. */
  readonly containerUser?: {
    readonly name: string;
    readonly groups: readonly string[];
    /** The task or its image sets HOME, which then applies to every user. */
    readonly hasHome: boolean;
  };
  /** Everything except the task's own mounts is read-only. */
  readonly readOnly?: true;
  /** Extra lines for the task's hosts file: "10.0.0.1 db". */
  readonly hosts?: readonly string[];
  /** What `host-gateway` stands for in `hosts`, if the task's node routes to the machine itself. */
  readonly hostGateway?: string;
  readonly names?: TaskDnsConfig;
  /** The node's DNS server. Used only if the task has a mount namespace for another reason. */
  readonly nameServer?: string;
}

/** The parts of a task's spec that are merged with the defaults of its image. */
export interface RunImageSpec extends ContainerOptions {
  /** The directory of the node's bundles and layers. */
  readonly bundles: string;
  /** The entrypoint and its arguments. If empty, the image's are used. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  /** The spec names no stop signal, so the image's applies. */
  readonly hasOwnSignal: boolean;
  /** Absent: the container's short id. */
  readonly hostname?: string;
  /** Variables that apply unless the image sets them. */
  readonly defaultEnv?: Readonly<Record<string, string>>;
  /** `HOST` and `PORT` of `defaultEnv` do not apply if the image was written for Docker. */
  readonly mayOmitListenEnv?: true;
  /** A directory that the task's environment refers to. It must be mounted in the container. */
  readonly preload?: string;
}

/** Settings for the task's resolv.conf. An empty list keeps the node's setting. */
export interface TaskDnsConfig {
  readonly servers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}

/** A mount that only the task sees. Paths are absolute. */
export type TaskMount = { readonly target: string; readonly readOnly?: true } & (
  | {
      readonly kind: "bind";
      readonly source: string;
      /** Not recursive: mounts below the source are left out. */
      readonly alone?: true;
      /** Mounts that the node makes there later do not propagate to the task. */
      readonly private?: true;
      /** They do propagate, into a container too. */
      readonly slave?: true;
      /** The source is a volume's directory, whose files may come from any image. */
      readonly volume?: true;
      /** Flags from the volume's options: "ro", "noexec", "nosuid". */
      readonly restrictions?: readonly string[];
      /** Only this part of a volume is mounted. Other tasks may change it (subpath-script.ts). */
      readonly subpath?: VolumeSubpath;
      /** The source lies in this bundle, which must be fetched first and never be written to. */
      readonly bundle?: { readonly name: string; readonly digest: string };
    }
  /** A directory on the node that outlives its tasks. It is created if missing. */
  | {
      readonly kind: "volume";
      /** Empty for an anonymous volume, which no other task gets. */
      readonly name: string;
      readonly labels: Readonly<Record<string, string>>;
      /** The driver options: `type`, `device` and `o`. */
      readonly options?: Readonly<Record<string, string>>;
      /** The group shared by the tasks that mount the volume, so each can write to all files. */
      readonly group?: number;
      readonly subpath?: string;
    }
  /** A file with this text. */
  | { readonly kind: "text"; readonly text: string }
  | ({ readonly kind: "tmpfs" } & Pick<Mount, "sizeBytes" | "mode" | "exec" | "uid" | "gid">)
);

export interface VolumeSubpath {
  /** Relative to the volume's directory. */
  readonly path: string;
  /** The mode of the directories that have to be created, in octal. */
  readonly mode: string;
  /** Their owner, in `chown` syntax. Empty where there is only one id. */
  readonly owner: string;
}

/** A secret or config file, written below the task's directory for that kind. */
export interface TaskSecretFile {
  readonly kind: "secret" | "config";
  /** Already checked to hold no "..". An absolute target is also mounted at that path. */
  readonly target: string;
  /** Numeric ids. Anything else means the task's user, and so does 0 for a plain process. */
  readonly uid: string;
  readonly gid: string;
  readonly mode: number;
  readonly data: Uint8Array;
}

export type EngineEvent =
  /** The task's bundle or image is being downloaded, or it waits for a volume. */
  | { readonly kind: "fetching"; readonly taskId: TaskId; readonly message: string }
  /** Everything is in place, the process has not started. `startsMax` is the node's limit now. */
  | {
      readonly kind: "prepared";
      readonly taskId: TaskId;
      readonly startsMax?: number;
      /** The copies of its named volumes. agent/volumes/start-guard.ts adds them. */
      readonly volumes?: RequiredVolume[];
    }
  /** The task cannot start. `error` is the system's message. */
  | {
      readonly kind: "rejected";
      readonly taskId: TaskId;
      readonly error: string;
      readonly errorCode?: MessageCode;
      /** Docker's exit code, if the task's container could not start. */
      readonly exitCode?: number;
      readonly outOfMemory?: true;
    }
  /** A task with an image has a process, which creates its container. It may yet be `rejected`. */
  | { readonly kind: "spawned"; readonly taskId: TaskId }
  /** The program runs. For a task with an image, its container exists. */
  | {
      readonly kind: "started";
      readonly taskId: TaskId;
      readonly pid: number;
      readonly imageHealth?: HealthCheck;
    }
  /** Startup is over: the program is idle or doing its work. Sent unless the task ends first. */
  | { readonly kind: "settled"; readonly taskId: TaskId }
  /**
   * The task ended. `exitCode` is 128 + the signal number if a signal killed it. `stopped` means
   * that we asked it to stop. Sent once for each task that was started or adopted.
   */
  | {
      readonly kind: "exited";
      readonly taskId: TaskId;
      readonly exitCode: number;
      readonly stopped: boolean;
      /** The kernel killed one of its processes for lack of memory. */
      readonly outOfMemory?: true;
      /** Why the engine killed it, with the remedy. */
      readonly killReason?: string;
    }
  /** The stop signal had no effect, so the task will run until the end of its grace period. */
  | { readonly kind: "ignored-stop"; readonly taskId: TaskId }
  /** The result of `check`. */
  | ({ readonly kind: "checked"; readonly taskId: TaskId } & HealthCheckResult)
  /** The task was paused or resumed: by `docker pause` or `unpause`, or resumed for a stop. */
  | { readonly kind: "paused"; readonly taskId: TaskId; readonly isPaused: boolean }
  /** This machine cannot grant something in the spec, such as a limit. The task runs without it. */
  | { readonly kind: "warning"; readonly taskId: TaskId; readonly message: string };

/** One run of a health check: a command that runs in the task's environment. */
export interface HealthCheckSpec {
  readonly taskId: TaskId;
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly directory?: string;
  readonly user?: string;
  readonly rights?: TaskPrivileges;
  readonly timeoutMs: number;
  readonly ulimits?: RunSpec["ulimits"];
  /** The task has a limit on CPU, memory or processes. */
  readonly isLimited?: true;
  /** The task's OOM score and the directories of its cgroups. The engine adds them. */
  readonly oomScoreAdj?: number;
  readonly cgroups?: readonly string[];
}

export interface HealthCheckResult {
  readonly healthy: boolean;
  /** One human-readable line. */
  readonly output: string;
  /** The node could not run the check, so the result says nothing about the task. */
  readonly skipped?: true;
  /** Absent if no check was tried. */
  readonly log?: HealthCheckLogEntry;
}

/** A check as `docker inspect` shows it. Times are wall milliseconds. */
export interface HealthCheckLogEntry {
  readonly startedAt: number;
  readonly endedAt: number;
  readonly exitCode: number;
  readonly output: string;
}

/** A task found on disk after the agent restarted. */
export interface AdoptedTask {
  readonly taskId: TaskId;
  readonly state: "running" | "exited";
  /** Its container does not exist yet. `started`, `rejected` or `exited` follows. */
  readonly isStarting?: true;
  readonly pid?: number;
  readonly exitCode?: number;
  /** It ran when the machine went down, or exited with 0 before that, perhaps on its signal. */
  readonly isLost?: true;
  /** As in the event `prepared`, for a running task. */
  readonly volumes?: RequiredVolume[];
  /** Why its container could not start. */
  readonly error?: string;
  readonly outOfMemory?: true;
  /** The task is still paused by `docker pause`. */
  readonly paused?: true;
  readonly imageHealth?: HealthCheck;
}

export interface TaskEngine {
  /** Call once, before any other method. */
  onEvent(listener: (event: EngineEvent) => void): void;
  /**
   * Lists the tasks that a previous agent left. Running ones are adopted and later emit `exited`.
   */
  adopt(done: (found: readonly AdoptedTask[]) => void): void;
  /** A task that has ended may be prepared again. It keeps its output and its writable layer. */
  prepare(spec: RunSpec): void;
  start(taskId: TaskId): void;
  /** Always followed by `checked`, unless the task ends first. */
  check(spec: HealthCheckSpec): void;
  /**
   * Stop signal, then SIGKILL after the grace period, to the whole tree. Idempotent. `graceMs`
   * replaces the period in the task's spec.
   */
  stop(taskId: TaskId, graceMs?: number): void;
  /** Deletes files and output of an ended task. */
  remove(taskId: TaskId): void;
}

/** In the directory of the node's bundles: those that tasks mount. Only the worker may enter it. */
export const MOUNTED_BUNDLES = "mounted";
