/** The benchmarks of a developer's commands on large inputs. */
import type { Benchmarks } from "./benchmark.ts";

export const COMMAND_BENCHMARKS: Benchmarks = {
  "edit-loop": {
    measures: "CPU time of skein run --update after one changed line, beside tar",
    argument: { counts: "edits of each project", full: 5, short: 2 },
    page: {
      title: "Edit loop",
      options: { rounds: 5, short: false },
      method: `
        A Node.js app without a build script runs from a [bundle](services.md#bundles), with one
        replica on a local cluster of one manager and one worker. Its \`node_modules\` has either 20
        or 10,000 files of about 1 kB. One line of its program changes, and \`skein run --update\`
        runs until the new version has replaced the old one, with a monitor period of 100 ms.

        The figures are the CPU time of the command, the launcher, the nodes and the tasks. What the
        unchanged files add is the difference between the two projects in each round. The peer is
        \`tar -c | tar -x\`, which copies the large project on the same disk. Unlike Skein, it
        verifies nothing and keeps no archive. The first run has one sample.`,
    },
    run: async ({ rounds }) => (await import("./edit-loop.ts")).benchEditLoop(rounds),
  },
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
