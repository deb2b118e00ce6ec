/** The supported Docker Engine API versions, and the headers and fixed texts of responses. */
import manifest from "../../../../package.json" with { type: "json" };

/** 1.50 is what docker CLI 28.2 speaks; older clients negotiate down. */
export const API_VERSION = "1.50";
/**
 * docker-py, Traefik and Debian's CLI speak 1.41 to 1.45; the schemas have not changed since 1.24.
 */
export const API_VERSION_MIN = "1.24";
/** The root package.json is the only place that states the version. The build inlines it. */
export const SKEIN_VERSION: string = manifest.version;
export const NODE_VERSION_RANGE: string = manifest.engines.node;
/**
 * Tools compare the engine's version with Docker's numbers, so it is the Docker release that
 * introduced `API_VERSION`. The suffix is build metadata, as in Debian's "20.10.24+dfsg1".
 */
export const ENGINE_VERSION = `28.2.0+skein.${SKEIN_VERSION}`;
export const SERVER_HEADER = `Skein/${SKEIN_VERSION} (linux)`;

/** Headers of every response, errors included: clients negotiate with them. */
export const API_RESPONSE_HEADERS: Readonly<Record<string, string>> = {
  "Api-Version": API_VERSION,
  Ostype: "linux",
  "Docker-Experimental": "false",
  Server: SERVER_HEADER,
};

export const PING_HEADERS: Readonly<Record<string, string>> = {
  "Cache-Control": "no-cache, no-store, must-revalidate",
  Pragma: "no-cache",
  "Content-Type": "text/plain; charset=utf-8",
};

/** The Docker CLI compares this type exactly, and prints raw JSON if a charset is added. */
export const JSON_CONTENT_TYPE = "application/json";

/** A worker's response to cluster routes (503). It is Docker's exact text, which clients know. */
export const NOT_A_MANAGER_MESSAGE =
  "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. " +
  "Please run this command on a manager node or promote the current node to a manager.";

/** A worker's response to a request to create an overlay network (403). */
export const WORKER_NETWORK_MESSAGE =
  "Cannot create a multi-host network from a worker node. " +
  "Please create the network from a manager node.";

/**
 * No leader, or no contact with a quorum of managers: Docker's text with the gRPC prefix it shows.
 */
export const NO_LEADER_MESSAGE =
  "rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few " +
  "managers are online. Make sure more than half of the managers are online.";
