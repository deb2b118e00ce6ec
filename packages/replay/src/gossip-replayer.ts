/** Runs a recorded gossip member again, and checks its invariants. */

import type { Wake } from "@skein/common/host/machine";
import type { NodeId } from "@skein/common/ids";
import type { Instant } from "@skein/common/time";
import { describeGossipEffect, describeGossipMessage } from "@skein/gossip/describe";
import type { Gossip } from "@skein/gossip/gossip";
import { RECORDED_GOSSIP, restoreGossip } from "@skein/gossip/gossip-recording";
import { checkGossipInvariants } from "@skein/gossip/invariants";
import type { FailureEvidence, GossipEffect, GossipInput } from "@skein/gossip/protocol";
import { MEMBERS_NAMESPACE, ROUTES_NAMESPACE } from "@skein/gossip/protocol";
import { formatShortList } from "./format.ts";
import type {
  RecordedRandom,
  ReplayerStep,
  ReplayMarker,
  StateMachineReplayer,
  StateMachineView,
} from "./replayer.ts";
import { ThrottledInvariantChecker } from "./step-checks.ts";

const EVIDENCE: Readonly<Record<FailureEvidence, string>> = {
  silent: "it does not respond to probes",
  refused: "it refuses connections",
  left: "it announced that it is leaving",
};

export class GossipReplayer implements StateMachineReplayer {
  readonly #gossip: Gossip;
  readonly #checks = new ThrottledInvariantChecker();

  constructor(state: unknown, draws: RecordedRandom) {
    this.#gossip = restoreGossip(state, draws);
  }

  step(now: Instant, recorded: unknown): ReplayerStep {
    // A recording is trusted this far. A replay reports whatever a wrong one throws.
    const input = recorded as GossipInput | Wake;
    const { self, links } = this.#gossip.inspect();
    const from = "link" in input ? links.get(input.link)?.peer : undefined;
    const effects = this.#gossip.step(now, input);
    const peers = effects.map((effect) =>
      effect.kind === "send" ? links.get(effect.link)?.peer : undefined,
    );
    return {
      outcome: RECORDED_GOSSIP.outcome(this.#gossip, effects),
      markers: [...effects.flatMap(toMarkers), ...this.#check()],
      sent: effects.flatMap((effect, at) =>
        effect.kind === "send"
          ? `${self} ${peers[at]} ${describeGossipMessage(effect.message)}`
          : [],
      ),
      received:
        input.kind === "received"
          ? `${from} ${self} ${describeGossipMessage(input.message)}`
          : undefined,
      lines: () => [
        describeInput(input, from),
        ...effects.map((effect, at) =>
          `${peers[at] ?? ""} ${describeGossipEffect(effect)}`.trimStart(),
        ),
      ],
    };
  }

  view(): StateMachineView {
    const { members, links, detector, verdicts, spaces } = this.#gossip.inspect();
    const all = members.list();
    const inState = (state: string) =>
      all.filter((member) => member.state === state).map(({ id }) => id);
    return [
      ["alive", `${inState("alive").length} of ${all.length}`],
      ["suspects", formatShortList(inState("suspect"))],
      ["dead", formatShortList(inState("dead"))],
      ["links", `${links.openCount()}`],
      ["own health", `${detector.health()}${verdicts.isIsolated() ? ", isolated" : ""}`],
      ["members as of", `${spaces.version(MEMBERS_NAMESPACE)[2]}`],
      ["routes as of", `${spaces.version(ROUTES_NAMESPACE)[2]}`],
    ];
  }

  #check(): readonly ReplayMarker[] {
    return this.#checks.run((isDue) => {
      if (!isDue) return 0;
      checkGossipInvariants(this.#gossip);
      return this.#gossip.inspect().members.size();
    });
  }
}

function toMarkers(effect: GossipEffect): readonly ReplayMarker[] {
  if (effect.kind !== "verdict") return [];
  const text = `reports to the leader that ${effect.nodeId} is dead: ${EVIDENCE[effect.evidence]}`;
  return [{ kind: "verdict", text, isFailure: true }];
}

function describeInput(input: GossipInput | Wake, from: NodeId | undefined): string {
  const peer = from ?? "an unknown peer";
  switch (input.kind) {
    case "opened":
      return `${input.nodeId} #${input.link} opened`;
    case "received":
      return `${peer} #${input.link} -> ${describeGossipMessage(input.message)}`;
    case "closed":
      return `${peer} #${input.link} ended: ${input.end}`;
    case "store":
      return `${input.owner} as of ${input.index}: +${input.put.length} -${input.remove.length}`;
    case "write":
      return input.value === undefined
        ? `delete ${input.key}`
        : `write ${input.key} ${input.value}`;
    default:
      return input.kind;
  }
}
