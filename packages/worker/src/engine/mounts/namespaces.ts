/**
 * Gives a task its own mount namespace and, if its spec names one, a network namespace. Uses
 * `unshare` and `nsenter` of util-linux, as root or as an ordinary user if the kernel allows user
 * namespaces. node-checks.ts probes for support, which is reported to the leader.
 *
 * Invariants:
 *   N2. A namespace lives only as long as a process in it or a descriptor of the agent, so no crash
 *       leaves anything to clean up.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import {
  findMachineFault,
  formatMachineFault,
  IMAGE_CHECKS,
} from "@skein/common/model/machine-fault";
import { getSysctlNamespace } from "@skein/common/model/sysctl";
import { fail, ok, type Result } from "@skein/common/result";
import { findHostTool } from "@skein/common/system/process/host-tool";
import type { RunSpec } from "../engine.ts";
import { NodeChecks } from "../node-checks.ts";
import { buildFindExecutableScript } from "../process/find-program.ts";
import { buildNsenterOptions } from "../process/launch.ts";
import type { NsenterCommand } from "../process/launch-spec.ts";
import { describeSystemError, getSearchPath } from "../process/resolve.ts";
import { shellQuote } from "../shell-quote.ts";
import { buildMountScript, type MountPlan } from "./mount-plan.ts";

/** Timeout for a task's mounts: a file server that does not respond must not block it forever. */
const NAMESPACE_MS_MAX = 30_000;
/** Bytes kept of the system's error message when namespaces cannot be set up: one line. */
const NAMESPACE_ERROR_BYTES_MAX = 512;

/** The kinds of isolation that a node can offer its tasks. */
export type NamespaceKind = "mounts" | "network" | "images";

/** Namespaces that have been created but in which nothing runs yet. */
export interface OpenNamespaces {
  /** The absolute path of the task's program inside the namespaces. */
  readonly program: string;
  /** Valid for a process that inherits `descriptors` as descriptors 5 and up. */
  readonly nsenter: NsenterCommand;
  readonly descriptors: readonly number[];
  close(): void;
}

/** The mount script runs as root, so it must not find its commands through the task's PATH. */
const SYSTEM_PATH = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" };

interface Tools {
  readonly unshare: string;
  readonly nsenter: string;
}

/** The first descriptor number that the wrapper does not use. */
const FIRST_DESCRIPTOR = 5;

export function needsNamespaces(spec: RunSpec): boolean {
  const { mounts, readOnly, hosts, names, sysctls, networkNamespace } = spec;
  const settings = [mounts, readOnly, hosts, names, sysctls, networkNamespace];
  return settings.some((setting) => setting !== undefined);
}

export class TaskNamespaces {
  readonly #tools: Tools = { unshare: findHostTool("unshare"), nsenter: findHostTool("nsenter") };
  readonly #isRoot = process.getuid?.() === 0;
  readonly checks: NodeChecks;

  /** Containers keep their files in `stateDir`. */
  constructor(stateDir?: string) {
    this.checks = new NodeChecks(stateDir);
  }

  /** Why this machine cannot create namespaces, with the remedy. Undefined if it can. */
  get unsupportedReason(): string | undefined {
    const find = () => findMachineFault(this.checks.faults(), ["namespaces"]);
    if (find() !== undefined) this.checks.update();
    const fault = find();
    return fault && formatMachineFault(fault);
  }

  kinds(): readonly NamespaceKind[] {
    const faults = this.checks.faults();
    if (findMachineFault(faults, ["namespaces"]) !== undefined) return [];
    const images = findMachineFault(faults, IMAGE_CHECKS) ? [] : (["images"] as const);
    return this.#isRoot ? ["mounts", "network", ...images] : ["mounts", ...images];
  }

  /** Why this machine cannot run a container, with the remedy. Undefined if it can. */
  async checkImages(): Promise<string | undefined> {
    const fault = findMachineFault(await this.checks.checkContainers(), IMAGE_CHECKS);
    return fault && formatMachineFault(fault);
  }

  /** Returns why the spec's namespaces cannot be created, or undefined if they can. */
  checkSpec(spec: RunSpec): string | undefined {
    if (!needsNamespaces(spec)) return undefined;
    const { networkNamespace, sysctls = {} } = spec;
    if (this.unsupportedReason !== undefined)
      return `cannot create a mount namespace: ${this.unsupportedReason}`;
    const setting = Object.keys(sysctls).find((name) => getSysctlNamespace(name) === "net");
    if (setting !== undefined && networkNamespace === undefined) {
      return `cannot set ${setting}: the task uses the node's network`;
    }
    const isPrivileged = this.#isRoot || spec.userNamespace !== undefined;
    if (networkNamespace === undefined || isPrivileged) return undefined;
    return "cannot create a network namespace: the worker does not run as root";
  }

