/** Sends the leader's `GET /` to this node's tasks. It bypasses the ingress and its counters. */
import { type ProbeResult, type SiteProbe } from "@skein/common/api/site";
import type { Clock } from "@skein/common/io/clock";
import { SITE_PROBE_TIMEOUT_MS } from "@skein/common/limits";
import { parseResponseHead, type ResponseHead } from "../../http/http-head.ts";
import { SITE_PROBES_MAX } from "../../http/limits.ts";
import {
  findRedirect,
  judgeProbe,
  type ProbePlan,
  type ProbingNode,
  planSiteProbe,
} from "../../http/site-probe.ts";
import { type Conn, type ConnEvents, discard, EMPTY } from "../sockets/conn.ts";
import { dialUpstream, type UpstreamDeps } from "../upstream.ts";

/** A probe reads no more than this while it looks for the end of the response's head. */
const SITE_PROBE_READ_BYTES_MAX = 64 * 1024;
/** These errors of a connection attempt say that the node has run short, and not the task. */
const LOCAL_ERROR = /EMFILE|ENFILE|ENOBUFS|ENOMEM|EADDRNOTAVAIL/;

type Response = ResponseHead | "failed" | "unknown";

export interface SiteProberDeps extends UpstreamDeps {
  readonly clock: Clock;
  readonly describeNode: (task: string) => ProbingNode;
}

export class SiteProber {
  readonly #deps: SiteProberDeps;
  #open = 0;

  constructor(deps: SiteProberDeps) {
    this.#deps = deps;
  }

  async probe(probe: SiteProbe): Promise<ProbeResult> {
    const { describeNode, clock } = this.#deps;
    const plan = planSiteProbe(probe, describeNode(probe.taskId));
    if (plan === undefined || this.#open >= SITE_PROBES_MAX) return { outcome: "unknown" };

    this.#open += 1;
    const deadline = clock.now() + SITE_PROBE_TIMEOUT_MS;
    const first = await this.#send(plan, deadline);
    const last = await this.#follow(probe, plan, first, deadline);
    this.#open -= 1;

    const { task, entries } = describeNode(probe.taskId);
    const page = { ...plan, port: probe.port };
    const result = judgeProbe(clock.now(), entries.pages, page, [first, last]);
    const isStillRunning = task?.draining === false;
    return isStillRunning || result.page === "answered" ? result : { outcome: "unknown" };
  }

  async #follow(
    probe: SiteProbe,
    plan: ProbePlan,
    response: Response,
    deadline: number,
  ): Promise<Response> {
    const redirect = typeof response === "string" ? undefined : findRedirect(plan, response);
    const next = redirect && planSiteProbe(probe, this.#deps.describeNode(probe.taskId), redirect);
    if (next === undefined) return response;
    return this.#follow(probe, next, await this.#send(next, deadline), deadline);
  }

  async #send(plan: ProbePlan, deadline: number): Promise<Response> {
    const { clock } = this.#deps;
    const { address, port, asProxy, proxyHeader, head } = plan;
    const cleanups: (() => void)[] = [];
    const response = await new Promise<Response>((resolve) => {
      const connected = (conn: Conn): void => {
        cleanups.push(() => discard(conn));
        conn.listen(createHeadReader(resolve));
        if (proxyHeader !== undefined) conn.write(proxyHeader);
        conn.writeText(head);
        conn.resume();
      };

      let isDialling = true;
      const target = { kind: "local", address, port } as const;
      const timer = clock.after(Math.max(0, deadline - clock.now()), () => resolve("failed"));
      const dial = dialUpstream(this.#deps, { target, asProxy }, (result) => {
        isDialling = false;
        if ("error" in result) resolve(LOCAL_ERROR.test(result.error) ? "unknown" : "failed");
        else connected(result);
      });
      cleanups.push(() => {
        timer.cancel();
        if (isDialling) dial.cancel();
      });
    });

    for (const cleanup of cleanups) cleanup();
    return response;
  }
}

/** Skips interim responses. Only the first call of `done` has the outcome. */
function createHeadReader(done: (response: Response) => void): ConnEvents {
  let held: Buffer = EMPTY;
  let readBytes = 0;

  const data = (bytes: Buffer): void => {
    held = Buffer.concat([held, bytes]);
    readBytes += bytes.length;

    let parsed = parseResponseHead(held, "GET");
    while (parsed.kind === "head" && parsed.head.status < 200) {
      held = held.subarray(parsed.length);
      parsed = parseResponseHead(held, "GET");
    }

    if (parsed.kind === "head") done(parsed.head);
    else if (parsed.kind === "bad") done("failed");
    else if (readBytes > SITE_PROBE_READ_BYTES_MAX) done("unknown");
  };
  const dropped = (): void => done("failed");
  return { data, end: dropped, closed: dropped, drained: () => undefined };
}
