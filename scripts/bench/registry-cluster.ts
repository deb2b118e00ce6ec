/** The benchmarks of a small cluster of real processes. */
import type { Benchmarks } from "./benchmark.ts";
import { SWARM_REQUIREMENTS } from "./requirements.ts";

export const CLUSTER_BENCHMARKS: Benchmarks = {
  recovery: {
    measures: "Recovery from a killed task, worker and leader, beside Swarm and etcd",
    argument: { counts: "rounds", full: 20, short: 2 },
    peers: [...SWARM_REQUIREMENTS, "etcd"],
    page: {
      title: "Recovery",
      options: { rounds: 3, short: false },
      method: `
        Skein and Docker Swarm have 3 managers and 3 workers, and etcd has 3 members. Each dockerd
        has its own network namespace, and the others use loopback. All have their default settings,
        so the times mostly reflect those: Swarm waits 5 s before it restarts a task, and the
        election timeouts of Swarm and etcd can be shortened.

        The clock starts at \`kill -9\`. Both orchestrators run three containers of one busybox
        image, which every worker has. A worker is killed with its containers, and the clock stops
        when the API shows three running again. After a leader is killed, one client writes to the
        survivors alternately: every 10 ms, or every 2% of the time so far if that is longer. It
        does not wait for earlier attempts, so no client timeout is measured.

        A killed process closes its ports, which Skein detects at once. A machine that goes silent
        is detected by a timeout, which takes seconds for a worker. \`partition\` measures that.`,
    },
    run: async (options) => (await import("./recovery.ts")).benchRecovery(options),
  },
  failover: {
    measures: "Time until a killed worker's tasks serve requests elsewhere",
    argument: { counts: "kills", full: 30, short: 8 },
    page: {
      title: "Failover",
      method: `
        Three Node.js servers run as plain processes on 5 workers, behind a published port. A worker
        is killed, alternately with and without its tasks. The clock stops when the replacements
        have answered at that port.`,
    },
    run: async ({ rounds }) => (await import("./failover.ts")).benchFailover(rounds),
  },
  cli: {
    measures: "Time of skein up, run and service ls, beside Node.js alone and the docker CLI",
    argument: { counts: "rounds", full: 10, short: 3 },
    peers: ["docker"],
    page: {
      title: "Command line",
      method: `
        From the start of a command to its exit. \`skein up --detach\` starts a new cluster with its
        dashboard, which is eleven processes. \`skein run\` waits for three Node.js servers with a
        published port, and then for 1 s more, to report a program that exits right after its start.
        Both CLIs list that service of the same Skein cluster. \`node -e 0\` is the start of Node.js
        alone. The single request prints the raw list, and is the least that a client can do.
        Bare Node.js starts as many empty servers at once, and waits only until they listen.
        \`NODE_EXTRA_CA_CERTS\` is unset, because it slows every start of Node.js.`,
    },
    run: async ({ rounds }) => (await import("./cli.ts")).benchCli(rounds),
  },
  writes: {
    measures: "Durable replicated writes per second, beside etcd and bare Node.js",
    argument: { counts: "rounds", full: 3, short: 3, max: 3 },
    peers: ["etcd"],
    page: {
      title: "Writes",
      method: `
        Values of 340 bytes go to three members on one disk, after a warm-up. Each connection waits
        for its response. The first goes to the leader, and the others are spread over all members.
        Skein gets \`POST /configs/create\` on unix sockets, and always uses TLS between managers.
        etcd gets \`POST /v3/kv/put\` over TCP. That is its JSON gateway, which costs it more CPU
        time than gRPC clients would. The ratios depend on the disk: the faster it syncs, the more
        CPU time counts.

        Bare Node.js shows the limit of the runtime. Its leader takes every request, sends the body
        to two followers over TLS, and responds after its own synced write and one follower's. It
        does not parse, check or apply anything.`,
    },
    run: async (options) => (await import("./writes.ts")).benchWrites(options),
  },
  idle: {
    measures: "CPU and memory of an idle cluster, and in the full form of idle tasks",
    argument: { counts: "rounds", full: 6, short: 3, max: 20 },
    page: {
      title: "Idle cluster",
      method: `
        3 managers and 3 workers without services, a minute after their start. A manager's node has
        a worker process too, which makes nine. CPU time comes from the kernel's \`schedstat\`, in
        windows of 10 s. PSS divides shared pages among the processes, so a node that has a machine
        to itself shows more.

        The bare processes show the limit of the runtime. They only exchange small TLS messages at
        the rates of Raft's heartbeats, the nodes' heartbeats and gossip's probes.`,
    },
    run: async (options) => (await import("./idle.ts")).benchIdle(options),
  },
  partition: {
    measures: "Recovery from a partitioned worker, a frozen leader and a lost quorum",
    argument: { counts: "rounds", full: 10, short: 3, max: 10 },
    run: async ({ rounds }) => (await import("./partition.ts")).benchPartition(rounds),
  },
  replicas: {
    measures: "Time to start 100 replicas",
    argument: { counts: "rounds", full: 5, short: 3, max: 5 },
    run: async ({ rounds }) => (await import("./replicas.ts")).benchReplicas(rounds),
  },
  many: {
    measures: "Time and memory to create, update and remove 500 tasks",
    shortForm: "100 tasks",
    runs: 3,
    run: async ({ short }) => (await import("./many.ts")).benchMany(short ? 100 : 500),
  },
  reads: {
    measures: "Linearizable reads per second",
    argument: { counts: "rounds", full: 5, short: 3, max: 5 },
    run: async ({ rounds }) => (await import("./reads.ts")).benchReads(rounds),
  },
  "write-cost": {
    measures: "CPU time per write on the leader, a follower and the client",
    argument: { counts: "rounds", full: 5, short: 3, max: 5 },
    run: async ({ rounds }) => (await import("./write-cost.ts")).benchWriteCost(rounds),
  },
  recording: {
    measures: "CPU time per write with and without recording",
    shortForm: "a sixth of the writes",
    argument: { counts: "rounds", full: 20, short: 2, max: 20 },
    run: async (options) => (await import("./recording.ts")).benchRecording(options),
  },
  join: {
    measures: "Time to join a node, and the manager's CPU time for it",
    argument: { counts: "rounds", full: 10, short: 3, max: 10 },
    runs: 3,
    run: async ({ rounds }) => (await import("./join.ts")).benchJoin(rounds),
  },
  images: {
    measures: "Builds beside buildah, unpacking beside tar, and the start and memory of containers",
    argument: { counts: "rounds", full: 10, short: 3, max: 10 },
    peers: ["buildah"],
    run: async ({ rounds }) => (await import("./images.ts")).benchImages(rounds),
  },
  volumes: {
    measures: "Pause, downtime of a move and memory for a PostgreSQL of 0.7 and 7 GB, beside 0.6.0",
    shortForm: "0.7 GB only",
    argument: { counts: "moves", full: 3, short: 1, max: 10 },
    needs: ["root"],
    run: async (options) => (await import("./volumes.ts")).benchVolumes(options),
  },
  growth: {
    measures: "CPU time and memory per object, at two counts that differ tenfold",
    shortForm: "configs only",
    runs: 2,
    run: async ({ short }) => (await import("./growth.ts")).benchGrowth(short),
  },
  soak: {
    measures: "Failed requests and needless failovers in a healthy cluster under load",
    argument: { counts: "minutes", full: 20, short: 1 },
    run: async ({ rounds }) => (await import("./soak.ts")).benchSoak(rounds),
  },
  churn: {
    measures: "Failed requests and memory growth while services change and leaders are killed",
    argument: { counts: "minutes", full: 60, short: 1 },
    run: async ({ rounds }) => (await import("./churn.ts")).benchChurn(rounds),
  },
  overload: {
    measures: "The next three benchmarks",
    argument: { counts: "requests a second", full: 20, short: 5 },
    needs: ["root"],
    run: async (options) =>
      (await import("./overload.ts")).benchOverload(["lists", "writes", "services"], options),
  },
  "overload-lists": {
    measures: "Harm to running tasks when 64 clients list tasks, on half a core",
    shortForm: "fewer tasks",
    argument: { counts: "requests a second", full: 20, short: 5 },
    needs: ["root"],
    run: async (options) => (await import("./overload.ts")).benchOverload(["lists"], options),
  },
  "overload-writes": {
    measures: "Harm to running tasks when 256 clients write, on half a core",
    argument: { counts: "requests a second", full: 20, short: 5 },
    needs: ["root"],
    run: async (options) => (await import("./overload.ts")).benchOverload(["writes"], options),
  },
  "overload-services": {
    measures: "Harm to running tasks when 100 services are created, on 30% of a core",
    shortForm: "8 services",
    argument: { counts: "requests a second", full: 20, short: 5 },
    needs: ["root"],
    run: async (options) => (await import("./overload.ts")).benchOverload(["services"], options),
  },
  "page-idle": {
    measures: "CPU use of an idle cluster with and without an open dashboard",
    argument: { counts: "rounds", full: 3, short: 3, max: 3 },
    run: async (options) => (await import("./dashboard.ts")).benchIdleDashboard(options),
  },
};
