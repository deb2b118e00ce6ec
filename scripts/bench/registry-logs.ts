/** The benchmark of reading logs. */
import type { Benchmarks } from "./benchmark.ts";

export const LOG_BENCHMARKS: Benchmarks = {
  "log-search": {
    measures: "CPU time of searching and of printing a task's log, beside Node's readline",
    argument: { counts: "rounds", full: 7, short: 3 },
    page: {
      title: "Logs",
      options: { rounds: 7, short: false },
      method: `
        A task on a cluster of one manager and one worker has printed lines of 100 bytes.
        \`skein logs --grep\` searches 50 MB of them for the last line, and \`skein logs\` prints
        all of 10 MB into a file. The peer is a Node.js program that reads the same lines from a
        file with \`readline\`, and tests or prints each.

        The figures are CPU time. Skein's are those of the command, the manager and the workers
        together. Both include the start of a process, which \`skein logs --tail 1\` shows alone.`,
    },
    run: async ({ rounds }) => (await import("./log-search.ts")).benchLogSearch(rounds),
  },
};
