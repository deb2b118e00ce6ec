/** Bugs planted in Raft's membership changes. */
import type { PlantedBug } from "./planted-bug.ts";

const RAFT = "packages/raft/src";
const CHANGE = `${RAFT}/membership-change.ts`;
const STORM = { kind: "storm", seeds: 150 } as const;
const SCENARIOS = { kind: "tests", files: ["test/scenarios/membership.test.ts"] } as const;

export const MEMBERSHIP_BUGS: readonly PlantedBug[] = [
  {
    name: "a configuration change begins while another is pending",
    edits: [
      {
        file: CHANGE,
        from: "if (pending || configuration.outgoing !== undefined) return",
        to: "if (pending && configuration.outgoing === undefined) return",
      },
    ],
    why: "two configurations that are not committed may have majorities that share nobody",
    hunt: STORM,
  },
  {
    name: "a joint configuration is left before it is committed",
    edits: [
      {
        file: CHANGE,
        from: `  if (state.commit < at || state.commit < leader.noopIndex) return;`,
        to: `  if (state.commit < leader.noopIndex) return;`,
      },
    ],
    why: "the old majority decides nothing any more, and may still elect a leader of its own",
    hunt: STORM,
  },
  {
    name: "a configuration that was replaced in the log stays in effect",
    edits: [
      {
        file: `${RAFT}/append-entries.ts`,
        from: "rollBackConfigurationHistory(state.configurations, first.index);",
        to: "state.configurations;",
      },
    ],
    why: "a member counts votes and acknowledgements of a configuration that never was",
    hunt: SCENARIOS,
  },
  {
    name: "a new leader changes the configuration before it committed in its term",
    edits: [
      {
        file: CHANGE,
        from: `  if (state.commit < role.noopIndex) return "not-ready"; // M3\n`,
        to: "",
      },
    ],
    why: "the single-server bug of 2015: an older leader's change may still win",
    hunt: SCENARIOS,
  },
  {
    name: "the id of a removed member joins again",
    edits: [
      {
        file: CHANGE,
        from: `    if (removed.includes(id)) return "removed-member"; // M7\n`,
        to: "",
      },
    ],
    why: "a disk that was away, or wiped, votes twice under one name",
    hunt: SCENARIOS,
  },
  {
    name: "messages from a removed member are accepted",
    edits: [
      {
        file: CHANGE,
        from: `  return isExpelled(configurationAt(state.configurations, state.commit), id);`,
        to: `  return isExpelled(effectiveConfig(state), id) && state.commit < 0;`,
      },
    ],
    why: "it campaigns, with force, and deposes leaders of a cluster it is no part of",
    hunt: SCENARIOS,
  },
  {
    name: "a removed leader does not step down",
    edits: [
      {
        file: CHANGE,
        from: `  } else if (!rest.voters.includes(state.id)) {`,
        to: `  } else if (rest.voters.length === 0) {`,
      },
    ],
    why: "nobody replaces it, and the process that was to end leads on",
    hunt: SCENARIOS,
  },
  {
    name: "a learner becomes a voter before it has caught up",
    edits: [
      {
        file: CHANGE,
        from: `kind === "promote" && !isCaughtUp(`,
        to: `kind === undefined && !isCaughtUp(`,
      },
    ],
    why: "a silent voter costs the quorum: one manager and a dead second can do nothing",
    hunt: SCENARIOS,
  },
  {
    name: "a demotion takes the majority away",
    edits: [
      {
        file: CHANGE,
        from: `  return reachable === 1 ? undefined : "would-lose-quorum";`,
        to: `  return reachable <= 1 ? undefined : "would-lose-quorum";`,
      },
    ],
    why: "a change that could have been rejected stalls the cluster",
    hunt: SCENARIOS,
  },
  {
    name: "a new member is not probed until the next write",
    edits: [
      {
        file: CHANGE,
        from: `state.log.last - 1));`,
        to: `state.log.last));`,
      },
    ],
    why: "on a quiet cluster a learner never catches up",
    hunt: SCENARIOS,
  },
  {
    name: "a forced cluster drops what it does not know to be committed",
    edits: [
      {
        file: `${RAFT}/force-new-cluster.ts`,
        from: `  const keptTo = entries.at(-1)?.index ?? snapshot.index;`,
        to: `  const keptTo = hardState.commit;`,
      },
    ],
    why: "writes that were acknowledged are lost: the survivor's commit index lags",
    hunt: SCENARIOS,
  },
  {
    name: "committed entries can be truncated",
    edits: [
      {
        file: `${RAFT}/log.ts`,
        from: "assert(from > commit, ",
        to: "void (from > commit, ",
      },
    ],
    why: "a corrupt leader's append erases acknowledged entries, and nobody stops",
    hunt: { kind: "tests", files: [`${RAFT}/log.test.ts`, `${RAFT}/replication.test.ts`] },
  },
];
