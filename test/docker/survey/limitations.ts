/** What the survey cannot learn from a response: the limitations of things that it finds. */

const STANDALONE_ONLY = "Only for standalone containers";
const IMAGE_ONLY = "Only for containers with an image";
const ARCHIVE = "A container's files, or the working directory of a plain process";
const REPLACED = "The cluster replaces a task";

/**
 * Keyed by "METHOD /path", "METHOD /path parameter" or a command. A parameter without a note is
 * fully supported.
 */
export const LIMITED: Readonly<Record<string, string>> = {
  "POST /swarm/leave": "Not in a local cluster, which `skein down` ends",
  "GET /info": "A manager counts the cluster's tasks as containers",
  "GET /system/df": "Containers have `SizeRw`, but no `SizeRootFs`",
  "GET /volumes": "All volume endpoints act on the node that gets the request",
  "GET /plugins": "Always empty, because plugins are not supported",
  "POST /containers/create":
    "The container is on the node that gets the request. See `docker run` below for its options",
  "POST /containers/prune":
    "Only on this node. An ended task loses its writable layer, and stays listed",
  "POST /build": "The classic protocol, not BuildKit's. Resource limits have no effect",
  "POST /session": "Accepted for clients that send `version=2` with a context, but not used",
  "POST /build remote": "rejected: send the files",
  "POST /build networkmode": "`host` or `none`",
  "POST /build cachefrom": "ignored: each node has its own cache",
  "POST /build squash": "ignored",
  "POST /build outputs": "ignored: the image goes to the store",
  "POST /build/prune": "Prunes the cache of the node that gets the request",
  "POST /build/prune min-free-space": "ignored",
  "GET /containers/{id}/archive": ARCHIVE,
  "HEAD /containers/{id}/archive": ARCHIVE,
  "PUT /containers/{id}/archive": ARCHIVE,
  "POST /containers/{id}/resize": "Only for containers with a terminal",
  "POST /containers/{id}/start": "A task that has ended cannot be started again",
  "POST /containers/{id}/stop": REPLACED,
  "POST /containers/{id}/kill": `${REPLACED} that ends`,
  "POST /containers/{id}/restart": REPLACED,
  "POST /containers/{id}/rename": STANDALONE_ONLY,
  "DELETE /containers/{id}": "For a running task, `force` stops it and the cluster replaces it",
  "GET /containers/{id}/stats":
    "Network statistics only for containers that have their own network namespace",
  "GET /containers/{id}/changes": IMAGE_ONLY,
  "GET /containers/{id}/export": IMAGE_ONLY,
  "POST /commit": `${IMAGE_ONLY}, on the node that gets the request`,
  "POST /containers/{id}/update": "Changes the limits and restart policy of standalone containers",
  "POST /networks/{id}/connect": STANDALONE_ONLY,
  "POST /networks/{id}/disconnect": STANDALONE_ONLY,
  "GET /events": "No `exec` events",
  "GET /containers/json size": "only `SizeRw`",
  "GET /containers/{id}/json size": "only `SizeRw`",
  "POST /containers/{id}/attach detachKeys": "needs a terminal",
  "POST /containers/{id}/attach stdin": "needs an open standard input",
  "POST /containers/{id}/start detachKeys": "ignored: nothing is attached",
  "DELETE /containers/{id} v": "for standalone containers with an image",
  "DELETE /containers/{id} link": "rejected",
  "PUT /containers/{id}/archive copyUIDGID":
    "ignored: files keep the archive's owners, or belong to a plain process's user",
  "POST /images/create fromSrc": "only `-`: the archive is the request's body",
  "POST /images/load platform": "ignored: every platform in the archive is loaded",
  "DELETE /images/{name} platforms": "ignored: all platforms are removed",
  "GET /images/json manifests": "ignored: one platform of each image is listed",
  "DELETE /images/{name} force": "an image in use is only untagged",
  "GET /plugins filters": "ignored: the list is empty",
  "POST /services/{id}/update registryAuthFrom":
    "ignored: the cluster has the image, and keeps no login",
  rename: STANDALONE_ONLY,
  update: STANDALONE_ONLY,
  "network connect": STANDALONE_ONLY,
};

interface Refusal {
  readonly message: RegExp;
  readonly note: string;
}

const OTHER_PLANES: Refusal = {
  message: /loopback plane/,
  note: "For an overlay network, only on the `rootless` and `kernel` planes",
};

/** Supported flags that the survey's plane or machine may refuse. Keyed by command and flag. */
export const REFUSED_HERE: Readonly<Record<string, Refusal>> = {
  "network create --ipv6": OTHER_PLANES,
  "run --memory-reservation": {
    message: /only with cgroup version 2/,
    note: "Needs cgroup v2, or a kernel that has the soft limit of cgroup v1",
  },
};
