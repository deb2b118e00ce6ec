/** Writes numbered rows through the app, and knows when each was acknowledged. */
import { expect } from "chai";
import { pause, until } from "../support/wait.ts";
import { DEADLINE_MS, poll } from "./site.ts";

/** Rows that are written before a snapshot, and again after it. */
const ROWS_MIN = 5;
const PAUSE_MS = 250;

export class Ledger {
  /** Resolves to the status and the body of the response. */
  readonly #request: (query: string) => Promise<string>;
  /** Wall times, by the row's number. */
  readonly #acknowledged = new Map<number, number>();
  #next = 1;

  constructor(request: (query: string) => Promise<string>) {
    this.#request = request;
  }

  /** Writes before, during and after `save`. Returns the time at which `save` began. */
  async writeAround(save: () => Promise<unknown>): Promise<number> {
    const over = new AbortController();
    const writing = (async () => {
      for (; !over.signal.aborted; await pause(PAUSE_MS)) {
        const row = this.#next++;
        const response = await this.#request(String(row)).catch(String);
        if (response === `200 ${row}`) this.#acknowledged.set(row, Date.now());
      }
    })();
    const waitForRows = (wanted = this.#acknowledged.size + ROWS_MIN) =>
      until(DEADLINE_MS, "the app writes rows", () => this.#acknowledged.size >= wanted);
    try {
      await waitForRows();
      const began = Date.now();
      await save();
      await waitForRows();
      return began;
    } finally {
      over.abort();
      await writing;
    }
  }

  /** `output` names the time of a snapshot, to the second. It was requested at `since`. */
  async expectRows(output: string, since: number): Promise<void> {
    const [, day, time] =
      /(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)/.exec(output) ?? expect.fail(output);
    const named = Date.parse(`${day}T${time}Z`);
    expect(named, output).to.be.within(since - 1000, Date.now());
    const listed = await poll("the app reads its rows", async () => {
      return /^200 (\d[\d\s]*)$/.exec(await this.#request(""))?.[1];
    });
    const rows = new Set(listed.split("\n").map(Number));
    const lost = [...this.#acknowledged].filter(([row]) => !rows.has(row));
    console.log(`      ${this.#acknowledged.size} rows acknowledged, ${lost.length} lost`);
    expect(lost.filter(([, at]) => at < Math.max(named, since))).to.deep.equal([]);
    for (const [row] of lost) this.#acknowledged.delete(row);
  }
}
