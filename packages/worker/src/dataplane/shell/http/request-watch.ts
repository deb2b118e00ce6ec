/** Reports one request's outcome as evidence, unless the link to the task's node is at fault. */
import { CONNECT_TIMEOUT_MS } from "../../../limits.ts";
import type { RequestIdentity, WatchedRequest } from "../../http/request-evidence.ts";
import type { IngressContext } from "../ingress-context.ts";
import type { Conn } from "../sockets/conn.ts";

type TaskLink = Pick<Conn, "isSilent" | "checkAlive">;

export class RequestWatch {
  readonly #context: IngressContext;
  readonly #link: TaskLink;
  readonly #request: WatchedRequest;
  #hasLinkFailed = false;
  #hasClientLeft = false;

  constructor(context: IngressContext, link: TaskLink, identity: RequestIdentity) {
    this.#context = context;
    this.#link = link;
    this.#request = context.evidence.begin(context.now(), identity);
  }

  sent(): void {
    this.#context.evidence.sent(this.#context.now(), this.#request);
  }

  responded(status: number): void {
    this.#context.evidence.responded(this.#context.now(), this.#request, status);
  }

  failed(): void {
    if (this.checkLink()) this.#context.evidence.failed(this.#context.now(), this.#request);
  }

  /** A client may give up before a lost node counts as silent, so the node must answer a ping. */
  clientLeft(): void {
    if (this.#hasClientLeft || !this.checkLink()) return;
    this.#hasClientLeft = true;

    const { evidence, now } = this.#context;
    const leftAt = now();
    if (this.#link.checkAlive === undefined) return evidence.clientLeft(leftAt, this.#request);
    this.#link.checkAlive(() => {
      if (now() - leftAt < CONNECT_TIMEOUT_MS) evidence.clientLeft(leftAt, this.#request);
    });
  }

  /** Returns false once the task's node has been silent. The wait then is no evidence. */
  checkLink(): boolean {
    this.#hasLinkFailed ||= this.#link.isSilent?.() === true;
    if (this.#hasLinkFailed) this.release();
    return !this.#hasLinkFailed;
  }

  release(): void {
    this.#context.evidence.release(this.#request);
  }
}
