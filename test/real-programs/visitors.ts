/** HTTP clients that are slow on purpose. Each request has its own connection. */
import { createHash, randomBytes } from "node:crypto";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";

const REQUEST_MS = 90_000;
const PIECES = 8;
const PIECE_PAUSE_MS = 250;
const VISIT_PAUSE_MS = 100;

export interface Sending {
  readonly body?: Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  readonly isChunked?: boolean;
  /** The body is sent in pieces. Each after the first waits for this. */
  readonly pace?: () => Promise<unknown>;
}

/** Returns the status and the body of the response. It stops sending once it has them. */
export function send(url: string, sending: Sending = {}): Promise<string> {
  const { body, headers, isChunked, pace } = sending;
  const sent = request(url, {
    method: body ? "POST" : "GET",
    headers: { ...headers, ...(body && !isChunked && { "content-length": body.length }) },
    agent: false,
    signal: AbortSignal.timeout(REQUEST_MS),
  });
  async function write(whole: Buffer = Buffer.alloc(0)): Promise<void> {
    const pieceBytes = Math.ceil(whole.length / PIECES);
    for (let at = 0; at < whole.length && !sent.destroyed; at += pieceBytes) {
      if (at > 0) await pace?.();
      sent.write(whole.subarray(at, at + pieceBytes));
    }
    sent.end();
  }
  return new Promise<string>((resolve, reject) => {
    sent.on("error", reject).on("response", (response) => {
      text(response).then((all) => resolve(`${response.statusCode} ${all.trim()}`), reject);
    });
    write(body).catch(reject);
  }).finally(() => sent.destroy());
}

export async function readJson<T>(url: string, sending?: Sending): Promise<T> {
  const response = await send(url, sending);
  if (!response.startsWith("200 ")) throw new Error(`${url}: ${response.slice(0, 300)}`);
  return JSON.parse(response.slice("200 ".length));
}

/** A pace at which a body takes about two seconds. */
export function slowly(): Promise<void> {
  return sleep(PIECE_PAUSE_MS);
}

/** Posts random bytes, which the program must answer with their SHA-256. Returns that digest. */
export async function upload(url: string, bytes: number, sending?: Sending): Promise<string> {
  const body = randomBytes(bytes);
  const digest = createHash("sha256").update(body).digest("hex");
  expect(await send(url, { ...sending, body }), url).to.equal(`200 ${digest}`);
  return digest;
}

export interface Visit {
  /** The visit's result, or the time and text of its error. */
  readonly result: string;
  readonly hasFailed: boolean;
  /** On the clock of `performance.now`. */
  readonly startedAt: number;
  readonly endedAt: number;
}

/** Repeats each visit from before `work` until after it. Returns them as they have ended. */
export async function recordVisits(
  visits: readonly (() => Promise<string>)[],
  work: () => Promise<unknown>,
): Promise<readonly Visit[]> {
  const recorded: Visit[] = [];
  const over = new AbortController();
  const loops = visits.map(async (visit) => {
    while (!over.signal.aborted) {
      const startedAt = performance.now();
      const record = (result: string, hasFailed: boolean) =>
        recorded.push({ result, hasFailed, startedAt, endedAt: performance.now() });
      await visit().then(
        (result) => record(result, false),
        (error) => record(`${new Date().toISOString()} ${String(error).slice(0, 400)}`, true),
      );
      await sleep(VISIT_PAUSE_MS);
    }
  });
  try {
    await work();
  } finally {
    over.abort();
    await Promise.all(loops);
  }
  return recorded;
}

/** Like `recordVisits`, but fails if a visit has failed. Returns the distinct results. */
export async function visitDuring(
  visits: readonly (() => Promise<string>)[],
  work: () => Promise<unknown>,
): Promise<readonly string[]> {
  const recorded = await recordVisits(visits, work);
  const longestMs = Math.max(...recorded.map(({ startedAt, endedAt }) => endedAt - startedAt));
  console.log(`      ${recorded.length} requests, the longest ${Math.round(longestMs)} ms`);

  const failures = recorded.filter(({ hasFailed }) => hasFailed).map(({ result }) => result);
  expect(failures, failures.join("\n")).to.have.length(0);
  return [...new Set(recorded.map(({ result }) => result))];
}
