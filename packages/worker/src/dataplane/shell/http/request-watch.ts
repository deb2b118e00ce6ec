/**
 * Reports one request as evidence: about each task that it is sent to, and once about its port or
 * domain. A failure is no evidence if the link to the task's node is at fault.
 */
import type { TaskId } from "@skein/common/ids";
import { CONNECT_TIMEOUT_MS } from "../../../limits.ts";
import type { RouteKey } from "../../balancer.ts";
import type { EntryRequest } from "../../http/entry-evidence.ts";
import type { RequestHead } from "../../http/http-head.ts";
import { hasGivenUp, isWarmingUp, type WatchedRequest } from "../../http/request-evidence.ts";
import type { IngressContext } from "../ingress-context.ts";
import type { Conn } from "../sockets/conn.ts";
import type { ConnectEffect } from "../upstream.ts";

type TaskLink = Pick<Conn, "isSilent" | "checkAlive">;

/** The request at one task. */
interface Attempt {
  readonly task: TaskId;
  readonly link: TaskLink;
  readonly request: WatchedRequest;
  hasLinkFailed: boolean;
  hasClientLeft: boolean;
}

export class RequestWatch {
  readonly #context: IngressContext;
  readonly #head: RequestHead;
  readonly #client: string;
  #atEntry: EntryRequest | undefined;
  /** Set while a task has the request and has not responded. */
  #attempt: Attempt | undefined;
  /** Set until the request is counted in its entry's total. */
  #route: RouteKey | undefined;
  #hasFailed = false;
  #isWhole = false;
  /** The link of some attempt has failed. From then on, only a response counts for the entry. */
  #isExcused = false;

  constructor(context: IngressContext, head: RequestHead, client: string) {
    this.#context = context;
    this.#head = head;
    this.#client = client;
  }

  /** The request has passed the gate, and may have to wait for the node's buffers. */
  routed(route: RouteKey): void {
    this.#route = route;
  }

  /** The node has admitted the request, and looks for a task. */
  asked(route: RouteKey): void {
    const { entries } = this.#context;
    const now = this.#context.now();
    this.#atEntry = entries.begin(now, route, this.#client, this.#head);
    if (this.#isWhole && this.#atEntry) entries.sent(now, this.#atEntry);
  }

  /** The client has sent the whole request. Before this, no wait is held against anyone. */
  arrived(): void {
    const { evidence, entries, now } = this.#context;
    this.#isWhole = true;
    if (this.#attempt) evidence.sent(now(), this.#attempt.request);
    if (this.#atEntry && !this.#isExcused) entries.sent(now(), this.#atEntry);
  }

  /** A task has accepted the request. */
  accepted(link: TaskLink, { service, taskId: task }: ConnectEffect): void {
    const { evidence } = this.#context;
    const { method, target } = this.#head;
    const now = this.#context.now();
    const request = evidence.begin(now, { service, task, client: this.#client, method, target });
    this.#attempt = { task, link, request, hasLinkFailed: false, hasClientLeft: false };
    if (this.#isWhole) evidence.sent(now, request);
  }

  responded(status: number): void {
    if (this.#attempt === undefined) return;

    const { request, task } = this.#attempt;
    const { evidence, entries } = this.#context;
    const now = this.#context.now();
    const isEarly = isWarmingUp(now, request, status);
    const refusal = this.#atEntry && entries.responded(now, this.#atEntry, status, isEarly);
    evidence.responded(now, request, status, refusal);
    this.#hasFailed = status >= 500;
    if (status >= 500) this.#context.submit({ kind: "server-error", taskId: task });
    this.#attempt = undefined;
    this.#atEntry = undefined;
  }

  /** Another task may still answer the request. */
  taskFailed(): void {
    const { evidence, now } = this.#context;
    if (this.#attempt && this.checkLink()) evidence.failed(now(), this.#attempt.request);
  }

  /** The client gets an error, because no task has answered. */
  unanswered(): void {
    const { entries, now } = this.#context;
    if (this.#atEntry && !this.#isExcused) entries.failed(now(), this.#atEntry);
  }

  /** A client may give up before a lost node counts as silent, so the node must answer a ping. */
  clientLeft(): void {
    const attempt = this.#attempt;
    if (attempt?.hasClientLeft === true || !this.checkLink()) return;
    if (attempt) attempt.hasClientLeft = true;

    const { evidence, entries, now } = this.#context;
    const atEntry = this.#isExcused ? undefined : this.#atEntry;
    const leftAt = now();
    // A client that leaves its task may have ended a long poll.
    if (atEntry && !attempt) this.#hasFailed = hasGivenUp(leftAt, atEntry.watched);
    const report = (): void => {
      if (now() - leftAt >= CONNECT_TIMEOUT_MS) return;
      if (attempt) evidence.clientLeft(leftAt, attempt.request);
      if (atEntry) entries.clientLeft(leftAt, atEntry);
    };
    if (attempt?.link.checkAlive === undefined) report();
    else attempt.link.checkAlive(report);
  }

  /** Returns false once the task's node has been silent. The wait then is no evidence. */
  checkLink(): boolean {
    const attempt = this.#attempt;
    if (attempt === undefined) return true;
    attempt.hasLinkFailed ||= attempt.link.isSilent?.() === true;
    if (!attempt.hasLinkFailed) return true;

    this.#isExcused = true;
    this.#context.evidence.release(attempt.request);
    if (this.#atEntry) this.#context.entries.release(this.#atEntry);
    return false;
  }

  /** The request no longer waits for its task. */
  leaveTask(): void {
    if (this.#attempt) this.#context.evidence.release(this.#attempt.request);
    this.#attempt = undefined;
  }

  /** The response has ended before it was complete. */
  broken(): void {
    this.#hasFailed = true;
  }

  /** `status` is that of the response, also if the node itself has sent it. */
  close(status: number): void {
    const hasFailed = this.#hasFailed || status >= 500;
    if (this.#route !== undefined) this.#context.entries.count(this.#route, hasFailed);
    this.#route = undefined;
    this.leaveTask();
    if (this.#atEntry) this.#context.entries.release(this.#atEntry);
    this.#atEntry = undefined;
  }
}
