/** Commits numbered rows through the app on every server, and records the acknowledged ones. */
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { pause } from "../../support/wait.ts";
import { ALL, poll, type Site } from "../site.ts";

const APP_PORT = 8080;
const PAUSE_MS = 200;
/** A client then sends its next row. It still waits for the response, which may come late. */
const PATIENCE_MS = 2000;
const REQUEST_MS_MAX = 60_000;
/** A server counts as writing again once it has acknowledged this many rows. */
const ROWS_MIN = 10;

interface Acknowledgement {
  readonly row: number;
  /** The number of the server that took the request. */
  readonly at: number;
  readonly timeMs: number;
}

export class Clients {
  readonly #site: Site;
  #acknowledged: Acknowledgement[] = [];
  #loops: readonly Promise<void>[] = [];
  #isWriting = false;
  #nextRow = 1;

  constructor(site: Site) {
    this.#site = site;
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

  /** Returns the body of the response. Throws unless its status is 200. */
  async send(at: number, method: string, path: string): Promise<string> {
    const target = { host: this.#site.hosts.address(at), port: APP_PORT, method, path };
    const signal = AbortSignal.timeout(REQUEST_MS_MAX);
    const [response] = await once(request({ ...target, agent: false, signal }).end(), "response");
    const body = (await text(response)).trim();
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${body}`);
    return body;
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
    const listed = await poll("the app reads its rows", () => this.send(at, "GET", "/rows"));
    const rows = new Set(listed.split(" ").map(Number));
    const lost = expected.filter((row) => !rows.has(row));

    expect(expected, "acknowledged rows").not.to.have.length(0);
    expect(lost, "lost rows").to.deep.equal([]);
    return expected.length;
  }

  async #write(at: number): Promise<void> {
    const row = this.#nextRow++;
    const body = await this.send(at, "POST", `/${row}`).catch(String);
    if (body === String(row)) this.#acknowledged.push({ row, at, timeMs: performance.now() });
  }

  #listTimes(server: number, sinceMs: number): readonly number[] {
    return this.#acknowledged
      .filter(({ at, timeMs }) => at === server && timeMs > sinceMs)
      .map(({ timeMs }) => timeMs);
  }
}
