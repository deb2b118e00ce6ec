/** One browser connection: handles the requests that its token allows. */
import type { DashboardRequest, DashboardServerMessage, StreamInput } from "@skein/dashboard/calls";
import { CommandError } from "../commands/shared/target.ts";
import type { ExperimentHost } from "./experiment-host.ts";
import { type DashboardContext, handleDashboardCall } from "./handlers.ts";
import { DASHBOARD_MESSAGE_BYTES_MAX } from "./limits.ts";
import { isReadOnlyCall, toReadOnlyAnswer } from "./read-only.ts";
import {
  type DashboardStream,
  type DashboardStreamOptions,
  openLogStream,
  openTerminalStream,
} from "./streams.ts";

/** Logs and terminals that one page has open. */
const DASHBOARD_STREAMS_MAX = 8;

export interface BrowserConnectionOptions extends DashboardContext {
  readonly experiments: ExperimentHost;
  /** Resolves when the message was written to the socket. */
  readonly send: (message: DashboardServerMessage) => Promise<void>;
}

export class BrowserConnection {
  readonly #options: BrowserConnectionOptions;
  readonly #streams = new Map<number, Pick<DashboardStream, "write" | "close">>();

  constructor(options: BrowserConnectionOptions) {
    this.#options = options;
  }

  async handle(message: DashboardRequest | StreamInput): Promise<void> {
    if ("to" in message) return this.#input(message);
    const { id } = message;
    try {
      const value = await this.#answer(message);
      await this.#options.send({ kind: "answer", id, ok: true, value });
    } catch (error) {
      const isOurs = error instanceof CommandError;
      const text = isOurs ? error.message : `Cannot ${message.do}: ${String(error)}`;
      await this.#options.send({ kind: "answer", id, ok: false, message: text });
    }
  }

  close(): void {
    for (const stream of this.#streams.values()) stream.close();
    this.#streams.clear();
  }

  #input(input: StreamInput): void {
    const stream = this.#streams.get(input.to);
    if (input.close !== true) return stream?.write(input);
    this.#streams.delete(input.to);
    stream?.close();
  }

  async #answer(request: DashboardRequest): Promise<unknown> {
    if (this.#options.access === "full") return this.#dispatch(request);
    if (!isReadOnlyCall(request.do)) {
      throw new CommandError("Cannot do that: this link is read-only\nRun: skein dashboard");
    }
    return toReadOnlyAnswer(request.do, await this.#dispatch(request));
  }

  async #dispatch(request: DashboardRequest): Promise<unknown> {
    const { experiments } = this.#options;
    if (request.do === "logs" || request.do === "terminal") return this.#stream(request);
    if (request.do === "startExperiment") return experiments.start(request, this.#options);
    if (request.do === "continueExperiment") return experiments.continue(request);
    if (request.do === "endExperiment") return experiments.end();
    return handleDashboardCall(request, this.#options);
  }

  async #stream(request: Extract<DashboardRequest, { do: "logs" | "terminal" }>): Promise<object> {
    const { id } = request;
    if (this.#streams.size >= DASHBOARD_STREAMS_MAX || this.#streams.has(id)) {
      throw new CommandError(
        `Cannot open it: ${this.#streams.size} logs and terminals are open\nClose one first.`,
      );
    }
    const early = new EarlyInput();
    this.#streams.set(id, early);
    const { watch, send } = this.#options;
    const options: DashboardStreamOptions = {
      watch,
      send: (text, status) => send({ kind: "output", id, text, ...(status && { status }) }),
    };
    try {
      const stream = await (request.do === "logs"
        ? openLogStream(request, options)
        : openTerminalStream(request, options));
      // The page closed the stream while it was opening.
      if (this.#streams.get(id) !== early) {
        stream.close();
        return {};
      }
      early.passTo(stream);
      this.#streams.set(id, stream);
      void stream.ended.then(() => {
        if (this.#streams.delete(id)) void send({ kind: "output", id, text: "", end: true });
      });
      return {};
    } catch (error) {
      this.#streams.delete(id);
      throw error;
    }
  }
}

/** Stands in for a stream while it opens, and keeps what is typed meanwhile. */
class EarlyInput {
  #inputs: StreamInput[] = [];
  #bytes = 0;

  write(input: StreamInput): void {
    this.#bytes += Buffer.byteLength(JSON.stringify(input));
    if (this.#bytes <= DASHBOARD_MESSAGE_BYTES_MAX) this.#inputs.push(input);
  }

  close(): void {
    this.#inputs = [];
  }

  /** Half of a command could do harm, so nothing is passed on if anything was dropped. */
  passTo(stream: DashboardStream): void {
    if (this.#bytes > DASHBOARD_MESSAGE_BYTES_MAX) {
      stream.close();
      throw new CommandError("Cannot open it: too much input is buffered\nWait for the prompt.");
    }
    for (const input of this.#inputs) stream.write(input);
  }
}
