/**
 * Runs the controllers and the dispatcher, which only the leader does. An instance is created when
 * a new leader has applied its term's first entry, and is discarded when leadership ends. A
 * decision from one term is therefore never proposed in another.
 */

import { unreachable } from "@skein/common/assert";
import { StateMachineDriver } from "@skein/common/host/driver";
import { nodeId as asNodeId, type NodeId, type RaftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, Network } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import type { Node } from "@skein/common/model/node";
import { explainOldNode, isBelowFloor } from "@skein/common/model/version-floor";
import { findWriteFault } from "@skein/common/model/write-fault";
import type { Recorder } from "@skein/common/recording/recorder";
import { decode, encode } from "@skein/common/wire/codec";
import {
  DISPATCH_EXITS_QUERY,
  fromNodeSchema,
  type MessageToWorker,
} from "@skein/common/wire/dispatch-messages";
import type { JobList } from "@skein/common/wire/volume-messages";
import type { AccessResolver } from "../replication/dependencies.ts";
import type { ProposalCallback } from "../replication/proposals.ts";
import type { ReadCallback } from "../replication/reads.ts";
import { createNoopLinkReceiver } from "../replication/redirect.ts";
import type { StoreClock } from "../replication/store-clock.ts";
import type { Command } from "../store/command.ts";
import type { SecretDecryptor } from "../store/open-secret.ts";
import { maskTaskReports } from "../store/task-masks.ts";
import type { ClusterView, RowChange } from "../store/view.ts";
import { AttachmentServer } from "./attachment-server.ts";
import { ControllerRunner } from "./controller-runner.ts";
import { affectsControllers, controllers } from "./controllers.ts";
import {
  createRecordedDispatcher,
  type RecordedDispatcher,
} from "./dispatcher/dispatcher-recording.ts";
import type { DispatcherEffect, DispatcherInput } from "./dispatcher/protocol.ts";
import { Lessor } from "./lessor.ts";
import { LinkFaultReporter } from "./link-faults.ts";
import { NodeProber } from "./node-prober.ts";
import { describeColdStart } from "./scheduler/awaited-nodes.ts";
import { WorkerSendQueue } from "./send-queue.ts";
import { TableEncoder, type TableEncoderDeps } from "./table-encoder.ts";
import { JobServer } from "./volumes/job-server.ts";
import { VolumeServer } from "./volumes/server.ts";

/** Hundreds of responses a second name the successor, so it is looked up only this often. */
const SUCCESSOR_CACHE_MS = 1000;

export interface LeaderRuntimeOptions extends TableEncoderDeps {
  readonly view: ClusterView;
  readonly clock: Clock;
  readonly time: StoreClock;
  readonly random: Random;
  readonly network: Network;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly managers: readonly string[];
  /** True if this manager has known no leader since its process started. */
  readonly isColdStart?: boolean;
  readonly transferredBy?: RaftId | undefined;
  readonly openSecret?: SecretDecryptor | undefined;
  readonly resolveAccess?: AccessResolver | undefined;
  readonly recorder?: Recorder | undefined;
  /** The longest recent delay of this manager's disk, commits or contact with other managers. */
  readonly delayMs?: () => number;
  /** The address of the manager that would probably win the next election. */
  readonly successor?: () => string | undefined;
  linearize(done: ReadCallback): void;
  propose(command: Command, done: ProposalCallback): void;
}

interface WorkerLink {
  readonly link: Link;
  readonly nodeId: NodeId;
}

export class LeaderRuntime {
  readonly #options: LeaderRuntimeOptions;
  readonly time: StoreClock;
  readonly #recorded: RecordedDispatcher;
  readonly #dispatcher: StateMachineDriver<DispatcherInput, DispatcherEffect>;
  readonly #links = new Map<number, WorkerLink>();
  readonly #queue: WorkerSendQueue;
  readonly #prober: NodeProber;
  readonly #tables: TableEncoder;
  readonly #controllers: ControllerRunner;
  readonly #lessor: Lessor;
  readonly #attachments: AttachmentServer;
  readonly #volumes: VolumeServer;
  readonly #jobs: JobServer;
  readonly listJobProgress = (setId: string) => this.#jobs.listProgress(setId);
  readonly #faults: LinkFaultReporter;
  /** What the nodes last reported. The store lacks it if the managers cannot write either. */
  readonly writeFaults = new Map<string, MachineFault | undefined>();
  #successor: { readonly address: string | undefined; readonly until: number } | undefined;
  #nextConnection = 1;
  #closed = false;

