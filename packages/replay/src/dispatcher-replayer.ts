/** Runs a recorded dispatcher again over the store's history, and checks its invariants. */
import { must } from "@skein/common/assert";
import type { Wake } from "@skein/common/host/machine";
import type { NodeId } from "@skein/common/ids";
import type { StoreHistory } from "@skein/common/recording/incident";
import { summarizeStep } from "@skein/common/recording/step-summary";
import type { Instant } from "@skein/common/time";
import { describeDispatcherEffect } from "@skein/manager/leader/dispatcher/describe";
import type { Dispatcher } from "@skein/manager/leader/dispatcher/dispatcher";
import {
  type RecordedDispatcherInput,
  restoreDispatcher,
  type SavedDispatcher,
} from "@skein/manager/leader/dispatcher/dispatcher-recording";
import { checkDispatcherInvariants } from "@skein/manager/leader/dispatcher/invariants";
import type { DispatcherEffect, DispatcherInput } from "@skein/manager/leader/dispatcher/protocol";
import type { RowChange } from "@skein/manager/store/view";
import { describeMessageFromWorker } from "@skein/worker/agent/describe";
import { formatShortList, getDispatchMessageKey } from "./format.ts";
import type {
  RecordedRandom,
  ReplayerStep,
  ReplayMarker,
  StateMachineReplayer,
  StateMachineView,
} from "./replayer.ts";
import { ThrottledInvariantChecker } from "./step-checks.ts";
import { StoreHistoryCursor } from "./store-replayer.ts";

export class DispatcherReplayer implements StateMachineReplayer {
  readonly #draws: RecordedRandom;
  readonly #cursor: StoreHistoryCursor;
  readonly #dispatcher: Dispatcher;
  readonly #checks = new ThrottledInvariantChecker();
  /** The node of each connection. */
  readonly #nodes = new Map<number, NodeId>();
  /** The store's changes that the dispatcher has not received, by index. */
  readonly #changes = new Map<number, readonly RowChange[]>();

  constructor(state: unknown, draws: RecordedRandom, history: StoreHistory) {
    // A recording is trusted this far. A replay reports whatever a wrong one throws.
    const saved = state as SavedDispatcher;
    this.#draws = draws;
    this.#cursor = new StoreHistoryCursor(history);
    const store = this.#cursor.at(saved.index);
    store.onChange((changes) => {
      if (changes.length > 0) this.#changes.set(store.view.index, changes);
    });
    this.#dispatcher = restoreDispatcher(saved, store.view, draws);
    for (const { id, nodeId } of this.#dispatcher.inspect().connections)
      this.#nodes.set(id, nodeId);
  }

  step(now: Instant, recorded: unknown): ReplayerStep {
    this.#cursor.at(Number(this.#draws.next()));
    const input = this.#restoreInput(recorded as RecordedDispatcherInput);
    if (input.kind === "opened") this.#nodes.set(input.connection, input.nodeId);
    const effects = this.#dispatcher.step(now, input);
    return {
      outcome: summarizeStep(this.#dispatcher, effects),
      markers: [...effects.flatMap(toMarkers), ...this.#check()],
      sent: effects.flatMap((effect) =>
        effect.kind === "send" ? (this.#getKey(effect) ?? []) : [],
      ),
      received: input.kind === "received" ? this.#getKey(input) : undefined,
      lines: () => [
        this.#formatNode(input) + describeInput(input),
        ...effects.map((effect) => this.#formatNode(effect) + describeDispatcherEffect(effect)),
      ],
    };
  }

  view(): StateMachineView {
    const { current, absences, verdicts, routesVersion, proposals } = this.#dispatcher.inspect();
    const joining = current.filter(({ phase }) => phase.kind !== "live");
    return [
      ["sessions", `${current.length - joining.length}`],
      ["joining", formatShortList(joining.map(({ nodeId }) => nodeId))],
      ["absent", formatShortList(absences.map(([nodeId, { kind }]) => `${nodeId} (${kind})`))],
      ["to mark down", formatShortList(verdicts.map(([nodeId]) => nodeId))],
      ["proposals", `${proposals}`],
      ["routes version", `${routesVersion}`],
      ["store at", `${this.#cursor.store.view.index}`],
    ];
  }

  #restoreInput(recorded: RecordedDispatcherInput): DispatcherInput | Wake {
    if (recorded.kind !== "changed") return recorded;
    const changes = must(this.#changes.get(recorded.index), `the changes of ${recorded.index}`);
    // Changes arrive in order. A saved incident may leave some out.
    for (const index of this.#changes.keys()) {
      if (index <= recorded.index) this.#changes.delete(index);
    }
    return { kind: "changed", changes };
  }

  #getKey(sent: { connection: number; message: Parameters<typeof getDispatchMessageKey>[1] }) {
    const node = this.#nodes.get(sent.connection);
    return node && getDispatchMessageKey(node, sent.message);
  }

  #formatNode(item: DispatcherInput | DispatcherEffect | Wake): string {
    return "connection" in item ? `${this.#nodes.get(item.connection) ?? "an unknown node"} ` : "";
  }

  /** The invariants hold only once the dispatcher has received what the view shows. */
  #check(): readonly ReplayMarker[] {
    return this.#checks.run((isDue) => {
      if (!isDue || this.#changes.size > 0) return 0;
      const { view } = this.#cursor.store;
      checkDispatcherInvariants(view, this.#dispatcher.inspect());
      return view.nodes.size;
    });
  }
}

function toMarkers(effect: DispatcherEffect): readonly ReplayMarker[] {
  if (effect.kind !== "propose" || effect.command.kind !== "set-node-state") return [];
  const { nodeId, state, message } = effect.command;
  if (state !== "down") return [];
  return [{ kind: "verdict", text: `decides that ${nodeId} is down: ${message}`, isFailure: true }];
}

function describeInput(input: DispatcherInput | Wake): string {
  switch (input.kind) {
    case "opened":
    case "closed":
      return `#${input.connection} ${input.kind}`;
    case "received":
      return `#${input.connection} -> ${describeMessageFromWorker(input.message)}`;
    case "probed":
      return `probe of ${input.nodeId}: ${input.outcome}`;
    case "changed": {
      const rows = input.changes.map(({ action, table, id }) => `${action} ${table} ${id}`);
      return `entry ${input.changes[0]?.index}: ${formatShortList(rows)}`;
    }
    case "committed":
      return `proposal ${input.token} ${input.ok ? "is stored" : "failed"}`;
    case "managers":
      return `managers ${input.managers.join(" ")}`;
    default:
      return input.kind;
  }
}
