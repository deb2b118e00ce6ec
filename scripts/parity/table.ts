/**
 * Swarm's features for nodes, services, updates and placement, how far Skein has each, and the test
 * that shows it. `npm run reference` writes this table into docs/reference/swarm-differences.md.
 * parity.test.ts fails if a test named here is gone.
 *
 * A table.
 */

export interface ParityRow {
  readonly feature: string;
  /** Begins with yes, limited, no or more. */
  readonly here: string;
  readonly file: string;
  /**
   * The test's title. For a story, its file name with spaces. For a recorded session, the start of
   * its command.
   */
  readonly title: string;
}

export interface ParitySection {
  readonly title: string;
  readonly rows: readonly ParityRow[];
}

type Row = readonly [feature: string, here: string, file: string, title: string];

function section(title: string, rows: readonly Row[]): ParitySection {
  return {
    title,
    rows: rows.map(([feature, here, file, name]) => ({ feature, here, file, title: name })),
  };
}

const ABOVE = "more: see the differences above";
const AS_COMPOSE = "yes, on the nodes that their [Compose keys](compose.md#a-service) need";
const LIMITED_AS_COMPOSE = "limited like their [Compose keys](compose.md#a-service)";

export const PARITY: readonly ParitySection[] = [
  section("Nodes", [
    [
      "ls, inspect, ps, update, filters",
      "yes",
      "test/docker/docker.test.ts",
      "lists four nodes, one of them leader",
    ],
    [
      "availability active, pause, drain",
      ABOVE,
      "packages/manager/src/leader/orchestrator/drain.test.ts",
      "keeps its task until the replacement is in rotation elsewhere",
    ],
    [
      "label-add, label-rm",
      "yes",
      "packages/manager/src/leader/orchestrator/global.test.ts",
      "follow constraints on labels",
    ],
    [
      "rm, also of a draining node",
      "yes",
      "packages/manager/src/leader/orchestrator/drain.test.ts",
      "may be removed while it drains: its task is given up in the same step",
    ],
    ["promote, demote", "yes", "test/docker/golden.test.ts", "node promote worker-1"],
    [
      "rm of a node that is up",
      "yes: rejected with Docker's message",
      "test/docker/golden.test.ts",
      "node rm worker-2",
    ],
    [
      "generic resources",
      "yes: set the node label `skein.generic.KIND` instead of a daemon flag; it needs no restart",
      "packages/manager/src/leader/scheduler/schedule.test.ts",
      "are given by name or by number, and to nobody twice",
    ],
    [
      "draining a node when the others are full",
      ABOVE,
      "test/scenarios/transcripts.test.ts",
      "leader changes in a drain",
    ],
  ]),
  section("Services", [
    [
      "replicated",
      "yes",
      "test/docker/docker.test.ts",
      "creates a service, shows its progress and waits until it converged",
    ],
    [
      "global",
      "yes",
      "test/docker/services.test.ts",
      "runs a global service on every node that takes tasks",
    ],
    ["replicated-job", "yes", "test/docker/services.test.ts", "runs a job to its end"],
    [
      "global-job",
      "yes",
      "packages/manager/src/leader/orchestrator/job.test.ts",
      "of the global kind complete once on every node, and on one that joins",
    ],
    [
      "scheduled jobs",
      "more: label `skein.schedule`",
      "packages/manager/src/leader/orchestrator/job.test.ts",
      "wait for their time, and run once for each (K1)",
    ],
    [
      "image",
      "more: an image is pulled, loaded or built once for all nodes; `host` runs a program on the node, and `bundle:NAME` runs an uploaded directory",
      "test/cli/cluster.test.ts",
      "runs a service of a bundle that was pushed by name",
    ],
    [
      "env, args, entrypoint, workdir, user, hostname, stop signal and grace",
      "yes",
      "packages/worker/src/agent/run-spec.test.ts",
      "gives the task Skein's variables, and only the allowed ones of the agent",
    ],
    [
      "ulimit, oom-score-adj",
      LIMITED_AS_COMPOSE,
      "test/integration/engine.test.ts",
      "sets ulimits and the out-of-memory score before the program begins",
    ],
    [
      "group, cap-add, cap-drop, sysctl",
      AS_COMPOSE,
      "test/integration/namespaces.test.ts",
      "has the groups and capabilities it asks for, and no others",
    ],
    [
      "docker volume create, ls, inspect, rm, prune",
      "yes, with the driver `local`",
      "test/integration/containers.test.ts",
      "has the volumes of its own node",
    ],
    [
      "tty, open standard input",
      AS_COMPOSE,
      "test/docker/containers.test.ts",
      "gives tasks of a service a terminal, or an input to type into",
    ],
    [
      "isolation, credential-spec",
      "no: they exist only on Windows, and are rejected",
      "packages/manager/src/api/engine/service-unsupported.test.ts",
      "refuses by name what cannot apply to a plain process",
    ],
    [
      "profiles of seccomp, AppArmor and SELinux",
      "no: custom ones are rejected; unconfined and no-new-privileges are supported",
      "packages/manager/src/api/engine/service-unsupported.test.ts",
      "refuses by name what cannot apply to a plain process",
    ],
    [
      "mounts: npipe, cluster (CSI); drivers of volumes",
      "no: a volume is a directory of its node; rejected",
      "packages/common/src/api/container-mounts.test.ts",
      "refuses drivers and options that a directory has not",
    ],
    [
      "mounts: bind, volume, tmpfs",
      AS_COMPOSE,
      "test/docker/services.test.ts",
      "gives a task files, volumes and names of its own",
    ],
    [
      "mounts: image",
      LIMITED_AS_COMPOSE,
      "test/images/volume-options.test.ts",
      "gives a service a bundle with mounts below it",
    ],
    [
      "read-only, host, dns, dns-search, dns-option",
      AS_COMPOSE,
      "test/docker/services.test.ts",
      "gives a task files, volumes and names of its own",
    ],
    [
      "init",
      "yes: a task's orphaned processes are always reaped",
      "test/docker/services.test.ts",
      "gives a task files, volumes and names of its own",
    ],
    [
      "reservations of CPU and memory",
      "yes",
      "packages/manager/src/api/explain/explain.test.ts",
      "explains a pending task for every node, with numbers",
    ],
    [
      "limits of CPU, memory, pids",
      AS_COMPOSE,
      "test/integration/engine.test.ts",
      "keeps a limit, or refuses the task with the system's words",
    ],
    [
      "health checks",
      "yes: a task must pass to be `running`, to get traffic and to continue an update",
      "test/docker/services.test.ts",
      "waits for a health check, and replaces what stops passing it",
    ],
    [
      "unhealthy tasks are replaced",
      "yes",
      "packages/worker/src/agent/task-health.test.ts",
      "leaves the rotation, is stopped, and has failed with the check's words",
    ],
    [
      "restart condition, delay, attempts, window",
      ABOVE,
      "packages/manager/src/leader/orchestrator/restart-policy.test.ts",
      "does not count the attempts of another version",
    ],
    [
      "the mode never changes",
      "yes: `scale` of a global service is refused",
      "test/docker/golden.test.ts",
      "service scale glob=2",
    ],
    [
      "filters, formats, --pretty, several names at once",
      "yes",
      "test/docker/golden.test.ts",
      "service ps web nosuch",
    ],
    [
      "labels of services and of tasks",
      "yes",
      "test/docker/golden.test.ts",
      "service ls -f label=tier=front",
    ],
    [
      "secrets and configs as files, with target, owner and mode",
      ABOVE,
      "test/machines/secrets.test.ts",
      "changes: a new value means new tasks, the same value means nothing",
    ],
    [
      "networks, with aliases",
      LIMITED_AS_COMPOSE,
      "test/docker/golden.test.ts",
      "service create --name n --replicas 2",
    ],
    [
      "networks with IPv6 (--ipv6)",
      "yes, on the rootless and kernel planes",
      "test/kernel/planes.test.ts",
      "supports names, balancing and isolation over IPv6",
    ],
    [
      "endpoint mode vip",
      "yes",
      "test/integration/overlay.test.ts",
      "find where a task listens, and forward its virtual address to any node",
    ],
    [
      "endpoint mode dnsrr",
      "yes; it publishes no ports, as in Swarm",
      "test/docker/golden.test.ts",
      "service create --endpoint-mode dnsrr --name dn",
    ],
    [
      "log drivers",
      LIMITED_AS_COMPOSE,
      "test/integration/syslog.test.ts",
      "keeps lines while the server is away, and sends each in order",
    ],
    [
      "swap of a task (--memory-swap, --memory-swappiness)",
      "no: the API's version here has no such fields; they cause a warning",
      "packages/manager/src/api/engine/service-spec.test.ts",
      "warns of unknown keys and ignores them",
    ],
    ["a missing image", ABOVE, "test/scenarios/transcripts.test.ts", "another image"],
    [
      "thirty services changed at once",
      "yes",
      "test/scenarios/transcripts.test.ts",
      "thirty at once",
    ],
    [
      "publish mode ingress",
      "limited: TCP and UDP",
      "test/docker/docker.test.ts",
      "creates a service, shows its progress and waits until it converged",
    ],
    [
      "publish mode host",
      "limited: TCP and UDP, with a published port",
      "packages/worker/src/agent/host-ports.test.ts",
      "are served on the task's own node while it is in rotation",
    ],
    [
      "templates",
      "yes, in environment, hostname and mounts; with if, without Go's loops and pipes",
      "packages/common/src/model/template.test.ts",
      "name a volume of each slot",
    ],
    [
      "scale",
      "yes",
      "test/docker/docker.test.ts",
      "scales, updates and rolls back, each until it converged",
    ],
    [
      "logs",
      "more: the managers keep the end of a lost node's logs",
      "test/docker/docker.test.ts",
      "leaves the lines of its tasks, those of an ended one complete",
    ],
    [
      "removal in the middle of an update",
      "yes",
      "test/scenarios/transcripts.test.ts",
      "removed while updating",
    ],
    ["rename", "no: rejected, with instructions", "test/scenarios/transcripts.test.ts", "renamed"],
    [
      "scale to 0 and back",
      "yes: the spec and its history are kept",
      "test/scenarios/transcripts.test.ts",
      "scaled to nothing and back",
    ],
  ]),
  section("Updates", [
    [
      "parallelism, stop-first",
      "yes",
      "packages/manager/src/leader/orchestrator/update.test.ts",
      "replaces one slot at a time, stopping the old task first",
    ],
    [
      "start-first",
      "yes",
      "packages/manager/src/leader/orchestrator/update.test.ts",
      "keeps the old task of a start-first update until the new one is in rotation (O7)",
    ],
    [
      "start-first with host-mode ports",
      ABOVE,
      "packages/manager/src/leader/orchestrator/host-ports.test.ts",
      "stop first, whatever the update asks",
    ],
    [
      "delay",
      "yes",
      "packages/manager/src/leader/orchestrator/update.test.ts",
      "waits for the delay behind each batch",
    ],
    [
      "max failure ratio",
      "yes",
      "packages/manager/src/leader/orchestrator/update.test.ts",
      "tolerates failures within the ratio",
    ],
    [
      "failure actions pause, continue, rollback",
      "yes",
      "packages/manager/src/leader/orchestrator/update.test.ts",
      "pauses when a new task fails, and touches nothing more (O10)",
    ],
    [
      "--force without a change",
      "yes",
      "test/docker/golden.test.ts",
      "service update --force --quiet web",
    ],
    [
      "a change of placement alone",
      ABOVE,
      "packages/manager/src/leader/orchestrator/enforce.test.ts",
      "leaves a task alone that still fits new constraints",
    ],
    [
      "monitor, completion",
      "yes",
      "packages/manager/src/leader/orchestrator/update.test.ts",
      "completes after the last slot's monitor period, and says so (O11)",
    ],
    [
      "every update ends",
      ABOVE,
      "packages/manager/src/leader/controllers.property.test.ts",
      "bring every service to rest: running, waiting with a reason, or ended for good",
    ],
    [
      "rollback, automatic and by hand",
      "yes",
      "test/docker/docker.test.ts",
      "scales, updates and rolls back, each until it converged",
    ],
    [
      "rollback by more than one version",
      "more: ten versions are kept, and their differences shown",
      "packages/manager/src/api/explain/explain.test.ts",
      "keeps previous specs, and can restore any of them",
    ],
    [
      "blue-green",
      ABOVE,
      "packages/manager/src/leader/orchestrator/blue-green.test.ts",
      "switches the traffic in one step, when the last task is in rotation (B1, O16)",
    ],
    [
      "blue-green under load, the leader killed in the middle",
      "more: no request fails",
      "test/failures/update-under-fire.test.ts",
      "${order}: the leader is killed in the middle of the update; no request fails",
    ],
    [
      "deadlines across a change of leader",
      "more: they are stored, so a new leader continues them",
      "test/scenarios/transcripts.test.ts",
      "leader changes in an update",
    ],
  ]),
  section("Placement", [
    [
      "constraints == and !=",
      "yes",
      "packages/manager/src/leader/scheduler/constraint.test.ts",
      "names the first of several that does not hold",
    ],
    [
      "in, not in, exists, or",
      "more",
      "packages/manager/src/leader/scheduler/constraint.test.ts",
      "names the first of several that does not hold",
    ],
    [
      "spread preferences",
      "yes",
      "packages/manager/src/leader/scheduler/schedule.property.test.ts",
      "places like the oracle, leaves nothing that fits, and decides nothing twice",
    ],
    [
      "max replicas per node",
      "yes",
      "packages/manager/src/api/explain/explain.test.ts",
      "places what does not exist, and changes nothing",
    ],
    [
      "max replicas per node in a start-first update",
      ABOVE,
      "packages/manager/src/leader/orchestrator/host-ports.test.ts",
      "are no reason for a start-first update to wait where replicas are limited",
    ],
    [
      "binpack",
      "more: label `skein.placement.strategy`",
      "packages/manager/src/api/explain/explain.test.ts",
      "fills the fullest node that still fits, and leaves others empty",
    ],
    [
      "rebalance",
      "more: on request, with a preview, one task at a time",
      "packages/manager/src/api/explain/explain.test.ts",
      "moves tasks to a node that joined, one for one, and serves meanwhile",
    ],
    [
      "why a task is pending",
      "more: the reason for each node, with numbers",
      "packages/manager/src/api/explain/explain.test.ts",
      "explains a pending task for every node, with numbers",
    ],
    [
      "a preview of a change",
      "more",
      "packages/manager/src/api/explain/explain.test.ts",
      "shows what an update changes, restarts and adds",
    ],
    [
      "events with reasons, a timeline, and past states",
      "more",
      "packages/manager/src/api/explain/explain.test.ts",
      "is printed line by line, with the reasons",
    ],
    [
      "platforms",
      "yes",
      "packages/manager/src/leader/scheduler/machine-needs.test.ts",
      "go only to nodes of their platforms",
    ],
  ]),
];
