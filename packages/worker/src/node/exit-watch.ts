/**
 * Notices a worker that keeps exiting, from the record that each one leaves for the next.
 *
 * Invariant X1: a worker opens its session only after all parts of its node have started. After
 * several that started and then ended, it must also stay up for `STEADY_MS` first. So short lives
 * do not keep a node ready.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import {
  readStartRecord,
  type StartRecord,
  writeStartRecord,
} from "@skein/common/system/config/start-record";
import { DISPATCH_EXITS_QUERY } from "@skein/common/wire/dispatch-messages";

/** A worker that has run this long does not count when it ends. */
const STEADY_MS = 10_000;
/** After this many short lives in a row, a worker counts as one that keeps exiting. */
const SHORT_LIVES_MAX = 3;
/** How long a worker that keeps exiting delays its start to tell the leader. */
const REPORT_MS_MAX = 2000;
/** Bounds the reason in the query of a link. */
const REASON_CHARACTERS_MAX = 300;

const KILLED = "its worker process was killed, or has crashed\nSee its log and the kernel's.";

export class ExitWatch {
  readonly #socket: string;
  /** Set if the workers before this one kept exiting. */
  #loop: { readonly reason: string; readonly hasRun: boolean } | undefined;
  #record: StartRecord;
  #isClosed = false;

  /** Only the holder of the state directory's lock may create one. */
  constructor(socket: string) {
    this.#socket = socket;
    const { starts = 0, hasRun = false, reason = KILLED } = readStartRecord(socket) ?? {};
    if (starts >= SHORT_LIVES_MAX) this.#loop = { reason, hasRun };
    this.#record = { starts: starts + 1, hasRun: false };
    this.explain(this.#loop?.reason);
  }

  /** Says why the node does not run now. */
  explain(reason: string | undefined): void {
    this.#record = { ...this.#record, reason };
    const isEmpty = this.#record.starts === 0 && reason === undefined;
    if (!this.#isClosed) writeStartRecord(this.#socket, isEmpty ? undefined : this.#record);
  }

  /** Tells the leader why the worker keeps exiting, if it does. Other managers ignore that. */
  async report(network: Network, { managers }: NodeConfig): Promise<void> {
    const reason = this.#loop?.reason.split("\n")[0]?.slice(0, REASON_CHARACTERS_MAX);
    if (reason === undefined) return;
    const query = new URLSearchParams({ [DISPATCH_EXITS_QUERY]: reason }).toString();
    const send = (address: string) =>
      new Promise((closed) =>
        network.dial(
          { address, path: "/dispatch", expectRole: "manager", query },
          { opened: (link) => link.close("reported"), message: () => undefined, closed },
        ),
      );
    await Promise.race([Promise.all(managers.map(send)), sleep(REPORT_MS_MAX)]);
  }

  /** Call when all parts have started. Resolves when the node may open its session (X1). */
  async started(): Promise<void> {
    this.#record = { ...this.#record, hasRun: true };
    if (this.#loop?.hasRun) {
      this.explain(this.#loop.reason);
      await sleep(STEADY_MS);
    }
    this.#loop = undefined;
    this.explain(undefined);
    setTimeout(() => {
      this.#record = { ...this.#record, starts: 0 };
      this.explain(this.#record.reason);
    }, STEADY_MS).unref();
  }

  /** Neither the earlier exits nor this worker's count. */
  reset(): void {
    this.#loop = undefined;
    this.#record = { starts: 0, hasRun: true };
    this.explain(undefined);
  }

  /** Like `reset`, and nothing is recorded any more. */
  close(): void {
    this.reset();
    this.#isClosed = true;
  }
}
