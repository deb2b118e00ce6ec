/**
 * Every route an API socket serves, as data: all of Docker's Engine API 1.50 and what lives under
 * `/skein/v1`. The manager's and the worker's socket share it. A route that is not served yet is
 * listed all the same, so that it responds with a reason and not with "page not found".
 *
 * A table: it may be longer than a file of code.
 */

/**
 * Which node serves a route.
 * - `any`: every node responds from its own state.
 * - `cluster`: the leader responds and other managers forward. Workers reject with Docker's fixed
 *   text unless they have their own view (`/containers/json`, `/events`).
 * - `node`: the node responds about its own plugins and similar.
 * - `task`: the node that runs the task responds, through the manager that received the request.
 * - `here`: the node's worker responds about what runs there outside the cluster's services.
 * - `upload`: the manager that received the request reads a long body as a stream.
 * - `images`: a manager responds from the cluster's images, any other node from its own.
 */
export type RouteScope = "any" | "cluster" | "node" | "task" | "here" | "upload" | "images";

export interface Route {
  readonly method: "GET" | "HEAD" | "POST" | "PUT" | "DELETE";
  /** `{id}` is one segment, `{name}` one or more (image references contain slashes). */
  readonly path: string;
  readonly name: RouteName;
  readonly scope: RouteScope;
}