  /** On failure, returns the reason to reject the task. */
  async create(spec: RunSpec, plan: MountPlan): Promise<Result<OpenNamespaces, string>> {
    const { networkNamespace, userNamespace, argv, env } = spec;
    const [program = ""] = argv;
    const wanted = { name: program, directory: spec.directory ?? "/", path: getSearchPath(env) };
    // The final `read` keeps the shell alive until its pipe closes, at the latest with the agent.
    const settings = sysctlScript(spec.sysctls ?? {});
    const script = [
      ...settings,
      ...buildMountScript(plan),
      buildFindExecutableScript(wanted),
      "read -r _",
    ].join("\n");
    const owner = userNamespace === undefined ? [] : enterUser(userNamespace);
    const network =
      networkNamespace === undefined
        ? []
        : [this.#tools.nsenter, ...owner, `--net=${networkNamespace}`, "--"];
    // The user namespace that owns the network already grants all privileges.
    const isOwner = this.#isRoot || userNamespace !== undefined;
    const user = isOwner ? [] : ["--user", "--map-root-user"];
    const unshare = [
      ...[this.#tools.unshare, ...user, "--mount", "--propagation", "slave"],
      ...(settings.length === 0 ? [] : ["--ipc"]),
      "--",
    ];
    const [file = "", ...args] = [...network, ...unshare, "/bin/sh", "-c", script];
    const stdio = ["pipe", "pipe", "pipe"] as const;
    const child = spawn(file, args, { cwd: "/", env: SYSTEM_PATH, stdio: [...stdio] });
    const found = await firstLine(child);
    try {
      return found.ok ? ok({ program: found.value, ...this.#open(child) }) : found;
    } catch (error) {
      return fail(describeSystemError(error));
    } finally {
      child.stdin.end();
    }
  }

  /** How to enter a running process's namespaces. Undefined if they are all the agent's. */
  nsenterFor(pid: number): NsenterCommand | undefined {
    const options = buildNsenterOptions(pid);
    return options.length === 0 ? undefined : this.#nsenter(options);
  }

  #open({ pid = 0 }: ChildProcess): Omit<OpenNamespaces, "program"> {
    const descriptors: number[] = [];
    const close = (): void => {
      for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
    };
    try {
      const options = buildNsenterOptions(pid).map((option, at) => {
        const [name = "", path = ""] = option.split("=");
        descriptors.push(openSync(path, "r"));
        return `${name}=/proc/self/fd/${FIRST_DESCRIPTOR + at}`;
      });
      return { nsenter: this.#nsenter(options), descriptors, close };
    } catch (error) {
      close();
      throw error;
    }
  }

  #nsenter(options: readonly string[]): NsenterCommand {
    const { nsenter, unshare } = this.#tools;
    if (this.#isRoot) return { command: [nsenter, ...options], become: [] };
    const ids = [`--map-user=${process.getuid?.()}`, `--map-group=${process.getgid?.()}`];
    return {
      command: [nsenter, "--preserve-credentials", ...options],
      become: [unshare, "--user", ...ids, "--"],
    };
  }
}

/** Options of `nsenter` that enter a user namespace, in which an ordinary user is root. */
function enterUser(userNamespace: string): readonly string[] {
  return ["--preserve-credentials", `--user=${userNamespace}`];
}

function sysctlScript(sysctls: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(sysctls).map(([name, value]) => {
    const path = `/proc/sys/${name.replaceAll(".", "/")}`;
    const command = `said=$( (printf %s ${shellQuote(value)} >${shellQuote(path)}) 2>&1 )`;
    const prefix = shellQuote(`cannot set ${name}: `);
    return `${command} || { printf '%s\\n' ${prefix}"$said" >&2; exit 1; }`;
  });
}

/** Resolves to the line that the script prints on success, or to the reason why it failed. */
function firstLine(child: ChildProcess): Promise<Result<string, string>> {
  return new Promise((done) => {
    let line = "";
    let stderr = "";
    const finish = (result: Result<string, string>): void => {
      clearTimeout(timer);
      done(result);
    };
    const timer = setTimeout(() => {
      child.kill("SIGKILL");
      finish(fail(`mounting timed out after ${NAMESPACE_MS_MAX} ms`));
    }, NAMESPACE_MS_MAX);
    child.stdin?.on("error", () => undefined); // EPIPE: the script ended, which is handled below.
    child.stderr?.on("data", (chunk: Buffer) => {
      stderr = (stderr + chunk.toString()).slice(0, NAMESPACE_ERROR_BYTES_MAX);
    });
    child.stdout?.on("data", (chunk: Buffer) => {
      line += chunk.toString();
      if (line.endsWith("\n")) finish(ok(line.slice(0, -1)));
    });
    child.once("error", (error) => finish(fail(describeSystemError(error))));
    child.once("close", (code) =>
      finish(fail(stderr.trim() || `unshare exited with status ${code}`)),
    );
  });
}
