/**
 * Proxies requests about one container to the node that runs its task. They go over the cluster's
 * own links, so a node needs no open port for `docker exec`.
 *
 * Invariants:
 *   P1. Any manager proxies, leader or not, with or without a quorum. The node itself says whether
 *       it still has the task.
 *   P2. A request that was sent to a node is never retried.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import http from "node:http";
import type { Duplex } from "node:stream";
import { apiError, type Checked } from "@skein/common/api/api-error";
import type { ContainerInfo } from "@skein/common/api/container";
import { findByExecId, findContainer } from "@skein/common/api/find-container";
import { SELF_NODE_ID } from "@skein/common/api/machine-info";
import type { RouteMatch } from "@skein/common/api/match-route";
import type { NodeId, TaskId } from "@skein/common/ids";
import { taskName } from "@skein/common/model/task";
import { ok } from "@skein/common/result";
import { decodeJson } from "@skein/common/schema";
import { closeWhenClientLeaves, onceClosed } from "@skein/common/system/http/disconnect";
import { sendReply } from "@skein/common/system/http/reply";
import { createResponseOn, readUpgradeBody } from "@skein/common/system/http/router";
import { pollUntil } from "@skein/common/system/poll";
import * as v from "valibot";
import { LEADER_POLL_MS } from "../../../limits.ts";
import { NodeHttpAgent } from "../../../replication/shell/stream-agent.ts";
import { resolveNode } from "../../resolve.ts";
import { listClusterContainers } from "../../tasks.ts";
import type { ApiBackend } from "../backend.ts";
import { relayResponse, stripHopByHopHeaders } from "../forward/leader-proxy.ts";
import { findStandaloneContainer } from "./local-node.ts";
import { respondForUnreachableNode } from "./unreachable-node.ts";

/** Concurrent requests to one node: half of what its API accepts. Further requests wait. */
const NODE_CONNECTIONS_MAX = 512;
/** Idle connections kept to one node for requests about its containers. */
const NODE_IDLE_CONNECTIONS_MAX = 4;
/** How long a follower waits for an unknown task, as its replica may lag by a heartbeat. */
const REPLICA_LAG_MS = 500;

/** The target of a request: a node, and a description of the object there for error messages. */
interface Target {
  readonly nodeId: NodeId;
  /** Absent if the request is about the node itself. */
  readonly what?: string;
  /** Absent if the target is not a task in the store. */
  readonly taskId?: TaskId;
}

export class TaskProxy {
  readonly #backend: ApiBackend;
  readonly #agent: NodeHttpAgent;

