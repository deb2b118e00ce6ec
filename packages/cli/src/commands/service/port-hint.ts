/**
 * Tells the user, once, that running tasks are slow to open their port. The wait goes on: a node
 * without /proc cannot tell a program on the wrong port from one that is still starting, so
 * the text must not claim a mistake.
 */

/** How long tasks may be out of rotation without the hint. Most programs listen sooner. */
const HINT_DELAY_MS = 5000;

export class PortHint {
  #lines: readonly string[];
  #since: number | undefined;

  constructor(name: string, hint: string | undefined) {
    const waiting = `Waiting for ${name} to start and open its port. Press Ctrl-C to stop waiting.`;
    this.#lines = hint === undefined ? [] : [waiting, hint];
  }

  /** Returns the lines to print. Call it at every poll. */
  check(now: number, isOutOfRotation: boolean): readonly string[] {
    this.#since = isOutOfRotation ? (this.#since ?? now) : undefined;
    if (now - (this.#since ?? now) < HINT_DELAY_MS) return [];
    const lines = this.#lines;
    this.#lines = [];
    return lines;
  }
}
