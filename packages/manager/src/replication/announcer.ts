/**
 * Announces a manager to the leader when it is not a member yet, or when its address has changed.
 * It retries until the Raft configuration lists the manager. The leader does the rest, over
 * `/raft`.
 */
import type { RaftId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Link, Network } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import { COMMAND_VERSION } from "../store/command-version.ts";
import {
  type ManagerAnnouncementResponse,
  managerAnnouncementResponseSchema,
} from "./member-messages.ts";

/** Pause between announcements of a manager that is not yet a member, which may take long. */
const ANNOUNCE_PAUSE_MS = 500;

export interface ManagerAnnouncerOptions {
  readonly raftId: RaftId;
  readonly address: string;
  /** Managers to try, in turn. */
  managers(): readonly string[];
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
  isMember(): boolean;
  /** The leader's present address, which may be this manager's own. */
  leader(): string | undefined;
  /** Called when the leader rejects this Raft id permanently. */
  refused(reason: string): void;
}

export class ManagerAnnouncer {
  readonly #options: ManagerAnnouncerOptions;
  #timer: Timer | undefined;
  #dial: { cancel(): void } | undefined;
  #leader: string | undefined;
  #attempt = 0;
  #closed = false;
  #lastLogged = "";

  constructor(options: ManagerAnnouncerOptions) {
    this.#options = options;
  }

  /** Does nothing while an announcement is under way. */
  start(): void {
    if (this.#timer === undefined && this.#dial === undefined) this.#announce();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#dial?.cancel();
  }

  #announce(): void {
    const { isMember, leader, network, raftId, address } = this.#options;
    if (this.#closed || isMember()) return;
    const target = leader() ?? this.#leader ?? this.#nextManager();
    this.#leader = undefined;
    let open: Link | undefined;
    this.#dial = network.dial(
      { address: target, path: "/members", expectRole: "manager" },
      {
        opened: (link) => {
          open = link;
          link.send(encode({ kind: "announce", raftId, address, commands: COMMAND_VERSION }));
        },
        message: (frame) => {
          const response = decode(managerAnnouncementResponseSchema, frame);
          if (response.ok) this.#onResponse(response.value, target);
          open?.close("announcement answered");
        },
        closed: (end) => {
          this.#dial = undefined;
          if (open === undefined) this.#logOnce(`${target}: ${end.reason}`);
          this.#scheduleRetry();
        },
      },
    );
  }

  #onResponse(response: ManagerAnnouncementResponse, by: string): void {
    if (response.kind === "redirect") this.#leader = response.leader;
    else if (response.kind === "registered") this.#logOnce(`registered by ${by}`);
    else {
      this.#logOnce(`${by}: ${response.reason}`);
      if (response.final) this.#options.refused(response.reason);
    }
  }

  #scheduleRetry(): void {
    if (this.#closed || this.#timer !== undefined) return;
    const waitMs = this.#leader === undefined ? ANNOUNCE_PAUSE_MS : 1;
    this.#timer = this.#options.clock.after(waitMs, () => {
      this.#timer = undefined;
      this.#announce();
    });
  }

  #nextManager(): string {
    const { managers, address } = this.#options;
    const others = managers().filter((other) => other !== address);
    this.#attempt += 1;
    // The only manager is the leader, so it announces to itself.
    return others[this.#attempt % (others.length || 1)] ?? address;
  }

  /** Logs a response only if it differs from the previous response, since retries can last long. */
  #logOnce(text: string): void {
    if (text === this.#lastLogged) return;
    this.#lastLogged = text;
    this.#options.log.write("info", "announced to the managers", { answer: text });
  }
}
