/**
 * How gossip is recorded. Its values are members, routes and the states of ports, which are no
 * secrets. They stay as they are, because gossip reads them and counts their lengths.
 */

import { XorSetHash } from "@skein/common/hash";
import type { Machine } from "@skein/common/host/machine";
import type { Random } from "@skein/common/io/random";
import type { SavedObjectGraph } from "@skein/common/recording/object-graph";
import { restoreObjectGraph, saveObjectGraph } from "@skein/common/recording/object-graph";
import type { RecordableStateMachine, Recorder } from "@skein/common/recording/recorder";
import { summarizeStep } from "@skein/common/recording/step-summary";
import { DeathDeclarations } from "./death-declarations.ts";
import { FailureDetector } from "./detector.ts";
import { createGossip, Gossip } from "./gossip.ts";
import { LayeredMap } from "./layered-map.ts";
import { GossipLinkTable } from "./links.ts";
import { GossipMemberTable } from "./members.ts";
import { GossipNamespaces } from "./namespaces.ts";
import type { GossipEffect, GossipInput } from "./protocol.ts";
import { ObserverRings } from "./rings.ts";
import { computeRootHash, type GossipOptions } from "./state.ts";
import { SuspicionTable } from "./suspicion.ts";
import { BroadcastTree } from "./tree.ts";

const classes = {
  BroadcastTree,
  Detector: FailureDetector,
  Gossip,
  GossipNamespaces,
  GossipVerdicts: DeathDeclarations,
  LayeredMap,
  Links: GossipLinkTable,
  Members: GossipMemberTable,
  Rings: ObserverRings,
  RootSum: XorSetHash,
  Suspicions: SuspicionTable,
};

/** Returns the member, and the machine that the driver must run in its place. */
export function createRecordedGossip(
  options: GossipOptions,
  recorder: Recorder | undefined,
): { readonly gossip: Gossip; readonly machine: Machine<GossipInput, GossipEffect> } {
  const track = recorder?.track(RECORDED_GOSSIP);
  const random = track?.random(options.random) ?? options.random;
  const gossip = createGossip({ ...options, random });
  return { gossip, machine: track?.record(gossip) ?? gossip };
}

export const RECORDED_GOSSIP: RecordableStateMachine<Gossip, GossipInput, GossipEffect> = {
  name: "gossip",
  save: (gossip, redactor) => {
    const { random } = gossip.inspect();
    // `Rings.built` is a cache of typed arrays. It is built again on first use.
    const field = (key: string, value: unknown): unknown =>
      key === "built" ? undefined : redactor.field(key, value);
    return saveObjectGraph(gossip, { classes, outside: { random } }, { field });
  },
  input: (input, redactor) => redactor.copy(input),
  outcome: (gossip, effects) => [
    ...summarizeStep(gossip, effects),
    computeRootHash(gossip.inspect())[0],
  ],
  isRoutine: (_input, effects) => !effects.some(isNotable),
};

/** Builds the member of a saved state. Throws if the state is not one that `save` made. */
export function restoreGossip(state: unknown, random: Random): Gossip {
  // A recording is trusted this far. A replay reports whatever a wrong one throws.
  return restoreObjectGraph(state as SavedObjectGraph, { classes, outside: { random } }) as Gossip;
}

/** An idle member pings, and now and then dials another member to compare digests. */
function isNotable(effect: GossipEffect): boolean {
  if (effect.kind !== "send") return effect.kind === "changed" || effect.kind === "verdict";
  return effect.message.kind === "news" || effect.message.kind === "ping-req";
}
