/** A careless user, who runs one random command after the other and reads no warning. */
import { requestId } from "@skein/common/ids";
import type { Command } from "@skein/manager/store/command";
import type { SimRandom } from "../sim-random.ts";
import { isFinal } from "../world/world.ts";
import type { VolumeWorld } from "./volume-world.ts";

const RETRY_MS = 300;

export type Done = (hasHappened: boolean) => void;

type Sim = Pick<VolumeWorld, "world">;

export interface Action<Own extends Sim = VolumeWorld> {
  /** How often it is drawn, compared with the others. */
  readonly weight: number;
  run(operator: CarelessOperator<Own>, done: Done): void;
}

/** Sends commands, and chooses none. */
export class SimUser<Own extends Sim> {
  readonly sim: Own;
  readonly random: SimRandom;
  readonly #name: string;
  #names = 0;

  /** Two users of one store need different names, which become part of their requests' IDs. */
  constructor(sim: Own, name = "operator") {
    this.#name = name;
    this.sim = sim;
    this.random = sim.world.random.fork(name);
  }

  newName(prefix: string): string {
    this.#names += 1;
    return `${prefix}${this.#names}`;
  }

  choose<Item>(items: readonly Item[]): Item | undefined {
    return items.length === 0 ? undefined : this.random.pick(items);
  }

  note(text: string): void {
    this.sim.world.note(`operator: ${text}`);
  }

  /** Repeats one request until the store has answered, so the outcome is always known. */
  send(command: Command, done: Done): void {
    const { world } = this.sim;
    const id = requestId(this.newName(`${this.#name}-`));
    let isAnswered = false;
    const attempt = (): void => {
      if (isAnswered) return;
      world.clock.after(RETRY_MS, attempt);
      world.leader()?.manager?.propose(command, id, (result) => {
        if (isAnswered || !(result.ok || isFinal(result.error))) return;
        isAnswered = true;
        if (!result.ok) this.note(`${command.kind} is refused: ${result.error.code}`);
        world.clock.after(0, () => done(result.ok));
      });
    };
    attempt();
  }
}

export class CarelessOperator<Own extends Sim = VolumeWorld> extends SimUser<Own> {
  /** The actions that took effect. */
  readonly counts: Record<string, number>;
  readonly #actions: readonly (readonly [string, Action<Own>])[];
  #state: "working" | "stopping" | "stopped" = "working";

  constructor(sim: Own, actions: Readonly<Record<string, Action<Own>>>) {
    super(sim);
    this.counts = Object.fromEntries(Object.keys(actions).map((name) => [name, 0]));
    // Each seed leaves some actions out, so that the others meet more often.
    this.#actions = Object.entries(actions)
      .filter(([name]) => name === "deploys" || !this.random.once(4))
      .flatMap((entry) => Array.from({ length: entry[1].weight }, () => entry));
    this.#next();
  }

  stop(): void {
    this.#state = "stopping";
    this.sim.world.until("the operator is done", 60_000, () => this.#state === "stopped");
  }

  #next(): void {
    const pauseMs = this.random.between(1, this.random.once(3) ? 30 : 900);
    this.sim.world.clock.after(pauseMs, () => {
      if (this.#state !== "working") {
        this.#state = "stopped";
        return;
      }
      const [name, action] = this.random.pick(this.#actions);
      action.run(this, (hasHappened) => {
        if (hasHappened) this.counts[name] = (this.counts[name] ?? 0) + 1;
        this.#next();
      });
    });
  }
}
