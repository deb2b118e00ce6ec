/** Runs a RUN step in a `crun` container, with an image task's privileges. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { hashCacheKey } from "@skein/common/system/cache-key";
import { probeCrun } from "@skein/common/system/preflight/probes";
import { CONTAINER_DNS_ADDRESS } from "../dns/clients.ts";
import { CRUN_GLOBAL_ARGS } from "../engine/container/container.ts";
import type { ContainerUser } from "../engine/container/passwd.ts";
import { buildResolvConf } from "../engine/mounts/dns-files.ts";
import type { PlannedMount } from "../engine/mounts/mount-plan.ts";
import { listMaskedPaths } from "../images/masked-paths.ts";
import { buildOciConfig } from "../images/runtime-config.ts";
import { BUILD_NETWORK_PATH } from "./build-network.ts";
import type { BuildEnvironment, BuildFileStep, LayerStack } from "./file-step.ts";
import { findUserInRoot } from "./file-step.ts";
import { hashFileTree, lstatIfExists, resolveInRoot, walkFileTree } from "./rootfs.ts";
import { RUN_STEP_SCRIPT_PATH, type RunStepMount, type RunStepPlan } from "./run-plan.ts";
import { isProxyBuildArg } from "./stage-order.ts";
import {
  chooseStepNetwork,
  formatExtraHosts,
  hasRefusedItself,
  LOOPBACK_HINT,
  type StepNetwork,
} from "./step-network.ts";
import { runBuildTool } from "./workspace.ts";

const HOSTNAME = "skein-build";
/** If only root is mapped, apt fails to drop privileges. This file tells it not to try. */
const APT_CONFIG = "/dev/skein-apt.conf";
/** The node forwards these queries to its own servers, which may be on its loopback. */
const OWN_DNS = { servers: [CONTAINER_DNS_ADDRESS], search: [], options: [] };

const ENTER_NETWORK: Readonly<Record<StepNetwork, readonly string[]>> = {
  none: ["unshare", "--net"],
  host: [],
  own: ["nsenter", `--net=${BUILD_NETWORK_PATH}`],
};

export class DockerfileRunStep implements BuildFileStep {
  readonly plan: RunStepPlan;
  readonly #env: BuildEnvironment;
  /** The stages and images that its mounts name. */
  readonly #stacks: ReadonlyMap<string | undefined, LayerStack>;
  readonly #secretVariables = new Map<string, string>();
  readonly #locks = new Set<string>();

  constructor(env: BuildEnvironment, plan: RunStepPlan, stacks: ReadonlyMap<string, LayerStack>) {
    this.plan = { ...plan, isOffline: plan.isOffline || env.options.network === "none" };
    this.#env = env;
    this.#stacks = stacks;
  }

  /** The key covers whether each secret is given, but not its value. */
  async inputs(): Promise<unknown> {
    const { context, options } = this.#env;
    const mounts = this.plan.mounts.map((mount) => [
      Object.hasOwn(options.secrets, mount.id),
      this.#stacks.get(mount.from)?.diffIds ??
        (mount.type === "bind" && hashFileTree(walkFileTree(resolveSource(context, mount)))),
    ]);
    return [formatExtraHosts(options.hosts, "host"), mounts];
  }

