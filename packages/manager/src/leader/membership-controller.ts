/**
 * The leader's membership work. It handles managers' announcements, and executes the steps from
 * `planMembershipSteps` one at a time.
 */
import type { RaftId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Link, LinkAcceptor, Network, PeerIdentity } from "@skein/common/io/network";
import { HANDSHAKE_STEP_MS } from "@skein/common/limits";
import type { Result } from "@skein/common/result";
import { untilTickMs } from "@skein/common/time";
import { decode, encode } from "@skein/common/wire/codec";
import type { MemberChange, MemberChangeRejectReason } from "@skein/raft/protocol";
import { isExpelled } from "@skein/raft/quorum";
import type { RaftStatus } from "@skein/raft/status";
import type {
  ManagerAnnouncement,
  ManagerAnnouncementResponse,
} from "../replication/member-messages.ts";
import { EXPULSION_MESSAGES, managerAnnouncementSchema } from "../replication/member-messages.ts";
import type { ProposalCallback } from "../replication/proposals.ts";
import type { Command } from "../store/command.ts";
import { COMMAND_VERSION_FIRST } from "../store/command-version.ts";
import type { ClusterView } from "../store/view.ts";
import { type MembershipStep, planMembershipSteps } from "./membership-steps.ts";

/** How often the leader compares Raft's configuration with the node rows while things change. */
const MEMBERSHIP_POLL_MS = 100;
/** How often the leader compares Raft's configuration with the node rows while idle. */
const MEMBERSHIP_IDLE_POLL_MS = 1000;

export type MemberChangeCallback = (result: Result<void, MemberChangeRejectReason>) => void;

export interface MembershipControllerOptions {
  readonly view: ClusterView;
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
  readonly lives: () => ReadonlyMap<RaftId, string>;
  readonly versions: () => ReadonlyMap<RaftId, number>;
  status(): RaftStatus;
  change(change: MemberChange, done: MemberChangeCallback): void;
  transfer(): void;
  propose(command: Command, done: ProposalCallback): void;
}

export class MembershipController {
  readonly #options: MembershipControllerOptions;
  #timer: Timer;
  #isIdle = false;
  #busy = false;
  #closed = false;
  #lastLogged = "";

  constructor(options: MembershipControllerOptions) {
    this.#options = options;
    this.#timer = this.#arm();
  }

  readonly accept: LinkAcceptor = (peer) => {
    let open: Link | undefined;
    const respond = (content: ManagerAnnouncementResponse): void => {
      open?.send(encode(content));
    };
    return {
      opened: (link) => (open = link),
      message: (frame) => {
        const message = decode(managerAnnouncementSchema, frame);
        if (message.ok) this.#announced(peer, message.value, respond);
        else open?.close(message.error.reason);
      },
      closed: () => (open = undefined),
    };
  };

  /** Call when the store, the configuration or a member's link changes. Ends the idle wait. */
  changed(): void {
    if (!this.#isIdle || this.#closed) return;
    this.#isIdle = false;
    this.#timer.cancel();
    this.#timer = this.#arm();
  }

  close(): void {
    this.#closed = true;
    this.#timer.cancel();
  }

  /** Dials the announced address before accepting it, as an unreachable member only does harm. */
  #announced(
    peer: PeerIdentity,
    { raftId, address, commands = COMMAND_VERSION_FIRST }: ManagerAnnouncement,
    respond: (content: ManagerAnnouncementResponse) => void,
  ): void {
    const { network, view } = this.#options;
    const { configuration } = this.#options.status();
    if (commands < (view.cluster?.clusterVersion ?? COMMAND_VERSION_FIRST)) {
      return respond({ kind: "refused", reason: EXPULSION_MESSAGES["too-old"], final: true });
    }
    if (isExpelled(configuration, raftId)) {
      return respond({ kind: "refused", reason: EXPULSION_MESSAGES.expelled, final: true });
    }
    const node = view.nodes.get(peer.nodeId);
    if (node?.spec.role !== "manager") {
      const what = node === undefined ? "is not known yet" : "is a worker: promote the node";
      return respond({ kind: "refused", reason: `node ${peer.nodeId} ${what}`, final: false });
    }
    if (node.manager?.raftId === raftId && node.manager.address === address) {
      return respond({ kind: "registered" });
    }
    let reached = false;
    network.dial(
      { address, path: "/ping", expect: peer.nodeId, handshakeTimeoutMs: HANDSHAKE_STEP_MS },
      {
        opened: (link) => {
          reached = true;
          link.close("reachable");
          this.#register(peer, { kind: "announce", raftId, address }, respond);
        },
        message: () => undefined,
        closed: (end) => {
          if (reached) return;
          const reason = `the leader cannot dial ${address}: ${end.reason}`;
          respond({ kind: "refused", reason, final: false });
        },
      },
    );
  }

  #register(
    peer: PeerIdentity,
    { raftId, address }: ManagerAnnouncement,
    respond: (content: ManagerAnnouncementResponse) => void,
  ): void {
    if (this.#closed) return respond({ kind: "redirect" });
    const manager = { raftId, address };
    this.#options.propose({ kind: "register-manager", nodeId: peer.nodeId, manager }, (result) => {
      if (result.ok) respond({ kind: "registered" });
      else respond({ kind: "refused", reason: result.error.message, final: false });
    });
  }

  #reconcile(): void {
    const steps = this.#busy ? [] : this.#steps();
    this.#isIdle = !this.#busy && steps.length === 0;
    this.#timer = this.#arm();
    if (steps.length > 0) this.#tryNext(steps);
  }

  #arm(): Timer {
    const { clock } = this.#options;
    const idleMs = untilTickMs(clock.now(), MEMBERSHIP_IDLE_POLL_MS);
    return clock.after(this.#isIdle ? idleMs : MEMBERSHIP_POLL_MS, () => this.#reconcile());
  }

  #steps(): readonly MembershipStep[] {
    const { status, view, lives, versions } = this.#options;
    const { id, configuration, configurationIndex, commit, leading } = status();
    const joint = configuration.outgoing !== undefined;
    const settled = leading !== undefined && !joint && configurationIndex <= commit;
    const known = { lives: lives(), versions: versions() };
    return planMembershipSteps(view, { self: id, configuration, settled, ...known });
  }

  /** Tries the steps in order until one is accepted. The rest are recomputed later. */
  #tryNext(steps: readonly MembershipStep[]): void {
    const [step, ...others] = steps;
    this.#busy = step !== undefined;
    if (step === undefined || this.#closed) return;
    if (step.kind === "transfer") {
      this.#busy = false;
      this.#options.transfer();
    } else if (step.kind === "write") {
      this.#options.propose(step.command, () => (this.#busy = false));
    } else {
      this.#options.change(step.change, (result) => {
        this.#logChange(step.change, result);
        if (result.ok) this.#busy = false;
        else this.#tryNext(others);
      });
    }
  }

  #logChange({ kind, id }: MemberChange, result: Result<void, MemberChangeRejectReason>): void {
    const outcome = result.ok ? "appended" : result.error;
    const text = `${kind} ${id} ${outcome}`;
    if (text === this.#lastLogged) return;
    this.#lastLogged = text;
    this.#options.log.write("info", "member change", { change: kind, member: id, answer: outcome });
  }
}
