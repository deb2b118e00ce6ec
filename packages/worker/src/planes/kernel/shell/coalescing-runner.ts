/** Runs a job one run at a time. All requests made during a run share one further run. */
export class CoalescingRunner {
  readonly #work: () => Promise<void>;
  #current: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;

  constructor(work: () => Promise<void>) {
    this.#work = work;
  }

  /** Resolves when a run that began after the call is over. */
  run(): Promise<void> {
    this.#next ??= this.#current.then(() => {
      this.#next = undefined;
      this.#current = this.#work();
      return this.#current;
    });
    return this.#next;
  }

  /** Resolves when the current run and any queued run have finished. */
  idle(): Promise<void> {
    return this.#next ?? this.#current;
  }
}