  async perform(layers: readonly string[], upper: string): Promise<void> {
    const fault = probeCrun();
    if (fault !== undefined) throw new BuildError(`${fault.problem}\n${fault.remedy}`);
    const { workspace } = this.#env;
    const network = chooseStepNetwork(this.plan, this.#env.network);
    // Use tmpfs, because the container's configuration may hold secrets too.
    const bundle = workspace.tmpfs();
    const mounts = this.#generatedFiles(bundle, network);
    for (const mount of this.plan.mounts) mounts.push(...(await this.#mount(mount, bundle)));
    mounts.sort((a, b) => a.target.length - b.target.length);
    const root = join(bundle, "rootfs");
    fs.mkdirSync(root);
    workspace.overlay([...layers, this.#mountPoints(layers, mounts)], upper, root);
    const config = this.#config(findUserInRoot(root, this.plan.user), mounts);
    fs.writeFileSync(join(bundle, "config.json"), JSON.stringify(config));
    const code = await runContainer(bundle, [
      ...[...this.#locks].sort().flatMap((lock) => ["flock", "-o", lock]),
      ...ENTER_NETWORK[network],
    ]);
    if (code === 0) return;
    const command = this.plan.argv.join(" ").trim();
    const failure = `The command '${command}' returned a non-zero code: ${code}`;
    const needsHint = network === "own" && hasRefusedItself(readOwnNetworkCounters());
    throw new BuildError(needsHint ? `${failure}\n${LOOPBACK_HINT}` : failure, code);
  }

  #generatedFiles(bundle: string, network: StepNetwork): PlannedMount[] {
    const readHostFile = (path: string) =>
      fs.existsSync(path) ? fs.readFileSync(path, "utf8") : "";
    const hosts = [
      ...formatExtraHosts(this.#env.options.hosts, network),
      `127.0.0.1 localhost ${HOSTNAME}`,
      readHostFile("/etc/hosts"),
    ];
    const resolvConf = readHostFile("/etc/resolv.conf");
    const files = {
      "/etc/hosts": hosts.join("\n"),
      "/etc/resolv.conf": network === "own" ? buildResolvConf(resolvConf, OWN_DNS) : resolvConf,
      [RUN_STEP_SCRIPT_PATH]: this.plan.script,
      [APT_CONFIG]: this.#env.hasManyIds ? undefined : 'APT::Sandbox::User "root";\n',
    };
    return Object.entries(files).flatMap(([target, text]) => {
      if (text === undefined) return [];
      const source = join(bundle, hashCacheKey(target));
      fs.writeFileSync(source, text, { mode: target === RUN_STEP_SCRIPT_PATH ? 0o755 : 0o644 });
      return [{ kind: "bind", source, target }];
    });
  }

  async #mount(mount: RunStepMount, bundle: string): Promise<readonly PlannedMount[]> {
    const { type, target, readOnly } = mount;
    if (type === "secret") return this.#secret(mount, bundle);
    if (type === "tmpfs") return [{ kind: "tmpfs", target }];
    const source = await (type === "cache" ? this.#cache(mount) : this.#bindSource(mount));
    return [{ kind: "bind", source, target, ...(readOnly ? { readOnly } : {}) }];
  }

  /** Mounts the source of a bind mount. Whatever the step writes there is discarded. */
  async #bindSource(mount: RunStepMount): Promise<string> {
    const layers = (await this.#stacks.get(mount.from)?.directories()) ?? [this.#env.context];
    return resolveSource(this.#env.workspace.overlay(layers), mount);
  }

  async #cache(mount: RunStepMount): Promise<string> {
    const seed = this.#stacks.get(mount.from)?.diffIds;
    const path = this.#env.cache.mount(
      hashCacheKey(mount.id, mount.uid, mount.gid, mount.mode, seed),
    );
    if (mount.isLocked) this.#locks.add(dirname(path));
    if (fs.existsSync(path)) return path;
    const fresh = this.#env.workspace.directory();
    if (seed !== undefined) runBuildTool(["cp", "-aT", await this.#bindSource(mount), fresh]);
    this.#setOwner(fresh, mount);
    // Another build may have made it meanwhile.
    if (!fs.existsSync(path)) fs.renameSync(fresh, path);
    return path;
  }

  #secret(mount: RunStepMount, bundle: string): readonly PlannedMount[] {
    const { id, target, variable } = mount;
    const { secrets } = this.#env.options;
    if (!Object.hasOwn(secrets, id)) {
      if (!mount.isRequired) return [];
      throw new BuildError(`secret ${id} is required\nRun: skein build --secret id=${id},src=FILE`);
    }
    const value = Buffer.from(secrets[id] ?? "", "base64");
    if (variable !== undefined) this.#secretVariables.set(variable, value.toString());
    if (target === "") return [];
    const source = join(bundle, hashCacheKey(id, target));
    fs.writeFileSync(source, value);
    this.#setOwner(source, mount);
    return [{ kind: "bind", source, target, readOnly: true }];
  }

  #setOwner(path: string, { uid, gid, mode }: RunStepMount): void {
    if (this.#env.hasManyIds) fs.chownSync(path, uid, gid);
    fs.chmodSync(path, mode);
  }

  /** A layer with the missing mount points, so that they do not end up in the image. */
  #mountPoints(layers: readonly string[], mounts: readonly PlannedMount[]): string {
    const { workspace } = this.#env;
    const layer = workspace.directory();
    const root = workspace.overlay(layers, layer);
    const add = (target: string, isFile: boolean): void => {
      const path = resolveInRoot(root, target);
      if (lstatIfExists(path) !== undefined) return;
      fs.mkdirSync(isFile ? dirname(path) : path, { recursive: true });
      if (isFile) fs.writeFileSync(path, "");
    };
    for (const target of ["/proc", "/sys", "/dev"]) add(target, false);
    for (const mount of mounts)
      add(mount.target, mount.kind === "bind" && fs.statSync(mount.source).isFile());
    workspace.unmount([root]);
    return layer;
  }

  #config(user: ContainerUser, mounts: readonly PlannedMount[]): object {
    const { options, hasManyIds } = this.#env;
    const proxies = Object.entries(options.args).filter(([name]) => isProxyBuildArg(name));
    const env = {
      HOME: user.home,
      ...(hasManyIds ? {} : { APT_CONFIG }),
      ...Object.fromEntries(proxies),
      ...this.plan.env,
      ...Object.fromEntries(this.#secretVariables),
    };
    const container = {
      argv: this.plan.argv,
      directory: this.plan.directory,
      env,
      user,
      mounts,
      maskedPaths: listMaskedPaths(),
      isRoot: hasManyIds,
      architecture: process.arch,
      // The step may share the node's network and must not capture its packets.
      rights: { drop: ["CAP_NET_RAW"] },
      terminal: false,
      readOnly: false,
      hostname: HOSTNAME,
      textFile: () => "",
      isDirectory: (source: string) => fs.statSync(source).isDirectory(),
      sysctls: {},
      network: undefined,
    };
    return buildOciConfig(container, []);
  }
}

function readOwnNetworkCounters(): string {
  return runBuildTool([...ENTER_NETWORK.own, "cat", "/proc/net/snmp"]);
}

function resolveSource(root: string, { source, from }: RunStepMount): string {
  const path = resolveInRoot(root, source);
  if (lstatIfExists(path) !== undefined) return path;
  throw new BuildError(`${source} is not in ${from ?? "the build context"}`);
}

/**
 * `crun` refuses hybrid cgroups, so the script hides the v2 hierarchy. The output goes through a
 * pipe because programs reopen /dev/stdout, which fails on a socket.
 */
const SCRIPT = `v2=/sys/fs/cgroup/unified
[ ! -f $v2/cgroup.procs ] || mount -n -t tmpfs none $v2
: | { "$@"; echo $? >status; } 2>&1 | cat`;

async function runContainer(bundle: string, wrappers: readonly string[]): Promise<number> {
  const crun = [
    "crun",
    ...CRUN_GLOBAL_ARGS,
    join(bundle, "run"),
    "run",
    "--no-new-keyring",
    "step",
  ];
  const child = spawn("sh", ["-c", SCRIPT, "sh", ...wrappers, ...crun], {
    cwd: bundle,
    stdio: ["ignore", "pipe", "inherit"],
  });
  child.stdout.pipe(process.stdout, { end: false });
  await once(child, "close");
  return Number.parseInt(fs.readFileSync(join(bundle, "status"), "utf8"), 10);
}
