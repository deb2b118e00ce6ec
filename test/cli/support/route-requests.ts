/**
 * A request for every route of the API, and the status that it gets. The type needs a row for each
 * route. `NAME` stands for a name that differs between the two managers that get the request.
 * Rows run in order. No request names a registry that would be contacted.
 */
import type { Endpoint } from "@skein/common/api/routes";
import { signKeyProof } from "@skein/common/system/tls/ca-client";
import { generateNodeKey } from "@skein/common/system/tls/certificates";

export interface RouteRequest {
  /** Fills the route's placeholder. */
  readonly id?: string;
  /** A `version` is replaced by the object's current version, and NOW by the time. */
  readonly query?: string;
  /** Bytes, JSON, or a function of `Known` that returns either. */
  readonly body?: unknown;
  /** The request is refused with 503 until the previous one has taken full effect. */
  readonly isRetried?: true;
  /** The response does not end, so only its head is compared. */
  readonly isEndless?: true;
  /** The response is about the manager that sends it, so only its head is compared. */
  readonly isLocal?: true;
}

/** Values that the test reads from the cluster. */
export interface Known {
  /** The ids that NODE, TASK, CONTAINER and EXEC stand for. */
  readonly ids: Readonly<Record<string, string>>;
  readonly backupKey: object;
  readonly archive: Uint8Array;
  readonly digest: string;
}

export type RouteRow = readonly [status: number, request?: RouteRequest];

export const TASK = { ContainerSpec: { Image: "host", Command: ["sleep", "600"] } };

const own = { id: "NAME" };
const missing = { id: "missing" };
const local = { isLocal: true } as const;
const version = "version=0";
const service = { Name: "NAME", TaskTemplate: TASK, Mode: { Replicated: { Replicas: 0 } } };
const data = { Name: "NAME", Data: "eA==" };
const stack = { services: { app: { image: "host", command: "true", deploy: { replicas: 0 } } } };
const registries = { mirrors: [], insecure: [], authorities: [] };
const client = (): object => ({ name: "NAME", ...signKeyProof("client", generateNodeKey()) });

const node = { id: "NODE" };
const container = { id: "CONTAINER" };
const nodeSpec = { Role: "worker", Availability: "active" };

