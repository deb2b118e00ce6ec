/** The kinds of machines that a replay can run, by the name under which they are recorded. */
import type { StoreHistory } from "@skein/common/recording/incident";
import { AgentRerun } from "./agent-rerun.ts";
import { GossipRerun } from "./gossip-rerun.ts";
import { RaftRerun } from "./raft-rerun.ts";
import type { StartRerun } from "./rerun.ts";

export function startersOf(_history: StoreHistory | undefined): ReadonlyMap<string, StartRerun> {
  return new Map<string, StartRerun>([
    ["raft", (state, draws) => new RaftRerun(state, draws)],
    ["agent", (state, draws) => new AgentRerun(state, draws)],
    ["gossip", (state, draws) => new GossipRerun(state, draws)],
  ]);
}
