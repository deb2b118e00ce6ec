/** Bugs planted in the layers between the log and the user: proposals, dispatcher and agent. */
import type { PlantedBug } from "./planted-bug.ts";

const DISPATCHER = "packages/manager/src/leader/dispatcher";
const REPLICATION = "packages/manager/src/replication";
const AGENT = "packages/worker/src/agent";
const SIMULATOR = { kind: "simulator", seeds: 24 } as const;
const RAFT_SIMULATOR = { kind: "raft simulator", seeds: 40 } as const;
const DISPATCHER_TESTS = {
  kind: "tests",
  files: [`${DISPATCHER}/dispatcher.property.test.ts`, `${DISPATCHER}/dispatcher.test.ts`],
} as const;

export const PROPOSAL_BUGS: readonly PlantedBug[] = [
  {
    name: "an unknown outcome is reported as a failure",
    edits: [
      {
        file: `${REPLICATION}/proposals.ts`,
        from: `const unknown = { code: "outcome-unknown", message } as const;`,
        to: `const unknown = { code: "not-leader", message } as const;`,
      },
    ],
    why: "the client writes again, and both take effect",
    hunt: RAFT_SIMULATOR,
  },
  {
    name: "a write is reported lost as soon as its index is written again",
    edits: [
      {
        file: `${REPLICATION}/proposals.ts`,
        from: "    waiting.index = index;\n",
        to: `    const previous = this.#byIndex.get(index);
    if (previous !== undefined) this.#lost(previous);
    waiting.index = index;\n`,
      },
    ],
    why: "another member may still hold it, lead later, and commit it",
    hunt: { kind: "tests", files: [`${REPLICATION}/proposals.test.ts`] },
  },
  {
    name: "any entry applied at its index completes a write",
    edits: [
      {
        file: `${REPLICATION}/proposals.ts`,
        from: "    if (waiting.term !== term) this.#lost(token);\n    else this.#respond",
        to: "    this.#respond",
      },
    ],
    why: "a write that another leader's entry has replaced is reported as committed",
    hunt: SIMULATOR,
  },
  {
    name: "a write is acknowledged when it is appended",
    edits: [
      {
        file: `${REPLICATION}/proposals.ts`,
        from: "    this.#byIndex.set(index, token);\n",
        to: `    this.#byIndex.set(index, token);
    if (waiting.request !== undefined) {
      this.#respond(token, ok({ index, warnings: [], skipped: [] }));
    }\n`,
      },
    ],
    why: "an acknowledged write is lost with the leader",
    hunt: SIMULATOR,
  },
];

export const DISPATCHER_BUGS: readonly PlantedBug[] = [
  {
    name: "the end of an old session ends the new one",
    edits: [
      {
        file: `${DISPATCHER}/connection-table.ts`,
        from: "    if (this.current.get(connection.nodeId) === connection) {\n",
        to: "    if (this.current.has(connection.nodeId)) {\n",
      },
    ],
    why: "a node that has come back is declared down a moment later",
    hunt: DISPATCHER_TESTS,
  },
  {
    name: "marking an old session down affects the new one",
    edits: [
      {
        file: "packages/manager/src/store/apply/nodes.ts",
        from: "session !== undefined && session !== node.status.session",
        to: "session !== undefined && node.status.session === undefined",
      },
    ],
    why: "a node that came back between decision and commit is marked down",
    hunt: { kind: "tests", files: ["packages/manager/src/store/apply/nodes-configs.test.ts"] },
  },
  {
    name: "tasks on nodes that are down stay among the healthy backends",
    edits: [
      {
        file: `${DISPATCHER}/routes.ts`,
        from: "if (isOnReadyNode(view, task))",
        to: "if (view !== undefined)",
      },
    ],
    why: "connections go to a machine that is gone",
    hunt: DISPATCHER_TESTS,
  },
  {
    name: "a status is acknowledged before it is committed",
    edits: [
      {
        file: `${DISPATCHER}/status-writer.ts`,
        from: `{ kind: "report", connection: connection.id, batch });\n`,
        to: `{ kind: "report", connection: connection.id, batch });
      this.stored(ctx, connection, batch);\n`,
      },
    ],
    why: "a worker forgets what the cluster never learned",
    hunt: DISPATCHER_TESTS,
  },
  {
    name: "a new leader waits for nobody",
    edits: [
      {
        file: `${DISPATCHER}/node-monitor.ts`,
        from: "this.absent.returning(probeFrom, id, status.session, deadline);",
        to: "void [probeFrom, id, deadline];",
      },
    ],
    why: "a node that was lost with the previous leader stays ready forever",
    // Gossip also detects the lost node, which hides this bug in a whole cluster.
    hunt: { kind: "tests", files: ["packages/manager/src/leader/dispatcher/dispatcher.test.ts"] },
  },
];

