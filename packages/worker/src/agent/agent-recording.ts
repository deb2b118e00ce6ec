/**
 * How the agent is recorded. It holds specs and the values of secrets, so its state and its inputs
 * are redacted. Whatever it decides from hidden data is noted (recording/draws.ts).
 */
import type { Machine, Wake } from "@skein/common/host/machine";
import type { NodeId } from "@skein/common/ids";
import { type RecordedRandomValues, replayRandomValues } from "@skein/common/recording/draws";
import type { SavedObjectGraph } from "@skein/common/recording/object-graph";
import { restoreObjectGraph, saveObjectGraph } from "@skein/common/recording/object-graph";
import type { RecordableStateMachine, Recorder } from "@skein/common/recording/recorder";
import type { Redactor } from "@skein/common/recording/redact";
import { summarizeStep } from "@skein/common/recording/step-summary";
import { Agent } from "./agent.ts";
import { DeadNodeOutbox } from "./dead-node-outbox.ts";
import { TaskFileCache } from "./file-values.ts";
import { HealthMonitor } from "./health.ts";
import { LocalRestarts } from "./local-restarts.ts";
import type { AgentEffect, AgentInput, AgentOptions } from "./protocol.ts";
import { AgentSession } from "./session.ts";
import { AgentShutdown } from "./shutdown.ts";
import { TaskStartLimiter } from "./start-limiter.ts";
import { StatusOutbox } from "./status-outbox.ts";
import { AgentTask } from "./task.ts";
import { SessionStreams, VersionedStream } from "./versions.ts";

const classes = {
  Agent,
  AgentTask,
  Departure: AgentShutdown,
  FileValues: TaskFileCache,
  Health: HealthMonitor,
  LocalRestarts,
  Session: AgentSession,
  SessionStreams,
  StartGate: TaskStartLimiter,
  StatusOutbox,
  VerdictOutbox: DeadNodeOutbox,
  VersionedStream,
};

type Externals = Required<Pick<AgentOptions, "random" | "wall" | "describe" | "noted">>;

interface SavedAgent {
  readonly nodeId: NodeId;
  readonly graph: SavedObjectGraph;
}

/** Returns the agent, and the machine that the driver must run in its place. */
export function createRecordedAgent(
  options: AgentOptions,
  recorder: Recorder | undefined,
): { readonly agent: Agent; readonly machine: Machine<AgentInput, AgentEffect> } {
  if (recorder === undefined) {
    const agent = new Agent(options);
    return { agent, machine: agent };
  }
  const kind: RecordableStateMachine<Agent, AgentInput, AgentEffect> = {
    name: "agent",
    save: (agent, redactor): SavedAgent | undefined => {
      const graph = saveObjectGraph(agent, { classes, outside }, redactor);
      return graph && { nodeId: options.nodeId, graph };
    },
    input: redactInput,
    outcome: summarizeStep,
    isRoutine: (_input, effects) => effects.every(isRoutine),
  };
  const track = recorder.track(kind);
  const outside: Externals = {
    random: track.random(options.random),
    wall: () => track.drawn(options.wall()),
    describe: () => track.drawn(options.describe()),
    noted: (value) => track.drawn(value),
  };
  const agent = new Agent({ ...options, ...outside });
  return { agent, machine: track.record(agent) };
}

/** Builds the agent of a saved state. Throws if the state is not one that was saved here. */
export function restoreAgent(state: unknown, draws: RecordedRandomValues) {
  // A recording is trusted this far. A replay reports whatever a wrong one throws.
  const { nodeId, graph } = state as SavedAgent;
  const next = replayRandomValues(draws);
  const outside: Externals = { random: draws, wall: next, describe: next, noted: next };
  return { nodeId, agent: restoreObjectGraph(graph, { classes, outside }) as Agent };
}

function redactInput(input: AgentInput | Wake, redactor: Redactor): AgentInput | Wake {
  // The agent ignores such a message, and the text of the metrics is long.
  if (input.kind === "data-plane" && input.message.kind === "metrics") {
    return { ...input, message: { ...input.message, text: "" } };
  }
  return redactor.copy(input);
}

function isRoutine(effect: AgentEffect): boolean {
  return effect.kind === "check" || (effect.kind === "send" && effect.message.kind === "heartbeat");
}
