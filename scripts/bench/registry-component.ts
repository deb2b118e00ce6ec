/** The benchmarks of single components, without a cluster. */
import type { Benchmarks } from "./benchmark.ts";

export const COMPONENT_BENCHMARKS: Benchmarks = {
  gossip: {
    measures: "Time until 50 real members know of a killed one, beside Serf",
    argument: { counts: "kills", full: 10, short: 3, max: 10 },
    peers: ["serf"],
    run: async ({ rounds }) => (await import("./gossip.ts")).benchGossip(rounds),
  },
  "gossip-sim": {
    measures: "Gossip among 3 to 100 simulated members",
    argument: { counts: "rounds", full: 20, short: 3 },
    page: {
      title: "Gossip",
      method: `
        These are virtual times. The production code runs in the simulator, with latencies of 0.2 to
        1 ms. Churn is 20 writes a second, a member that keeps restarting and 1% loss.
        A partition lasts 30 s.`,
    },
    run: async ({ rounds }) =>
      (await import("./gossip-sim.ts")).benchGossipSim([3, 25, 100], rounds),
  },
  "gossip-sim-1000": {
    measures: "Gossip among 1,000 simulated members",
    shortForm: "200 members",
    argument: { counts: "rounds", full: 3, short: 1, max: 3 },
    run: async ({ rounds, short }) =>
      (await import("./gossip-sim.ts")).benchGossipSim([short ? 200 : 1000], rounds),
  },
  "gossip-sim-5000": {
    measures: "Times and safety properties of gossip among 5,000 simulated members",
    shortForm: "200 members",
    argument: { counts: "rounds", full: 5, short: 1, max: 5 },
    run: async ({ rounds, short }) =>
      (await import("./gossip-parts.ts")).benchGossipParts(short ? 200 : 5000, rounds),
  },
  schedule: {
    measures: "Placements per CPU second on 5,000 nodes, and the cost of one changed task",
    shortForm: "fewer tasks",
    runs: 3,
    run: async ({ short }) => (await import("./schedule.ts")).benchSchedule(short),
  },
  life: {
    measures: "CPU time to decide and store the creation, move and update of a task",
    argument: { counts: "thousand tasks", full: 20, short: 5 },
    runs: 3,
    run: async ({ rounds }) => (await import("./life.ts")).benchLife(rounds * 1000),
  },
  leader: {
    measures: "The leader's CPU time and longest event loop stall with 5,000 simulated workers",
    argument: { counts: "thousand tasks", full: 20, short: 2 },
    runs: 3,
    run: async ({ rounds }) =>
      (await import("./leader.ts")).benchLeader({ nodes: 5000, tasks: rounds * 1000 }),
  },
  "leader-1000": {
    measures: "The same with 1,000 workers",
    argument: { counts: "thousand tasks", full: 20, short: 2 },
    runs: 3,
    run: async ({ rounds }) =>
      (await import("./leader.ts")).benchLeader({ nodes: 1000, tasks: rounds * 1000 }),
  },
  snapshot: {
    measures: "Duration and longest event loop stall of a snapshot of 50,000 tasks",
    argument: { counts: "rounds", full: 10, short: 3, max: 10 },
    run: async ({ rounds }) => (await import("./snapshot.ts")).benchSnapshot(rounds),
  },
  restart: {
    measures: "Time and memory to read and apply a log of 1 GB",
    shortForm: "an eighth of the log",
    runs: 3,
    run: async ({ short }) => (await import("./restart.ts")).benchRestart(short ? 0.125 : 1),
  },
  page: {
    measures: "The browser's CPU time per update of a dashboard with 2,000 tasks",
    runs: 3,
    run: async () => (await import("./dashboard.ts")).benchDashboard(),
  },
};
