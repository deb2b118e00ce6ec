/**
 * JSON messages between the launcher of a local cluster and its node processes (`process.send`). A
 * process that the launcher did not start has no IPC channel and works without one.
 */

import * as v from "valibot";
import type { TaskId } from "../ids.ts";
import { portMapSchema } from "../model/port-map.ts";
import { count, type Decoded, flag, id, shortText, strings, text } from "../schema.ts";

/** A running task with published TCP ports, as its own node sees it. */
const replicaTaskSchema = v.object({
  /** "web.1" */
  name: shortText,
  ports: v.array(count),
  /** The node's table gives it the clients of those ports. */
  isServing: flag,
});
export type ReplicaTask = Decoded<typeof replicaTaskSchema>;

/** From a node process to the launcher. */
export const toLauncherSchema = v.variant("kind", [
  /** The process is serving its API socket and ports. */
  v.object({ kind: v.literal("ready") }),
  v.object({ kind: v.literal("failed"), error: v.string() }),
  /** A manager was asked to leave its cluster. Its parent, the worker process, does the leaving. */
  v.object({ kind: v.literal("leave") }),
  /** A manager is about to end and wants to be started again. */
  v.object({ kind: v.literal("restart") }),
  /** A manager has put its log aside and ends. Its next process joins as a new Raft member. */
  v.object({ kind: v.literal("rejoin") }),
  /** This node serves these published ports now: bind 127.0.0.1 and hand the sockets over. */
  v.object({
    kind: v.literal("published"),
    ports: v.array(count),
    /** Each with its address. They are apart, because an older launcher would expose them. */
    loopbackPorts: v.exactOptional(v.array(v.tuple([count, shortText]))),
    /** The node can be sent a `connection`. */
    takesConnections: v.exactOptional(flag),
  }),
  /** A task has changed. Without `task`, it has ended or is about to. */
  v.object({ kind: v.literal("replica"), taskId: text, task: v.exactOptional(replicaTaskSchema) }),
  /** The response to a `withdraw` without `ports`. */
  v.object({ kind: v.literal("withdrawn") }),
  /** A worker's response to `cut`. Its data plane has applied that, and all messages before it. */
  v.object({ kind: v.literal("cut-applied") }),
]);
export type MessageToLauncher = Decoded<typeof toLauncherSchema>;

/** The delays of a slowed node: of each sync, and of everything that it sends to other nodes. */
export const injectedDelaysSchema = v.object({ diskMs: count, linkMs: count });
export type InjectedDelays = Decoded<typeof injectedDelaysSchema>;

/** From the launcher to a node process. `port` and `connection` come with a raw TCP handle. */
export const fromLauncherSchema = v.variant("kind", [
  /** Tells a manager that is leaving or starting over that the worker takes the API socket. */
  v.object({ kind: v.literal("leaving") }),
  /** The launcher binds loopback ports too. An older one leaves them to the nodes. */
  v.object({ kind: v.literal("binds-loopback") }),
  /**
   * Close the sockets that were handed over, and drain their clients. With `ports`, close only
   * those, and keep all clients.
   */
  v.object({ kind: v.literal("withdraw"), ports: v.exactOptional(v.array(count)) }),
  v.object({ kind: v.literal("port"), publishedPort: count }),
  /** A client of this port that the launcher has accepted. It may be for one task of the node. */
  v.object({
    kind: v.literal("connection"),
    publishedPort: count,
    pinnedTo: v.exactOptional(id<TaskId>()),
  }),
  /**
   * Simulates a partition without root. Frames to and from `addresses` are refused, and so are
   * frames from `deafTo`. Links to all other nodes are healed.
   */
  v.object({ kind: v.literal("cut"), addresses: strings, deafTo: v.exactOptional(strings) }),
  /** Simulates a slow disk and a slow link. Zeros end the simulation. */
  v.object({ kind: v.literal("slow"), ...injectedDelaysSchema.entries }),
  /** The `portMap` of `node.json` has changed. */
  v.object({ kind: v.literal("port-map"), portMap: v.exactOptional(portMapSchema) }),
  /** A planned shutdown. With `keepTasks`, a worker leaves its tasks running for its successor. */
  v.object({ kind: v.literal("stop"), reason: shortText, keepTasks: v.exactOptional(flag) }),
]);
export type MessageFromLauncher = Decoded<typeof fromLauncherSchema>;
