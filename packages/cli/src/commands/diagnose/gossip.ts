/**
 * `skein gossip` shows which members a node can reach, who observes whom, the traffic, and each
 * node's view. It works without managers: on any node's socket, and in a local cluster, where it
 * queries every node's socket directly.
 */

import { setTimeout as pause } from "node:timers/promises";
import type { GossipResponse } from "@skein/common/api/gossip-response";
import { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { type ClusterFile, toSocketPath } from "../../local/cluster-file.ts";
import { renderLine } from "../../output/terminal.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import type { GlobalFlags } from "../shared/target.ts";
import { CommandError, findLocalCluster, print, printJson } from "../shared/target.ts";
import { formatGossipReport, type GossipViews } from "./gossip-view.ts";

/** The most nodes that `skein gossip` queries for their views and shows in its matrix. */
const GOSSIP_MATRIX_MAX = 40;
/** `skein gossip` shows a node as not responding if it takes longer than this. */
const GOSSIP_VIEW_TIMEOUT_MS = 1500;
/** How often `skein gossip --watch` refreshes. */
const GOSSIP_WATCH_MS = 1000;
const ROUTE = "GET /skein/v1/gossip";
const WHAT = "show gossip";
/** Moving the cursor home, overwriting and then erasing the rest redraws without flicker. */
const HOME = "\x1b[H";
const ERASE_LINE = "\x1b[K";
const ERASE_BELOW = "\x1b[J";

interface GossipFlags extends GlobalFlags {
  readonly watch?: boolean;
}

interface Snapshot {
  readonly own: GossipResponse;
  readonly views: GossipViews;
}

export function addGossipCommand(program: SkeinCommand): void {
  program
    .subcommand("gossip", "Show which nodes can reach each other")
    .argument("[node]", "Node whose view to show (default: any reachable node)")
    .option("-w, --watch", "Refresh every second")
    .examples("skein gossip", "skein gossip worker-2", "skein gossip -w")
    .run(gossip);
}

async function gossip(node: string | undefined, flags: GossipFlags): Promise<void> {
  const snapshot = await fetchViews(node, flags);
  const { own, views } = snapshot;
  if (flags.json === true) return printJson({ ...own, views: Object.fromEntries(views) });
  if (flags.watch !== true) return formatGossipReport(own, views).forEach(print);
  process.stdout.write(`${HOME}${ERASE_BELOW}`);
  for (let now = snapshot; ; now = await fetchViews(node, flags)) {
    const lines = formatGossipReport(now.own, now.views).map(
      (line) => `${renderLine(line)}${ERASE_LINE}\n`,
    );
    process.stdout.write(`${HOME}${lines.join("")}${ERASE_BELOW}`);
    await pause(GOSSIP_WATCH_MS);
  }
}

async function fetchViews(node: string | undefined, flags: GlobalFlags): Promise<Snapshot> {
  const local = findLocalCluster(flags);
  return local?.file.nodes.some(({ name }) => name === (node ?? name))
    ? fetchLocalViews(local.file, node)
    : fetchRemoteViews(await connectApi(flags, WHAT), node);
}

/** Picks the nodes to query: the first GOSSIP_MATRIX_MAX, plus the one that the user named. */
function selectNodes<Node extends { readonly name: string }>(
  nodes: readonly Node[],
  wanted: string | undefined,
): readonly Node[] {
  return nodes.filter(({ name }, index) => index < GOSSIP_MATRIX_MAX || name === wanted);
}

/** In a local cluster, each node is queried directly. */
async function fetchLocalViews(file: ClusterFile, wanted: string | undefined): Promise<Snapshot> {
  const selected = selectNodes(file.nodes, wanted);
  const responses = await Promise.all(
    selected.map(
      async ({ name, api, pids }): Promise<readonly [string, GossipResponse | undefined]> => {
        if (pids.worker === undefined && pids.manager === undefined) return [name, undefined];
        const own = new ApiClient([toSocketPath(api)]);
        const response = await tryCallRoute(own, ROUTE, {
          timeoutMs: GOSSIP_VIEW_TIMEOUT_MS,
          once: true,
        });
        return [name, response.ok ? response.value : undefined];
      },
    ),
  );
  const views = new Map(responses);
  const own =
    wanted === undefined
      ? responses.find(([, view]) => view !== undefined)?.[1]
      : views.get(wanted);
  if (own !== undefined) return { own, views };
  throw new CommandError(
    wanted === undefined
      ? `Cannot ${WHAT}: no node of cluster ${file.name} is responding\nRun: skein status`
      : `Cannot ${WHAT}: ${wanted} is not responding\nRun: skein status`,
  );
}

/** A manager queries the nodes on other machines. A worker has only its own view. */
async function fetchRemoteViews(api: ApiClient, wanted: string | undefined): Promise<Snapshot> {
  const first = await callRoute(api, ROUTE, WHAT);
  const self = first.node.id;
  const isWorker = first.members.some(({ id, role }) => id === self && role === "worker");
  const members = selectNodes(first.members, wanted).filter(({ id }) => id === self || !isWorker);
  const views = new Map(
    await Promise.all(
      members.map(
        async ({ name, id: node }): Promise<readonly [string, GossipResponse | undefined]> => {
          if (node === self) return [name, first];
          const response = await tryCallRoute(api, ROUTE, { query: { node }, once: true });
          const isOther = response.ok && response.value.node.id === node;
          return [name, isOther ? response.value : undefined];
        },
      ),
    ),
  );
  if (wanted === undefined) return { own: first, views };
  const own = views.get(wanted);
  if (own !== undefined) return { own, views };
  if (views.has(wanted)) throw new CommandError(`Cannot ${WHAT}: ${wanted} is not responding`);
  const names = [...views.keys()].join(", ");
  const reason = isWorker
    ? "a worker has only its own view\nRun this command on a manager."
    : `node ${wanted} not found\nChoose one of ${names}.`;
  throw new CommandError(`Cannot ${WHAT}: ${reason}`);
}
