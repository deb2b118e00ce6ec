/**
 * Tracks nodes that are ready in the store but have no session with this leader. There are three
 * kinds of absence:
 *
 * - lost: the session closed. The node is probed once. A refused connection proves that the worker
 *   has ended; otherwise the silence timeout decides.
 * - restarting: the worker announced a restart, or has crashed and will be started again. Its data
 *   port is probed, and each response moves the deadline, up to a limit (restart-wait.ts).
 * - returning: this leader is new, so nodes get time to reconnect. The node is probed after 1 s, or
 *   later in a large cluster. It takes two refused dials to prove that the worker has ended, since
 *   it may just be starting.
 *
 * Invariant D8: every absence has a deadline, and a reason to show the user when it expires.
 */
import { compareIds, type NodeId, type SessionId } from "@skein/common/ids";
import type { DownCause } from "@skein/common/model/node";
import { earliest, type Instant, instant, later } from "@skein/common/time";
import type { NodeDeadline, NodeTimeouts } from "./node-timeouts.ts";
import type { DispatcherInput } from "./protocol.ts";
import type { RestartEvidence } from "./restart-wait.ts";

/** A new leader probes the nodes that have not reconnected after this time. */
const DISPATCH_RECONNECT_PROBE_MS = 1000;
/** Delay before a new leader repeats a refused probe: the worker may just be starting. */
const DISPATCH_PROBE_RETRY_MS = 250;
/** Pause between the probes of a restarting node's data port. */
const DISPATCH_DATA_PROBE_MS = 500;

export interface DisconnectedNode {
  readonly kind: "lost" | "restarting" | "returning";
  /**
   * The session that ended, or that the previous leader knew. The command that marks the node down
   * names this session.
   */
  readonly session: SessionId | undefined;
  readonly until: Instant;
  readonly reason: string;
  /** When to check `until` again, after it has passed and a slow leader extended it. */
  readonly checkAt?: Instant;
  /** A stall of this manager has restarted the deadline. */
  readonly isForgiven?: boolean;
  /** When to send the next probe. Undefined if none is scheduled. */
  readonly probeAt: Instant | undefined;
  readonly refusals: number;
  /** Another node reported a refused connection. Our next probe confirms or clears the report. */
  readonly isReported?: boolean;
  /** Set while the node's data port is probed. */
  readonly restart?: RestartWait;
  /** The cause to store when `until` passes. Absent means `silent`. */
  readonly cause?: DownCause;
}

export interface RestartWait {
  readonly evidence: Exclude<RestartEvidence, "none">;
  /** The worker must be back by then, however long the data port responds. */
  readonly limit: NodeDeadline;
  /** The worker announced nothing, and its process is known to have ended. */
  readonly isCrash: boolean;
}

export interface ExpiredDisconnect {
  readonly nodeId: NodeId;
  readonly reason: string;
  readonly cause: DownCause;
}

export type ProbeResult = Extract<DispatcherInput, { readonly kind: "probed" }>;

const PROCESS_EXITED = "worker process exited: connection refused";
export const RESTART_OVERDUE = "did not reconnect after its restart";
const UNREACHABLE = "cannot be reached by other nodes: connection refused";

export class DisconnectedNodes {
  private readonly absences = new Map<NodeId, DisconnectedNode>();
  /** Caches `wakeAt`, which every step reads. A new leader has an absence for each node. */
  private first: Instant | undefined;

  lost(now: Instant, nodeId: NodeId, session: SessionId | undefined, deadline: NodeDeadline): void {
    this.put(nodeId, {
      kind: "lost",
      session,
      until: deadline.at,
      reason: deadline.reason,
      probeAt: now,
      refusals: 0,
    });
  }

  restarting(nodeId: NodeId, session: SessionId | undefined, until: Instant): void {
    const base = { kind: "restarting", session, until, reason: RESTART_OVERDUE } as const;
    this.put(nodeId, { ...base, probeAt: undefined, refusals: 0 });
  }

  /** From now on the absent node is waited for only while its data port responds (D14). */
  watchDataPort(now: Instant, nodeId: NodeId, restart: RestartWait, silence: NodeDeadline): void {
    const session = this.absences.get(nodeId)?.session;
    const base = { kind: "restarting", session, restart, probeAt: now, refusals: 0 } as const;
    this.put(nodeId, { ...base, ...chooseDeadline(restart, silence) });
  }

  /**
   * Records the result of a probe of the data port. `silence` is the deadline if this response is
   * the last. If the result proves that the node is down, returns the reason.
   */
  dataPortProbed(now: Instant, result: ProbeResult, silence: NodeDeadline): string | undefined {
    const { nodeId, session, outcome } = result;
    const absence = this.absences.get(nodeId);
    if (absence?.restart === undefined || absence.session !== session) return undefined;
    const { restart } = absence;
    if (outcome === "refused" && restart.isCrash) return PROCESS_EXITED;
    const isOn =
      outcome === "answered" || (outcome === "refused" && restart.evidence === "refusal");
    const next = chooseDeadline(restart, silence);
    const deadline = isOn && next.until >= absence.until ? next : {};
    const probeAt = later(now, DISPATCH_DATA_PROBE_MS);
    this.put(nodeId, { ...absence, ...deadline, probeAt });
    return undefined;
  }

