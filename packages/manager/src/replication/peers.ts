/**
 * Links to the other managers. Each member of the configuration gets one outgoing `/raft`
 * connection, which is redialled with backoff. Messages are sent on outgoing connections and
 * received on incoming connections. Raft handles lost messages. A refused dial proves that the
 * peer's process is gone, so it is reported immediately.
 */

import { compareIds, type NodeId, nodeId, type RaftId, raftId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { type Log, type LogEvent } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type {
  Link,
  LinkAcceptor,
  LinkCloseInfo,
  Network,
  RefusalCause,
} from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import { OLD_CLUSTER_STEPS, PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import type { Instant } from "@skein/common/time";
import { SPLIT_REFUSAL } from "@skein/common/trust/refusal-cause";
import { decode, encode } from "@skein/common/wire/codec";
import { type RaftConfiguration, type RaftMessage, raftMessageSchema } from "@skein/raft/protocol";
import { isExpelled } from "@skein/raft/quorum";
import { COMMAND_VERSION, COMMAND_VERSION_MIN } from "../store/command-version.ts";
import { EXPULSION_MESSAGES } from "./member-messages.ts";
import {
  type DigestMessage,
  type LogEnd,
  type RaftPeerNotice,
  type RivalNotice,
  raftPeerNoticeSchema,
} from "./peer-messages.ts";
import type { ManagerLog } from "./status.ts";
import type { Suspect } from "./suspects.ts";

/** First delay before a manager redials another manager. It doubles up to the maximum. */
const REDIAL_MS_MIN = 50;
/** Longest delay between redials, so a returning manager is linked within this time. */
const REDIAL_MS_MAX = 1000;
/** Longest time for which a manager that starts puts off its campaign for a silent peer. */
const FIRST_DIAL_MS = 1000;

export interface RaftPeersOptions {
  readonly self: RaftId;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** This manager's address, sent for the benefit of members that do not know it yet. */
  readonly address: string;
  /** The incarnation of this member's log, sent to every peer. */
  readonly incarnation: string | undefined;
  /** The cluster's command version. A peer that does not support it is rejected. */
  clusterVersion(): number;
  received(from: RaftId, message: RaftMessage): void;
  /** Called when a peer sends the digest of its state. */
  digest(from: RaftId, message: DigestMessage): void;
  rival(notice: RivalNotice): void;
  isSplit(): boolean;
  logEnd(): LogEnd;
  linked(peer: RaftId): void;
  gone(peer: RaftId): void;
  /** Called when a peer says that this member is expelled from the cluster. */
  expelled(expulsion: RefusalCause, by: Suspect): void;
}

interface Peer {
  readonly id: RaftId;
  readonly nodeId: NodeId;
  readonly address: string;
  link: Link | undefined;
  dial: { cancel(): void } | undefined;
  timer: Timer | undefined;
  backoffMs: number;
  /** When the link last opened or closed, or else when the peer was added. */
  since: Instant;
  /** True if the peer is not in our configuration. It is kept while its connection is open. */
  readonly isNonMember: boolean;
  /** A dial has opened, or failed without expelling this manager. */
  hasResponded: boolean;
}

export class RaftPeers {
  readonly #options: RaftPeersOptions;
  readonly #peers = new Map<RaftId, Peer>();
  #configuration: RaftConfiguration | undefined;
  /** Incoming connections, by peer. */
  readonly #incoming = new Map<RaftId, Set<Link>>();
  readonly #incarnations = new Map<RaftId, string>();
  /** Where each member said it is, or was found. After a move, the configuration lags behind. */
  readonly #reportedAddresses = new Map<RaftId, string>();
  /** The highest command version that each connected peer supports. */
  readonly #versions = new Map<RaftId, number>();
  readonly #logEnds = new Map<RaftId, LogEnd>();
  /** Peers whose refusal is logged already. They keep dialling. */
  readonly #belowFloor = new Set<RaftId>();
  /** Members whose log is out of space, including this member. */
  readonly #full = new Set<RaftId>();
  /** The last leadership transfer to this member. */
  #transfer: { readonly from: RaftId; readonly term: number } | undefined;
  #startedAt: Instant | undefined;
  #closed = false;

  constructor(options: RaftPeersOptions) {
    this.#options = options;
  }

  /** The log incarnation that each peer reported, and our own. */
  get incarnations(): ReadonlyMap<RaftId, string> {
    const { self, incarnation } = this.#options;
    return incarnation === undefined
      ? this.#incarnations
      : new Map(this.#incarnations).set(self, incarnation);
  }

  get versions(): ReadonlyMap<RaftId, number> {
    return new Map(this.#versions).set(this.#options.self, COMMAND_VERSION);
  }

  /** The node of another member, which need not be in the configuration. */
  nodeOf(id: RaftId): NodeId | undefined {
    return this.#peers.get(id)?.nodeId;
  }

  /** The present address of a member, which the configuration may not have yet. */
  addressOf(id: RaftId): string | undefined {
    return id === this.#options.self ? this.#options.address : this.#peers.get(id)?.address;
  }

  /** Dials a member without a link at the address where its certificate has answered. */
  relocate(node: NodeId, address: string): void {
    const lost = [...this.#peers.values()].filter((peer) => peer.link === undefined);
    for (const peer of lost) {
      if (peer.nodeId === node) this.#recordAddress(peer.id, { nodeId: node, address });
    }
  }

  /** The leader that transferred its leadership to this member for `term`, if one did. */
  transferredBy(term: number): RaftId | undefined {
    return this.#transfer?.term === term - 1 ? this.#transfer.from : undefined;
  }

  /** Connects to every other member, and drops the links to removed members. */
  configure(configuration: RaftConfiguration): void {
    this.#configuration = configuration;
    this.#startedAt ??= this.#options.clock.now();
    for (const peer of [...this.#peers.values()]) {
      const member = configuration.addresses[peer.id];
      const isAway = member === undefined && !(peer.isNonMember && this.#incoming.has(peer.id));
      const address = this.#reportedAddresses.get(peer.id) ?? member?.address;
      if (isAway || (member !== undefined && address !== peer.address)) this.#drop(peer);
    }
    // A removed member dials again, and the rejection then tells it that it was removed.
    for (const id of (configuration.removed ?? []).filter((id) => isExpelled(configuration, id))) {
      for (const link of this.#incoming.get(id) ?? []) link.close(EXPULSION_MESSAGES.expelled);
    }
    for (const key of Object.keys(configuration.addresses).sort(compareIds)) {
      const member = configuration.addresses[key];
      const address = this.#reportedAddresses.get(raftId(key)) ?? member?.address ?? "";
      if (member !== undefined) this.#addPeer(raftId(key), { nodeId: member.nodeId, address });
    }
  }

  #addPeer(
    id: RaftId,
    at: { readonly nodeId: string; readonly address: string },
    isNonMember = false,
  ): void {
    if (id === this.#options.self || this.#peers.has(id)) return;
    const peer: Peer = {
      id,
      nodeId: nodeId(at.nodeId),
      address: at.address,
      link: undefined,
      dial: undefined,
      timer: undefined,
      backoffMs: REDIAL_MS_MIN,
      since: this.#options.clock.now(),
      isNonMember,
      hasResponded: false,
    };
    this.#peers.set(id, peer);
    this.#dial(peer);
  }

  /** Sends a Raft message. Returns false if there is no link; Raft resends what is needed. */
  send(to: RaftId, message: RaftMessage): boolean {
    if (message.kind === "pre-vote" && this.#awaitsFirstDials()) return false;

    const link = this.#peers.get(to)?.link;
    if (link?.send(encode(message)) === true) return true;
    this.#options.metrics.count("skein_raft_messages_unsent_total");
    return false;
  }

  /**
   * A peer may have forced a new cluster while this manager was off. Its rejection must arrive
   * before the old members elect a second leader, although they are closer to each other.
   */
  #awaitsFirstDials(): boolean {
    if (this.#options.clock.now() - (this.#startedAt ?? 0) >= FIRST_DIAL_MS) return false;
    return [...this.#peers.values()].some(({ hasResponded }) => !hasResponded);
  }

  /** Sends a state digest to all linked peers. A peer without a link can safely miss it. */
  broadcastDigest(message: DigestMessage): void {
    const bytes = encode(message);
    for (const peer of this.#peers.values()) peer.link?.send(bytes);
  }

  get full(): readonly RaftId[] {
    return [...this.#full].sort(compareIds);
  }

  broadcastSpace(isFull: boolean): void {
    const notice = { kind: "space", isFull } as const;
    this.#onNotice(this.#options.self, notice);
    for (const { link } of this.#peers.values()) link?.send(encode(notice));
  }

  notify(notice: RaftPeerNotice, to: Iterable<RaftId> = this.#peers.keys()): void {
    for (const id of to) this.#peers.get(id)?.link?.send(encode(notice));
  }

  sendLogEnd(to?: readonly RaftId[]): void {
    const { lastTerm, lastIndex } = this.#options.logEnd();
    this.notify({ kind: "log-end", lastTerm, lastIndex }, to);
  }

  /** The linked peers, also those that this manager's configuration is too old to list. */
  listLogs(): readonly ManagerLog[] {
    return [...this.#peers.values()]
      .filter(({ link }) => link !== undefined)
      .map(({ id, nodeId, address }) => ({ nodeId, address, end: this.#logEnds.get(id) }));
  }

  #onNotice(from: RaftId, notice: RaftPeerNotice): void {
    if (notice.kind === "digest") this.#options.digest(from, notice);
    else if (notice.kind === "log-end") this.#logEnds.set(from, notice);
    else if (notice.kind === "rival") this.#options.rival(notice);
    else if (notice.isFull) this.#full.add(from);
    else this.#full.delete(from);
  }

  /** Milliseconds without a link, for each peer that has none. */
  awayMs(): ReadonlyMap<RaftId, number> {
    const now = this.#options.clock.now();
    const away = [...this.#peers.values()].filter((peer) => peer.link === undefined);
    return new Map(away.map((peer) => [peer.id, now - peer.since]));
  }

  /** Members we have an open link to. */
  linkedPeers(): readonly RaftId[] {
    return [...this.#peers.values()].filter((peer) => peer.link !== undefined).map((p) => p.id);
  }

  /**
   * Accepts a peer's connection. An unknown member is accepted and dialled back, because it may be
   * the leader of a newer configuration (thesis 4.2.2). A member that was removed or lost its log
   * is rejected with that reason.
   */
  readonly accept: LinkAcceptor = (identity, query) => {
    const from = raftId(query.get("from") ?? "");
    if (query.get("to") !== this.#options.self) {
      return `this is Raft member ${this.#options.self}, not ${query.get("to") ?? "(none)"}`;
    }
    const error = this.#checkPeer(from, identity.nodeId, query.get("life") ?? undefined);
    if (error !== undefined) return error;
    const version = Number(query.get("commands"));
    if (version < this.#options.clusterVersion()) return EXPULSION_MESSAGES["too-old"];
    if (version < COMMAND_VERSION_MIN) return this.#refuseBelowFloor(from);
    const address = query.get("address");
    let open: Link | undefined;
    return {
      opened: (link) => {
        open = link;
        this.#versions.set(from, version);
        this.#incoming.set(from, (this.#incoming.get(from) ?? new Set()).add(link));
        if (address !== null) this.#recordAddress(from, { nodeId: identity.nodeId, address });
        this.#wakeDial(from);
        this.sendLogEnd([from]);
      },
      message: (bytes) => this.#receive(from, bytes),
      closed: () => this.#onIncomingClosed(from, open),
    };
  };

  /**
   * The reason has no code, because a code ends its receiver. Old managers that are still a
   * majority must go on, and only a majority of new ones may raise the cluster's version.
   */
  #refuseBelowFloor(peer: RaftId): string {
    const reason = `this manager works only beside Skein ${PREVIOUS_RELEASE} or later`;
    if (!this.#belowFloor.has(peer)) {
      const fields = { peer, reason, remedy: OLD_CLUSTER_STEPS };
      this.#options.log.write("error", "manager refused", fields);
    }
    this.#belowFloor.add(peer);
    return reason;
  }

  /** The certificate proves the peer's identity. The address it reports is not verified. */
  #recordAddress(from: RaftId, at: { readonly nodeId: string; readonly address: string }): void {
    this.#reportedAddresses.set(from, at.address);
    const peer = this.#peers.get(from);
    if (peer !== undefined && peer.address !== at.address) this.#drop(peer);
    this.#addPeer(from, at, this.#configuration?.addresses[from] === undefined);
  }

  #checkPeer(from: RaftId, node: NodeId, incarnation: string | undefined): string | undefined {
    const configuration = this.#configuration;
    if (configuration && isExpelled(configuration, from))
      return this.#options.isSplit() ? SPLIT_REFUSAL : EXPULSION_MESSAGES.expelled;
    const member = configuration?.addresses[from];
    if (member !== undefined && member.nodeId !== node)
      return `Raft member ${from} is another node`;
    const known = member?.incarnation ?? this.#incarnations.get(from);
    if (known !== undefined && incarnation !== known) return EXPULSION_MESSAGES["disk-lost"];
    if (incarnation !== undefined) this.#incarnations.set(from, incarnation);
    return undefined;
  }

  #onIncomingClosed(from: RaftId, link: Link | undefined): void {
    const links = this.#incoming.get(from);
    if (link === undefined || links === undefined) return;
    links.delete(link);
    this.#full.delete(from);
    if (links.size > 0) return;
    this.#incoming.delete(from);
    this.#versions.delete(from);
    this.#logEnds.delete(from);
    const peer = this.#peers.get(from);
    const isKnown = this.#configuration?.addresses[from] !== undefined;
    if (peer !== undefined && !isKnown) this.#drop(peer);
  }

  close(): void {
    this.#closed = true;
    for (const peer of [...this.#peers.values()]) this.#drop(peer);
  }

  #receive(from: RaftId, bytes: Uint8Array): void {
    if (this.#closed) return;
    const message = decode(raftMessageSchema, bytes);
    if (message.ok) {
      if (message.value.kind === "timeout-now") this.#transfer = { from, term: message.value.term };
      if (message.value.kind === "pre-vote") {
        this.#logEnds.set(from, message.value);
        this.sendLogEnd([from]);
      }
      this.#options.received(from, message.value);
      return;
    }
    const notice = decode(raftPeerNoticeSchema, bytes);
    if (notice.ok) return this.#onNotice(from, notice.value);
    this.#options.metrics.count("skein_frames_refused_total", 1, { path: "/raft" });
    this.#options.log.write("warn", "raft message refused", { from, reason: message.error.reason });
  }

  /** A peer that dialled us is up, so skip the rest of the backoff. */
  #wakeDial(from: RaftId): void {
    const peer = this.#peers.get(from);
    if (peer?.timer === undefined) return;
    peer.timer.cancel();
    peer.timer = undefined;
    peer.backoffMs = REDIAL_MS_MIN;
    this.#dial(peer);
  }

  #dial(peer: Peer): void {
    if (this.#closed || this.#peers.get(peer.id) !== peer) return;
    const { self, address: own, incarnation } = this.#options;
    const commands = String(COMMAND_VERSION);
    const params = new URLSearchParams({ from: self, to: peer.id, address: own, commands });
    if (incarnation !== undefined) params.set("life", incarnation);
    const query = params.toString();
    const address = peer.address;
    peer.dial = this.#options.network.dial(
      { address, path: "/raft", query, expect: peer.nodeId },
      {
        opened: (link) => this.#opened(peer, link),
        message: () => undefined,
        closed: (end) => this.#ended(peer, end),
      },
    );
  }

  #opened(peer: Peer, link: Link): void {
    peer.link = link;
    peer.hasResponded = true;
    peer.since = this.#options.clock.now();
    peer.backoffMs = REDIAL_MS_MIN;
    this.#options.log.write("info", "manager linked", { peer: peer.id, address: peer.address });
    this.sendLogEnd([peer.id]);
    this.#options.linked(peer.id);
  }

  #ended(peer: Peer, end: LinkCloseInfo): void {
    const wasOpen = peer.link !== undefined;
    peer.link = undefined;
    peer.dial = undefined;
    if (this.#closed || this.#peers.get(peer.id) !== peer) return;
    if (wasOpen) {
      peer.since = this.#options.clock.now();
      const { id, address } = peer;
      const event: LogEvent = "manager-link-closed";
      const fields = { event, peer: id, address, reason: end.reason };
      this.#options.log.write("warn", "manager link closed", fields);
      this.#dial(peer);
      return;
    }
    if (end.kind === "refused") this.#options.gone(peer.id);
    if (end.cause !== undefined) this.#options.expelled(end.cause, peer);
    else peer.hasResponded = true;
    const wait = peer.backoffMs + this.#options.random.below(peer.backoffMs);
    peer.backoffMs = Math.min(peer.backoffMs * 2, REDIAL_MS_MAX);
    peer.timer = this.#options.clock.after(wait, () => {
      peer.timer = undefined;
      this.#dial(peer);
    });
  }

  #drop(peer: Peer): void {
    this.#peers.delete(peer.id);
    peer.timer?.cancel();
    peer.dial?.cancel();
    peer.link?.close("member removed or manager stopping");
  }
}
