/**
 * The query parameters of each endpoint of Docker's API (1.50), plus Skein's additions. Handlers
 * see no others, so the API's description names exactly the parameters that are read.
 */
import type { Endpoint, Route } from "./routes.ts";

/** Docker's parameters. Endpoints without any are left out. */
export const DOCKER_QUERY_PARAMETERS: Readonly<Partial<Record<Endpoint, readonly string[]>>> = {
  "GET /containers/json": ["all", "limit", "size", "filters"],
  "POST /containers/create": ["name", "platform"],
  "GET /containers/{id}/json": ["size"],
  "GET /containers/{id}/top": ["ps_args"],
  "GET /containers/{id}/logs": [
    "follow",
    "stdout",
    "stderr",
    "since",
    "until",
    "timestamps",
    "tail",
  ],
  "GET /containers/{id}/stats": ["stream", "one-shot"],
  "POST /containers/{id}/resize": ["h", "w"],
  "POST /containers/{id}/start": ["detachKeys"],
  "POST /containers/{id}/stop": ["signal", "t"],
  "POST /containers/{id}/restart": ["signal", "t"],
  "POST /containers/{id}/kill": ["signal"],
  "POST /containers/{id}/rename": ["name"],
  "POST /containers/{id}/attach": ["detachKeys", "logs", "stream", "stdin", "stdout", "stderr"],
  "GET /containers/{id}/attach/ws": ["detachKeys", "logs", "stream", "stdin", "stdout", "stderr"],
  "POST /containers/{id}/wait": ["condition"],
  "DELETE /containers/{id}": ["v", "force", "link"],
  "HEAD /containers/{id}/archive": ["path"],
  "GET /containers/{id}/archive": ["path"],
  "PUT /containers/{id}/archive": ["path", "noOverwriteDirNonDir", "copyUIDGID"],
  "POST /containers/prune": ["filters"],
  "GET /images/json": ["all", "filters", "shared-size", "digests", "manifests"],
  "POST /build": [
    "dockerfile",
    "t",
    "extrahosts",
    "remote",
    "q",
    "nocache",
    "cachefrom",
    "pull",
    "rm",
    "forcerm",
    "memory",
    "memswap",
    "cpushares",
    "cpusetcpus",
    "cpuperiod",
    "cpuquota",
    "buildargs",
    "shmsize",
    "squash",
    "labels",
    "networkmode",
    "platform",
    "target",
    "outputs",
    "version",
  ],
  "POST /build/prune": [
    "keep-storage",
    "reserved-space",
    "max-used-space",
    "min-free-space",
    "all",
    "filters",
  ],
  "POST /images/create": ["fromImage", "fromSrc", "repo", "tag", "message", "changes", "platform"],
  "GET /images/{name}/json": ["manifests"],
  "GET /images/{name}/history": ["platform"],
  "POST /images/{name}/push": ["tag", "platform"],
  "POST /images/{name}/tag": ["repo", "tag"],
  "DELETE /images/{name}": ["force", "noprune", "platforms"],
  "GET /images/search": ["term", "limit", "filters"],
  "POST /images/prune": ["filters"],
  "POST /commit": ["container", "repo", "tag", "comment", "author", "pause", "changes"],
  "GET /events": ["since", "until", "filters"],
  "GET /system/df": ["type"],
  "GET /images/{name}/get": ["platform"],
  "GET /images/get": ["names", "platform"],
  "POST /images/load": ["quiet", "platform"],
  "POST /exec/{id}/resize": ["h", "w"],
  "GET /volumes": ["filters"],
  "PUT /volumes/{name}": ["version"],
  "DELETE /volumes/{name}": ["force"],
  "POST /volumes/prune": ["filters"],
  "GET /networks": ["filters"],
  "GET /networks/{id}": ["verbose", "scope"],
  "POST /networks/prune": ["filters"],
  "GET /plugins": ["filters"],
  "GET /plugins/privileges": ["remote"],
  "POST /plugins/pull": ["remote", "name"],
  "DELETE /plugins/{name}": ["force"],
  "POST /plugins/{name}/enable": ["timeout"],
  "POST /plugins/{name}/disable": ["force"],
  "POST /plugins/{name}/upgrade": ["remote"],
  "POST /plugins/create": ["name"],
  "GET /nodes": ["filters"],
  "DELETE /nodes/{id}": ["force"],
  "POST /nodes/{id}/update": ["version"],
  "POST /swarm/leave": ["force"],
  "POST /swarm/update": [
    "version",
    "rotateWorkerToken",
    "rotateManagerToken",
    "rotateManagerUnlockKey",
  ],
  "GET /services": ["filters", "status"],
  "GET /services/{id}": ["insertDefaults"],
  "POST /services/{id}/update": ["version", "registryAuthFrom", "rollback"],
  "GET /services/{id}/logs": [
    "details",
    "follow",
    "stdout",
    "stderr",
    "since",
    "timestamps",
    "tail",
  ],
  "GET /tasks": ["filters"],
  "GET /tasks/{id}/logs": ["details", "follow", "stdout", "stderr", "since", "timestamps", "tail"],
  "GET /secrets": ["filters"],
  "POST /secrets/{id}/update": ["version"],
  "GET /configs": ["filters"],
  "POST /configs/{id}/update": ["version"],
};

/** Extra parameters that Skein's command line and managers send, for features that Docker lacks. */
export const SKEIN_QUERY_PARAMETERS: Readonly<Partial<Record<Endpoint, readonly string[]>>> = {
  "GET /containers/json": ["reference", "single"],
  "GET /events": ["asked", "single"],
  "GET /networks": ["asked"],
  "GET /services/{id}/logs": [
    "access",
    "framed",
    "until",
    "deleted",
    "origin",
    "masked",
    "positions",
  ],
  "GET /tasks": ["brief"],
  "GET /tasks/{id}/logs": ["framed", "until", "deleted", "origin", "masked", "positions"],
  "POST /services/{id}/update": ["to", "no-undo", "ignore-majority"],
  "POST /images/load": ["transient"],
};

const KNOWN: ReadonlyMap<string, ReadonlySet<string>> = new Map(
  [...Object.keys(DOCKER_QUERY_PARAMETERS), ...Object.keys(SKEIN_QUERY_PARAMETERS)].map((key) => {
    // The cast restores the key type that `Object.keys` loses.
    const endpoint = key as Endpoint;
    const names = [
      ...(DOCKER_QUERY_PARAMETERS[endpoint] ?? []),
      ...(SKEIN_QUERY_PARAMETERS[endpoint] ?? []),
    ];
    return [endpoint, new Set(names)];
  }),
);

/** Keeps only the parameters that the endpoint knows. dockerode also puts the body in the query. */
export function readQueryParameters({ method, path }: Route, search: string): URLSearchParams {
  const query = new URLSearchParams(search);
  // Skein's own routes report unknown parameters themselves.
  if (search === "" || path.startsWith("/skein/")) return query;
  const known = KNOWN.get(`${method} ${path}`);
  return new URLSearchParams([...query].filter(([name]) => known?.has(name) === true));
}
