/** The benchmarks of large loads and large clusters. */
import type { Benchmarks } from "./benchmark.ts";

const SCALE_METHOD = `
Three real managers serve nodes that are hosted in a few processes, as with Kubernetes' kubemark.
Each node is the real agent. It joins by token, and has its own certificate, loopback address and
mutual TLS session. Its engine and data plane do nothing, and its disk is in memory. It receives the
route and member tables in full and discards them, so it does not gossip. The managers run without
their worker processes. So this measures the managers, and not what a node needs at this size.

Services have 100 replicas. Every tenth service publishes a port and has an overlay network, so its
routes go to every node. The update replaces tasks of such services, 25 each at a time. The killed
leader stays down. All processes share the machine's cores, which lengthens every phase. Costs per
node and task are the growth during their phase, divided by their number. Each figure is one sample.
The address pool is a /13, because the default has no room to replace the tasks of 100 nodes.
`.trim();

export const SCALE_BENCHMARKS: Benchmarks = {
  shedding: {
    measures: "Responses, memory and recovery of a published port at twice its capacity",
    argument: { counts: "seconds", full: 60, short: 20 },
    needs: ["root", "crun"],
    page: {
      title: "An overloaded port",
      method: `
        A worker has half a core, and its task returns 10 kB. The capacity is the rate with 32
        open requests. Requests then arrive at twice that rate, with at most 12,800 open. HTTP/2
        uses 128 connections with TLS. HTTP/1.1 opens a plain one whenever none is idle, and gives
        up after 10 s. A request beyond those 12,800 is not sent. Afterwards the rate is
        half the capacity, and recovery lasts until every request is served within 0.5 s.`,
    },
    run: async ({ rounds }) => (await import("./shedding.ts")).benchShedding(rounds),
  },
  scale: {
    measures: "Three managers with many hosted nodes: joins, tasks, failures and an update",
    argument: { counts: "nodes", full: 1000, short: 250, max: 2000 },
    page: { title: "Scale", method: SCALE_METHOD, options: { rounds: 1000, short: false } },
    run: async ({ rounds }) => (await import("./scale.ts")).benchScale(rounds),
  },
};
