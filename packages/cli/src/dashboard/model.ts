/**
 * Builds the pages' state from the managers' streams, the local nodes' processes and the request
 * counters. It has no clock and no effects. `tracker.takeChanges` returns the changes.
 */
import type { LiveRaftEvent, LiveRaftStatus, LiveStreamLine } from "@skein/common/api/live";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import type { TestLoadStats } from "@skein/dashboard/details";
import type {
  DashboardCluster,
  DashboardNode,
  DashboardService,
  NodeLoss,
  ServiceFlows,
} from "@skein/dashboard/protocol";
import { textAt } from "../api/json-path.ts";
import type { LocalNodeState } from "../local/node-state.ts";
import {
  describeEventGap,
  describeNodeLoss,
  describeNodeReturn,
  describeRoleChange,
  describeServiceChange,
  describeTaskCrash,
  describeTaskMove,
  type UntimedDashboardEvent,
} from "./events.ts";
import { LOCAL_NODE_POLL_MS } from "./limits.ts";
import { type ManagerReport, toManagerRow, updateManagerReport } from "./manager-report.ts";
import { MemberStateTracker } from "./member-states.ts";
import { IdNameIndex } from "./name-index.ts";
import { RecoveryTimeline } from "./recovery-timeline.ts";
import { applyReplacedTasks } from "./replaced-tasks.ts";
import { toDashboardNode, toDashboardService, toDashboardTask } from "./rows.ts";
import { DashboardStateTracker } from "./state-tracker.ts";
import { listCurrentProblems, type StatusReport, toStatusReport } from "./status-report.ts";
import { TrafficMeter } from "./traffic-meter.ts";

/** If a manager went silent up to this long before its loss was noticed, the loss began then. */
const SILENT_BEFORE_LOSS_MS = 10_000;
/** If a manager has died, the others know it this long after its stream ended. */
const SILENCE_NOTICED_MS = 3000;
/** An election takes less. After this long without a leader, the rows count as stale. */
const LEADERLESS_STALE_MS = 2000;
/** The status is read at every poll for this long after a change: its effects may come later. */
const STATUS_ACTIVE_MS = 8000;
/** The interval for reading the status of a cluster without changes and problems. */
const STATUS_IDLE_MS = 5000;
/** An older status no longer shows that the cluster is healthy. */
const STATUS_VALID_MS = 20_000;

export class DashboardModel {
  readonly tracker: DashboardStateTracker;
  readonly #reports = new Map<string, ManagerReport>();
  readonly #services = new IdNameIndex();
  readonly #tasks = new IdNameIndex();
  readonly #recovery = new RecoveryTimeline();
  readonly #meter = new TrafficMeter();
  readonly #gossip = new MemberStateTracker();
  /** The process state of each node on this machine, by node id. */
  #locals: Readonly<Record<string, LocalNodeState>> = {};
  #faultTimes = new Map<string, number | undefined>();
  #previousLeader: { readonly id: string; readonly until: number } | undefined;
  #status: StatusReport | undefined;
  /** When a row or a manager's state last changed. */
  #changedAt = 0;
  #roles: readonly (readonly [node: Pick<DashboardNode, "id" | "name">, event: LiveRaftEvent])[] =
    [];
  /** The last log entry that was added to the tracker. */
  #logged: readonly [term: number, index: number] = [0, 0];

  constructor(cluster: Pick<DashboardCluster, "name" | "local">, now: number) {
    const numbers = { term: 0, commit: 0, voters: 0, answering: 0 };
    this.tracker = new DashboardStateTracker({
      ...cluster,
      ...numbers,
      leaderSince: now,
      problems: [],
    });
  }

  getReport(id: string): ManagerReport | undefined {
    return this.#reports.get(id);
  }

