/** The benchmarks of single components, without a cluster. */
import type { Benchmarks } from "./benchmark.ts";

export const COMPONENT_BENCHMARKS: Benchmarks = {
  "gossip-sim": {
    measures: "Gossip among 3 and 100 simulated members",
    argument: { counts: "rounds", full: 20, short: 3 },
    page: {
      title: "Gossip",
      method: `
        These are virtual times. The production code runs in the simulator, with latencies of 0.2 to
        1 ms. Churn is 20 writes a second, a member that keeps restarting and 1% loss.
        A partition lasts 30 s.`,
    },
    run: async ({ rounds }) => (await import("./gossip-sim.ts")).benchGossipSim(rounds),
  },
};
