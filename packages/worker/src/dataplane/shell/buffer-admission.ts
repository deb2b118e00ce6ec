/**
 * Holds a new request or connection until its service has room for more buffers, and then until its
 * own client can take the response. Only then does it ask for a task.
 */

import type { Clock } from "@skein/common/io/clock";
import { type Allowance, FULL_ALLOWANCE } from "../../pools/buffer-allowance.ts";
import {
  type BufferBudget,
  type BufferMeter,
  WAITING_BYTES,
} from "../../pools/shell/buffer-budget.ts";
import type { PortRoute, RouteKey } from "../balancer.ts";
import { buildRejection } from "../connections.ts";
import type { DataPlane, DataPlaneInput } from "../dataplane.ts";
import type { ClientPacer } from "../http/client-pacer.ts";
import type { ClientRequest } from "../pending-connection.ts";
import type { BackendRequester } from "./upstream.ts";

/** What a response to a slow HTTP/2 client may buffer. */
const RESPONSE_BYTES = 256 * 1024;

export interface Application {
  readonly input: { readonly kind: "asked" } & ClientRequest;
  readonly applicant: Pick<BackendRequester, "hold" | "reject">;
  /** Learns when the wait here is over. A request that the node refuses is no evidence. */
  readonly watch?: Record<"routed" | "asked", (route: RouteKey) => void>;
  /** A wait here does not count against the task's time to respond. */
  readonly timer?: { restartTimeout(): void };
  /** Counts what is buffered for the client. */
  readonly meter: BufferMeter | undefined;
  /** What the client can send while it waits. */
  readonly earlyBytes: number;
  readonly pacer?: ClientPacer<AdmissionTicket> | undefined;
}

export interface AdmissionDeps {
  readonly buffers: BufferBudget;
  readonly clock: Clock;
  readonly findRoute: DataPlane["findRoute"];
  readonly submit: (input: DataPlaneInput) => void;
}

/** A service's open HTTP/2 requests that began since the last tick. */
interface Burst {
  requests: number;
}

export class BufferAdmission {
  readonly deps: AdmissionDeps;
  readonly #bursts = new Map<string, Burst>();

  constructor(deps: AdmissionDeps) {
    this.deps = deps;
  }

  getBurst(service: string): Burst {
    const burst = this.#bursts.get(service) ?? { requests: 0 };
    if (burst.requests === 0) this.#bursts.set(service, burst);
    return burst;
  }

  tick(): void {
    this.#bursts.clear();
  }
}

export class AdmissionTicket {
  /** Empty if no route matches. */
  readonly service: string;
  readonly route: PortRoute | undefined;
  readonly #admission: BufferAdmission;
  readonly #buffers: BufferBudget;
  readonly #application: Application;
  /** One replica's absence says nothing about its port, so a pinned request is not watched. */
  readonly #watch: Application["watch"];
  #cancelWait: (() => void) | undefined;
  /** Set while the pacer knows the request. */
  #burst: Burst | undefined;
  #isClosed = false;

  constructor(admission: BufferAdmission, application: Application) {
    const { publishedPort, request, pinnedTo } = application.input;
    this.#admission = admission;
    this.#buffers = admission.deps.buffers;
    this.#application = application;
    this.route = admission.deps.findRoute(publishedPort, request);
    this.service = this.route?.serviceName ?? "";
    this.#watch = pinnedTo === undefined ? application.watch : undefined;
    if (this.route !== undefined) this.#watch?.routed(this.route.key);
  }

  get allowance(): Allowance {
    return this.#buffers.getAllowance(this.service);
  }

  /** The applicant may get its task, or be rejected, before this returns. */
  apply(): void {
    if (this.#buffers.gate.admits(this.service)) return this.#pace();

    const { earlyBytes, applicant } = this.#application;
    const reason = `the clients of ${this.service} have used up this node's buffers`;
    this.#cancelWait = this.#buffers.wait(this.service, {
      places: earlyBytes,
      admitted: () => {
        if (this.#maybeEndWait()) this.#pace();
      },
      refused: () => this.#reject(reason),
    });
    applicant.hold?.();
  }

  /** The pacer lets the request start after a wait. */
  resume(): void {
    if (this.#isClosed || !this.#maybeEndWait()) return;
    this.#application.meter?.set(0);
    this.#ask();
  }

  /** `sendingMs` is the time that the whole response took to pass, if it did. */
  close(sendingMs?: number): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelWait?.();
    if (this.#burst === undefined) return;

    this.#burst.requests -= 1;
    const now = this.#admission.deps.clock.now();
    const started = this.#application.pacer?.remove(now, this, sendingMs) ?? [];
    // Deferred, because a client that has left closes its requests one by one.
    for (const ticket of started) setImmediate(() => ticket.resume());
  }

  /** The request's password was checked for its service, so it must not reach another. */
  #maybeEndWait(): boolean {
    const { timer, input } = this.#application;
    const route = this.#admission.deps.findRoute(input.publishedPort, input.request);
    if ((route?.serviceName ?? "") !== this.service) {
      this.#reject("the route changed while the request waited");
      return false;
    }

    timer?.restartTimeout();
    return true;
  }

  #reject(reason: string): void {
    const { applicant, input } = this.#application;
    applicant.reject(buildRejection(input.id, "full", reason));
  }

  #ask(): void {
    if (this.route !== undefined) this.#watch?.asked(this.route.key);
    this.#admission.deps.submit(this.#application.input);
  }

  #pace(): void {
    const { clock } = this.#admission.deps;
    const { meter, pacer } = this.#application;
    meter?.open(this.#buffers, this.service);
    if (pacer === undefined) return this.#ask();

    // A burst can be admitted before the first of its responses is charged.
    this.#burst = this.#admission.getBurst(this.service);
    this.#burst.requests += 1;
    const isLargeBurst = this.#burst.requests * RESPONSE_BYTES > this.#buffers.gate.pool.limit;

    const isPaced = isLargeBurst || this.allowance !== FULL_ALLOWANCE;
    if (pacer.add(clock.now(), this, isPaced) === "starts") this.#ask();
    else meter?.set(WAITING_BYTES);
  }
}
