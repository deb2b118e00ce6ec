/** The agent's links to managers, keyed by the link numbers that the agent assigns. */

import type { SessionId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, Network } from "@skein/common/io/network";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import { OLD_CLUSTER_STEPS, PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import { fail, ok, type Result } from "@skein/common/result";
import type { DecodeError } from "@skein/common/schema";
import type { AttachmentCall, AttachmentResponse } from "@skein/common/wire/attachment-messages";
import { decode, encode } from "@skein/common/wire/codec";
import {
  inflatedSchema,
  type LeaseRequest,
  type MessageFromWorker,
  type MessageToWorker,
  toNodeSchema,
} from "@skein/common/wire/dispatch-messages";
import { RouteHistory } from "@skein/common/wire/route-history";
import type { JobMessage, VolumeCall } from "@skein/common/wire/volume-messages";
import type { LeasedEngine } from "./leased-engine.ts";
import type { AgentInput } from "./protocol.ts";
import { TableAssembler } from "./table-assembler.ts";
import type { JobRunner } from "./volumes/job-runner.ts";
import type { VolumeReporter } from "./volumes/reporter.ts";

/** A session with the leader, for the calls about standalone containers on overlay networks. */
export interface AttachmentSession {
  readonly id: SessionId;
  /** How many attachments the store has for this node. */
  readonly held: number;
  send(call: AttachmentCall): void;
}

export interface AttachmentListener {
  sessionBegan(session: AttachmentSession): void;
  sessionEnded(): void;
  received(response: AttachmentResponse): void;
}

export interface LeaderLinksDeps {
  /** Absent in a simulation. */
  readonly attachments?: AttachmentListener;
  /** Absent in a simulation. The leader then sends whole, uncompressed tables. */
  readonly inflate?: (bytes: Uint8Array) => Result<Uint8Array, DecodeError>;
  readonly network: Network;
  /** Absent on a system that has none. */
  readonly bootId?: string | undefined;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Receives the leader's list of manager addresses, plus the address that reached the leader. */
  readonly managersListed?: (addresses: readonly string[]) => void;
}

type Welcome = Extract<MessageToWorker, { readonly kind: "welcome" }>;

interface Entry {
  readonly address: string;
  readonly dial: { cancel(): void };
  readonly parts: TableAssembler;
  readonly routes: RouteHistory;
  link?: Link;
  isWelcomed?: true;
}

export class LeaderLinks {
  readonly #deps: LeaderLinksDeps;
  readonly #submit: (input: AgentInput) => void;
  readonly #leases: LeasedEngine;
  readonly #volumes: VolumeReporter | undefined;
  readonly #jobs: JobRunner | undefined;
  readonly #links = new Map<number, Entry>();

  constructor(
    deps: LeaderLinksDeps,
    submit: (input: AgentInput) => void,
    leases: LeasedEngine,
    volumes: {
      readonly reporter?: VolumeReporter | undefined;
      readonly jobs?: JobRunner | undefined;
    } = {},
  ) {
    this.#volumes = volumes.reporter;
    this.#jobs = volumes.jobs;
    this.#deps = deps;
    this.#leases = leases;
    this.#submit = submit;
  }

  dial(number: number, address: string, handshakeTimeoutMs?: number): void {
    const limit = handshakeTimeoutMs !== undefined && { handshakeTimeoutMs };
    const target = { address, path: "/dispatch", expectRole: "manager", ...limit } as const;
    const dial = this.#deps.network.dial(target, {
      opened: (link) => {
        const entry = this.#links.get(number);
        if (entry === undefined) return link.close("no longer wanted");
        entry.link = link;
        this.#submit({ kind: "opened", link: number });
      },
      message: (bytes) => this.#received(number, bytes),
      closed: (end) => {
        if (this.#forget(number) === undefined) return;
        this.#deps.log.write("debug", "link to manager closed", { address, ...end });
        this.#submit({ kind: "closed", link: number, end });
      },
    });
    this.#links.set(number, {
      address,
      dial,
      parts: new TableAssembler(),
      routes: new RouteHistory(),
    });
  }

  send(number: number, message: MessageFromWorker): void {
    const { bootId } = this.#deps;
    const isHello = message.kind === "hello" && bootId !== undefined;
    const bytes = encode(isHello ? { ...message, bootId } : message);
    // If the link is closed or over its limit, `send` fails and `closed` then tells the agent.
    this.#links.get(number)?.link?.send(bytes);
  }

  /** Without a session the request is dropped: the next one follows soon. */
  requestLeases(request: LeaseRequest): void {
    for (const { link, isWelcomed } of this.#links.values()) {
      if (isWelcomed) link?.send(encode(request));
    }
  }

  close(number: number, reason: string): void {
    const entry = this.#forget(number);
    if (entry?.link === undefined) entry?.dial.cancel();
    else entry.link.close(reason);
  }

  closeAll(reason: string): void {
    for (const number of [...this.#links.keys()]) this.close(number, reason);
  }

  #forget(number: number): Entry | undefined {
    const entry = this.#links.get(number);
    this.#links.delete(number);
    if (entry?.isWelcomed) {
      this.#deps.attachments?.sessionEnded();
      this.#volumes?.sessionEnded();
      this.#jobs?.sessionEnded();
    }
    return entry;
  }

  #welcomed(entry: Entry, { session, attachments: held = 0 }: Welcome): void {
    if (entry.isWelcomed) return;
    entry.isWelcomed = true;
    const send = (call: AttachmentCall | VolumeCall | JobMessage): void =>
      void entry.link?.send(encode(call));
    this.#deps.attachments?.sessionBegan({ id: session, held, send });
    this.#volumes?.sessionBegan({ id: session, send });
    this.#jobs?.sessionBegan(send);
  }

  #received(number: number, bytes: Uint8Array): void {
    const entry = this.#links.get(number);
    if (entry === undefined) return;
    const message = decodeLeaderMessage(bytes, this.#deps.inflate, entry.routes);
    if (message.ok) {
      const { value } = message;
      if (value.kind === "leased") return this.#leases.applyResponse(value);
      if (value.kind === "volume-response") return this.#volumes?.received(value);
      if (value.kind === "volume-jobs") return this.#jobs?.received(value.jobs);
      if (value.kind === "attached" || value.kind === "network-found") {
        return this.#deps.attachments?.received(value);
      }
      if (value.kind === "welcome" && value.index === undefined) return this.#refuseLeader(entry);
      if (value.kind === "welcome") this.#welcomed(entry, value);
      const joined = entry.parts.join(value);
      if (joined?.kind === "welcome" || joined?.kind === "managers") {
        this.#deps.managersListed?.([...joined.managers, entry.address]);
      }
      if (joined !== undefined) this.#submit({ kind: "received", link: number, message: joined });
      return;
    }
    this.#deps.metrics.count("skein_frames_refused_total", 1, { path: "/dispatch" });
    this.#deps.log.write("warn", "refused a message", { reason: message.error.reason });
    entry.link?.close(formatLinkRejection(`malformed message: ${message.error.reason}`));
  }

  /** For a leader below the version floor, which a new machine may have joined. */
  #refuseLeader({ link }: Entry): void {
    const reason = `this node needs a leader of Skein ${PREVIOUS_RELEASE} or later`;
    this.#deps.log.write("error", "leader refused", { reason, remedy: OLD_CLUSTER_STEPS });
    link?.close(formatLinkRejection(reason));
  }
}

/** `routes` is the history of the link. It records the message. */
export function decodeLeaderMessage(
  bytes: Uint8Array,
  inflate: LeaderLinksDeps["inflate"],
  routes: RouteHistory,
) {
  const decoded = decodeAndInflate(bytes, inflate);
  if (!decoded.ok) return decoded;
  const { value } = decoded;
  const message = value.kind === "routes-patch" ? routes.restore(value) : ok(value);
  if (message.ok && message.value.kind === "routes") routes.record(message.value);
  return message;
}

function decodeAndInflate(bytes: Uint8Array, inflate: LeaderLinksDeps["inflate"]) {
  const message = decode(toNodeSchema, bytes);
  if (!message.ok) return message;
  if (message.value.kind !== "deflated") return ok(message.value);
  const plain = inflate?.(message.value.data) ?? fail({ reason: "this worker cannot inflate" });
  return plain.ok ? decode(inflatedSchema, plain.value) : plain;
}
