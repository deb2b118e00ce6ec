/** The release of waiting clients, through `ProxyConnections`, against a model of a program. */
import { nodeId, serviceId, taskId } from "@skein/common/ids";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import * as fc from "fast-check";
import { BACKEND_WAIT_MS, PORT_WAITING_MAX, RELEASE_WINDOW_MAX } from "../limits.ts";
import { Balancer } from "./balancer.ts";
import { type ConnectionEffect, ProxyConnections } from "./connections.ts";
import { UNANSWERED_MS_MAX } from "./release.ts";
import { ServiceCounters } from "./service-counters.ts";

/** When the kernel repeats a dropped SYN. */
const REPEAT_MS = 1000;

interface Program {
  readonly backlog: number;
  /** The time between two accepts. */
  readonly acceptMs: number;
  /** The time from the accept to the end of the response. */
  readonly answerMs: (id: number) => number;
  readonly connectMs?: number;
}

/** Clients wait for a successor, which then starts at time 0. */
class Restart {
  readonly connectedAt = new Map<number, number>();
  readonly rejectedAt = new Map<number, number>();
  /** The attempts that a full queue has dropped. */
  drops = 0;
  /** Those of them that were still open when the kernel would repeat them. */
  repeats = 0;
  readonly #balancer = new Balancer();
  readonly #connections = new ProxyConnections(this.#balancer, new ServiceCounters(), {
    picked: () => ({ kind: "local", address: "task", port: 3000 }),
    pinned: () => undefined,
  });
  readonly #program: Program;
  readonly #events = new Map<number, (() => void)[]>();
  #now = instant(0);
  #queued = 0;
  #nextAcceptAt = 0;

  constructor(clients: number, program: Program) {
    this.#program = program;
    this.#setTasks("old");
    this.#setTasks();
    for (let id = 1; id <= clients; id += 1) {
      this.#connections.begin(this.#now, { id, publishedPort: 80 });
    }
    this.#setTasks("new");
    while (this.connectedAt.size + this.rejectedAt.size < clients) this.#advance();
  }

  get lastConnectedAt(): number {
    return Math.max(...this.connectedAt.values());
  }

  #setTasks(...tasks: readonly string[]): void {
    const place = { nodeId: nodeId("n1"), dataAddress: "127.0.1.1:4789", address: "10.65.0.1" };
    const backends = tasks.map((task) => ({ taskId: taskId(task), ...place }));
    const ports = [{ publishedPort: 80, targetPort: 3000 }];
    const route = { serviceId: serviceId("s"), name: "web", ports, backends };
    this.#balancer.replace(
      [tasks.length > 0 ? route : { ...route, hasSuccessor: true }],
      this.#now,
    );
    this.#perform(this.#connections.tableChanged(this.#now));
  }

  #advance(): void {
    for (const event of this.#events.get(this.#now) ?? []) event();
    this.#events.delete(this.#now);
    this.#now = instant(this.#now + 1);
    expect(this.#now).to.be.below(120_000);
    const isDue = (this.#connections.wakeAt() ?? Infinity) <= this.#now;
    if (isDue) this.#perform(this.#connections.wake(this.#now));
  }

  #after(delayMs: number, event: () => void): void {
    const at = this.#now + Math.ceil(delayMs);
    const events = this.#events.get(at) ?? [];
    events.push(event);
    this.#events.set(at, events);
  }

  #perform(effects: readonly ConnectionEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === "connect") this.#connect(effect.id, effect.attempt);
      if (effect.kind === "pipe") this.connectedAt.set(effect.id, this.#now);
      if (effect.kind === "reject") this.rejectedAt.set(effect.id, this.#now);
    }
  }

  #connect(id: number, attempt: number): void {
    const { backlog, acceptMs, answerMs, connectMs = 0 } = this.#program;
    const connections = this.#connections;
    if (this.#queued >= backlog) {
      this.drops += 1;
      return this.#after(REPEAT_MS - 1, () => {
        if (connections.trying(id, attempt) !== undefined) this.repeats += 1;
      });
    }

    this.#queued += 1;
    this.#nextAcceptAt = Math.max(this.#nextAcceptAt, this.#now) + acceptMs;
    const queuedMs = this.#nextAcceptAt - this.#now;
    this.#after(queuedMs, () => (this.#queued -= 1));
    this.#after(connectMs, () => {
      const effects = connections.connected(this.#now, id, attempt);
      this.#perform(effects);
      if (effects.length === 0) return;
      this.#after(queuedMs + answerMs(id), () => this.#perform(connections.closed(this.#now, id)));
    });
  }
}

