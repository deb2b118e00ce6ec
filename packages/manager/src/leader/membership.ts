/**
 * This manager's membership in the Raft configuration. The manager announces itself until it is a
 * member, manages all members while it leads, and handles its own expulsion.
 */
import type { RaftId } from "@skein/common/ids";
import type { LinkAcceptor, RefusalCause } from "@skein/common/io/network";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeRefusalCode } from "@skein/common/trust/refusal-cause";
import type { MemberChange, MemberChangeRejectReason, RaftInput } from "@skein/raft/protocol";
import { isMember } from "@skein/raft/quorum";
import { ManagerAnnouncer } from "../replication/announcer.ts";
import type { ManagerDeps, ManagerStatus } from "../replication/dependencies.ts";
import { EXPULSION_MESSAGES } from "../replication/member-messages.ts";
import type { ProposalCallback } from "../replication/proposals.ts";
import { redirectAnnouncement } from "../replication/redirect.ts";
import type { Command } from "../store/command.ts";
import type { ClusterView } from "../store/view.ts";
import { type MemberChangeCallback, MembershipController } from "./membership-controller.ts";

export interface RaftMembershipOptions {
  readonly deps: ManagerDeps;
  readonly view: ClusterView;
  nextToken(): number;
  submit(input: RaftInput): void;
  status(): ManagerStatus;
  /** The addresses at which a search has found managers. */
  found(): Iterable<string>;
  lives(): ReadonlyMap<RaftId, string>;
  versions(): ReadonlyMap<RaftId, number>;
  propose(command: Command, done: ProposalCallback): void;
}

export class RaftMembership {
  readonly #options: RaftMembershipOptions;
  readonly #announcer: ManagerAnnouncer | undefined;
  readonly #changes = new Map<number, MemberChangeCallback>();
  #controller: MembershipController | undefined;
  #closed = false;

  constructor(options: RaftMembershipOptions) {
    this.#options = options;
    this.#announcer = this.#createAnnouncer();
  }

  readonly accept: LinkAcceptor = (peer, query) =>
    this.#controller === undefined
      ? redirectAnnouncement(this.#options.status())
      : this.#controller.accept(peer, query);

  /** Call for each configuration. It may have an address that this manager has left. */
  announce(): void {
    this.#announcer?.start();
  }

  becomeLeader(): void {
    const { deps, view, status, lives, versions, submit, propose } = this.#options;
    const { network, clock, log } = deps;
    this.#controller = new MembershipController({
      view,
      network,
      clock,
      log,
      lives,
      versions,
      propose,
      status: () => status().raft,
      change: (change, done) => this.#change(change, done),
      transfer: () => submit({ kind: "transfer" }),
    });
  }

  stepDown(): void {
    this.#controller?.close();
    this.#controller = undefined;
  }

  changed(): void {
    this.#controller?.changed();
  }

  changeFinished(token: number, error: MemberChangeRejectReason | undefined): void {
    const done = this.#changes.get(token);
    this.#changes.delete(token);
    const result: Result<void, MemberChangeRejectReason> =
      error === undefined ? ok(undefined) : fail(error);
    done?.(result);
  }

  expelled(expulsion: RefusalCause): void {
    if (this.#closed) return;
    const { log, expelled, fatal, raftId } = this.#options.deps;
    // A new member replays old configurations, and so dials managers before it reads of their
    // removal. It cannot lead yet, and its worker knows whom to believe.
    const { configuration } = this.#options.status().raft;
    if (expulsion === "removed" && !isMember(configuration, raftId)) return;

    log.write("error", "expelled from the Raft cluster", { why: EXPULSION_MESSAGES[expulsion] });
    // The manager keeps its log and id, so a newer version can resume with them.
    if (expulsion === "too-old") return fatal(`Cannot take part: ${EXPULSION_MESSAGES[expulsion]}`);
    expelled?.(expulsion);
  }

  close(): void {
    this.#closed = true;
    this.stepDown();
    this.#announcer?.close();
  }

  #change(change: MemberChange, done: MemberChangeCallback): void {
    const token = this.#options.nextToken();
    this.#changes.set(token, done);
    this.#options.submit({ kind: "change", token, change });
  }

  #createAnnouncer(): ManagerAnnouncer | undefined {
    const { deps, status, found } = this.#options;
    const { announceTo, raftId, config, network, clock, log } = deps;
    if (announceTo === undefined) return undefined;
    const address = `${config.address}:${config.managerPort}`;
    return new ManagerAnnouncer({
      raftId,
      address,
      managers: () => [...new Set([...found(), ...announceTo()])],
      network,
      clock,
      log,
      // A manager whose address has changed must announce itself again.
      isMember: () => {
        const { configuration } = status().raft;
        const known = configuration.addresses[raftId]?.address;
        return isMember(configuration, raftId) && known === address;
      },
      leader: () => status().leader?.address,
      refused: (reason) => this.expelled(decodeRefusalCode(reason) ?? "expelled"),
    });
  }
}
