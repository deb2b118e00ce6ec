/** Runs a recorded Raft member again, and follows its messages as the driver released them. */
import type { Wake } from "@skein/common/host/machine";
import type { RaftId } from "@skein/common/ids";
import type { Instant } from "@skein/common/time";
import { restoreRaftInput } from "@skein/manager/recording/raft-inputs";
import { RECORDED_RAFT, restoreRaft } from "@skein/manager/recording/raft-recording";
import {
  describeConfiguration,
  describeRaftEffect,
  describeRaftMessage,
} from "@skein/raft/describe";
import type { RaftEffect, RaftInput, RaftMessage } from "@skein/raft/protocol";
import type { RaftMachine } from "@skein/raft/raft";
import { describeRaftInput, explainVote, type ReceivedVoteRequest } from "./describe-raft.ts";
import type {
  RecordedRandom,
  ReplayerStep,
  ReplayMarker,
  StateMachineReplayer,
  StateMachineView,
} from "./replayer.ts";

type SendEffect = Extract<RaftEffect, { readonly kind: "send" }>;

export interface RaftStepRecord {
  readonly input: RaftInput | Wake;
  readonly effects: readonly RaftEffect[];
  /** The messages that left the member in this step. Some had waited for the disk. */
  readonly released: readonly SendEffect[];
}

export class RaftReplayer implements StateMachineReplayer {
  readonly raft: RaftMachine;
  /** Undefined before the first step, and after one that threw. */
  last: RaftStepRecord | undefined;
  #held: { readonly until: number; readonly effect: SendEffect }[] = [];

  constructor(state: unknown, draws: RecordedRandom) {
    this.raft = restoreRaft(state, draws);
  }

  step(now: Instant, recorded: unknown): ReplayerStep {
    const { state } = this.raft.parts;
    const input = restoreRaftInput(recorded);
    const vote = this.#findVoteRequest(input);
    const before = { commit: state.commit, role: state.role.kind, term: state.term };
    this.last = undefined;
    const effects = this.raft.step(now, input);
    const released = this.#release(effects);
    this.last = { input, effects, released };
    const markers: ReplayMarker[] = [];
    if (vote !== undefined) markers.push({ kind: "vote", text: explainVote(vote, effects) });
    const role = state.role.kind;
    if (role !== before.role || state.term !== before.term) {
      const text = ELECTION_TEXTS[role === "follower" && before.role === "leader" ? "left" : role];
      // A transfer skips the pre-vote, and a new cluster had no leader to lose.
      const hasTimedOut = before.role === "pre-candidate" && role === "candidate";
      const isFailure = hasTimedOut && this.raft.status().lastTerm > 0;
      if (text !== undefined) markers.push({ kind: "election", text: text(state.term), isFailure });
    }
    if (role === "leader" && state.commit > before.commit) {
      markers.push({ kind: "commit", text: `commits up to ${state.commit}` });
    }
    return {
      outcome: RECORDED_RAFT.outcome(this.raft, effects),
      markers,
      sent: released.map(({ to, message }) => messageKey(state.id, to, message)),
      received:
        input.kind === "receive" ? messageKey(input.from, state.id, input.message) : undefined,
      lines: () => [describeRaftInput(input), ...effects.map(describeRaftEffect)],
    };
  }

  view(): StateMachineView {
    const status = this.raft.status();
    const peers = status.leading?.peers ?? [];
    return [
      ["role", status.role],
      ["term", `${status.term}`],
      ["voted for", status.votedFor ?? ""],
      ["leader", status.leader ?? ""],
      ["log ends at", `${status.lastIndex}:${status.lastTerm}`],
      ["on disk", `${status.durableIndex}`],
      ["committed", `${status.commit}`],
      ["applied", `${status.applied}`],
      ["members", describeConfiguration(status.configuration)],
      ...peers.map(({ id, match, state }) => [`${id} has`, `${match} (${state})`] as const),
    ];
  }

  #findVoteRequest(input: RaftInput | Wake): ReceivedVoteRequest | undefined {
    if (input.kind !== "receive") return undefined;
    const { from, message: request } = input;
    if (request.kind !== "vote" && request.kind !== "pre-vote") return undefined;
    return { from, request, voter: this.raft.status() };
  }

  /** The driver's rule D2: a message marked `after-durable` waits for all earlier writes. */
  #release(effects: readonly RaftEffect[]): readonly SendEffect[] {
    const { persistsIssued, persistsDurable } = this.raft.parts.state;
    for (const effect of effects) {
      if (effect.kind !== "send") continue;
      this.#held.push({ until: effect.timing === "now" ? 0 : persistsIssued, effect });
    }
    const released = this.#held.filter(({ until }) => until <= persistsDurable);
    this.#held = this.#held.filter(({ until }) => until > persistsDurable);
    return released.map(({ effect }) => effect);
  }
}

const ELECTION_TEXTS: Readonly<Record<string, (term: number) => string>> = {
  candidate: (term) => `starts an election in term ${term}`,
  leader: (term) => `leads term ${term}`,
  left: () => "no longer leads",
};

function messageKey(from: RaftId, to: RaftId, message: RaftMessage): string {
  return `${from} ${to} ${describeRaftMessage(message)}`;
}
