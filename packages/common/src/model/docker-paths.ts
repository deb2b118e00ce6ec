/** The paths of a Docker machine that stack files mount, and what a task gets for them. */
import type { Mount } from "./mount.ts";

/** /var/run is a link to /run on every current distribution. */
const DOCKER_SOCKET_PATHS: readonly string[] = ["/var/run/docker.sock", "/run/docker.sock"];
const DOCKER_DATA_DIRECTORY = "/var/lib/docker";
const DOCKER_VOLUMES_DIRECTORY = `${DOCKER_DATA_DIRECTORY}/volumes`;

/** `volumes` includes the paths below it. `data` is anything else in Docker's data directory. */
export type DockerPathKind = "socket" | "volumes" | "data";

export function classifyDockerPath(source: string): DockerPathKind | undefined {
  const path = normalizeMountPath(source);
  if (path.split("/").includes("..")) return undefined;
  if (DOCKER_SOCKET_PATHS.includes(path)) return "socket";
  if (`${path}/`.startsWith(`${DOCKER_VOLUMES_DIRECTORY}/`)) return "volumes";
  return `${path}/`.startsWith(`${DOCKER_DATA_DIRECTORY}/`) ? "data" : undefined;
}

/** "/data/" and "//data" become "/data". Keeps "..". */
export function normalizeMountPath(path: string): string {
  const parts = path.split("/").filter((part) => part !== "" && part !== ".");
  return `/${parts.join("/")}`;
}

export function listDockerMountWarnings(service: string, mounts: readonly Mount[]): string[] {
  return mounts.flatMap(({ kind, source }) => {
    switch (kind === "bind" ? classifyDockerPath(source) : undefined) {
      case "socket":
        return (
          `${service} mounts ${source}, so it can administer its node, and on a manager the ` +
          "whole cluster, even if the mount is read-only"
        );
      case "data":
        return `${service} mounts ${source}, which is empty on a node without Docker`;
      default:
        return [];
    }
  });
}

/** What the node has at a mount's source. */
export interface HostBindSource {
  readonly path: string;
  /** `api`: it is, or links to, this node's API socket. `socket`: any other socket. */
  readonly type: "api" | "socket" | "other" | "missing";
}

export interface DockerPathHost {
  readonly hasDocker: boolean;
  readonly apiSocket: string;
  readonly volumes: string;
}

export type BindDecision = { readonly warning?: string } & (
  | { readonly kind: "keep" }
  /** The task's own proxy of the API socket. */
  | { readonly kind: "proxy" }
  | { readonly kind: "redirect"; readonly source: string }
  | { readonly kind: "empty" }
);

export function decideBindSource(
  { path, type }: HostBindSource,
  host: DockerPathHost,
): BindDecision {
  if (type === "api") return { kind: "proxy" };
  const kind = classifyDockerPath(path);
  if (kind === "socket") {
    // `other` is usually the directory that `docker run -v` creates for a missing source.
    if (!host.hasDocker && type !== "socket") return { kind: "proxy" };
    const warning = `${path} is not Skein's socket on this node; for that, mount ${host.apiSocket}`;
    return { kind: "keep", warning };
  }
  if (kind === undefined || type !== "missing" || host.hasDocker) return { kind: "keep" };
  if (kind === "data") return { kind: "empty" };
  const source = host.volumes + normalizeMountPath(path).slice(DOCKER_VOLUMES_DIRECTORY.length);
  return { kind: "redirect", source };
}
