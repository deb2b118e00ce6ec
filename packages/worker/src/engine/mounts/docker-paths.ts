/** Resolves a task's mounts of Docker's paths and of the API socket, and starts its API proxy. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { promises as fs } from "node:fs";
import { createServer } from "node:net";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { decideBindSource, type HostBindSource } from "@skein/common/model/docker-paths";
import { isDockerInstalled } from "@skein/common/system/install/docker-socket";
import type { TaskMount } from "../engine.ts";
import type { MountResolver } from "../prepare.ts";
import { getServerDescriptor } from "./server-descriptor.ts";

export const PROXY_SOCKET = "api.sock";
const PROXY_PROGRAM = "api-proxy.mjs";
/** Holds the listening socket, so that a proxy that was killed restarts behind the same mount. */
const SUPERVISOR = `until "$0" --max-semi-space-size=1 ${PROXY_PROGRAM} "$1"; do
  [ -S ${PROXY_SOCKET} ] && sleep 1 || exit
done`;

export interface DockerPathOptions {
  readonly apiSocket: string;
  readonly stateDir: string;
  /** The URL of the worker's program. */
  readonly entry: string;
}

export function createDockerPathResolver(options: DockerPathOptions): MountResolver {
  return async (spec, createDirectory) => {
    if (spec.mounts?.some(({ kind }) => kind === "bind") !== true) return { spec, warnings: [] };
    const volumes = join(options.stateDir, "volumes");
    const host = { ...options, volumes, hasDocker: isDockerInstalled() };
    const warnings: string[] = [];
    let proxy: Promise<string> | undefined;
    const resolve = async (mount: TaskMount): Promise<TaskMount> => {
      if (mount.kind !== "bind") return mount;
      const decision = decideBindSource(await readSource(mount.source, host.apiSocket), host);
      if (decision.warning !== undefined) warnings.push(decision.warning);
      if (decision.kind === "keep") return mount;
      if (decision.kind === "empty") return { kind: "tmpfs", target: mount.target };
      if (decision.kind === "proxy") {
        proxy ??= createDirectory().then((directory) => startApiProxy(directory, options));
        return { ...mount, source: await proxy };
      }
      await fs.mkdir(volumes, { recursive: true, mode: 0o700 });
      return { ...mount, source: decision.source, volume: true };
    };
    return { spec: { ...spec, mounts: await Promise.all(spec.mounts.map(resolve)) }, warnings };
  };
}

async function readSource(path: string, apiSocket: string): Promise<HostBindSource> {
  const [real, api] = await Promise.all([resolveLinks(path), resolveLinks(apiSocket)]);
  if (real === api) return { path, type: "api" };
  const stat = await fs.stat(path).catch(() => undefined);
  if (stat === undefined) return { path, type: "missing" };
  return { path, type: stat.isSocket() ? "socket" : "other" };
}

/** The API socket does not exist yet while a node starts, but its directory does. */
async function resolveLinks(path: string): Promise<string> {
  const inDirectory = async () => join(await fs.realpath(dirname(path)), basename(path));
  return fs.realpath(path).catch(() => inDirectory().catch(() => path));
}

/**
 * A bind mount keeps one socket, but every server of the API creates a new one. So the task gets a
 * socket of its own, served by a process that lives as long as the task. Returns its path.
 */
async function startApiProxy(directory: string, options: DockerPathOptions): Promise<string> {
  // A copy, because an upgrade deletes the files of old versions.
  const program = fileURLToPath(new URL(`./${PROXY_PROGRAM}`, options.entry));
  await fs.copyFile(program, join(directory, PROXY_PROGRAM));
  const socket = join(directory, PROXY_SOCKET);
  // The descriptor keeps the path below the limit for sockets.
  const handle = await fs.open(directory, "r");
  const server = createServer();
  try {
    // Closing a server deletes its path, so it listens under another name.
    const temporary = `/proc/self/fd/${handle.fd}/${PROXY_SOCKET}.new`;
    await fs.rm(temporary, { force: true });
    await once(server.listen(temporary), "listening");
    // The task may run as any user. No other user can enter its directory.
    await fs.chmod(temporary, 0o666);
    await fs.rename(temporary, socket);
    const descriptor = getServerDescriptor(server);
    const child = spawn("/bin/sh", ["-c", SUPERVISOR, process.execPath, options.apiSocket], {
      cwd: directory,
      env: { PATH: process.env["PATH"] },
      detached: true,
      stdio: ["ignore", "ignore", "ignore", descriptor],
    });
    child.unref();
    await once(child, "spawn");
    return socket;
  } finally {
    server.close();
    await handle.close();
  }
}
