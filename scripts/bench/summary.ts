/** The rows of the table that opens the benchmarks page. Their sections do not repeat them. */

export interface SummaryRow {
  readonly bench: string;
  /** As the benchmark reports it. */
  readonly case: string;
  readonly label: string;
}

export const SUMMARY_ROWS: readonly SummaryRow[] = Object.entries({
  recovery: {
    "leader killed -> write accepted": "Leader killed, until a write is accepted",
    "leader silent -> write accepted": "Leader silent, until a write is accepted",
    "worker killed -> replacement responds": "Worker killed, until a replacement responds",
    "worker silent -> replacement responds": "Worker silent, until a replacement responds",
  },
  release: {
    "200 MB base image: edit -> the first replica serves it":
      "Edit to first serving, on a base image of 200 MB",
    "200 MB base image: edit -> no old task runs": "Edit to complete, on a base image of 200 MB",
    "200 MB context: edit -> the first replica serves it":
      "Edit to first serving, in a context of 200 MB",
    "200 MB context: edit -> no old task runs": "Edit to complete, in a context of 200 MB",
  },
  browser: {
    "HTTP/2 GET of 10 kB, local": "HTTP/2 GET of 10 kB, task on the same node",
    "HTTP/2 GET of 10 kB, remote": "HTTP/2 GET of 10 kB, task on another node",
    "HTTP/2 POST, local": "HTTP/2 POST, task on the same node",
    "HTTP/2 POST, remote": "HTTP/2 POST, task on another node",
  },
  balancing: {
    "HTTP/2 GET of 10 kB, 12 open at each node": "HTTP/2 GET of 10 kB, `prefer-local`",
    "HTTP/2 POST, 12 open at each node": "HTTP/2 POST, `prefer-local`",
  },
  writes: { "64 connections": "Replicated writes from 64 connections" },
  footprint: {
    "memory (PSS) of a manager with ten containers": "Memory of a manager with ten containers",
    "CPU when idle": "Idle CPU of that manager",
  },
  scale: {
    "leader killed, until all nodes have reconnected":
      "Leader of 1,000 nodes killed, until all have reconnected",
  },
}).flatMap(([bench, labels]) =>
  Object.entries(labels).map(([name, label]) => ({ bench, case: name, label })),
);
