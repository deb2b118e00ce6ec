/** The agent's test harness: virtual time, and the messages of a leader. */
import { sessionId, taskId } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import { instant, wallTime } from "@skein/common/time";
import type { Assignment, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import type { AdoptedTask, EngineEvent } from "../engine/engine.ts";
import { Agent } from "./agent.ts";
import { describeAgentEffect } from "./describe.ts";
import { checkAgentInvariants, createAgentHistory } from "./invariants.ts";
import type { AgentEffect, AgentInput } from "./protocol.ts";
import type { TaskRecord } from "./task-record.ts";
import { assignment, DESCRIPTION, NODE } from "./testing.ts";

/** Always draws the middle value, so backoff delays are predictable and within their range. */
const MIDDLE: Random = { below: (bound) => Math.floor(bound / 2), id: () => "id" };

export class Talk {
  readonly agent;
  readonly #history = createAgentHistory();
  now = 0;

  constructor(managers: readonly string[] = ["m1", "m2", "m3"]) {
    this.agent = new Agent({
      nodeId: NODE,
      name: "worker-1",
      availability: "active",
      managers,
      defaults: { env: {} },
      random: MIDDLE,
      wall: () => wallTime(this.now),
      describe: () => DESCRIPTION,
      startsMax: 2,
    });
  }

  step(input: AgentInput | { readonly kind: "wake" }): readonly AgentEffect[] {
    const effects = this.agent.step(instant(this.now), input);
    checkAgentInvariants(this.agent, effects, this.#history);
    return effects;
  }

  /** Runs one step and prints its effects, except for metrics and log notes. */
  feed(input: AgentInput | { readonly kind: "wake" }): readonly string[] {
    const effects = this.step(input);
    return effects
      .filter((effect) => effect.kind !== "count" && effect.kind !== "note")
      .map(describeAgentEffect);
  }

  /** Advances the clock to the agent's next wake time and wakes the agent. */
  wait(): readonly string[] {
    this.now = Math.max(this.now, this.agent.wakeAt() ?? this.now);
    return this.feed({ kind: "wake" });
  }

  restore(records: readonly TaskRecord[] = [], found: readonly AdoptedTask[] = []) {
    return this.feed({ kind: "restore", records, managers: [], found });
  }

  receive(link: number, message: MessageToWorker): readonly string[] {
    return this.feed({ kind: "received", link, message });
  }

  engine(event: EngineEvent): readonly string[] {
    return this.feed({ kind: "engine", event });
  }

  close(link: number): readonly string[] {
    return this.feed({ kind: "closed", link, end: { kind: "closed", reason: "gone" } });
  }

  /** A session on link 1 with an empty assignment set. */
  live(): this {
    this.restore();
    this.feed({ kind: "opened", link: 1 });
    this.receive(1, WELCOME);
    this.receive(1, complete(0));
    return this;
  }

  /** A session on link 1 with one running task. */
  running(options: Parameters<typeof assignment>[1] = {}): this {
    this.live();
    this.receive(1, put(1, assignment("t1", options)));
    this.receive(1, { kind: "status-stored", sequence: 1 });
    this.engine({ kind: "prepared", taskId: T1 });
    this.engine({ kind: "started", taskId: T1, pid: 7 });
    this.receive(1, { kind: "status-stored", sequence: 2 });
    this.receive(1, { kind: "status-stored", sequence: 3 });
    return this;
  }
}

export const T1 = taskId("t1");
export const WELCOME: MessageToWorker = {
  kind: "welcome",
  version: 1,
  session: sessionId("s1"),
  heartbeatMs: 1000,
  managers: [],
};

export function complete(version: number, ...tasks: readonly Assignment[]): MessageToWorker {
  return { kind: "assignments", complete: true, base: 0, version, put: tasks, remove: [] };
}

export function put(version: number, ...tasks: readonly Assignment[]): MessageToWorker {
  return {
    kind: "assignments",
    complete: false,
    base: version - 1,
    version,
    put: tasks,
    remove: [],
  };
}

export const REDIRECT = {
  kind: "redirect",
  managers: [],
  reason: "not the leader",
} as const;