  /** Applies a line from the stream of the manager with this id. */
  applyLine(id: string, line: LiveStreamLine, now: number): void {
    const report = updateManagerReport(this.#reports.get(id), line, now);
    if (report !== undefined) this.#reports.set(id, report);
    if (line.raft ?? line.nodes ?? line.services) this.#changedAt = now;
    this.#applyNodes(line, now);
    this.#applyServices(line, now);
    this.#applyTasks(line);
    if (line.tasks ?? line.nodes) applyReplacedTasks(this.tracker, line);
    this.#applyLog(line);
    for (const event of line.events ?? []) this.#applyEvent(id, event);
    this.#updateSummary(now);
  }

  markSilent(id: string, now: number): void {
    const report = this.#reports.get(id);
    if (report === undefined || report.silentSince !== undefined) return;
    this.#reports.set(id, { ...report, silentSince: now });
    this.#changedAt = now;
    this.#updateSummary(now);
  }

  /** Sets which local nodes are running, killed, frozen or cut off, and since when if known. */
  setLocals(
    locals: Readonly<Record<string, LocalNodeState>>,
    now: number,
    faultTimes: Readonly<Record<string, number | undefined>> = {},
  ): void {
    this.#locals = locals;
    this.#faultTimes = new Map(Object.entries(faultTimes));
    const changed = [...this.tracker.rows("nodes").values()].flatMap((node) => {
      const local = locals[node.id];
      if (local === undefined || local === node.local) return [];
      // The node ran a moment ago, so a much older time is that of an earlier fault.
      if (node.local === "running" && now - (faultTimes[node.id] ?? now) > SILENT_BEFORE_LOSS_MS)
        this.#faultTimes.delete(node.id);
      return [{ ...node, local, since: this.#faultTimes.get(node.id) ?? now }];
    });
    for (const node of changed.sort((a, b) => a.since - b.since)) this.#setNode(node, now);
    this.#updateSummary(now);
  }

  /** Sets the delays of `skein slow`, as text by node name. */
  setSlowNodes(slowed: Readonly<Record<string, string>>): void {
    for (const [id, { slow: before, ...node }] of this.tracker.rows("nodes")) {
      const slow = Object.hasOwn(slowed, node.name) ? slowed[node.name] : undefined;
      if (slow !== before) this.tracker.setRow("nodes", id, { ...node, ...(slow && { slow }) });
    }
  }

  /** Whether the problems may have changed. Some end without a write, just as time passes. */
  isStatusDue(now: number): boolean {
    const status = this.#status;
    if (status === undefined || status.problems.length > 0) return true;
    return now - this.#changedAt < STATUS_ACTIVE_MS || now - status.at >= STATUS_IDLE_MS;
  }

  applyStatus(status: ManagerStatusResponse, requestedAt: number, now: number): void {
    const report = toStatusReport(status, requestedAt);
    // Without a majority a manager lists no problems of services, although they are not over.
    const isPartial = report.problems.some(({ kind }) => kind === "no-majority");
    const { serviceProblems } = isPartial ? (this.#status ?? report) : report;
    this.#status = { ...report, serviceProblems };
    for (const [name, row] of this.tracker.rows("services")) {
      this.tracker.setRow("services", name, this.#withProblem(row));
    }
    this.#updateSummary(now);
  }

  #withProblem({ problem: _before, ...service }: DashboardService): DashboardService {
    const problem = this.#status?.serviceProblems.get(service.id);
    return problem === undefined ? service : { ...service, problem };
  }

  setLoad(stats: TestLoadStats, isStopped: boolean): void {
    const { load: _load, lastLoad: _lastLoad, ...cluster } = this.tracker.cluster;
    this.tracker.setCluster({ ...cluster, [isStopped ? "lastLoad" : "load"]: stats });
  }

  flows(service: string): ServiceFlows {
    return this.#meter.flows(service);
  }

  /** A response of `GET /skein/v1/traffic`, or undefined if there was none. */
  applyTraffic(traffic: unknown, now: number): void {
    // A node that is marked as down may still take requests, unless it is known to be killed.
    const nodes = [...this.tracker.rows("nodes").values()];
    const expected = nodes.filter(({ local }) => local !== "killed").map(({ id }) => id);
    this.tracker.add("rates", this.#meter.read(traffic, expected, now));
    const { at, gapMs, requests } = this.tracker.loss ?? {};
    if (at === undefined || gapMs === undefined || requests !== undefined) return;
    const counts = this.#meter.between(at, at + gapMs);
    if (counts === undefined) return;
    this.#recovery.recordRequests(counts.requests, counts.failed);
    this.tracker.setLoss(this.#recovery.loss);
  }

  /** Responses of `GET /skein/v1/gossip`, from the reachable nodes. */
  applyGossip(responses: readonly unknown[], now: number): void {
    const changes = responses.flatMap((response) => this.#gossip.update(response, now));
    this.tracker.add("verdicts", ...changes.toSorted((a, b) => a.at - b.at));
    const observers = responses
      .map((response) => textAt(response, "node", "id"))
      .filter((id) => this.#locals[id] !== "cut");
    for (const id of this.tracker.loss?.nodes ?? []) {
      const since = this.#gossip.deadSince(id, observers);
      const text = `gossip: ${this.#getNodeName(id)} is dead`;
      if (since !== undefined) this.#recovery.recordStep(since, `gossip ${id}`, text);
    }
    this.tracker.setLoss(this.#recovery.loss);
  }

  #applyNodes({ nodes, whole }: LiveStreamLine, now: number): void {
    if (nodes === undefined) return;
    const rows = this.tracker.rows("nodes");
    if (whole) for (const id of rows.keys()) if (!nodes[id]) this.tracker.setRow("nodes", id, null);
    for (const [id, live] of Object.entries(nodes)) {
      if (live === null) this.tracker.setRow("nodes", id, null);
      else {
        const known = {
          before: rows.get(id),
          now,
          local: this.#locals[id],
          faultAt: this.#faultTimes.get(id),
        };
        this.#setNode(toDashboardNode(id, live, known), now);
      }
    }
  }

  #setNode(node: DashboardNode, now: number): void {
    const before = this.tracker.rows("nodes").get(node.id);
    this.tracker.setRow("nodes", node.id, node);
    if (before === undefined) return;
    const was = getLossKind(before);
    const is = getLossKind(node);
    if (was === undefined && is !== undefined) this.#recordLoss(node, is, now);
    else if (is === "killed" && before.local !== undefined && was !== is)
      this.#addEvent(node.since, describeNodeLoss(node, is));
    if (was !== undefined && is === undefined) this.#addEvent(now, describeNodeReturn(node));
    if (before.state === "ready" && node.state === "down") {
      this.#recovery.recordStep(now, `down ${node.id}`, `${node.name} is marked as down`);
    }
  }

  #recordLoss(node: DashboardNode, how: NodeLoss["how"], now: number): void {
    const { silentSince = now } = this.#reports.get(node.id) ?? {};
    const { id, until = 0 } = this.#previousLeader ?? {};
    const faultAt = this.#faultTimes.get(node.id);
    // The other managers may have reported the election before this process noticed the loss.
    const hasLed = id === node.id && (faultAt ?? now) - until < LOCAL_NODE_POLL_MS;
    const began = now - silentSince < SILENT_BEFORE_LOSS_MS ? silentSince : now;
    const at = faultAt ?? (hasLed ? Math.min(began, until) : began);
    const wasLeader = hasLed || this.tracker.cluster.leader === node.id;
    const tasks = [...this.tracker.rows("tasks").values()]
      .filter(({ isReplaced }) => !isReplaced)
      .filter((task) => task.node === node.id || task.from === node.id);
    const slots = tasks.map(({ key }) => key);
    const isTimeKnown = faultAt !== undefined;
    this.#recovery.recordLoss({ id: node.id, how, at, isTimeKnown, wasLeader, slots });
    for (const [from, event] of this.#roles) this.#recovery.recordRole(from, event);
    for (const task of tasks) this.#recovery.recordMove(task);
    this.#addEvent(at, describeNodeLoss(node, how));
  }

  #applyServices({ services, whole }: LiveStreamLine, now: number): void {
    if (services === undefined) return;
    const rows = this.tracker.rows("services");
    const isFirst = whole === true && rows.size === 0;
    const gone = whole === true ? this.#services.ids().filter((id) => !services[id]) : [];
    for (const [id, live] of [
      ...gone.map((id) => [id, null] as const),
      ...Object.entries(services),
    ]) {
      const row = live === null ? null : this.#withProblem(toDashboardService(id, live));
      const name = row === null ? this.#services.remove(id) : row.name;
      if (name === undefined) continue;
      if (row !== null) this.#services.set(id, name);
      if (!isFirst) this.#addEvent(now, describeServiceChange(rows.get(name), row));
      this.tracker.setRow("services", name, row);
    }
  }

  #applyTasks({ tasks, whole }: LiveStreamLine): void {
    if (tasks === undefined) return;
    const rows = this.tracker.rows("tasks");
    const gone = whole === true ? this.#tasks.ids().filter((id) => !tasks[id]) : [];
    for (const [id, live] of [...gone.map((id) => [id, null] as const), ...Object.entries(tasks)]) {
      if (live === null) {
        const name = this.#tasks.remove(id);
        if (name !== undefined) this.tracker.setRow("tasks", name, null);
        continue;
      }
      const before = rows.get(live.name);
      const row = toDashboardTask(live, before);
      this.#tasks.set(id, live.name);
      this.#addEvent(row.since, describeTaskCrash(before, live));
      // A restart on another node and a job's next run are not moves.
      if (
        live.restart === undefined &&
        this.tracker.rows("services").get(row.service)?.mode !== "job"
      ) {
        this.#addEvent(
          row.since,
          describeTaskMove(before, row, (node) => this.#getNodeName(node)),
        );
      }
      this.#recovery.recordMove(row);
      this.tracker.setRow("tasks", live.name, row);
    }
  }

  /** All managers report the same log, so each entry is added only once. */
  #applyLog({ log }: LiveStreamLine): void {
    for (const [first, last, term, command] of log?.plies ?? []) {
      const [loggedTerm, loggedIndex] = this.#logged;
      if (term < loggedTerm || (term === loggedTerm && last <= loggedIndex)) continue;
      const from = term === loggedTerm ? Math.max(first, loggedIndex + 1) : first;
      this.#logged = [term, last];
      this.tracker.add("log", [from, last, term, command]);
    }
  }

  #applyEvent(id: string, event: LiveRaftEvent): void {
    const node = { id, name: this.#getNodeName(id) };
    this.#addEvent(event.at, describeRoleChange(node, event));
    this.#recovery.recordRole(node, event);
    if (event.kind === "role") this.#roles = [...this.#roles, [node, event] as const].slice(-32);
    if (event.kind !== "vote") return;
    const { at, term, to, granted, pre } = event;
    this.tracker.add("votes", { at, term, from: id, to, granted, pre });
  }

  #addEvent(at: number, event: UntimedDashboardEvent): void {
    if (event !== undefined) this.tracker.add("events", { at, ...event });
  }

  #getNodeName(id: string): string {
    return this.tracker.rows("nodes").get(id)?.name ?? id;
  }

  /** Remembers a leader that was replaced. Returns since when `leader` leads, or none does. */
  #noteLeader(leader: string | undefined, now: number): number {
    const before = this.tracker.cluster;
    if (leader === before.leader) return before.leaderSince;
    if (before.leader !== undefined) this.#previousLeader = { id: before.leader, until: now };
    return now;
  }

  /** Derives the managers' rows and the cluster's row from all reports. */
  #updateSummary(now: number): void {
    const reports = [...this.#reports.values()];
    const newest = reports.toSorted((a, b) => b.raft.term - a.raft.term || b.at - a.at)[0]?.raft;
    const voters = newest?.voters ?? [];
    this.#updateManagers(voters);
    const { name, local, load, lastLoad } = this.tracker.cluster;
    const leader = newest && this.#findLeader(newest);
    const leaderSince = this.#noteLeader(leader, now);
    const unobserved = voters.filter(
      (id) => !this.#isResponding(id) && (!this.#reports.has(id) || this.#isReachedByOthers(id)),
    );
    const unreachable = voters.filter(
      (id) => id !== leader && this.#status?.reachable.get(id) === false,
    );
    const answering = voters.filter(
      (id) => this.#isResponding(id) || this.#isReachedByOthers(id),
    ).length;
    this.#addEvent(now, describeEventGap(this.tracker.cluster, answering));
    const isStale =
      leader === undefined &&
      (answering * 2 <= voters.length || now - leaderSince >= LEADERLESS_STALE_MS);
    const rows = { nodes: this.tracker.rows("nodes"), services: this.tracker.rows("services") };
    const problems =
      this.#status && answering > 0
        ? listCurrentProblems(this.#status, { ...rows, leader, isStale })
        : [];
    const isChecked = this.#status?.leader !== undefined && now - this.#status.at < STATUS_VALID_MS;
    const cannotWrite = leader !== undefined && problems.some(({ kind }) => kind === "no-majority");
    this.tracker.setCluster({
      name,
      local,
      term: newest?.term ?? 0,
      voters: voters.length,
      answering,
      commit: Math.max(0, ...reports.map(({ raft }) => raft.commit)),
      leaderSince,
      problems,
      ...(load && { load }),
      ...(lastLoad && { lastLoad }),
      ...(leader !== undefined && { leader }),
      ...((isStale || cannotWrite) && { stale: true }),
      ...(!isChecked && { unchecked: true }),
      ...(unobserved.length > 0 && { unobserved }),
      ...(unreachable.length > 0 && { unreachable }),
      ...(reports.length > 0 && { seenAt: this.#seenAt(now) }),
    });
    this.tracker.setLoss(this.#recovery.loss);
  }

  /** A manager that was demoted or removed is not missing, so it loses its row. */
  #updateManagers(voters: readonly string[]): void {
    const nodes = this.tracker.rows("nodes");
    for (const [id, report] of this.#reports) {
      const answers = this.#isResponding(id);
      const isMember = voters.includes(id) || nodes.size === 0 || nodes.get(id)?.role === "manager";
      const row = toManagerRow(report, { name: this.#getNodeName(id), answers });
      this.tracker.setRow("managers", id, answers || isMember ? row : null);
    }
  }

  /** If the leader cannot be reached from here, its followers name it. */
  #findLeader({ term, voters }: LiveRaftStatus): string | undefined {
    const current = [...this.#reports.values()]
      .map(({ raft }) => raft)
      .filter((raft) => raft.term === term && this.#isResponding(raft.id))
      .filter(({ id }) => !this.#isIsolated(id, voters.length));
    const leading = current.find(({ role, ready }) => role === "leader" && ready);
    if (leading !== undefined) return leading.id;
    const named = current.find(({ leader }) => leader !== undefined)?.leader;
    if (named === undefined || this.#isResponding(named)) return undefined;
    return this.#isReachedByOthers(named) ? named : undefined;
  }

  /**
   * When the last manager went silent. It stays constant while one answers, to avoid page updates.
   */
  #seenAt(now: number): number {
    const silences = [...this.#reports.values()].map(({ silentSince }) => silentSince);
    const last = silences.reduce<number>((max, at = now) => Math.max(max, at), 0);
    return silences.includes(undefined) ? (this.tracker.cluster.seenAt ?? now) : last;
  }

  /** Whether the manager's own stream is alive. */
  #isResponding(id: string): boolean {
    const local = this.#locals[id];
    if (local === "killed" || local === "frozen") return false;
    const report = this.#reports.get(id);
    return report !== undefined && report.silentSince === undefined;
  }

  /** Whether the cluster is in contact with a manager that has no stream to this process. */
  #isReachedByOthers(id: string): boolean {
    const hasSource = [...this.#reports.keys()].some((other) => this.#isResponding(other));
    if (!hasSource || (this.#locals[id] ?? "running") !== "running") return false;
    const { at = 0, reachable } = this.#status ?? {};
    const silentSince = this.#reports.get(id)?.silentSince;
    if (silentSince === undefined) {
      return reachable?.get(id) ?? this.tracker.rows("nodes").get(id)?.state === "ready";
    }
    return at - silentSince >= SILENCE_NOTICED_MS && reachable?.get(id) === true;
  }

  /** A manager that is frozen or cut off may still report itself as the leader. */
  #isIsolated(id: string, voters: number): boolean {
    return voters > 1 && (this.#locals[id] ?? "running") !== "running";
  }
}

function getLossKind({ local, state }: DashboardNode): NodeLoss["how"] | undefined {
  if (local !== undefined) return local === "running" ? undefined : local;
  return state === "down" ? "lost" : undefined;
}