export const AGENT_BUGS: readonly PlantedBug[] = [
  {
    name: "an adopted task that is no longer assigned runs on",
    edits: [
      {
        file: `${AGENT}/agent.ts`,
        from: "? findUnassignedTasks(this.tasks(), message.put)",
        to: "? message.remove",
      },
    ],
    why: "two tasks of one slot run, and one of them for ever",
    hunt: { kind: "tests", files: [`${AGENT}/agent.test.ts`] },
  },
  {
    name: "processes that are found are not adopted",
    edits: [
      {
        file: `${AGENT}/agent.ts`,
        from: "    for (const found of input.found) {\n",
        to: "    for (const found of input.found.slice(0, 0)) {\n",
      },
    ],
    why: "after a restart the agent knows nothing of what runs on its machine",
    hunt: SIMULATOR,
  },
  {
    name: "a node without a leader never restarts a task",
    edits: [
      {
        file: `${AGENT}/local-restarts.ts`,
        from: "if (!isLive) this.aloneAt ??= later(now, LEADERLESS_MS);",
        to: "if (!isLive) this.aloneAt = later(now, LEADERLESS_MS);",
      },
    ],
    why: "each failed dial starts the wait for a leader again, and a crashed task stays down",
    hunt: SIMULATOR,
  },
  {
    name: "the end of a restarted task is still reported",
    edits: [
      {
        file: `${AGENT}/agent.ts`,
        from: "if (changes.status) this.outbox.add(",
        to: "if (changes.status && (task.isTerminal() || this.session.isLive())) this.outbox.add(",
      },
    ],
    why: "the returning leader replaces a task that runs well",
    hunt: SIMULATOR,
  },
];

export const TIMEOUT_BUGS: readonly PlantedBug[] = [
  {
    name: "the election timeout never grows",
    edits: [
      {
        file: "packages/raft/src/timing.ts",
        from: "electionSlackMsMax: RAFT_ELECTION_SLACK_MS_MAX,",
        to: "electionSlackMsMax: 0,",
      },
    ],
    why: "on slow disks every election times out before its votes are stored",
    hunt: SIMULATOR,
  },
  {
    name: "a worker gives every greeting the same two seconds",
    edits: [
      {
        file: `${AGENT}/session.ts`,
        from: "    return this.greetingMs ?? HELLO_TIMEOUT_MS;\n",
        to: "    return HELLO_TIMEOUT_MS;\n",
      },
      {
        file: `${AGENT}/session.ts`,
        from: `    if (this.state.kind === "greeting") this.opened(now);\n`,
        to: "",
      },
    ],
    why: "on slow disks it abandons every session before the leader has stored it",
    hunt: SIMULATOR,
  },
];

export const REMOVAL_BUGS: readonly PlantedBug[] = [
  {
    name: "a manager looks for its removal in the text of a refusal",
    edits: [
      {
        file: `${REPLICATION}/peers.ts`,
        from: "if (end.cause !== undefined)",
        to: `if (end.cause !== undefined && end.reason.startsWith("["))`,
      },
    ],
    why: "removed managers that return elect a second leader",
    hunt: SIMULATOR,
  },
  {
    name: "a node believes a manager that its cluster removed",
    edits: [
      {
        file: "packages/common/src/trust/refusal-cause.ts",
        from: "  if (isFormerManager(by.nodeId)) return undefined;\n",
        to: "",
      },
      // A manager with a leader has this second defence.
      {
        file: "packages/manager/src/manager.ts",
        from: "if (isRemoval && hasOtherLeader)",
        to: "if (false)",
      },
    ],
    why: "the old managers stop the survivor of a lost quorum",
    hunt: SIMULATOR,
  },
  {
    name: "a worker believes a manager that its leader no longer lists",
    edits: [{ file: `${AGENT}/removal-filter.ts`, from: "    listed = addresses;\n", to: "" }],
    why: "the old managers stop the survivor before it has removed them",
    hunt: SIMULATOR,
  },
  {
    name: "a node says nothing about a disk that takes no writes",
    edits: [
      {
        file: `${AGENT}/worker.ts`,
        from: "(fault) => this.#writesChanged(fault)",
        to: "() => undefined",
      },
    ],
    why: "it stays ready, takes tasks and holds an update, and the status is clean",
    hunt: SIMULATOR,
  },
  {
    name: "an update stops a task whose successor needs a failed disk",
    edits: [
      {
        file: "packages/manager/src/leader/orchestrator/successor-dry-run.ts",
        from: "return explainWriteFault(tracker.view, placed.nodeId);",
        to: "return undefined;",
      },
    ],
    why: "a service that still served is down until the disk is repaired",
    hunt: SIMULATOR,
  },
  {
    name: "a manager dials its peers only at their recorded addresses",
    edits: [
      {
        file: "packages/manager/src/manager.ts",
        from: "this.#peers.relocate(node, address)",
        to: "undefined",
      },
    ],
    why: "managers that boot with each other's addresses never elect a leader",
    hunt: SIMULATOR,
  },
];
