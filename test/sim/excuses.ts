/**
 * The exceptions to a simulator's checks are a table. A check that fails describes its breach, and
 * the run goes on only if a row excuses it. Users meet the same exception, so each row quotes the
 * manual. excuse-tests.ts checks the quotes, and that each row is needed.
 */
import { assert } from "@skein/common/assert";
import type { ExcuseReport } from "./report.ts";

/** Makes a union from a table of what each kind of failed check knows. */
export type BreachOf<Breaches> = {
  [Kind in keyof Breaches]: { readonly kind: Kind } & Breaches[Kind];
}[keyof Breaches];

export interface Quote {
  /** A path below `docs`. */
  readonly page: string;
  /** Without line breaks, bold type and the targets of links. */
  readonly text: string;
}

export interface Excuse<Breach, Facts> {
  readonly name: string;
  /** Why the product cannot, or should not, keep the rule here. */
  readonly reason: string;
  readonly manual: Quote;
  applies(breach: Breach, facts: Facts): boolean;
}

/** Applies a table to the checks of one run. */
export class ExcuseLedger<Breach, Facts> {
  readonly #table: readonly Excuse<Breach, Facts>[];
  readonly #readFacts: () => Facts;
  readonly #note: (line: string) => void;
  readonly #counts: Record<string, number>;
  readonly #needed = new Set<string>();
  /** A check that repeats counts once in a round. A run without rounds is one round. */
  readonly #counted = new Set<string>();

  constructor(
    table: readonly Excuse<Breach, Facts>[],
    readFacts: () => Facts,
    note: (line: string) => void,
  ) {
    this.#table = table;
    this.#readFacts = readFacts;
    this.#note = note;
    this.#counts = Object.fromEntries(table.map(({ name }) => [name, 0]));
  }

  get report(): ExcuseReport {
    return { counts: this.#counts, needed: [...this.#needed] };
  }

  beginRound(): void {
    this.#counted.clear();
  }

  /** Fails with `message` unless the table excuses the breach. */
  require(breach: Breach, message: string): void {
    assert(this.maybeExcuse(breach, message), () => message);
  }

  /** For a check that waits until its fault is gone. Returns `message` unless it is excused. */
  findFault(breach: Breach, message: string): string | undefined {
    return this.maybeExcuse(breach, message) ? undefined : message;
  }

  /** The first row that applies gets the count. */
  maybeExcuse(breach: Breach, message: string): boolean {
    const facts = this.#readFacts();
    const [first, second] = this.#table.filter((excuse) => excuse.applies(breach, facts));
    if (first === undefined) return false;

    const { name, reason } = first;
    if (second === undefined) this.#needed.add(name);
    if (this.#counted.has(name)) return true;
    this.#counted.add(name);
    this.#counts[name] = (this.#counts[name] ?? 0) + 1;
    this.#note(`excused by "${name}": ${message}. ${reason}`);
    return true;
  }
}
