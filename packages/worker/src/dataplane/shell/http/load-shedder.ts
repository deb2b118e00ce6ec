/** Runs the request queue on the turns of the event loop. */
import type { Clock } from "@skein/common/io/clock";
import { buildErrorResponse, type OwnResponse } from "../../http/http-rewrite.ts";
import { RequestQueue } from "../../http/request-queue.ts";

const [CAUSE, REMEDY] = ["this node is overloaded", "Spread the requests over more nodes."];
export const OVERLOADED: OwnResponse = buildErrorResponse(503, CAUSE, REMEDY);
/** The same without a body, which would cost an HTTP/2 stream much more. */
export const OVERLOADED_HEADERS = {
  ":status": 503,
  "retry-after": "1",
  "skein-error": `${CAUSE}. ${REMEDY}`,
};

/** Its client may have left while it waited. */
export interface QueuedRequest {
  begin(): void;
}

export class LoadShedder {
  readonly #queue = new RequestQueue<QueuedRequest>();
  readonly #clock: Clock;
  readonly #onShed: (requests: number) => void;
  #sheds = 0;
  #isTurnOpen = false;

  constructor(clock: Clock, onShed: (requests: number) => void) {
    this.#clock = clock;
    this.#onShed = onShed;
  }

  accepted(): void {
    this.#queue.accepted();
    this.#openTurn();
  }

  shedsNext(): boolean {
    const sheds = this.#queue.shedsNext(this.#clock.now());
    if (sheds) this.#sheds += 1;
    return sheds;
  }

  add(request: QueuedRequest): void {
    this.#openTurn();
    if (this.#queue.add(this.#clock.now(), request) === "starts") request.begin();
  }

  #openTurn(): void {
    if (!this.#isTurnOpen) setImmediate(this.#endTurn);
    this.#isTurnOpen = true;
  }

  readonly #endTurn = (): void => {
    if (this.#sheds > 0) this.#onShed(this.#sheds);
    this.#sheds = 0;

    const started = this.#queue.endTurn(this.#clock.now());
    this.#isTurnOpen = false;
    if (!this.#queue.isEmpty()) this.#openTurn();

    for (const request of started) request.begin();
  };
}
