/** The benchmark of a deployment, from the source to the replicas. */
import type { Benchmarks } from "./benchmark.ts";
import { SWARM_REQUIREMENTS } from "./requirements.ts";

export const DEPLOYMENT_BENCHMARKS: Benchmarks = {
  release: {
    measures: "Time from a one-line change until all replicas serve it, beside Swarm",
    shortForm: "the context only, without Swarm",
    argument: { counts: "deployments", full: 3, short: 1 },
    needs: ["root", "busybox", "crun", "docker"],
    peers: [...SWARM_REQUIREMENTS, "docker-registry"],
    page: {
      title: "Deployment",
      options: { rounds: 3, short: false },
      method: `
        One line of a page changes in an app with three replicas on three managers. Its Dockerfile
        is \`FROM\`, \`COPY . /app\` and \`CMD\`. Either the base image or the context has 200 MB of
        random bytes, in 2,844 files of 4 kB to 20 MB. The previous version is running.

        Skein gets \`skein stack deploy\` with \`build:\`. Swarm gets \`docker build\` with the
        classic builder, \`docker push\` to a registry on the same bridge, and
        \`docker stack deploy\`. Both update \`start-first\`, one task at a time, with the default
        monitor period and a health check every second. Skein checks a new task sooner than that.

        The changed file lies beside the directory of the large files. Skein makes several layers
        of a large \`COPY\`, and a change inside that directory would replace a larger one.

        The clock starts with the first command. A replica serves when the API shows its task as
        running, which means healthy. Each must then return the new page. The deployment is complete
        when no old task runs. Skein has a [trial](deployments.md#trials) of 20 s after the first
        replica, and keeps each old task until its replacement has served for 5 s. Swarm does
        neither. The time after the last step ends when the
        image is in the cluster or the registry. The rollout includes fetching and unpacking it.
        All nodes share the machine's cores and disk.`,
    },
    run: async (options) => (await import("./deployment.ts")).benchDeployment(options),
  },
  "first-deploy": {
    measures: "Time of an app's first deploy, beside an earlier release",
    shortForm: "without that release",
    argument: { counts: "deploys", full: 2, short: 1 },
    needs: ["root", "busybox", "crun", "docker"],
    page: {
      title: "First deploy",
      options: { rounds: 2, short: false },
      method: `
        The app of [Deployment](#deployment), with 200 MB in its context, goes to a new cluster. The
        clock stops when all three replicas serve.`,
    },
    run: async (options) => (await import("./deployment.ts")).benchFirstDeploy(options),
  },
};