  constructor(backend: ApiBackend) {
    this.#backend = backend;
    this.#agent = new NodeHttpAgent((node) => backend.dialNode(node), {
      maxSockets: NODE_CONNECTIONS_MAX,
      maxFreeSockets: NODE_IDLE_CONNECTIONS_MAX,
    });
  }

  async serve(
    match: RouteMatch,
    incoming: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const target = await this.#find(match);
    if (!target.ok) {
      incoming.resume();
      return sendReply({ kind: "error", error: target.error }, response, undefined);
    }
    const failure = await this.#proxy(target.value, incoming, response);
    if (failure === undefined) return undefined;
    const { taskId } = target.value;
    const { url = "" } = incoming;
    const isServed =
      taskId !== undefined &&
      (await respondForUnreachableNode(
        this.#backend,
        { match, url, taskId, reason: failure },
        response,
      ));
    return isServed ? undefined : this.#unreachable(target.value, failure, response);
  }

  /**
   * Pipes the client's raw connection to the node unchanged. Resolves to 101, or to the status of
   * the error.
   */
  async upgrade(match: RouteMatch, incoming: IncomingMessage, client: Duplex): Promise<number> {
    const body = await readExecStart(match, incoming, client);
    const target = body.ok ? await this.#find(match) : body;
    const stream = target.ok
      ? await this.#dial(target.value)
      : apiError(target.error.status, target.error.code, target.error.message);
    if (!stream.ok) {
      const response = createResponseOn(client, incoming);
      await sendReply({ kind: "error", error: stream.error }, response, undefined);
      return stream.error.status;
    }
    stream.value.write(requestHead(incoming));
    if (body.ok && body.value.length > 0) stream.value.write(body.value);
    join(client, stream.value);
    return 101;
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Retries briefly, since a follower may lag behind a write that the client saw acknowledged. */
  async #find(match: RouteMatch): Promise<Checked<Target>> {
    if (match.route.name.startsWith("machine-")) return this.#findMachine(match.subject);
    const until = performance.now() + REPLICA_LAG_MS;
    const standalone = await this.#findOutsideStore(match);
    return pollUntil(() => standalone ?? this.#findTask(match), {
      timeoutMs: until - performance.now(),
      intervalMs: LEADER_POLL_MS,
      isDone: (found) => found.ok || found.error.status !== 404 || this.#backend.isLeader(),
    });
  }

  #findMachine(subject: string): Checked<Target> {
    const { config, view } = this.#backend;
    const nodeId =
      subject === SELF_NODE_ID
        ? config.nodeId
        : view.nodes.list().find(({ id }) => id === subject)?.id;
    if (nodeId === undefined) return apiError(404, "node-not-found", `node ${subject} not found`);
    return ok({ nodeId });
  }

  /** Finds the node for targets that are not in the store: volumes and `docker run` containers. */
  async #findOutsideStore(match: RouteMatch): Promise<Checked<Target> | undefined> {
    if (match.route.name === "node-volume") {
      const node = resolveNode(this.#backend.view, match.subject);
      return node.ok ? ok({ nodeId: node.value.id, what: "the volume's transfer" }) : node;
    }
    const what = "standalone containers";
    if (match.route.scope === "here") return ok({ nodeId: this.#backend.config.nodeId, what });
    if (this.#findTask(match).ok) return undefined;
    const isExec = match.route.path.startsWith("/exec/");
    const found = await findStandaloneContainer(this.#backend, match.subject, isExec);
    return found === undefined ? undefined : ok({ nodeId: found.nodeId, what });
  }

  #findTask({ route, subject }: RouteMatch): Checked<Target> {
    const rows = listClusterContainers(this.#backend.view);
    const found = route.path.startsWith("/exec/")
      ? findExec(rows, subject)
      : findContainer(rows, subject);
    if (!found.ok) return found;
    const { nodeId, taskId } = found.value;
    return ok({ nodeId, taskId, what: taskName(found.value) });
  }

  /** Proxies the request. If the node gave no response, resolves to the reason. */
  #proxy(
    target: Target,
    incoming: IncomingMessage,
    response: ServerResponse,
  ): Promise<string | undefined> {
    return new Promise((resolve) => {
      const { method, url, headers } = incoming;
      const outgoing = http.request({
        agent: this.#agent,
        host: target.nodeId,
        ...(method === undefined ? {} : { method }),
        ...(url === undefined ? {} : { path: url }),
        headers: stripHopByHopHeaders(headers),
      });
      onceClosed(response, () => outgoing.destroy());
      outgoing.on("response", (upstream) => {
        void relayResponse(upstream, response).then(() => resolve(undefined));
      });
      outgoing.on("error", (error) => {
        incoming.resume();
        if (response.headersSent) response.destroy();
        resolve(response.destroyed ? undefined : error.message);
      });
      incoming.pipe(outgoing);
    });
  }

  async #dial(target: Target): Promise<Checked<Duplex>> {
    const stream = await this.#backend.dialNode(target.nodeId);
    return stream.ok ? stream : this.#nodeError(target, stream.error);
  }

  #unreachable(target: Target, reason: string, response: ServerResponse): Promise<void> {
    const error = this.#nodeError(target, reason);
    return error.ok
      ? Promise.resolve()
      : sendReply({ kind: "error", error: error.error }, response, undefined);
  }

  #nodeError(target: Target, reason: string): Checked<never> {
    const node = this.#backend.view.nodes.get(target.nodeId);
    const name = node?.description.hostname ?? target.nodeId;
    const message =
      target.what === undefined
        ? `Cannot reach node ${name}: ${reason}\nRun: skein status`
        : `Cannot reach node ${name}, which runs ${target.what}: ${reason}\nRun: skein node ls`;
    return apiError(503, "node-unreachable", message);
  }
}

function findExec(rows: Iterable<ContainerInfo>, execId: string): Checked<ContainerInfo> {
  const found = findByExecId(rows, execId);
  if (found !== undefined) return ok(found);
  return apiError(404, "exec-not-found", `No such exec instance: ${execId}`);
}

const terminalStartSchema = v.object({ Tty: v.literal(true) });

/** Takes the body of an exec's start. Only this process can see that a terminal's client left. */
async function readExecStart(
  { route }: RouteMatch,
  incoming: IncomingMessage,
  client: Duplex,
): Promise<Checked<Buffer>> {
  if (route.name !== "exec-start") return ok(Buffer.alloc(0));

  const body = await readUpgradeBody(incoming, client);
  if (body.ok && decodeJson(terminalStartSchema, String(body.value))) closeWhenClientLeaves(client);
  return body;
}

/** Rebuilds the request line and headers unchanged, as if the client had called the worker. */
function requestHead(incoming: IncomingMessage): string {
  const { method = "GET", url = "/", rawHeaders } = incoming;
  let head = `${method} ${url} HTTP/1.1\r\n`;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    head += `${rawHeaders[at]}: ${rawHeaders[at + 1]}\r\n`;
  }
  return `${head}\r\n`;
}

/** Pipes both ways, including the end of each stream. An error on one side destroys both. */
function join(a: Duplex, b: Duplex): void {
  a.pipe(b).pipe(a);
  const breakBoth = (): void => {
    a.destroy();
    b.destroy();
  };
  a.on("error", breakBoth);
  b.on("error", breakBoth);
  // If the client vanishes without ending its stream, the program at the other end must be told.
  onceClosed(a, () => b.destroy());
}
