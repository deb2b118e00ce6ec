/**
 * Runs a RUN step in a `crun` container, with an image task's privileges, on the node's network.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { BuildError } from "@skein/common/dockerfile/build-error";
import type { PlannedMount } from "../../engine/mount-plan.ts";
import { CRUN } from "../../engine/shell/container.ts";
import { findTool } from "../../engine/shell/tool.ts";
import type { ContainerUser } from "../../images/runtime-config.ts";
import { runtimeConfig } from "../../images/runtime-config.ts";
import type { RunStepPlan, StepMount } from "../run-plan.ts";
import { STEP_SCRIPT } from "../run-plan.ts";
import { isProxyArgument } from "../stage-order.ts";
import type { BuildSite, FileStep, LayerStack } from "./file-step.ts";
import { userInRoot } from "./file-step.ts";
import { entryAt, hashEntries, resolveInRoot, walkTree } from "./rooted.ts";
import { stepKey } from "./step-cache.ts";
import { runBuildTool } from "./workspace.ts";

const HOSTNAME = "skein-build";
/** If only root is mapped, apt fails to drop privileges. This file tells it not to try. */
const APT_CONFIG = "/dev/skein-apt.conf";

export class RunStep implements FileStep {
  readonly plan: RunStepPlan;
  readonly #site: BuildSite;
  /** The stages and images that its mounts name. */
  readonly #stacks: ReadonlyMap<string | undefined, LayerStack>;
  readonly #secretVariables = new Map<string, string>();
  readonly #locks = new Set<string>();

  constructor(site: BuildSite, plan: RunStepPlan, stacks: ReadonlyMap<string, LayerStack>) {
    this.plan = { ...plan, isOffline: plan.isOffline || site.options.isOffline };
    this.#site = site;
    this.#stacks = stacks;
  }

  /** The hash covers whether each secret is given, but not its value. */
  async inputs(): Promise<string> {
    const { context, options } = this.#site;
    const hash = createHash("sha256").update(JSON.stringify(options.hosts));
    for (const mount of this.plan.mounts) {
      const stack = this.#stacks.get(mount.from);
      hash.update(JSON.stringify([stack?.diffIds, Object.hasOwn(options.secrets, mount.id)]));
      if (mount.type === "bind" && stack === undefined)
        hashEntries(hash, walkTree(sourceIn(context, mount)));
    }
    return hash.digest("hex");
  }

