/** The response of `GET /skein/v1/status`: the cluster from a manager, or else the node itself. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";
import { jobSummarySchema } from "./job-summary.ts";
import { rolloutSchema } from "./rollout.ts";

export const clusterProblemSchema = v.object({
  /**
   * `kind` and `subject` identify a problem while its text changes (model/problem-kinds.ts). A
   * finding of `explain` or `doctor` may lack them and `severity`.
   */
  kind: v.exactOptional(v.string()),
  subject: v.exactOptional(v.string()),
  severity: v.exactOptional(v.string()),
  /** "node worker-2", "service web", "cluster". `parseProblemObject` takes it apart. */
  object: v.string(),
  problem: v.string(),
  remedy: v.string(),
  /** True if the remedy for a wrong port is one command, with no words around it. */
  isCommand: v.exactOptional(v.boolean()),
  /** The nodes of `skein start` in the remedy. */
  nodesToStart: v.exactOptional(v.array(v.string())),
  /** The node of `skein force-new-cluster` in the remedy. */
  survivor: v.exactOptional(v.string()),
  /** How often a task failed in a row. The task's output has the details. */
  failures: v.exactOptional(v.number()),
  /** True if waiting will not help, because the program listens on another port. */
  isFinal: v.exactOptional(v.boolean()),
  /** What `--publish` should have said: "8080:4000". */
  publish: v.exactOptional(v.string()),
});
export type ClusterProblem = Decoded<typeof clusterProblemSchema>;

/** A problem's `object` is a type, and then a space and a name if there are several of the type. */
export function parseProblemObject(object: string): {
  readonly type: string;
  readonly name: string;
} {
  const [type = "", name = ""] = object.split(/ (.*)/s);
  return { type, name };
}

const nodeSchema = v.object({
  id: v.string(),
  name: v.string(),
  role: v.string(),
  availability: v.string(),
  /** Set if the node runs only tasks whose constraints select it. */
  reserved: v.exactOptional(v.literal(true)),
  /** Set if `skein up` runs the node. */
  local: v.exactOptional(v.literal(true)),
  state: v.string(),
  message: v.string(),
  /** The code of `message`, while the node is down. */
  cause: v.exactOptional(v.string()),
  address: v.string(),
  leader: v.boolean(),
  processes: v.object({ worker: v.string(), manager: v.exactOptional(v.string()) }),
});
export type StatusNode = Decoded<typeof nodeSchema>;

const portSchema = v.object({
  HostIP: v.exactOptional(v.string()),
  PublishedPort: v.exactOptional(v.number()),
  TargetPort: v.exactOptional(v.number()),
});

const serviceSchema = v.object({
  id: v.string(),
  name: v.string(),
  running: v.number(),
  desired: v.number(),
  /** Only for jobs. */
  completed: v.exactOptional(v.number()),
  /** Only for jobs. */
  job: v.exactOptional(jobSummarySchema),
  rollout: rolloutSchema,
  /** What a change from a stack deployment waits for. */
  held: v.exactOptional(v.string()),
  /** The kind of its most serious problem, even if the list of problems is cut short. */
  problem: v.exactOptional(v.string()),
  ports: v.array(portSchema),
  update: v.exactOptional(v.object({ state: v.string(), message: v.string() })),
});
export type StatusService = Decoded<typeof serviceSchema>;

const managerSchema = v.object({
  cluster: v.object({
    id: v.string(),
    name: v.string(),
    plane: v.string(),
    /** Where published ports listen. */
    publishAddresses: v.array(v.string()),
  }),
  answeredBy: v.object({ id: v.string(), name: v.string(), role: v.string() }),
  /** This manager cannot confirm that it has the newest state. */
  stale: v.boolean(),
  leader: v.nullable(v.object({ nodeId: v.string(), address: v.string(), name: v.string() })),
  term: v.number(),
  commit: v.number(),
  applied: v.number(),
  quorum: v.object({ voters: v.number(), contact: v.number() }),
  members: v.array(v.object({ nodeId: v.string(), silentMs: v.exactOptional(v.number()) })),
  nodes: v.array(nodeSchema),
  services: v.array(serviceSchema),
  missingBundles: v.array(v.object({ name: v.string() })),
  problems: v.array(clusterProblemSchema),
  /** Advice that needs no action. */
  notes: v.exactOptional(v.array(v.object({ note: v.string(), remedy: v.string() }))),
});
export type ManagerStatusResponse = Decoded<typeof managerSchema>;

const nonManagerSchema = v.union([
  /** The node is in no cluster. */
  v.object({ node: v.null(), stale: v.literal(true) }),
  v.object({
    node: v.object({ id: v.string(), name: v.string(), role: v.string(), address: v.string() }),
    stale: v.literal(true),
    connected: v.boolean(),
    managers: v.array(v.string()),
    running: v.number(),
    /** What keeps the node from its cluster, if it knows. */
    problems: v.exactOptional(v.array(clusterProblemSchema)),
  }),
]);
export type NonManagerStatusResponse = Decoded<typeof nonManagerSchema>;

/** Picks the schema by the input. A union's error would not name the field that is wrong. */
export const statusResponseSchema = v.lazy((status) =>
  isNonManagerStatus(status) ? nonManagerSchema : managerSchema,
);

export function isNonManagerStatus(status: unknown): status is NonManagerStatusResponse {
  return "node" in Object(status);
}
