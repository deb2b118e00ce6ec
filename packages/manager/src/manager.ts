/**
 * One manager: the log, Raft, the store, links to the other managers and, while it leads, the
 * controllers and the dispatcher. It reaches sockets, files and clocks only through ports, so the
 * simulator runs this same code. main.ts supplies the real adapters.
 */

import { unreachable } from "@skein/common/assert";
import { StateMachineDriver } from "@skein/common/host/driver";
import type { RaftId, RequestId } from "@skein/common/ids";
import { type LogEvent } from "@skein/common/io/log";
import type { LinkAcceptor, Listener, RefusalCause } from "@skein/common/io/network";
import { getListenHost } from "@skein/common/model/node-config";
import { fail } from "@skein/common/result";
import type { Instant } from "@skein/common/time";
import { ManagerSearch } from "@skein/common/trust/manager-search";
import type { Proposal, RaftConfiguration, RaftEffect, RaftInput } from "@skein/raft/protocol";
import { createRaft, type Raft } from "@skein/raft/raft";
import { computeBaseSlackMs } from "@skein/raft/slack";
import { LeaderRuntime } from "./leader/leader-runtime.ts";
import { RaftMembership } from "./leader/membership.ts";
import type { TableEncoderDeps } from "./leader/table-encoder.ts";
import { createServiceIdResponder } from "./log-copies/service-ids.ts";
import { Batcher } from "./replication/batcher.ts";
import type { ManagerDeps, ManagerStatus } from "./replication/dependencies.ts";
import { DiskHealthMonitor, fastestPeerMs } from "./replication/disk-watch.ts";
import { encodeCommand } from "./replication/encode-command.ts";
import { checkCanPropose } from "./replication/errors.ts";
import { initCluster } from "./replication/first-command.ts";
import { FloorRaiser, isClusterBelowFloor } from "./replication/floor-raiser.ts";
import { showsLostEntries } from "./replication/outdated-log.ts";
import { RaftPeers } from "./replication/peers.ts";
import { PendingProposals, type ProposalCallback } from "./replication/proposals.ts";
import { createRaftHost } from "./replication/raft-host.ts";
import { PendingReads, type ReadCallback } from "./replication/reads.ts";
import {
  createNoopLinkReceiver,
  findSuccessorAddress,
  listManagerAddresses,
  redirectWorker,
  restrictToManagers,
} from "./replication/redirect.ts";
import { reportQueueDepths } from "./replication/report-depths.ts";
import { classifyReserveUse } from "./replication/reserve.ts";
import { SnapshotExchange } from "./replication/snapshot-exchange.ts";
import { SplitBrainDetector } from "./replication/split-brain.ts";
import { StateDigestChecker } from "./replication/state-audit.ts";
import { StoreStateMachine } from "./replication/state-machine.ts";
import type { ManagerLog } from "./replication/status.ts";
import type { Suspect } from "./replication/suspects.ts";
import { createRaftRequestIdSource } from "./replication/tokens.ts";
import { WriteLatency } from "./replication/write-latency.ts";
import type { Command } from "./store/command.ts";
import type { Store } from "./store/store.ts";
import type { ClusterView } from "./store/view.ts";
import { createWithdrawalResponder } from "./withdrawals/responder.ts";

export class Manager {
  readonly #deps: ManagerDeps & TableEncoderDeps;
  readonly #state: StoreStateMachine;
  readonly #disk: DiskHealthMonitor;
  #audit: StateDigestChecker | undefined;
  readonly #raft: Raft;
  readonly #driver: StateMachineDriver<RaftInput, RaftEffect>;
  readonly #peers: RaftPeers;
  readonly search: ManagerSearch;
  readonly #snapshots: SnapshotExchange;
  readonly #membership: RaftMembership;
  readonly #splitBrain: SplitBrainDetector;
  readonly #proposals: PendingProposals;
  readonly #batcher: Batcher<Proposal>;
  readonly #reads: PendingReads;
  readonly #slowness: WriteLatency;
  /** When this manager was last elected. */
  #electedAt: Instant | undefined;
  #listener: Listener | undefined;
  #duties: LeaderRuntime | undefined;
  #floorRaiser: FloorRaiser | undefined;
  readonly storeNow = () => this.#state.time.now();
  /** Empty unless this manager leads. */
  readonly listJobProgress = (setId: string) => this.#duties?.listJobProgress(setId) ?? [];
  readonly getWriteFaults = () => this.#duties?.writeFaults;
  #ready = false;
  #isColdStart = true;
  #lastLeaderNode: string | undefined;
  #leader: RaftId | undefined;
  #addresses: RaftConfiguration["addresses"] = {};
  #baseSlackMs = 0;
  #closed = false;

