/** The kinds of machines that a replay can run, by the name under which they are recorded. */
import { must } from "@skein/common/assert";
import type { StoreHistory } from "@skein/common/recording/incident";
import type { SavedDispatcher } from "@skein/manager/leader/dispatcher/dispatcher-recording";
import { AgentRerun } from "./agent-rerun.ts";
import { DispatcherRerun } from "./dispatcher-rerun.ts";
import { GossipRerun } from "./gossip-rerun.ts";
import type { StoreReach } from "./pieces.ts";
import { RaftRerun } from "./raft-rerun.ts";
import type { StartRerun } from "./rerun.ts";

export function startersOf(history: StoreHistory | undefined): ReadonlyMap<string, StartRerun> {
  return new Map<string, StartRerun>([
    ["raft", (state, draws) => new RaftRerun(state, draws)],
    ["agent", (state, draws) => new AgentRerun(state, draws)],
    ["gossip", (state, draws) => new GossipRerun(state, draws)],
    ["dispatcher", (state, draws) => new DispatcherRerun(state, draws, must(history, "a store"))],
  ]);
}

/** The dispatcher reads the store, so it can run only where the store's history is known. */
export function reachOf(history: StoreHistory | undefined): StoreReach {
  const from = history?.index ?? Number.POSITIVE_INFINITY;
  const until = history?.entries.at(-1)?.index ?? from;
  const holds = (machine: string, index: unknown): boolean =>
    machine !== "dispatcher" || (Number(index) >= from && Number(index) <= until);
  return {
    hasState: (machine, state) => holds(machine, (state as SavedDispatcher | undefined)?.index),
    hasStep: (machine, [, , draws]) => holds(machine, draws[0]),
  };
}