  constructor(options: LeaderRuntimeOptions) {
    this.#options = options;
    const { clock, view, random, managers, time, transferredBy, delayMs = () => 0 } = options;
    this.time = time;
    this.#queue = new WorkerSendQueue(clock);
    this.#prober = new NodeProber(options, (result) => this.#dispatcher.submit(result));
    this.#tables = new TableEncoder(options);
    this.#lessor = new Lessor(options);
    this.#attachments = new AttachmentServer(options);
    this.#volumes = new VolumeServer(options);
    this.#jobs = new JobServer(options);
    this.#faults = new LinkFaultReporter(options, (nodeId) =>
      this.#recorded.dispatcher.inspect().verdicts.some(([id]) => id === nodeId),
    );
    const newId = (): string => random.id();
    const opens = options.openSecret === undefined ? {} : { openSecret: options.openSecret };
    this.#recorded = createRecordedDispatcher(
      { view, newId, now: clock.now(), managers, delayMs, transferredBy, ...opens },
      options.recorder,
    );
    this.#dispatcher = new StateMachineDriver(
      this.#recorded.machine,
      { timing: () => "now", perform: (effect) => this.#perform(effect) },
      clock,
    );
    this.#dispatcher.submit({ kind: "wake" });
    const coldStart = options.isColdStart ? describeColdStart(view, time.now()) : undefined;
    this.#controllers = new ControllerRunner({ ...options, coldStart }, controllers);
  }

  managersChanged(managers: readonly string[]): void {
    if (!this.#closed) this.#dispatcher.submit({ kind: "managers", managers });
  }

  changed(changes: readonly RowChange[]): void {
    if (this.#closed || changes.length === 0) return;
    this.#dispatcher.submit({ kind: "changed", changes });
    const { isColdStart = false } = this.#options;
    if (affectsControllers(changes, isColdStart)) this.#controllers.changed();
    this.#lessor.changed(changes);
    this.#jobs.changed(changes);
    for (const change of changes) {
      if (change.table !== "node") continue;
      this.#faults.nodeChanged(asNodeId(change.id));
      if (isMarkedDown(change)) this.#options.metrics.count("skein_nodes_marked_down_total");
    }
  }

  readonly accept: LinkAcceptor = (peer, query) => {
    const connection = this.#nextConnection;
    this.#nextConnection += 1;
    const { nodeId, role } = peer;
    const exits = query.get(DISPATCH_EXITS_QUERY);
    if (exits !== null) {
      // With a session, the report is late or comes from a copy of the node.
      const isLinked = [...this.#links.values()].some((link) => link.nodeId === nodeId);
      if (!isLinked) this.#faults.keepsExiting(nodeId, exits);
      return createNoopLinkReceiver;
    }
    return {
      opened: (link) => {
        if (this.#closed) {
          link.close("no longer the leader");
          return;
        }
        this.#links.set(connection, { link, nodeId });
        this.#dispatcher.submit({ kind: "opened", connection, nodeId, role });
      },
      message: (bytes) => this.#received(connection, nodeId, bytes),
      closed: (end) => {
        this.#links.delete(connection);
        this.#jobs.linkClosed(connection);
        if (this.#closed) return;
        this.#dispatcher.submit({ kind: "closed", connection });
        this.#faults.ended(nodeId, end);
      },
    };
  };

  depths(): { readonly sessions: number; readonly dispatcherInputs: number } {
    return {
      sessions: this.#links.size,
      dispatcherInputs: this.#dispatcher.depths().inputs,
    };
  }

  close(reason: string): void {
    this.#closed = true;
    this.#controllers.close();
    this.#lessor.close();
    this.#attachments.close();
    this.#jobs.close();
    this.#faults.close();
    this.#dispatcher.close();
    this.#recorded.close();
    this.#prober.close();
    this.#queue.close();
    for (const { link } of this.#links.values()) link.close(reason);
    this.#links.clear();
  }

  #received(connection: number, nodeId: NodeId, bytes: Uint8Array): void {
    if (this.#closed) return;
    const message = decode(fromNodeSchema, bytes);
    if (message.ok) {
      const { value } = message;
      const respond = (response: object) =>
        this.#links.get(connection)?.link.send(encode(response));
      if (value.kind === "hello" || value.kind === "description")
        this.writeFaults.set(nodeId, findWriteFault(value.description));
      if (value.kind === "hello" && isBelowFloor(value.description.engineVersion)) {
        const reason = explainOldNode(value.description.engineVersion);
        this.#links.get(connection)?.link.close(formatLinkRejection(reason));
      } else if (value.kind === "lease") this.#lessor.request(nodeId, value, respond);
      else if (value.kind === "attach" || value.kind === "find-network") {
        this.#attachments.request(nodeId, value, respond);
      } else if (value.kind === "report-volumes" || value.kind === "find-unused-volumes") {
        this.#volumes.request(nodeId, value, respond);
      } else if (
        value.kind === "watch-volume-jobs" ||
        value.kind === "volume-job-result" ||
        value.kind === "volume-job-progress"
      ) {
        this.#jobs.received(
          connection,
          { nodeId, send: (list) => this.#sendJobs(connection, list) },
          value,
        );
      } else this.#dispatcher.submit({ kind: "received", connection, message: value });
      return;
    }
    this.#options.metrics.count("skein_frames_refused_total", 1, { path: "/dispatch" });
    const reason = `message refused: ${message.error.reason}`;
    this.#options.log.write("warn", "dispatch message refused", { nodeId, reason });
    this.#links.get(connection)?.link.close(formatLinkRejection(reason));
  }

  #perform(effect: DispatcherEffect): void {
    switch (effect.kind) {
      case "send":
        this.#send(effect.connection, effect.message);
        return;
      case "close": {
        const link = this.#links.get(effect.connection)?.link;
        if (link !== undefined) this.#queue.add({ link, closeReason: effect.reason });
        return;
      }
      case "probe":
        this.#prober.probe(effect);
        return;
      case "propose":
        this.#options.propose(maskTaskReports(this.#options, effect.command), (result) => {
          if (this.#closed) return;
          this.#dispatcher.submit({ kind: "committed", token: effect.token, ok: result.ok });
        });
        return;
      default:
        unreachable(effect);
    }
  }

  #send(connection: number, message: MessageToWorker): void {
    const worker = this.#links.get(connection);
    if (worker === undefined) return;
    const { link } = worker;
    const bytes = this.#encode(message, worker);
    // Timeouts on both sides depend on these two, so they do not wait behind a broadcast.
    if (message.kind === "heartbeat" || message.kind === "welcome") link.send(bytes);
    else this.#queue.add({ link, bytes });
  }

  /** Through the queue, so that a list that lifts a lock does not overtake earlier assignments. */
  #sendJobs(connection: number, list: JobList): void {
    const link = this.#links.get(connection)?.link;
    if (link !== undefined) this.#queue.add({ link, bytes: encode(list) });
  }

  #findSuccessor(): string | undefined {
    const now = this.#options.clock.now();
    if (this.#successor === undefined || now >= this.#successor.until) {
      this.#successor = { address: this.#options.successor?.(), until: now + SUCCESSOR_CACHE_MS };
    }
    return this.#successor.address;
  }

  /** A `welcome` tells the node the store's index, and how many attachments it holds. */
  #encode(message: MessageToWorker, worker: WorkerLink): Uint8Array {
    if (message.kind === "routes" || message.kind === "members") {
      return this.#tables.encode(message);
    }
    if (message.kind === "welcome") {
      const { nodes, index } = this.#options.view;
      const attachments = nodes.get(worker.nodeId)?.attachments?.length ?? 0;
      return encode({ ...message, index, attachments });
    }
    if (message.kind === "heartbeat" && message.reconnectSpreadMs !== undefined) {
      const successor = this.#findSuccessor();
      if (successor !== undefined) return encode(Object.assign({}, message, { successor }));
    }
    if (message.kind === "assignments") {
      const { index } = this.#options.view;
      return encode({ ...message, put: message.put.map((item) => Object.assign({ index }, item)) });
    }
    return encode(message);
  }
}

function isMarkedDown(change: RowChange): boolean {
  // The table's name determines the type of its rows (store/view.ts).
  const { before, after } = change as { readonly before?: Node; readonly after?: Node };
  return before?.status.state === "ready" && after?.status.state === "down";
}
