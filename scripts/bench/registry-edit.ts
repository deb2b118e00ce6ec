/** The benchmark of running a project again after an edit. */
import type { Benchmarks } from "./benchmark.ts";

export const EDIT_BENCHMARKS: Benchmarks = {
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
};
