/** Limits that several files of this package use. Other limits stand beside their use. */

/** The most local clusters at once. Each gives its tasks one IP range, 10.65 to 10.126. */
export const LOCAL_CLUSTERS_MAX = 62;
/** The most nodes in a local cluster: 127.0.k.1 to .250. The launcher listens on .254. */
export const LOCAL_NODES_MAX = 250;
/** The replicas' own addresses that are open at once. Each takes a descriptor of the launcher. */
export const REPLICA_SOCKETS_MAX = 1024;
/** `up` fails if the cluster is not ready in this time, and reports what is missing. */
export const CLUSTER_READY_TIMEOUT_MS = 60_000;
/** The pause between two polls while a command waits for local nodes. */
export const READY_POLL_MS = 25;
/** `down` kills a node process that has not exited by then. It exceeds a task's default grace. */
export const CLUSTER_STOP_GRACE_MS = 15_000;
/** `down` waits this long for the launcher: the workers' and managers' grace, plus a margin. */
export const CLUSTER_STOP_TIMEOUT_MS = 40_000;
/** The default timeout of an API request. */
export const REQUEST_TIMEOUT_MS = 30_000;
/** The pause between two retries of an API request. */
export const REQUEST_RETRY_PAUSE_MS = 50;
/** The largest API response that is read into memory. A list of all tasks fits. */
export const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;
/** How long `status`, `doctor` and `top` wait for a program's last output. */
export const LOG_TAIL_TIMEOUT_MS = 2000;
/** `skein load` gives a request this long before it counts as unanswered. */
export const LOAD_TEST_TIMEOUT_MS = 10_000;
/** How often `skein load` prints its score. */
export const LOAD_TEST_REPORT_MS = 1000;
/** The default refresh interval of `top` and `service top`. `--every` may go down to a quarter. */
export const TOP_REFRESH_MS = 1000;
/**
 * The largest file for `config create` or a stack's config or secret: the managers' config limit.
 */
export const CONFIG_BYTES_MAX = 1000 * 1024;

/** The largest Compose file. The largest handwritten ones have a few hundred kilobytes. */
export const COMPOSE_FILE_BYTES_MAX = 4 * 1024 * 1024;

/** The deepest nesting in a YAML file. Real files have ten levels, and the readers recurse. */
export const YAML_DEPTH_MAX = 500;

/** Timeout of a request that a command can do without: shell completion, the server's version. */
export const OPTIONAL_REQUEST_MS = 3000;

/** The wait for a drain that makes no progress. A task may wait 10 minutes for its replacement. */
export const DRAIN_STALL_MS = 900_000;
/** Bytes and files of a project snapshot, without its packages. Each task copies them. */
export const PROJECT_SNAPSHOT_BYTES_MAX = 2 * 1024 * 1024 * 1024;
export const PROJECT_SNAPSHOT_FILES_MAX = 100_000;
