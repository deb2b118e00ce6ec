/** The benchmarks of a small cluster of real processes. */
import type { Benchmarks } from "./benchmark.ts";
import { SWARM_REQUIREMENTS } from "./requirements.ts";

export const CLUSTER_BENCHMARKS: Benchmarks = {
  recovery: {
    measures: "Recovery from killed tasks and killed and silent machines, beside Swarm and etcd",
    argument: { counts: "rounds", full: 10, short: 1 },
    needs: ["root", "busybox", "crun"],
    peers: [...SWARM_REQUIREMENTS, "etcd"],
    page: {
      title: "Recovery",
      options: { rounds: 3, short: false },
      method: `
        Skein and Docker Swarm have 3 managers and 3 workers, and etcd has 3 members. Each node has
        its own network and pid namespaces, on one bridge. All have their default settings, so the
        times mostly reflect those. Swarm and etcd can be set to shorter timeouts.

        | Default | Skein | Swarm | etcd |
        |---|---|---|---|
        | Election timeout | 0.5 to 1 s | 10 to 20 s | 1 to 2 s |
        | A worker's heartbeat period | 1 s | 5 s | |
        | Delay before a task is replaced | none | 5 s | |

        The faults are the same for every system, and the clock starts with them. A **killed** node
        loses all its processes and containers to \`kill -9\`, so its kernel closes their
        connections. A **silent** node loses its link first, as in a power cut: it sends no FIN, RST
        or ARP reply. The node starts again before the next sample.

        After a leader's fault, a client writes to the two survivors alternately until one accepts.
        For the other rows, two busybox web servers run in containers, with a port in host mode.
        A worker fails at a random point of its heartbeat period. The client then requests a file
        from the spare worker, which has the image, until the replacement responds. The spare is
        the worker that failed last, so this is its first container since it started. For a killed
        task, the clock stops when the API shows its replacement as running.

        The client opens a new connection every 10 ms, or every 2% of the time so far if that is
        longer. It does not wait for earlier attempts, so none of its timeouts is measured.
        The short form leaves out Swarm.`,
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
    measures: "Time of skein up, run and service ls, beside Node.js and the docker CLI",
    argument: { counts: "rounds", full: 10, short: 3 },
    peers: ["docker"],
    page: {
      title: "Command line",
      method: `
        From the start of a command to its exit. \`skein up --detach\` starts a new cluster with its
        dashboard, which is eleven processes. \`skein run\` waits for three Node.js servers with a
        published port, and then for 1 s more, to report a program that exits right after its start.
        Both CLIs list that service of the same Skein cluster. \`node -e 0\` is the start of Node.js
        alone. \`NODE_EXTRA_CA_CERTS\` is unset, because it slows every start of Node.js.

        The library starts its default cluster and two such servers. Its \`run()\` waits for the
        same second.`,
    },
    run: async ({ rounds }) => (await import("./cli.ts")).benchCli(rounds),
  },
  writes: {
    measures: "Durable replicated writes per second, beside etcd",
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
        CPU time counts.`,
    },
    run: async (options) => (await import("./writes.ts")).benchWrites(options),
  },
  idle: {
    measures: "CPU and memory of an idle cluster",
    argument: { counts: "rounds", full: 6, short: 3, max: 20 },
    page: {
      title: "Idle cluster",
      method: `
        3 managers and 3 workers without services, a minute after their start. A manager's node has
        a worker process too, which makes nine. CPU time comes from the kernel's \`schedstat\`, in
        windows of 10 s. PSS divides shared pages among the processes, so a node that has a machine
        to itself shows more.`,
    },
    run: async ({ rounds }) => (await import("./idle.ts")).benchIdle(rounds),
  },
  footprint: {
    measures: "Memory, idle CPU and disk of a manager with ten containers, beside Swarm",
    shortForm: "measures after half the time",
    argument: { counts: "rounds", full: 6, short: 3, max: 20 },
    needs: ["root", "busybox", "crun"],
    peers: SWARM_REQUIREMENTS,
    page: {
      title: "What a server needs",
      options: { rounds: 3, short: false },
      method: `
        A cluster of one manager runs ten busybox web servers, each with a port in host mode. After
        130 s, every process on the machine but those ten is counted: for Swarm, dockerd,
        containerd, the shims and the port proxies. Skein has a copy of Node.js to itself, so PSS
        includes all of its pages. The disk excludes the programs.

        CPU time is measured in windows of 10 s, and includes children that have ended. Unlike
        Swarm, Skein checks each container's port every second. Meanwhile three more managers run 0,
        10 and 50 replicas of the web server, with an overlay network and a published port.`,
    },
    run: async (options) => (await import("./footprint.ts")).benchFootprint(options),
  },
  files: {
    measures:
      "Elections, delays and memory while 50,000 and 500,000 files are verified and deleted",
    shortForm: "50,000 files only",
    argument: { counts: "rounds", full: 1, short: 1, max: 1 },
    needs: ["root", "restic"],
    page: {
      title: "Many files",
      options: { rounds: 1, short: false },
      method: `
        The leader of three managers has a volume of empty files, 1,000 to a directory, and a backup
        on the same disk. \`skein backup --verify\` restores the files and deletes them. Then the
        volume is removed, and the clock stops when its last file is gone. \`rm -rf\` deletes an
        equal tree. Meanwhile the leader gets a write and its worker a read, twice a second.
        Memory is the peak resident size above that at the start, without child processes: restic,
        \`rm\`, and the one that derives the backup's key. An
        election, or more than 30 MB, fails the run.`,
    },
    run: async (options) => (await import("./files.ts")).benchFiles(options),
  },
  volumes: {
    measures: "Pause, downtime of a move and memory for a PostgreSQL of 0.7 and 7 GB",
    shortForm: "0.7 GB only",
    purpose: "Backs the [sizes that suit snapshots](volumes.md#snapshots)",
    argument: { counts: "moves", full: 3, short: 1, max: 10 },
    needs: ["root"],
    run: async (options) => (await import("./volumes.ts")).benchVolumes(options),
  },
  soak: {
    measures: "Failed requests and needless failovers in a healthy cluster under load",
    purpose: "Guards that a healthy cluster replaces no task",
    argument: { counts: "minutes", full: 20, short: 1 },
    run: async ({ rounds }) => (await import("./soak.ts")).benchSoak(rounds),
  },
  churn: {
    measures: "Failed requests and memory growth while services change and leaders are killed",
    purpose: "Guards that updates and elections drop no request",
    argument: { counts: "minutes", full: 60, short: 1 },
    run: async ({ rounds }) => (await import("./churn.ts")).benchChurn(rounds),
  },
  overload: {
    measures: "Harm to running tasks from floods of lists, writes and services, on part of a core",
    shortForm: "fewer tasks and services",
    purpose: "Guards that an overloaded cluster stops no healthy task",
    argument: { counts: "requests a second", full: 20, short: 5 },
    needs: ["root"],
    run: async (options) => (await import("./overload.ts")).benchOverload(options),
  },
  starved: {
    measures: "Failed requests and the time to link again when a worker restarts, on slow nodes",
    shortForm: "a shorter wait for the links",
    purpose: "Guards that a node with a tenth of a core gets slower, and does not collapse",
    argument: { counts: "percent of a core per node", full: 10, short: 10 },
    needs: ["root"],
    run: async (options) => (await import("./starved.ts")).benchStarved(options),
  },
};
