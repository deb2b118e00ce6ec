/** Commits numbered rows through the app on every server, and records the acknowledged ones. */
import { expect } from "chai";
import { pause } from "../../support/wait.ts";
import { ALL, poll } from "../site.ts";
import type { App } from "./apps.ts";

const PAUSE_MS = 200;
/** A client then sends its next row. It still waits for the response, which may come late. */
const PATIENCE_MS = 2000;
/** A server counts as writing again once it has acknowledged this many rows. */
const ROWS_MIN = 10;

interface Acknowledgement {
  readonly row: number;
  /** The number of the server that took the request. */
  readonly at: number;
  readonly timeMs: number;
}

export class Clients {
  /** The error of each write that was not acknowledged. */
  readonly failures: string[] = [];
  readonly #app: App;
  #acknowledged: Acknowledgement[] = [];
  #loops: readonly Promise<void>[] = [];
  #isWriting = false;

  constructor(app: App) {
    this.#app = app;
  }

  start(): void {
    this.#isWriting = true;
    this.#loops = ALL.map(async (at) => {
      while (this.#isWriting) {
        await Promise.race([this.#write(at), pause(PATIENCE_MS)]);
        await pause(PAUSE_MS);
      }
    });
  }

  async stop(): Promise<void> {
    this.#isWriting = false;
    await Promise.all(this.#loops);
  }

  /** Waits for new rows through each of these servers. */
  async waitForWrites(servers = ALL): Promise<void> {
    const sinceMs = performance.now();
    await poll(`rows through the servers ${servers.join(", ")}`, () =>
      servers.every((at) => this.#listTimes(at, sinceMs).length >= ROWS_MIN),
    );
  }

  /** The longest time in which one of these servers acknowledged no row. */
  measureOutageMs(sinceMs: number, servers = ALL): number {
    const gaps = servers.flatMap((at) => {
      const times = [...this.#listTimes(at, sinceMs), performance.now()];
      return times.map((timeMs, index) => timeMs - (times[index - 1] ?? sinceMs));
    });
    return Math.max(...gaps);
  }

  /** After a restore, the later rows may be missing. */
  forgetRowsAfter(timeMs: number): void {
    this.#acknowledged = this.#acknowledged.filter((row) => row.timeMs <= timeMs);
  }

  /** Returns the number of acknowledged rows. */
  async expectAllRows(at = 1): Promise<number> {
    const expected = this.#acknowledged.map(({ row }) => row);
    const rows = new Set(await poll("the app reads its rows", () => this.#app.listRows(at)));
    // A database that has lost a row may give its number to another one.
    const lost = expected.filter((row) => !rows.delete(row));

    expect(expected, "acknowledged rows").not.to.have.length(0);
    expect(lost, "lost rows").to.deep.equal([]);
    return expected.length;
  }

  async #write(at: number): Promise<void> {
    try {
      const row = await this.#app.write(at);
      this.#acknowledged.push({ row, at, timeMs: performance.now() });
    } catch (error) {
      this.failures.push(String(error));
    }
  }

  #listTimes(server: number, sinceMs: number): readonly number[] {
    return this.#acknowledged
      .filter(({ at, timeMs }) => at === server && timeMs > sinceMs)
      .map(({ timeMs }) => timeMs);
  }
}