  async perform(layers: readonly string[], upper: string): Promise<void> {
    if (findTool("crun") === "") throw new BuildError("this node lacks crun: install its package");
    const { workspace } = this.#site;
    // Use tmpfs, because the container's configuration may hold secrets too.
    const bundle = workspace.memory();
    const mounts = this.#ownFiles(bundle);
    for (const mount of this.plan.mounts) mounts.push(...(await this.#mount(mount, bundle)));
    mounts.sort((a, b) => a.target.length - b.target.length);
    const root = join(bundle, "rootfs");
    fs.mkdirSync(root);
    workspace.overlay([...layers, this.#mountPoints(layers, mounts)], upper, root);
    const config = this.#config(userInRoot(root, this.plan.user), mounts);
    fs.writeFileSync(join(bundle, "config.json"), JSON.stringify(config));
    const code = await runContainer(bundle, [
      ...[...this.#locks].sort().flatMap((lock) => ["flock", "-o", lock]),
      ...(this.plan.isOffline ? ["unshare", "--net"] : []),
    ]);
    if (code === 0) return;
    const command = this.plan.argv.join(" ").trim();
    throw new BuildError(`The command '${command}' returned a non-zero code: ${code}`, code);
  }

  #ownFiles(bundle: string): PlannedMount[] {
    const nodes = (path: string) => (fs.existsSync(path) ? fs.readFileSync(path, "utf8") : "");
    const hosts = [
      ...this.#site.options.hosts,
      `127.0.0.1 localhost ${HOSTNAME}`,
      nodes("/etc/hosts"),
    ];
    const files = {
      "/etc/hosts": hosts.join("\n"),
      "/etc/resolv.conf": nodes("/etc/resolv.conf"),
      [STEP_SCRIPT]: this.plan.script,
      [APT_CONFIG]: this.#site.hasManyIds ? undefined : 'APT::Sandbox::User "root";\n',
    };
    return Object.entries(files).flatMap(([target, text]) => {
      if (text === undefined) return [];
      const source = join(bundle, stepKey(target));
      fs.writeFileSync(source, text, { mode: target === STEP_SCRIPT ? 0o755 : 0o644 });
      return [{ kind: "bind", source, target }];
    });
  }

  async #mount(mount: StepMount, bundle: string): Promise<readonly PlannedMount[]> {
    const { type, target, readOnly } = mount;
    if (type === "secret") return this.#secret(mount, bundle);
    if (type === "tmpfs") return [{ kind: "tmpfs", target }];
    const source = await (type === "cache" ? this.#cache(mount) : this.#view(mount));
    return [{ kind: "bind", source, target, ...(readOnly ? { readOnly } : {}) }];
  }

  /** Mounts the source of a bind mount. Whatever the step writes there is discarded. */
  async #view(mount: StepMount): Promise<string> {
    const layers = (await this.#stacks.get(mount.from)?.directories()) ?? [this.#site.context];
    return sourceIn(this.#site.workspace.overlay(layers), mount);
  }

  async #cache(mount: StepMount): Promise<string> {
    const seed = this.#stacks.get(mount.from)?.diffIds;
    const path = this.#site.cache.mount(stepKey(mount.id, mount.uid, mount.gid, mount.mode, seed));
    if (mount.isLocked) this.#locks.add(dirname(path));
    if (fs.existsSync(path)) return path;
    const fresh = this.#site.workspace.directory();
    if (seed !== undefined) runBuildTool(["cp", "-aT", await this.#view(mount), fresh]);
    this.#own(fresh, mount);
    // Another build may have made it meanwhile.
    if (!fs.existsSync(path)) fs.renameSync(fresh, path);
    return path;
  }

  #secret(mount: StepMount, bundle: string): readonly PlannedMount[] {
    const { id, target, variable } = mount;
    const { secrets } = this.#site.options;
    if (!Object.hasOwn(secrets, id)) {
      if (!mount.isRequired) return [];
      throw new BuildError(`secret ${id} is required: use skein build --secret id=${id},src=FILE`);
    }
    const value = Buffer.from(secrets[id] ?? "", "base64");
    if (variable !== undefined) this.#secretVariables.set(variable, value.toString());
    if (target === "") return [];
    const source = join(bundle, stepKey(id, target));
    fs.writeFileSync(source, value);
    this.#own(source, mount);
    return [{ kind: "bind", source, target, readOnly: true }];
  }

  #own(path: string, { uid, gid, mode }: StepMount): void {
    if (this.#site.hasManyIds) fs.chownSync(path, uid, gid);
    fs.chmodSync(path, mode);
  }

  /** A layer with the missing mount points, so that they do not end up in the image. */
  #mountPoints(layers: readonly string[], mounts: readonly PlannedMount[]): string {
    const { workspace } = this.#site;
    const layer = workspace.directory();
    const root = workspace.overlay(layers, layer);
    const add = (target: string, isFile: boolean): void => {
      const path = resolveInRoot(root, target);
      if (entryAt(path) !== undefined) return;
      fs.mkdirSync(isFile ? dirname(path) : path, { recursive: true });
      if (isFile) fs.writeFileSync(path, "");
    };
    for (const target of ["/proc", "/sys", "/dev"]) add(target, false);
    for (const one of mounts)
      add(one.target, one.kind === "bind" && fs.statSync(one.source).isFile());
    workspace.unmount([root]);
    return layer;
  }

  #config(user: ContainerUser, mounts: readonly PlannedMount[]): object {
    const { options, hasManyIds } = this.#site;
    const proxies = Object.entries(options.args).filter(([name]) => isProxyArgument(name));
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
      isRoot: hasManyIds,
      // The step shares the node's network and must not capture its packets.
      rights: { drop: ["CAP_NET_RAW"] },
      terminal: false,
      readOnly: false,
      hostname: HOSTNAME,
      textFile: () => "",
      isDirectory: (source: string) => fs.statSync(source).isDirectory(),
      sysctls: {},
      network: undefined,
    };
    return runtimeConfig(container, []);
  }
}

function sourceIn(root: string, { source, from }: StepMount): string {
  const path = resolveInRoot(root, source);
  if (entryAt(path) !== undefined) return path;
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
  const crun = ["crun", ...CRUN, join(bundle, "run"), "run", "--no-new-keyring", "step"];
  const child = spawn("sh", ["-c", SCRIPT, "sh", ...wrappers, ...crun], {
    cwd: bundle,
    stdio: ["ignore", "pipe", "inherit"],
  });
  child.stdout.pipe(process.stdout, { end: false });
  await once(child, "close");
  return Number.parseInt(fs.readFileSync(join(bundle, "status"), "utf8"), 10);
}