describe("the release of waiting clients", () => {
  const NODE = { backlog: 511, acceptMs: 0.2, answerMs: () => 1 };
  const NEVER = 1_000_000;

  it("keeps their order, and overflows no queue of a program that answers (R1, R2)", () => {
    const programs = [
      NODE,
      { ...NODE, answerMs: () => 100 },
      { backlog: 128, acceptMs: 10, answerMs: () => 0 },
      { backlog: 5, acceptMs: 2, answerMs: () => 0 },
    ];
    for (const program of programs) {
      const { connectedAt, drops } = new Restart(PORT_WAITING_MAX, program);
      const ids = Array.from({ length: PORT_WAITING_MAX }, (_, at) => at + 1);
      expect([...connectedAt.keys()]).to.deep.equal(ids);
      expect(drops, JSON.stringify(program)).to.equal(0);
    }
  });

  it("starts a few dozen within a tenth of a second, however long they take", () => {
    for (const takesMs of [1, 20, 500, NEVER]) {
      const restart = new Restart(48, { ...NODE, answerMs: () => takesMs });
      expect(restart.lastConnectedAt, `${takesMs} ms`).to.be.at.most(100);
    }
  });

  it("lets no long poll hold up the others (R3)", () => {
    const polls = new Restart(PORT_WAITING_MAX, { ...NODE, answerMs: () => NEVER });
    expect(polls.lastConnectedAt).to.be.below(2500);

    // One client after another ends, while all other places of the window are taken.
    const answerMs = (id: number): number => (id < RELEASE_WINDOW_MAX ? NEVER : 30);
    const mixed = new Restart(300, { ...NODE, answerMs });
    expect(mixed.lastConnectedAt).to.be.below(1.5 * UNANSWERED_MS_MAX);
  });

  it("keeps a slow program with a short queue busy, and no attempt is repeated (R4)", () => {
    for (const acceptMs of [10, 50, 200]) {
      const restart = new Restart(200, { backlog: 5, acceptMs, answerMs: () => 0 });
      expect(restart.connectedAt.size).to.equal(200);
      expect(restart.repeats, `${acceptMs} ms`).to.equal(0);
      expect(restart.lastConnectedAt, `${acceptMs} ms`).to.be.below(1.5 * 200 * acceptMs);
    }
  });

  it("connects over a path that is slower than an attempt that hangs (R4)", () => {
    for (const connectMs of [300, 950]) {
      expect(new Restart(100, { ...NODE, connectMs }).connectedAt.size).to.equal(100);
    }
  });

  it("rejects all of them together if the program accepts nothing", () => {
    const { rejectedAt } = new Restart(500, { ...NODE, backlog: 0 });
    expect(rejectedAt.size).to.equal(500);
    expect(Math.max(...rejectedAt.values())).to.be.below(3 * BACKEND_WAIT_MS);
  });

  it("delivers every client to any program that goes on accepting", () => {
    const programs = fc.record({
      backlog: fc.constantFrom(5, 128, 511),
      acceptMs: fc.integer({ min: 0, max: 30 }),
      connectMs: fc.constantFrom(0, 2, 80),
      answers: fc.array(fc.constantFrom(0, 5, 300, NEVER), { minLength: 1, maxLength: 5 }),
    });
    const property = fc.property(programs, ({ answers, ...program }) => {
      const answerMs = (id: number): number => answers[id % answers.length] ?? 0;
      const restart = new Restart(150, { ...program, answerMs });
      expect(restart.connectedAt.size).to.equal(150);
      expect(restart.repeats).to.equal(0);
    });
    fc.assert(property, { numRuns: 30 });
  });
});
