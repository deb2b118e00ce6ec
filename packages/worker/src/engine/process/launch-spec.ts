/** A program to run for a task, and the command that runs it (launch.ts). */
import type { RunSpec } from "../engine.ts";

export interface LaunchSpec {
  /** Absolute. */
  readonly program: string;
  readonly args: readonly string[];
  readonly directory: string;
  readonly env: Readonly<Record<string, string>>;
  /** `groups` applies only in a container. */
  readonly user?:
    | { readonly uid: number; readonly gid: number; readonly groups?: readonly number[] }
    | undefined;
  /** A command prefix that switches to the user and sets its privileges (privileges.ts). */
  readonly rights?: readonly string[] | undefined;
  /** Standard input is a terminal. A program in a container gets a terminal of its own. */
  readonly terminal?: true;
  /** Set before the program starts. Undefined: it inherits the agent's. */
  readonly oomScoreAdj?: number | undefined;
  /** For a further program of a running task: the task's limits, and its cgroups' directories. */
  readonly ulimits?: RunSpec["ulimits"] | undefined;
  readonly cgroups?: readonly string[] | undefined;
}

/** Describes how to enter namespaces other than this process's. */
export interface NsenterCommand {
  /** Absolute path of `nsenter`, and the options that name the namespaces. */
  readonly command: readonly string[];
  /** A prefix that turns root of a user namespace back into the worker's ordinary user. */
  readonly become: readonly string[];
  /** For a container: the directory of its files. `crun` is then used to enter it. */
  readonly container?: string;
  /** Absent for a container that an earlier release started. */
  readonly containerUser?: RunSpec["containerUser"] | undefined;
  /** The node's directory in memory (secrets.ts), for use while the disk takes no file. */
  readonly secretRoot?: string | undefined;
  /** The container's variables that are made of secrets. Its files on disk lack them. */
  readonly secretEnv?: Readonly<Record<string, string>> | undefined;
}

/** Arguments for `spawn`. */
export interface SpawnCommand {
  readonly file: string;
  readonly args: readonly string[];
  readonly options: {
    readonly cwd: string;
    readonly env: Readonly<Record<string, string>>;
    readonly uid?: number;
    readonly gid?: number;
  };
}
