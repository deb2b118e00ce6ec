/**
 * How the dispatcher is recorded. The store is not saved with it: the state and each step name the
 * store's index, and a replay moves the store's recorded history there. That history may have been
 * redacted with another key, so every comparison with its hidden texts is noted
 * (recording/draws.ts).
 */
import type { Machine, Wake } from "@skein/common/host/machine";
import { HEARTBEAT_MS_DEFAULT } from "@skein/common/model/limits";
import {
  type RecordedRandomValues,
  replayRandomValues,
  type ValueRecorder,
} from "@skein/common/recording/draws";
import {
  type ObjectGraphSchema,
  restoreObjectGraph,
  type SavedObjectGraph,
  saveObjectGraph,
} from "@skein/common/recording/object-graph";
import type { RecordableStateMachine, Recorder } from "@skein/common/recording/recorder";
import type { Redactor } from "@skein/common/recording/redact";
import { summarizeStep } from "@skein/common/recording/step-summary";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import type { ClusterView } from "../../store/view.ts";
import { DisconnectedNodes } from "./absence.ts";
import { AssignmentStream } from "./assignments.ts";
import { servingTable } from "./attachment-routes.ts";
import { BroadcastTable } from "./broadcast-table.ts";
import { CertificateTable } from "./certificates.ts";
import { ConnectionTable } from "./connection-table.ts";
import { createDispatcher, type Dispatcher, DispatcherMachine } from "./dispatcher.ts";
import { NodeDownDecisions } from "./down-decisions.ts";
import { memberTable } from "./members.ts";
import { NodeMonitor } from "./node-monitor.ts";
import { NodeTimeouts } from "./node-timeouts.ts";
import { PendingProposals } from "./pending-proposals.ts";
import type { DispatcherEffect, DispatcherInput, DispatcherOptions } from "./protocol.ts";
import { TaskStatusQueue } from "./status-queue.ts";
import { TaskStatusWriter } from "./status-writer.ts";
import { TaskFileQueue } from "./task-files.ts";
import { FlushThrottle } from "./throttle.ts";
import { WorkerUpdateSender } from "./update-sender.ts";

const classes = {
  Absences: DisconnectedNodes,
  AssignmentStream,
  BroadcastTable,
  CertificateTable,
  Delivery: WorkerUpdateSender,
  DispatcherMachine,
  Ledger: PendingProposals,
  Pace: FlushThrottle,
  Patience: NodeTimeouts,
  ReportLane: TaskStatusQueue,
  Reporting: TaskStatusWriter,
  Roster: ConnectionTable,
  SentFiles: TaskFileQueue,
  Verdicts: NodeDownDecisions,
  Watch: NodeMonitor,
};

type Externals = Required<
  Pick<DispatcherOptions, "view" | "newId" | "openSecret" | "noted" | "delayMs">
>;
type DispatcherDriven = Machine<DispatcherInput, DispatcherEffect>;

export interface SavedDispatcher {
  /** The store's index. Each step has it too, as its first draw. */
  readonly index: number;
  readonly graph: SavedObjectGraph;
}

/** The changed rows are left out. They are those of the store's entry `index`. */
export type RecordedDispatcherInput =
  | Exclude<DispatcherInput, { readonly kind: "changed" }>
  | Wake
  | { readonly kind: "changed"; readonly index: number };

export interface RecordedDispatcher {
  readonly dispatcher: Dispatcher;
  /** The driver must run this in the dispatcher's place. */
  readonly machine: DispatcherDriven;
  close(): void;
}

export function createRecordedDispatcher(
  options: DispatcherOptions,
  recorder: Recorder | undefined,
): RecordedDispatcher {
  if (recorder === undefined) {
    const dispatcher = createDispatcher(options);
    return { dispatcher, machine: dispatcher, close: () => undefined };
  }
  const { view } = options;
  const kind: RecordableStateMachine<DispatcherDriven, DispatcherInput, DispatcherEffect> = {
    name: "dispatcher",
    save: (_machine, redactor): SavedDispatcher | undefined => {
      const graph = saveObjectGraph(dispatcher, buildGraphParts(outside), createRedactor(redactor));
      return graph && { index: view.index, graph };
    },
    input: packInput,
    outcome: summarizeStep,
    isRoutine: (_input, effects) =>
      effects.every((effect) => effect.kind === "send" && effect.message.kind === "heartbeat"),
  };
  const track = recorder.track(kind);
  const noted: ValueRecorder = (value) => track.drawn(value);
  const openSecret: SecretDecryptor = (id, sealed) => {
    const opened = options.openSecret?.(id, sealed);
    noted(opened !== undefined);
    return opened;
  };
  const delayMs = (): number => noted(options.delayMs?.() ?? 0);
  const newId = (): string => noted(options.newId());
  const outside: Externals = { view, newId, openSecret, noted, delayMs };
  const dispatcher = createDispatcher({ ...options, ...outside });
  const machine = track.record({
    step: (now, input) => {
      noted(view.index);
      return dispatcher.step(now, input);
    },
    wakeAt: () => dispatcher.wakeAt(),
  });
  return { dispatcher, machine, close: () => track.close() };
}

/** Builds the dispatcher of a saved state. `view` must be at the state's index. */
export function restoreDispatcher(
  { graph }: SavedDispatcher,
  view: ClusterView,
  draws: RecordedRandomValues,
): Dispatcher {
  const next = replayRandomValues(draws);
  const openSecret: SecretDecryptor = (_id, sealed) => (next() ? sealed.box : undefined);
  const parts = buildGraphParts({ view, newId: next, openSecret, noted: next, delayMs: next });
  // A recording is trusted this far. A replay reports whatever a wrong one throws.
  const dispatcher = restoreObjectGraph(graph, parts) as Dispatcher;
  if (!Object.hasOwn(dispatcher, "patience")) {
    // A saved incident may lack this part. It then replays up to its first difference.
    const patience = new NodeTimeouts(HEARTBEAT_MS_DEFAULT, () => 0, view);
    for (const holder of [dispatcher, Reflect.get(dispatcher, "watch")]) holder.patience = patience;
  }
  return dispatcher;
}

function buildGraphParts(outside: Externals): ObjectGraphSchema {
  return { classes, outside: { ...outside, routeTable: servingTable, memberTable } };
}

function createRedactor(redactor: Redactor): Pick<Redactor, "field"> {
  return {
    field: (key, value) => {
      // Stamps hold the values of node labels. A replay needs none, since comparisons are noted.
      if (key === "stamps" && value instanceof Map) {
        return new Map(Array.from(value.keys(), (taskId) => [taskId, ""]));
      }
      // The dispatcher writes the reasons for its decisions itself.
      return key === "reason" ? value : redactor.field(key, value);
    },
  };
}

function packInput(input: DispatcherInput | Wake, redactor: Redactor): RecordedDispatcherInput {
  if (input.kind !== "changed") return redactor.copy(input);
  return { kind: "changed", index: input.changes[0]?.index ?? 0 };
}
