/** Sends HTTP requests to a node's worker process, over the cluster's own links. */

import type { ClientRequest } from "node:http";
import { tryParseJson } from "@skein/common/json";
import { fail, ok, type Result } from "@skein/common/result";
import {
  fetchHttpText,
  type HttpRequestOptions,
  sendHttpRequest,
} from "@skein/common/system/http/client";
import { NodeHttpAgent } from "../../../replication/shell/stream-agent.ts";
import { LIVE_WATCHERS_MAX } from "../../live/limits.ts";
import type { ApiBackend } from "../backend.ts";

/**
 * Links that poll nodes for the live stream stay open this long after their last use: longer than
 * an idle dashboard waits between polls.
 */
const LIVE_LINK_IDLE_MS = 15_000;

export interface NodeRequestOptions {
  readonly method?: string;
  /** Aborts a request that takes too long. */
  readonly signal?: AbortSignal;
  readonly path: string;
  readonly body?: string;
  readonly timeoutMs: number;
  readonly bytesMax: number;
}

type Dialer = Pick<ApiBackend, "dialNode">;
type NodeResponse<Value> = Result<Value, string>;
type NodeResult = Promise<NodeResponse<unknown>>;
type NodeText = Promise<NodeResponse<string>>;

/** Resolves to the parsed JSON response, or to the reason why there is none. */
export function requestNode(
  backend: Dialer,
  node: string,
  options: NodeRequestOptions,
): NodeResult {
  const agent = createSingleUseAgent(backend);
  return send(agent, node, options)
    .then(parseResponse)
    .finally(() => agent.destroy());
}

/** Resolves when the response's headers have arrived. The link closes with the response. */
export function openNodeRequest(backend: Dialer, options: HttpRequestOptions) {
  const agent = createSingleUseAgent(backend);
  const onRequest = (request: ClientRequest) => request.on("close", () => agent.destroy());
  return sendHttpRequest({ ...options, agent, onRequest });
}

function createSingleUseAgent(backend: Dialer): NodeHttpAgent {
  return new NodeHttpAgent((host) => backend.dialNode(host), { maxSockets: 1, maxFreeSockets: 0 });
}

interface Pool {
  readonly agent: NodeHttpAgent;
  readonly idle: NodeJS.Timeout;
}

const pools = new WeakMap<Dialer["dialNode"], Pool>();

/**
 * Like `requestNode`, for requests that live clients repeat. A TLS handshake costs more than the
 * response, so one link to each node stays open until polling has stopped for a while.
 */
export function pollNode(backend: Dialer, node: string, options: NodeRequestOptions): NodeResult {
  return pollNodeText(backend, node, options).then(parseResponse);
}

/** Like `pollNode`, for a response that is not JSON. */
export function pollNodeText(backend: Dialer, node: string, options: NodeRequestOptions): NodeText {
  const pool = pools.get(backend.dialNode) ?? createPool(backend);
  pool.idle.refresh();
  return send(pool.agent, node, options);
}

function createPool(backend: Dialer): Pool {
  const limits = { maxSockets: LIVE_WATCHERS_MAX, maxFreeSockets: 1 };
  const agent = new NodeHttpAgent((host) => backend.dialNode(host), limits);
  const pool = { agent, idle: setTimeout(() => agent.destroy(), LIVE_LINK_IDLE_MS).unref() };
  pools.set(backend.dialNode, pool);
  return pool;
}

async function send(agent: NodeHttpAgent, host: string, options: NodeRequestOptions): NodeText {
  const { timeoutMs, bytesMax, ...rest } = options;
  let sent: ClientRequest | undefined;
  // Dialling has its own timeout. This one is for a reused link whose node has since frozen.
  const timer = setTimeout(() => sent?.reusedSocket && sent.destroy(), timeoutMs);
  const onRequest = (request: ClientRequest): void => {
    sent = request;
  };
  const response = await fetchHttpText({ ...rest, agent, host, onRequest }, bytesMax);
  clearTimeout(timer);
  const canRetry = sent?.reusedSocket === true && options.signal?.aborted !== true;
  if (!response.ok) return canRetry ? send(agent, host, options) : response;
  const { status, text } = response.value;
  return status === 200 ? ok(text) : fail(`it responded with status ${status}`);
}

function parseResponse(response: NodeResponse<string>): NodeResponse<unknown> {
  if (!response.ok) return response;
  const value = tryParseJson(response.value);
  return value === undefined ? fail("response is not valid JSON") : ok(value);
}