const TABLE = [
  ["GET", "/_ping", "ping", "any"],
  ["HEAD", "/_ping", "ping", "any"],
  ["GET", "/version", "version", "any"],
  ["GET", "/info", "info", "any"],
  ["GET", "/metrics", "metrics", "any"],
  ["GET", "/skein/v1/status", "skein-status", "any"],
  ["GET", "/skein/v1/live", "skein-live", "any"],
  ["GET", "/skein/v1/gossip", "skein-gossip", "any"],
  ["GET", "/skein/v1/traffic", "skein-traffic", "any"],
  ["GET", "/skein/v1/audit", "skein-audit", "any"],
  ["GET", "/skein/v1/recording", "skein-recording", "any"],
  ["GET", "/skein/v1/recording/store", "skein-store-recording", "any"],
  ["GET", "/skein/v1/package", "skein-package", "any"],
  ["GET", "/skein/v1/machines/{id}", "machine-inspect", "here"],
  ["POST", "/skein/v1/machines/{id}/upgrade", "machine-upgrade", "here"],
  ["POST", "/skein/v1/machines/{id}/prune", "machine-prune", "here"],
  ["POST", "/skein/v1/machines/{id}/evict", "machine-evict", "here"],
  ["GET", "/skein/v1/machines/{id}/volume-changes", "machine-volume-changes", "here"],
  ["GET", "/skein/v1/explain/{name}", "skein-explain", "cluster"],
  ["POST", "/skein/v1/plan", "skein-plan", "cluster"],
  ["POST", "/skein/v1/services/{id}/update/dry-run", "service-dry-run", "cluster"],
  ["POST", "/skein/v1/nodes/{id}/update/dry-run", "node-dry-run", "cluster"],
  ["POST", "/skein/v1/stacks/{id}/rollback/dry-run", "stack-dry-run", "cluster"],
  ["GET", "/skein/v1/history/{id}", "skein-history", "cluster"],
  ["GET", "/skein/v1/services/{id}/deleted-tasks", "deleted-tasks", "cluster"],
  ["GET", "/skein/v1/logs", "skein-logs", "cluster"],
  ["GET", "/skein/v1/timeline", "skein-timeline", "cluster"],
  ["GET", "/skein/v1/at/{id}", "skein-at", "cluster"],
  ["POST", "/skein/v1/rebalance", "skein-rebalance", "cluster"],
  ["GET", "/skein/v1/nodes/{id}/drain", "node-drain", "cluster"],
  ["GET", "/skein/v1/volumes", "volume-copy-list", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/claim", "volume-copy-claim", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/retire", "volume-copy-retire", "cluster"],
  ["GET", "/skein/v1/volume-sets", "volume-set-list", "cluster"],
  ["GET", "/skein/v1/migrations", "migration-list", "cluster"],
  ["GET", "/skein/v1/volumes/{id}/history", "volume-history", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/snapshot", "volume-snapshot", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/move", "volume-move", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/cancel", "volume-cancel", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/promote", "volume-promote", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/restore", "volume-restore", "cluster"],
  ["POST", "/skein/v1/volumes/{id}/discard", "volume-discard", "cluster"],
  ["POST", "/skein/v1/paths/check", "path-check", "cluster"],

  ["POST", "/skein/v1/ca", "skein-ca", "cluster"],
  ["POST", "/skein/v1/store-key", "store-key-rotate", "cluster"],
  ["POST", "/skein/v1/backup", "skein-backup", "cluster"],
  ["GET", "/skein/v1/backup/schedule", "backup-schedule", "cluster"],
  ["GET", "/skein/v1/backup/offsite", "offsite-inspect", "cluster"],
  ["POST", "/skein/v1/backup/offsite", "offsite-configure", "cluster"],
  ["POST", "/skein/v1/backup/verify", "backup-verify", "cluster"],
  ["POST", "/skein/v1/backup/report", "backup-report", "cluster"],
  ["GET", "/skein/v1/clients", "client-list", "cluster"],
  ["POST", "/skein/v1/clients", "client-create", "cluster"],
  ["DELETE", "/skein/v1/clients/{id}", "client-remove", "cluster"],
  ["GET", "/skein/v1/alerts", "alert-list", "cluster"],
  ["POST", "/skein/v1/alerts", "alert-create", "cluster"],
  ["POST", "/skein/v1/alerts/{id}/test", "alert-test", "cluster"],
  ["DELETE", "/skein/v1/alerts/{id}", "alert-remove", "cluster"],

  ["GET", "/swarm", "swarm-inspect", "cluster"],
  ["POST", "/swarm/init", "swarm-init", "any"],
  ["POST", "/swarm/join", "swarm-join", "any"],
  ["POST", "/swarm/leave", "swarm-leave", "any"],
  ["POST", "/swarm/update", "swarm-update", "cluster"],
  ["GET", "/swarm/unlockkey", "swarm-unlock-key", "cluster"],
  ["POST", "/swarm/unlock", "swarm-unlock", "any"],

  ["GET", "/nodes", "node-list", "cluster"],
  ["GET", "/nodes/{id}", "node-inspect", "cluster"],
  ["POST", "/nodes/{id}/update", "node-update", "cluster"],
  ["DELETE", "/nodes/{id}", "node-remove", "cluster"],

  ["GET", "/services", "service-list", "cluster"],
  ["POST", "/services/create", "service-create", "cluster"],
  ["GET", "/services/{id}", "service-inspect", "cluster"],
  ["POST", "/services/{id}/update", "service-update", "cluster"],
  ["DELETE", "/services/{id}", "service-remove", "cluster"],
  ["GET", "/services/{id}/logs", "service-logs", "cluster"],

  ["GET", "/tasks", "task-list", "cluster"],
  ["GET", "/tasks/{id}", "task-inspect", "cluster"],
  ["GET", "/tasks/{id}/logs", "task-logs", "cluster"],

  ["GET", "/configs", "config-list", "cluster"],
  ["POST", "/configs/create", "config-create", "cluster"],
  ["GET", "/configs/{id}", "config-inspect", "cluster"],
  ["POST", "/configs/{id}/update", "config-update", "cluster"],
  ["DELETE", "/configs/{id}", "config-remove", "cluster"],

  ["GET", "/secrets", "secret-list", "cluster"],
  ["POST", "/secrets/create", "secret-create", "cluster"],
  ["GET", "/secrets/{id}", "secret-inspect", "cluster"],
  ["POST", "/secrets/{id}/update", "secret-update", "cluster"],
  ["DELETE", "/secrets/{id}", "secret-remove", "cluster"],

  ["GET", "/networks", "network-list", "cluster"],
  ["POST", "/networks/create", "network-create", "cluster"],
  ["POST", "/networks/prune", "network-prune", "cluster"],
  ["GET", "/networks/{id}", "network-inspect", "cluster"],
  ["DELETE", "/networks/{id}", "network-remove", "cluster"],
  ["GET", "/skein/v1/clock", "clock", "cluster"],
  ["GET", "/skein/v1/stacks", "stack-list", "cluster"],
  ["GET", "/skein/v1/stacks/{id}", "stack-inspect", "cluster"],
  ["POST", "/skein/v1/stacks/{id}", "stack-deploy", "cluster"],
  ["POST", "/skein/v1/stacks/{id}/rollback", "stack-rollback", "cluster"],
  ["DELETE", "/skein/v1/stacks/{id}", "stack-remove", "cluster"],

  ["GET", "/skein/v1/bundles", "bundle-list", "cluster"],
  ["GET", "/skein/v1/bundles/{id}", "bundle-inspect", "cluster"],
  ["POST", "/skein/v1/bundles", "bundle-upload", "upload"],
  ["POST", "/skein/v1/bundles/{id}", "bundle-push", "cluster"],
  ["DELETE", "/skein/v1/bundles/{id}", "bundle-remove", "cluster"],

  ["GET", "/skein/v1/networks/audit", "network-audit", "cluster"],
  ["POST", "/networks/{id}/connect", "network-connect", "cluster"],
  ["POST", "/networks/{id}/disconnect", "network-connect", "cluster"],

  ["GET", "/events", "events", "cluster"],
  ["GET", "/distribution/{name}/json", "distribution", "any"],

  ["GET", "/containers/json", "container-list", "cluster"],
  ["POST", "/containers/create", "container-create", "here"],
  ["POST", "/containers/prune", "container-prune", "here"],
  ["GET", "/containers/{id}/json", "container-inspect", "task"],
  ["GET", "/containers/{id}/top", "container-top", "task"],
  ["GET", "/containers/{id}/logs", "container-logs", "task"],
  ["GET", "/containers/{id}/changes", "container-diff", "task"],
  ["GET", "/containers/{id}/export", "container-export", "task"],
  ["GET", "/containers/{id}/stats", "container-stats", "task"],
  ["GET", "/containers/{id}/attach/ws", "container-other", "task"],
  ["GET", "/containers/{id}/archive", "container-archive", "task"],
  ["HEAD", "/containers/{id}/archive", "container-archive", "task"],
  ["PUT", "/containers/{id}/archive", "container-archive-put", "task"],
  ["POST", "/containers/{id}/resize", "container-resize", "task"],
  ["POST", "/containers/{id}/start", "container-start", "task"],
  ["POST", "/containers/{id}/stop", "container-stop", "task"],
  ["POST", "/containers/{id}/restart", "container-restart", "task"],
  ["POST", "/containers/{id}/kill", "container-kill", "task"],
  ["POST", "/containers/{id}/update", "container-update", "task"],
  ["POST", "/containers/{id}/rename", "container-rename", "task"],
  ["POST", "/containers/{id}/pause", "container-pause", "task"],
  ["POST", "/containers/{id}/unpause", "container-unpause", "task"],
  ["POST", "/containers/{id}/attach", "container-attach", "task"],
  ["POST", "/containers/{id}/wait", "container-wait", "task"],
  ["POST", "/containers/{id}/exec", "container-exec", "task"],
  ["DELETE", "/containers/{id}", "container-remove", "task"],
  ["POST", "/exec/{id}/start", "exec-start", "task"],
  ["POST", "/exec/{id}/resize", "exec-resize", "task"],
  ["GET", "/exec/{id}/json", "exec-inspect", "task"],

  ["GET", "/images/json", "image-list", "images"],
  ["GET", "/images/search", "image-search", "node"],
  ["GET", "/images/get", "image-save", "images"],
  ["POST", "/images/create", "image-pull", "images"],
  ["POST", "/images/load", "image-load", "images"],
  ["POST", "/images/prune", "image-prune", "images"],
  ["GET", "/images/{name}/json", "image-inspect", "images"],
  ["GET", "/images/{name}/history", "image-history", "images"],
  ["GET", "/images/{name}/get", "image-save", "images"],
  ["POST", "/images/{name}/push", "image-push", "images"],
  ["POST", "/images/{name}/tag", "image-tag", "images"],
  ["DELETE", "/images/{name}", "image-remove", "images"],
  ["GET", "/skein/v1/images", "image-usage", "images"],
  ["POST", "/skein/v1/images", "image-change", "cluster"],
  ["POST", "/skein/v1/images/evict", "image-evict", "images"],
  ["GET", "/skein/v1/images/{name}", "image-resolve", "images"],
  ["POST", "/skein/v1/images/{id}/unpack", "image-unpack", "here"],
  ["GET", "/skein/v1/registries", "registries-inspect", "images"],
  ["POST", "/skein/v1/registries", "registries-update", "images"],
  ["POST", "/build", "image-build", "here"],
  ["POST", "/build/prune", "build-prune", "here"],
  ["POST", "/skein/v1/build/{id}/stamps", "build-stamps", "here"],
  ["POST", "/commit", "commit", "here"],
  ["POST", "/auth", "auth", "images"],
  ["GET", "/system/df", "disk-usage", "here"],

  ["GET", "/volumes", "volume-list", "here"],
  ["POST", "/volumes/create", "volume-create", "here"],
  ["POST", "/volumes/prune", "volume-prune", "here"],
  ["GET", "/volumes/{name}", "volume-inspect", "here"],
  ["PUT", "/volumes/{name}", "volume-update", "here"],
  ["DELETE", "/volumes/{name}", "volume-remove", "here"],
  ["GET", "/skein/v1/nodes/{id}/volume", "node-volume", "here"],
  ["POST", "/skein/v1/nodes/{id}/volume", "node-volume", "here"],
  ["DELETE", "/skein/v1/nodes/{id}/volume", "node-volume", "here"],

  ["GET", "/plugins", "plugin-list", "node"],
  ["GET", "/plugins/privileges", "plugin-install", "node"],
  ["POST", "/plugins/pull", "plugin-install", "node"],
  ["POST", "/plugins/create", "plugin-install", "node"],
  ["GET", "/plugins/{name}/json", "plugin-inspect", "node"],
  ["DELETE", "/plugins/{name}", "plugin-inspect", "node"],
  ["POST", "/plugins/{name}/enable", "plugin-inspect", "node"],
  ["POST", "/plugins/{name}/disable", "plugin-inspect", "node"],
  ["POST", "/plugins/{name}/upgrade", "plugin-inspect", "node"],
  ["POST", "/plugins/{name}/push", "plugin-inspect", "node"],
  ["POST", "/plugins/{name}/set", "plugin-inspect", "node"],
  ["POST", "/session", "build-session", "here"],
  ["POST", "/grpc", "build-grpc", "node"],
] as const;

type Row = (typeof TABLE)[number];
/** "GET /services/{id}" */
export type Endpoint = { [At in Row as `${At[0]} ${At[1]}`]: true } extends infer All
  ? keyof All
  : never;

export type RouteName = (typeof TABLE)[number][2];

/** Routes that are forwarded to the target node and never served by a manager. */
export type TaskRouteName = Extract<
  (typeof TABLE)[number],
  readonly [string, string, string, "task" | "here"]
>[2];

/** Routes whose handlers send the response themselves, after reading the body. */
export type UploadRouteName = Extract<
  (typeof TABLE)[number],
  readonly [string, string, string, "upload"]
>[2];

export type ImageRouteName = Extract<Row, readonly [string, string, string, "images"]>[2];

export const API_ROUTES: readonly Route[] = TABLE.map(([method, path, name, scope]) => ({
  method,
  path,
  name,
  scope,
}));

/**
 * Such a route runs a write's own handler, and stops before the write. A query parameter would not
 * do: an older leader would ignore it, and write.
 */
export function isDryRunRoute({ path }: Route): boolean {
  return path.endsWith("/dry-run");
}
