/**
 * The private APIs of Node.js that Skein uses, what a user loses without each, and whether a node
 * may restart then. `worker/src/node-probe` tries them.
 */
import type { MachineCheckReport } from "../api/machine-info.ts";
import type { MachineFault } from "../model/machine-fault.ts";
import { createFault } from "./host.ts";

export const NODE_MAJOR_MAX = 26;
export const SUPPORTED_NODE_VERSIONS = `20.19 to ${NODE_MAJOR_MAX}`;

/** What a node does at present that needs a private API. */
export const NODE_USES = ["published-ports", "inner-networks", "socket-mounts"] as const;
export type NodeUse = (typeof NODE_USES)[number];

interface NodeApi {
  /** Continues "Node.js 27.0.0". */
  readonly lack: string;
  readonly loss: string;
  /** A node with this use must not restart without the API. */
  readonly neededFor?: NodeUse;
  /** Everything works without the API. */
  readonly hasFallback?: true;
}

/** In the order of the probe. The vital ones come first, since a timeout skips the rest. */
export const NODE_APIS = {
  proxy: {
    lack: "has changed its TCP handles",
    loss: "published ports do not work",
    neededFor: "published-ports",
  },
  tls: {
    lack: "has changed its TLS handles",
    loss: "published ports cannot serve TLS",
    neededFor: "published-ports",
  },
  http2: {
    lack: "has changed the TLS handles below HTTP/2",
    loss: "published ports cannot serve HTTP/2",
    neededFor: "published-ports",
  },
  "server-descriptor": {
    lack: "hides the descriptors of its servers",
    loss: "tasks that mount the Docker socket do not start",
    neededFor: "socket-mounts",
  },
  "raw-sockets": {
    lack: "cannot pass raw sockets between processes",
    loss: "containers and tasks get no network of their own, except on the kernel plane",
    neededFor: "inner-networks",
  },
  "bound-sockets": {
    lack: "cannot bind a socket without listening",
    loss: "a local cluster cannot publish ports, and does not start on macOS",
  },
  "raw-tls": {
    lack: "has no raw TLS handles",
    loss: "TLS on published ports takes more CPU time",
    hasFallback: true,
  },
  "raw-channel": {
    lack: "hides its IPC channel",
    loss: "connections to containers open more slowly",
    hasFallback: true,
  },
  // Last, because the preload patches the process of the probe.
  preload: {
    lack: "has changed the handles that the preload patches",
    loss: "Node.js tasks share the machine's localhost and UDP ports, and miss injected faults",
  },
} as const satisfies Readonly<Record<string, NodeApi>>;

export type NodeApiName = keyof typeof NODE_APIS;
// Cast: `Object.keys` forgets the type of the keys.
export const NODE_API_NAMES = Object.keys(NODE_APIS) as readonly NodeApiName[];

export interface NodeApiFailure {
  readonly name: NodeApiName;
  /** `unchecked`: the probe could not run, or ran out of time. */
  readonly kind: "missing" | "unchecked";
  readonly error: string;
}

export interface NodeProbeResult {
  /** Of the Node.js that was tried. A running node may still have an older one in memory. */
  readonly version: string;
  readonly failures: readonly NodeApiFailure[];
}

const REMEDY = `Use Node.js ${SUPPORTED_NODE_VERSIONS}. On a server, run skein install with it.`;

export function explainMissingNodeApi(
  version: string,
  { name, error }: Omit<NodeApiFailure, "kind">,
): MachineFault {
  const { lack, loss } = NODE_APIS[name];
  return createFault("nodejs", `Node.js ${version} ${lack}, so ${loss} (${error})`, REMEDY);
}

function explainUncheckedNodeApis(version: string, error: string): MachineFault {
  const problem = `the private APIs of Node.js ${version} were not checked: ${error}`;
  const remedy = `Try again. If it fails again, use Node.js ${SUPPORTED_NODE_VERSIONS}.`;
  return createFault("unchecked", problem, remedy);
}

/** The result as `skein doctor` shows it. */
export function explainNodeProbe({ version, failures }: NodeProbeResult): MachineCheckReport {
  const faults: MachineFault[] = [];
  const notes: MachineFault[] = [];
  for (const failure of failures.filter(({ kind }) => kind === "missing")) {
    const { hasFallback }: NodeApi = NODE_APIS[failure.name];
    (hasFallback ? notes : faults).push(explainMissingNodeApi(version, failure));
  }

  const unchecked = failures.find(({ kind }) => kind === "unchecked");
  if (unchecked !== undefined) notes.push(explainUncheckedNodeApis(version, unchecked.error));
  if (failures.length === 0 && Number.parseInt(version, 10) > NODE_MAJOR_MAX) {
    const problem = `Node.js ${version} is untested, but has the private APIs that Skein uses`;
    notes.push(createFault("nodejs", problem, REMEDY));
  }
  return { faults, notes };
}

/** Returns why a node with these uses must not restart. Every other failure is only a warning. */
export function findNodeRestartRefusal(
  { version, failures }: NodeProbeResult,
  uses: readonly NodeUse[],
): MachineFault | undefined {
  // The node works without an API that has a fallback, or whose feature it does not use.
  const needed = failures.filter(({ name }) => {
    const { neededFor }: NodeApi = NODE_APIS[name];
    return neededFor !== undefined && uses.includes(neededFor);
  });

  // The restart would break something that works now.
  const missing = needed.find(({ kind }) => kind === "missing");
  if (missing !== undefined) return explainMissingNodeApi(version, missing);

  // A changed API may never call back. If the machine was only busy, the next attempt passes.
  const [unchecked] = needed;
  if (unchecked !== undefined) return explainUncheckedNodeApis(version, unchecked.error);
  return undefined;
}
