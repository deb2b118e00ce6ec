/** Faults happen on this machine only. For one that has joined, the user gets a command. */
import type { ManagerStatusResponse, StatusNode } from "@skein/common/api/status-response";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { fetchManagerStatus } from "../../local/manager-status.ts";
import { getLocalNodeStates, isManager } from "../../local/node-state.ts";

/** The wait for the managers when a fault command must know all nodes. */
const MEMBERS_TIMEOUT_MS = 5000;

/** `skein join` installs a node in ~/.local/lib/skein. Its supervisor leads a process group. */
const OTHER_INSTALLS =
  "\nFor root the directory is /usr/local/lib/skein. Under systemd, use systemctl instead.";
const SHUTDOWN = `On *, run: ~/.local/lib/skein/shutdown${OTHER_INSTALLS}`;
const PROCESSES = `-$(cat ~/.local/lib/skein/supervisor.pid)${OTHER_INSTALLS}`;

/** `*` stands for the machine's name. */
const REMEDIES = {
  start: "On *, run: skein join",
  kill: SHUTDOWN,
  pause: `On *, run: kill -STOP ${PROCESSES}`,
  resume: `On *, run: kill -CONT ${PROCESSES}`,
  partition: `Name the local nodes only: rest includes *. You can also stop its node.\n${SHUTDOWN}`,
  slow: "Only local nodes can be slowed. Their --link also delays what they send to *.",
};
export type FaultVerb = keyof typeof REMEDIES;

export function explainJoinedNode(verb: FaultVerb, name: string): string {
  return `Cannot ${verb} *: it runs on another machine\n${REMEDIES[verb]}`.split("*").join(name);
}

/** The newest status of a local manager. All are `stale` while a joined manager leads. */
export async function fetchLocalStatus(
  file: ClusterFile,
  timeoutMs: number = MEMBERS_TIMEOUT_MS,
): Promise<ManagerStatusResponse | undefined> {
  const states = getLocalNodeStates(file, new Map());
  const responses = await Promise.all(
    file.nodes
      .filter((node) => isManager(node) && states[node.name] === "running")
      .map((node) => fetchManagerStatus(node, timeoutMs)),
  );
  return responses
    .filter((status) => status !== undefined)
    .sort((a, b) => b.applied - a.applied)[0];
}

/** The nodes that `cluster.json` does not list. */
export async function listJoinedNodes(file: ClusterFile): Promise<readonly StatusNode[]> {
  const { nodes = [] } = (await fetchLocalStatus(file)) ?? {};
  return nodes.filter(({ id }) => file.nodes.every((node) => node.id !== id));
}