  returning(
    probeFrom: Instant,
    nodeId: NodeId,
    session: SessionId | undefined,
    deadline: NodeDeadline,
  ): void {
    this.put(nodeId, {
      kind: "returning",
      session,
      until: deadline.at,
      reason: deadline.reason,
      probeAt: later(probeFrom, DISPATCH_RECONNECT_PROBE_MS),
      refusals: 0,
    });
  }

  get(nodeId: NodeId): DisconnectedNode | undefined {
    return this.absences.get(nodeId);
  }

  end(nodeId: NodeId): void {
    if (this.absences.delete(nodeId)) this.first = undefined;
  }

  list(): readonly (readonly [NodeId, DisconnectedNode])[] {
    return [...this.absences].sort(([a], [b]) => compareIds(a, b));
  }

  /** Returns the nodes to probe now and unschedules their probes, so that each is sent once. */
  takeProbes(now: Instant): readonly (readonly [NodeId, DisconnectedNode])[] {
    const due = this.list().filter(([, { probeAt }]) => probeAt !== undefined && probeAt <= now);
    for (const [nodeId, absence] of due) {
      this.put(nodeId, { ...absence, probeAt: undefined });
    }
    return due;
  }

  /**
   * Schedules a probe after another node reported a refused connection. The report alone is not
   * enough: the worker may have restarted since.
   */
  reported(now: Instant, nodeId: NodeId): void {
    const absence = this.absences.get(nodeId);
    if (absence === undefined || absence.isReported === true) return;
    this.put(nodeId, { ...absence, isReported: true, probeAt: now });
  }

  /** Records a probe's result. If it proves that the node is down, returns the reason. */
  probed(now: Instant, { nodeId, session, outcome }: ProbeResult): string | undefined {
    const absence = this.absences.get(nodeId);
    if (absence === undefined || absence.session !== session) return undefined;
    if (absence.restart !== undefined) return undefined;
    if (absence.isReported === true && outcome !== "answered") return UNREACHABLE;
    if (outcome !== "refused") {
      this.put(nodeId, { ...absence, isReported: false });
      return undefined;
    }
    const refusals = absence.refusals + 1;
    if (absence.kind === "lost" || refusals > 1) return PROCESS_EXITED;
    const probeAt = later(now, DISPATCH_PROBE_RETRY_MS);
    this.put(nodeId, { ...absence, refusals, probeAt });
    return undefined;
  }

  /** Brings a node's deadline forward. A later one is ignored. */
  shorten(nodeId: NodeId, { at, reason }: NodeDeadline): void {
    const absence = this.absences.get(nodeId);
    if (absence === undefined || absence.until <= at) return;
    this.put(nodeId, { ...absence, until: at, reason });
  }

  /** Removes and returns the absences whose deadline and slack have passed. */
  takeDue(now: Instant, timeouts: NodeTimeouts): readonly ExpiredDisconnect[] {
    const due: ExpiredDisconnect[] = [];
    for (const [nodeId, absence] of this.list()) {
      if (absence.until > now) continue;
      const overdue = timeouts.overdue(
        now,
        { at: absence.until, reason: absence.reason },
        "absent",
      );
      if (overdue.kind === "extended") {
        this.put(nodeId, { ...absence, checkAt: overdue.checkAt });
        continue;
      }
      this.end(nodeId);
      due.push({ nodeId, reason: overdue.reason, cause: absence.cause ?? "silent" });
    }
    return due;
  }

  /**
   * Extends all deadlines after this manager stalled: messages from that time are still unread.
   * After the first stall of an absence, a node has at least until `fullAt`.
   */
  extendAfterStall(lateMs: number, fullAt: Instant): void {
    for (const [nodeId, absence] of this.absences) {
      const until = instant(Math.max(absence.until + lateMs, absence.isForgiven ? 0 : fullAt));
      this.put(nodeId, { ...absence, until, isForgiven: true });
    }
  }

  /** Gives every node this deadline, except those that announced their own. */
  restartDeadlines({ at, reason }: NodeDeadline): void {
    for (const [nodeId, absence] of this.absences) {
      if (absence.kind !== "restarting") this.put(nodeId, { ...absence, until: at, reason });
    }
  }

  wakeAt(): Instant | undefined {
    this.first ??= this.findFirst();
    return this.first;
  }

  private put(nodeId: NodeId, absence: DisconnectedNode): void {
    this.absences.set(nodeId, absence);
    this.first = undefined;
  }

  private findFirst(): Instant | undefined {
    let first: Instant | undefined;
    for (const { until, checkAt = until, probeAt } of this.absences.values()) {
      first = earliest(earliest(first, checkAt > until ? checkAt : until), probeAt);
    }
    return first;
  }
}

function chooseDeadline(
  { limit, isCrash }: RestartWait,
  silence: NodeDeadline,
): Required<Pick<DisconnectedNode, "until" | "reason" | "cause">> {
  if (silence.at < limit.at) return { until: silence.at, reason: silence.reason, cause: "silent" };
  return { until: limit.at, reason: limit.reason, cause: isCrash ? "ended" : "silent" };
}