export const ROUTE_REQUESTS: Readonly<Record<Endpoint, RouteRow>> = {
  "GET /_ping": [200],
  "HEAD /_ping": [200],
  "GET /version": [200],
  "GET /info": [200, local],
  "GET /metrics": [200, local],
  "GET /skein/v1/status": [200, local],
  "GET /skein/v1/live": [200, { isEndless: true }],
  "GET /skein/v1/gossip": [200, local],
  "GET /skein/v1/traffic": [200, local],
  "GET /skein/v1/audit": [200, local],
  "GET /skein/v1/recording": [200, local],
  "GET /skein/v1/recording/store": [200, local],
  "GET /skein/v1/package": [200],
  "GET /skein/v1/machines/{id}": [200, node],
  "POST /skein/v1/machines/{id}/upgrade": [404, { ...missing, body: {} }],
  "POST /skein/v1/machines/{id}/evict": [200, node],
  "GET /skein/v1/machines/{id}/volume-changes": [200, { ...node, query: "service=web&index=1" }],
  "POST /skein/v1/images/evict": [200],
  "POST /skein/v1/machines/{id}/prune": [200, { ...node, query: "dry-run=1" }],
  "GET /skein/v1/explain/{name}": [200, { id: "web" }],
  "POST /skein/v1/plan": [200, { body: service }],
  "GET /skein/v1/history/{id}": [200, { id: "web" }],
  "GET /skein/v1/services/{id}/deleted-tasks": [200, { id: "web", ...local }],
  "GET /skein/v1/logs": [200, { query: "names=web" }],
  "GET /skein/v1/timeline": [200, { query: "object=web" }],
  "GET /skein/v1/at/{id}": [200, { id: "services", query: "time=NOW" }],
  "POST /skein/v1/rebalance": [200],
  "GET /skein/v1/nodes/{id}/drain": [200, node],
  "GET /skein/v1/volumes": [200],
  "POST /skein/v1/volumes/{id}/claim": [404, { ...missing, query: "node=missing" }],
  "POST /skein/v1/volumes/{id}/retire": [404, { ...missing, query: "node=missing" }],
  "GET /skein/v1/volume-sets": [200, local],
  "GET /skein/v1/migrations": [200, { query: "volumes=missing&since=1" }],
  "GET /skein/v1/volumes/{id}/history": [404, missing],
  "POST /skein/v1/volumes/{id}/snapshot": [404, missing],
  "POST /skein/v1/volumes/{id}/move": [404, missing],
  "POST /skein/v1/volumes/{id}/cancel": [404, missing],
  "POST /skein/v1/volumes/{id}/promote": [404, missing],
  "POST /skein/v1/volumes/{id}/restore": [404, missing],
  "POST /skein/v1/volumes/{id}/discard": [404, { ...missing, query: "copy=missing" }],
  "POST /skein/v1/paths/check": [200, { body: { Paths: ["/", "/missing"] } }],
  "POST /skein/v1/ca": [403, { body: {} }],
  "POST /skein/v1/backup": [200, { body: (known: Known) => known.backupKey }],
  "GET /skein/v1/backup/schedule": [200],
  "GET /skein/v1/backup/offsite": [200],
  "POST /skein/v1/backup/offsite": [400, { body: {} }],
  "POST /skein/v1/backup/verify": [409],
  "POST /skein/v1/backup/report": [400, { body: {} }],
  "POST /skein/v1/clients": [201, { body: client }],
  "GET /skein/v1/clients": [200],
  "DELETE /skein/v1/clients/{id}": [204, own],
  "POST /skein/v1/alerts": [400, { body: { url: "none" } }],
  "GET /skein/v1/alerts": [200],
  "POST /skein/v1/alerts/{id}/test": [404, missing],
  "DELETE /skein/v1/alerts/{id}": [404, missing],

  "GET /swarm": [200],
  "POST /swarm/init": [503, { body: {} }],
  "POST /swarm/join": [503, { body: {} }],
  "POST /swarm/leave": [501],
  "POST /swarm/update": [200, { query: version, body: {} }],
  "GET /swarm/unlockkey": [200],
  "POST /swarm/unlock": [409, { body: {} }],

  "GET /nodes": [200],
  "GET /nodes/{id}": [200, node],
  "POST /skein/v1/nodes/{id}/update/dry-run": [200, { ...node, query: version, body: nodeSpec }],
  "POST /nodes/{id}/update": [200, { ...node, query: version, body: nodeSpec }],
  "DELETE /nodes/{id}": [400, node],

  "POST /services/create": [201, { body: service }],
  "GET /services": [200],
  "GET /services/{id}": [200, own],
  "POST /skein/v1/services/{id}/update/dry-run": [200, { ...own, query: version, body: service }],
  "POST /services/{id}/update": [200, { ...own, query: version, body: service }],
  "DELETE /services/{id}": [200, own],
  "GET /services/{id}/logs": [200, { id: "web", query: "stdout=1" }],
  "GET /tasks": [200],
  "GET /tasks/{id}": [200, { id: "TASK" }],
  "GET /tasks/{id}/logs": [200, { id: "TASK", query: "stdout=1" }],

  "POST /configs/create": [201, { body: data }],
  "GET /configs": [200],
  "GET /configs/{id}": [200, own],
  "POST /configs/{id}/update": [200, { ...own, query: version, body: data }],
  "DELETE /configs/{id}": [204, own],
  "POST /secrets/create": [201, { body: data }],
  "GET /secrets": [200],
  "GET /secrets/{id}": [200, own],
  "POST /secrets/{id}/update": [200, { ...own, query: version, body: { Name: "NAME" } }],
  "DELETE /secrets/{id}": [204, own],

  "POST /networks/create": [201, { body: { Name: "NAME", Driver: "overlay" } }],
  "GET /networks": [200],
  "GET /networks/{id}": [200, own],
  "GET /skein/v1/networks/audit": [200],
  "POST /networks/{id}/connect": [404, { ...own, body: { Container: "missing" } }],
  "POST /networks/{id}/disconnect": [404, { ...own, body: { Container: "missing" } }],
  "DELETE /networks/{id}": [204, own],
  "POST /networks/prune": [200],

  "POST /skein/v1/stacks/{id}": [200, { ...own, body: { Compose: stack } }],
  "GET /skein/v1/clock": [200],
  "GET /skein/v1/stacks": [200],
  "GET /skein/v1/stacks/{id}": [200, own],
  "POST /skein/v1/stacks/{id}/rollback/dry-run": [200, { ...own, query: "to=1" }],
  "POST /skein/v1/stacks/{id}/rollback": [200, { ...own, query: "to=1" }],
  "DELETE /skein/v1/stacks/{id}": [200, own],

  "POST /skein/v1/bundles": [201, { body: (known: Known) => known.archive }],
  "POST /skein/v1/bundles/{id}": [
    201,
    { ...own, body: ({ digest }: Known) => ({ Digest: digest }) },
  ],
  "GET /skein/v1/bundles": [200],
  "GET /skein/v1/bundles/{id}": [200, own],
  "DELETE /skein/v1/bundles/{id}": [204, own],

  "GET /events": [200, { isEndless: true }],
  "GET /distribution/{name}/json": [200, { id: "host" }],

  "GET /containers/json": [200],
  "POST /containers/create": [400, { body: {} }],
  "POST /containers/prune": [200],
  "GET /containers/{id}/json": [200, container],
  "GET /containers/{id}/top": [200, container],
  "GET /containers/{id}/logs": [200, { ...container, query: "stdout=1" }],
  "GET /containers/{id}/changes": [501, container],
  "GET /containers/{id}/export": [501, container],
  "GET /containers/{id}/stats": [200, { ...container, query: "stream=0&one-shot=1" }],
  "GET /containers/{id}/attach/ws": [501, container],
  "GET /containers/{id}/archive": [404, { ...container, query: "path=/missing" }],
  "HEAD /containers/{id}/archive": [404, { ...container, query: "path=/missing" }],
  "PUT /containers/{id}/archive": [404, { ...missing, query: "path=/missing" }],
  "POST /containers/{id}/resize": [404, missing],
  "POST /containers/{id}/start": [304, container],
  "POST /containers/{id}/stop": [404, missing],
  "POST /containers/{id}/restart": [404, missing],
  "POST /containers/{id}/kill": [204, { ...container, query: "signal=CONT" }],
  "POST /containers/{id}/update": [404, { ...missing, body: {} }],
  "POST /containers/{id}/rename": [404, missing],
  "POST /containers/{id}/pause": [404, missing],
  "POST /containers/{id}/unpause": [404, missing],
  "POST /containers/{id}/attach": [200, { ...container, query: "logs=1&stdout=1", ...local }],
  "POST /containers/{id}/wait": [200, { ...container, isEndless: true }],
  "POST /containers/{id}/exec": [201, { ...container, body: { Cmd: ["true"] } }],
  "DELETE /containers/{id}": [409, container],
  "POST /exec/{id}/start": [404, { ...missing, body: {} }],
  "POST /exec/{id}/resize": [404, missing],
  "GET /exec/{id}/json": [200, { id: "EXEC" }],

  "GET /images/json": [200],
  "GET /images/search": [501],
  "GET /images/get": [404, { query: "names=missing" }],
  "POST /images/create": [400],
  "POST /images/load": [200],
  "POST /images/prune": [200],
  "GET /images/{name}/json": [404, missing],
  "GET /images/{name}/history": [404, missing],
  "GET /images/{name}/get": [404, missing],
  "POST /images/{name}/push": [404, { id: "127.0.0.1:1/missing" }],
  "POST /images/{name}/tag": [404, { ...missing, query: "repo=other" }],
  "DELETE /images/{name}": [404, missing],
  "GET /skein/v1/images": [200],
  "POST /skein/v1/images": [204, { body: { action: "configure", registries } }],
  "GET /skein/v1/images/{name}": [404, missing],
  "POST /skein/v1/images/{id}/unpack": [400, missing],
  "GET /skein/v1/registries": [200],
  "POST /skein/v1/registries": [200, { body: registries }],
  "POST /build": [400, { query: "version=2" }],
  "POST /build/prune": [200],
  "POST /skein/v1/build/{id}/stamps": [200, missing],
  "POST /commit": [400],
  "POST /auth": [400, { body: [] }],
  "GET /system/df": [200, local],

  "POST /volumes/create": [201, { body: { Name: "NAME" } }],
  "GET /volumes": [200],
  "GET /volumes/{name}": [200, own],
  "PUT /volumes/{name}": [501, { ...own, body: {} }],
  "DELETE /volumes/{name}": [204, own],
  "POST /volumes/prune": [200],
  "GET /skein/v1/nodes/{id}/volume": [409, { ...node, query: "name=missing" }],
  "POST /skein/v1/nodes/{id}/volume": [409, node],
  "DELETE /skein/v1/nodes/{id}/volume": [204, { ...node, query: "name=missing" }],

  "GET /plugins": [200],
  "GET /plugins/privileges": [501],
  "POST /plugins/pull": [501],
  "POST /plugins/create": [501],
  "GET /plugins/{name}/json": [404, missing],
  "DELETE /plugins/{name}": [404, missing],
  "POST /plugins/{name}/enable": [404, missing],
  "POST /plugins/{name}/disable": [404, missing],
  "POST /plugins/{name}/upgrade": [404, missing],
  "POST /plugins/{name}/push": [404, missing],
  "POST /plugins/{name}/set": [404, missing],
  "POST /session": [400],
  "POST /grpc": [404],

  // Last, because a backup is refused while the key is being replaced.
  "POST /skein/v1/store-key": [200, { isRetried: true }],
};
