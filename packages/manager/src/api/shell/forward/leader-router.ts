/** Gets a request to the leader: runs it here or forwards it, and waits briefly for an election. */

import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { RESENT_HEADER } from "@skein/common/api/manager-headers";
import { NO_LEADER_REPLY, type Reply } from "@skein/common/system/http/reply";
import { FORWARD_TIMEOUT_MS, LEADER_POLL_MS, LEADER_WAIT_MS } from "../../../limits.ts";
import type { ApiBackend } from "../backend.ts";
import type { ApiHandler } from "../handler.ts";
import { overloadedReply, unknownOutcomeReply } from "../reply.ts";
import { type ApiRequest, isReadRequest } from "../request.ts";
import { LeaderProxy } from "./leader-proxy.ts";

type Attempt = Reply | { readonly kind: "broken"; readonly reason: string };

export class LeaderRouter {
  readonly #backend: ApiBackend;
  readonly #proxy: LeaderProxy;

  constructor(backend: ApiBackend) {
    this.#backend = backend;
    this.#proxy = new LeaderProxy(backend);
  }

  /**
   * Retries until a leader responds. The request is resent only if the first attempt certainly did
   * nothing, or if the store can deduplicate it by request id. Resolves to undefined if the
   * leader's response has gone to the client already.
   */
  async serve(
    handler: ApiHandler,
    first: ApiRequest,
    response: ServerResponse,
  ): Promise<Reply | undefined> {
    const start = performance.now();
    const leader = this.#backend.leaderId();
    let request = first;
    let broken: string | undefined;
    let firstFailure: number | undefined;
    for (;;) {
      if (response.destroyed && isReadRequest(request)) return undefined;
      const reply = this.#backend.isLeader()
        ? await handler(this.#backend, request)
        : await this.#forward(request, response);
      if (reply === undefined) return undefined;
      if (reply.kind === "broken") {
        broken = reply.reason;
        request = resent(first);
      } else if (reply.kind !== "no-leader") return settle(reply, request, broken);
      if (response.destroyed) return undefined;
      // A stalled leader may hold the request until the election begins, so the wait starts here.
      firstFailure ??= performance.now();
      const deadline =
        broken === undefined ? firstFailure + LEADER_WAIT_MS : start + FORWARD_TIMEOUT_MS;
      if (performance.now() >= deadline) break;
      await sleep(LEADER_POLL_MS);
    }
    if (broken === undefined) return NO_LEADER_REPLY;
    if (!isReadRequest(request)) return unknownOutcomeReply(request, describe(request), broken);
    // A leader that kept its role all this time still sends heartbeats. It is slow, not gone.
    const isSlow = leader !== undefined && this.#backend.leaderId() === leader;
    return isSlow ? overloadedReply(broken) : NO_LEADER_REPLY;
  }

  close(): void {
    this.#proxy.close();
  }

  async #forward(request: ApiRequest, response: ServerResponse): Promise<Attempt | undefined> {
    const forwarded = await this.#proxy.forward(request, response);
    switch (forwarded.kind) {
      case "answered":
        this.#backend.metrics.count("skein_api_forwarded_total");
        return undefined;
      case "not-delivered":
        return { kind: "no-leader" };
      case "broken":
        return { kind: "broken", reason: forwarded.reason };
    }
  }
}

/** A 503 says that nothing was done, so a write that may have been done must not get one (A2). */
function resent(request: ApiRequest): ApiRequest {
  if (isReadRequest(request)) return request;
  return { ...request, headers: { ...request.headers, [RESENT_HEADER]: "1" } };
}

/**
 * A removal that is retried after a broken connection may find nothing, because the first attempt
 * succeeded and the new leader has no record of it. Reports an unknown outcome instead of 404.
 */
function settle(reply: Reply, request: ApiRequest, broken: string | undefined): Reply {
  if (broken === undefined || request.method !== "DELETE") return reply;
  if (reply.kind !== "error" || reply.error.status !== 404) return reply;
  return unknownOutcomeReply(request, describe(request), `${broken}; now: ${reply.error.message}`);
}

function describe(request: ApiRequest): string {
  return `${request.method} ${request.route.path.replace(/\{\w+\}/, request.subject)}`;
}