  constructor({ recovered, state, ...rest }: ManagerDeps & TableEncoderDeps) {
    // The ports live as long as the manager, so they must not hold the first snapshot and log.
    const deps = { ...rest, recovered: { ...recovered, entries: [] }, state: undefined };
    this.#deps = deps;
    const { clock, raftId, random } = deps;
    const nextToken = createRaftRequestIdSource();
    const slowness = new WriteLatency(clock);
    this.#slowness = slowness;
    this.#proposals = new PendingProposals(clock, nextToken, slowness);
    this.#batcher = new Batcher(deps.soon, (proposals) =>
      this.#driver.submit({ kind: "propose-all", proposals }),
    );
    const read = (token: number): void => this.#driver.submit({ kind: "read", token });
    this.#reads = new PendingReads(clock, nextToken, read, slowness);
    this.#state = this.#createStateMachine(state);
    const make = deps.createRaft ?? createRaft;
    this.#raft = make({ id: raftId, recovered, random, now: clock.now() });
    this.#audit = new StateDigestChecker({
      ...deps,
      self: raftId,
      store: this.store,
      everyEntries: deps.digestEvery,
      voters: () => this.#raft.status().configuration.voters,
      broadcast: (index, digest) => this.#peers.broadcastDigest({ kind: "digest", index, digest }),
    });
    this.#disk = new DiskHealthMonitor({
      ...deps,
      slowness,
      leads: () => this.#ready,
      fastestPeerMs: () => fastestPeerMs(this.#raft.status()),
      transferLeadership: () => this.resign(),
      notify: (isFull) => this.#peers.broadcastSpace(isFull),
    });
    this.#driver = this.#createDriver();
    this.#peers = this.#createPeers();
    this.search = this.#createSearch();
    this.#splitBrain = new SplitBrainDetector({
      deps,
      view: this.view,
      configuration: () => this.#raft.status().configuration,
      linearize: (done) => this.linearize(done),
      broadcast: (notice) => this.#peers.notify(notice),
    });
    this.#snapshots = new SnapshotExchange(deps, this.#state, this.#driver);
    this.#membership = new RaftMembership({
      deps,
      nextToken,
      view: this.view,
      submit: (input) => this.#driver.submit(input),
      status: () => this.status(),
      found: () => this.search.found.values(),
      lives: () => this.#peers.incarnations,
      versions: () => this.#peers.versions,
      propose: (command, done) => this.propose(command, undefined, done),
    });
    this.#state.store.onChange((changes) => this.#duties?.changed(changes));
  }

  get view(): ClusterView {
    return this.#state.store.view;
  }

  get store(): Store {
    return this.#state.store;
  }

  /** True if this manager leads and has applied the first entry of its term, so it may serve. */
  get ready(): boolean {
    return this.#ready;
  }

  get leader(): ManagerStatus["leader"] {
    const member = this.#addresses[this.#leader ?? ""];
    if (this.#leader === undefined || member === undefined) return undefined;
    return { nodeId: member.nodeId, address: this.addressOf(this.#leader) ?? member.address };
  }

  addressOf(member: RaftId): string | undefined {
    return this.#peers.addressOf(member);
  }

  /** The node of the latest leader, even if the configuration here does not list it yet. */
  get lastLeaderNode(): string | undefined {
    return this.#lastLeaderNode;
  }

  get rivals(): readonly string[] {
    return this.#splitBrain.listRivals();
  }

  listLogs(): readonly ManagerLog[] {
    const { nodeId, address } = this.#deps.config;
    return [{ nodeId, address, end: this.#raft.status() }, ...this.#peers.listLogs()];
  }

  /** Listens and joins Raft. `ready` gets the system's error text if the port cannot be bound. */
  start(ready: (error: string | undefined) => void): void {
    const { config, network, extraPaths } = this.#deps;
    const dispatch: LinkAcceptor = (peer, query) =>
      this.#duties === undefined ? redirectWorker(this.status()) : this.#duties.accept(peer, query);
    const isLeader = (): boolean => this.#duties !== undefined;
    this.#listener = network.listen(
      `${getListenHost(config)}:${config.managerPort}`,
      {
        "/raft": restrictToManagers(this.#peers.accept),
        "/snapshot": restrictToManagers(this.#snapshots.transfers.accept),
        "/members": restrictToManagers(this.#membership.accept),
        "/split-brain": this.#splitBrain.accept,
        "/dispatch": dispatch,
        "/withdrawals": createWithdrawalResponder({ ...this.#deps, view: this.view, isLeader }),
        "/service-ids": createServiceIdResponder(this),
        "/ping": this.search.withHints(() => createNoopLinkReceiver),
        ...extraPaths,
      },
      (error) => {
        if (error === undefined) this.#join();
        ready(error);
      },
    );
  }

  status(): ManagerStatus {
    return {
      raft: this.#raft.status(),
      applied: this.#state.applied,
      ready: this.#ready,
      leader: this.leader,
      linked: this.#peers.linkedPeers(),
      full: this.#peers.full,
      awayMs: this.#peers.awayMs(),
    };
  }

  /** Writes through the log. `done` is called exactly once, at the latest on a timeout. */
  propose(command: Command, request: RequestId | undefined, done: ProposalCallback): void {
    this.#submit(command, request, done, this.#duties !== undefined);
  }

  #submit(
    command: Command,
    request: RequestId | undefined,
    done: ProposalCallback,
    leads: boolean,
  ): void {
    const error = checkCanPropose({
      isClosed: this.#closed,
      leads,
      waiting: this.#proposals.count,
      disk: this.#disk.admitWrite(classifyReserveUse(command, request !== undefined)),
    });
    if (error !== undefined) return done(fail(error));
    const { clock, metrics } = this.#deps;
    const since = clock.now();
    const time = this.storeNow();
    const data = encodeCommand(this.view, command, { time, wall: clock.wall(), request });
    if (!data.ok && data.error.code === "invalid-command") {
      // Validation should have refused it, and a controller has no client to show the error to.
      this.#deps.log.write("error", "invalid command", { reason: data.error.message });
    }
    if (!data.ok) return done(data);
    const token = this.#proposals.register(request, (result) => {
      if (result.ok) metrics.observeMs("skein_commit_seconds", clock.now() - since);
      // A write that timed out counts too, unless the cause was a loss of leadership.
      if (this.#ready && (this.#electedAt ?? since) <= since) this.#slowness.record(since);
      done(result);
    });
    this.#batcher.add({ token, data: data.value }, this.#proposals.count === 1);
  }

  /** When `done` reports success, the view holds every write acknowledged before this call. */
  linearize(done: ReadCallback): void {
    if (this.#closed) done(fail({ code: "stopping", message: "this manager is stopping" }));
    else this.#reads.read(done);
  }

  /** Reports queue depths and their limits as metrics. */
  report(): void {
    reportQueueDepths(this.#deps.metrics, {
      raft: this.#raft.status(),
      applied: this.#state.applied,
      driver: this.#driver.depths(),
      proposals: this.#proposals.count,
      reads: this.#reads.count,
      sessions: this.#duties?.depths().sessions ?? 0,
    });
  }

  /** Transfers leadership, if this manager leads. Called shortly before the process stops. */
  resign(): void {
    this.#driver.submit({ kind: "transfer" });
  }

  /** Calls `closed` once the log is completely on disk. */
  close(closed: () => void): void {
    this.#closed = true;
    this.#floorRaiser?.close();
    this.#duties?.close("this manager is stopping");
    this.#duties = undefined;
    this.#snapshots.close();
    this.#membership.close();
    this.#splitBrain.close();
    this.search.close();
    this.#proposals.close();
    this.#reads.close();
    this.#driver.close();
    this.#disk.close();
    this.#peers.close();
    this.#listener?.close();
    this.#deps.storage.close(closed);
  }

  #join(): void {
    this.#applyConfiguration(this.#raft.status().configuration);
    this.#driver.submit({ kind: "wake" });
    this.#splitBrain.start();
    this.search.start();
    // The workers may not find a manager that has moved, even if it leads at once. One of them
    // may have its old address, which the store will soon forget.
    const { raftId } = this.#deps;
    const recorded = this.#addresses[raftId]?.address;
    if (recorded !== undefined && recorded !== this.addressOf(raftId)) this.search.hint([recorded]);
  }

  /**
   * A manager with a leader may hold writes that the refusing side lacks, so it stays. One that its
   * own side has removed soon has no leader, and obeys the next refusal.
   */
  #onRefusal(cause: RefusalCause, by: Suspect): void {
    const isRemoval = cause === "removed" || cause === "expelled";
    const hasOtherLeader = this.#leader !== undefined && this.#leader !== by.id;
    if (isRemoval && hasOtherLeader) this.#splitBrain.refusedBy(by);
    else this.#membership.expelled(cause);
  }

  #applyConfiguration(configuration: RaftConfiguration): void {
    this.#addresses = configuration.addresses;
    this.#peers.configure(configuration);
    this.#snapshots.transfers.configure(configuration);
    this.#membership.announce();
    this.#duties?.managersChanged(listManagerAddresses(this.status()));
  }

  #perform(effect: RaftEffect): void {
    switch (effect.kind) {
      case "send":
        this.#peers.send(effect.to, effect.message);
        return;
      case "apply":
        this.#state.apply(effect.entries);
        this.#updateBaseSlack();
        this.#membership.changed();
        this.#reads.applied(this.#state.applied);
        return;
      case "appended":
        this.#membership.changeFinished(effect.token, undefined);
        this.#proposals.appended(effect.token, effect.index, effect.term);
        return;
      case "refused":
        this.#proposals.rejected(effect.token, effect.reason);
        this.#reads.rejected(effect.token, effect.reason);
        return;
      case "change-refused":
        this.#membership.changeFinished(effect.token, effect.reason);
        return;
      case "read-ready":
        this.#reads.ready(effect.token, effect.index, this.#state.applied);
        return;
      case "role":
        this.#roleChanged(effect);
        return;
      case "configuration":
        this.#applyConfiguration(effect.configuration);
        return;
      case "send-snapshot":
        this.#snapshots.send(effect.to, effect.term, this.addressOf(effect.to));
        return;
      case "install-snapshot":
        this.#snapshots.install(effect.meta);
        this.#reads.applied(this.#state.applied);
        return;
      case "persist":
        throw new Error("persist effects are the driver's");
      default:
        unreachable(effect);
    }
  }

  #updateBaseSlack(): void {
    const slackMs = computeBaseSlackMs(this.view.nodes.size);
    if (slackMs === this.#baseSlackMs) return;
    this.#baseSlackMs = slackMs;
    this.#driver.submit({ kind: "base-slack", slackMs });
  }

  #roleChanged(effect: Extract<RaftEffect, { readonly kind: "role" }>): void {
    const { log, metrics } = this.#deps;
    const { role, term } = effect;
    const isElected = role === "leader" && effect.ready;
    log.write("info", "raft role", {
      event: "raft-role" satisfies LogEvent,
      role,
      term,
      leader: effect.leader,
      ready: effect.ready,
    });
    if (isElected && !this.#ready) metrics.count("skein_raft_leader_changes_total");
    if (role === "leader" && !effect.ready) this.#electedAt = this.#deps.clock.now();
    // The term's first commit shows how slow disks and links are.
    if (isElected && this.#electedAt !== undefined) this.#slowness.record(this.#electedAt);
    this.#leader = effect.leader;
    if (effect.leader === undefined) this.#peers.sendLogEnd();
    if (effect.leader !== undefined) this.#lastLeaderNode = this.#peers.nodeOf(effect.leader);
    if (role !== "leader" && effect.leader !== undefined) this.#isColdStart = false;
    this.#floorRaiser?.close();
    this.#floorRaiser = undefined;
    const mustRaise = isElected && isClusterBelowFloor(this.view);
    this.#setLeading(isElected && !mustRaise);
    if (mustRaise) this.#raiseToFloor();
  }

  #raiseToFloor(): void {
    this.#floorRaiser = new FloorRaiser({
      ...this.#deps,
      propose: (command, done) => this.#submit(command, undefined, done, true),
      raised: () => this.#setLeading(true),
    });
  }

  #setLeading(leads: boolean): void {
    this.#ready = leads;
    if (!leads || this.#duties !== undefined) {
      this.#duties?.close("no longer the leader");
      this.#duties = undefined;
      this.#membership.stepDown();
    }
    if (leads) this.#startLeading();
    this.#deps.roleChanged?.(this.status());
  }

  #startLeading(): void {
    const { clock, random, network, log, metrics, openSecret } = this.#deps;
    const propose = (command: Command, done: ProposalCallback): void =>
      this.propose(command, undefined, done);
    this.#duties = new LeaderRuntime({
      view: this.view,
      time: this.#state.time,
      clock,
      random,
      network,
      log,
      metrics,
      openSecret,
      resolveAccess: this.#deps.resolveAccess,
      managers: listManagerAddresses(this.status()),
      isColdStart: this.#isColdStart,
      transferredBy: this.#peers.transferredBy(this.#raft.status().term),
      signTables: this.#deps.signTables,
      deflate: this.#deps.deflate,
      recorder: this.#deps.recorder,
      delayMs: () => Math.max(this.#slowness.recentMs(), this.#raft.status().contactSlackMs),
      successor: () => findSuccessorAddress(this.status()),
      propose,
      linearize: (done) => this.linearize(done),
    });
    this.#isColdStart = false;
    this.#membership.becomeLeader();
    if (this.view.cluster === undefined) initCluster(this.#deps, propose);
  }

  #createStateMachine(state: Uint8Array | undefined): StoreStateMachine {
    const { storage, recovered, clock, log, metrics, fatal, compaction } = this.#deps;
    return new StoreStateMachine({
      storage,
      snapshot: recovered.snapshot,
      state,
      clock,
      compaction,
      tape: this.#deps.tape,
      log,
      metrics,
      fatal,
      entryApplied: (index) => this.#audit?.applied(index),
      replaced: () => this.#audit?.restored(),
      onGarbage: this.#deps.onGarbage,
      commandApplied: (index, term, result) => this.#proposals.applied(index, term, result),
      snapshotTaken: (meta, keepFrom) => this.#driver.submit({ kind: "compact", meta, keepFrom }),
    });
  }

  #createDriver(): StateMachineDriver<RaftInput, RaftEffect> {
    const { storage, clock, fatal } = this.#deps;
    const perform = (effect: RaftEffect): void => this.#perform(effect);
    return new StateMachineDriver(
      this.#raft,
      createRaftHost({ storage, perform, fatal, watch: this.#disk }),
      clock,
    );
  }

  #createSearch(): ManagerSearch {
    const { config, announceTo } = this.#deps;
    return new ManagerSearch({
      ...this.#deps,
      spreads: true,
      hasLeader: () => this.#leader !== undefined,
      managers: () => [
        ...listManagerAddresses(this.status()),
        ...(announceTo?.() ?? config.managers),
      ],
      nodes: () => this.view.nodes.list().map(({ description }) => description.controlAddress),
      found: (node, address) => this.#peers.relocate(node, address),
    });
  }

  #createPeers(): RaftPeers {
    const { network, clock, random, log, metrics, raftId, config } = this.#deps;
    const submit = (input: RaftInput): void => this.#driver.submit(input);
    return new RaftPeers({
      self: raftId,
      network,
      clock,
      random,
      log,
      metrics,
      address: `${config.address}:${config.managerPort}`,
      incarnation: this.#deps.incarnation,
      clusterVersion: () => this.view.cluster?.clusterVersion ?? 0,
      expelled: (cause, by) => this.#onRefusal(cause, by),
      rival: (notice) => this.#splitBrain.remember(notice),
      isSplit: () => this.rivals.length > 0,
      logEnd: () => this.#raft.status(),
      received: (from, message) => {
        const isOutdated = message.kind === "heartbeat" && showsLostEntries(message, this.#raft);
        if (isOutdated) this.#membership.expelled("disk-lost");
        else submit({ kind: "receive", from, message });
      },
      digest: (from, message) => this.#audit?.receive(from, message),
      linked: (peer) => {
        this.#membership.changed();
        submit({ kind: "peer-linked", peer });
      },
      gone: (peer) => submit({ kind: "peer-gone", peer }),
    });
  }
}
