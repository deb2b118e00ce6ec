/** Runs one request during which its client or its task misbehaves, and reports what each saw. */
import type { Writable } from "node:stream";
import { pause, until } from "../../support/wait.ts";
import type { ClientEnd, Exchange, Outcome, TaskEnd, TaskListener } from "./exchanges.ts";
import { isTunnel, openClient } from "./exchanges.ts";
import type { Wire } from "./wire.ts";

export const BEHAVIOURS = [
  "slow",
  "stalled",
  "half-closed",
  "closed",
  "reset",
  "vanished",
] as const;
/**
 * `head`: within the actor's handshake or head. `wait`: between request and response. `tail`: the
 * task has written everything, and the client has not read the end.
 */
export const PHASES = ["head", "upload", "wait", "download", "tail"] as const;
/** `backlog`: the client has stopped reading, and every buffer between it and the task is full. */
type Phase = (typeof PHASES)[number] | "backlog";

/** Longer than the shortest timeout of the ingress, and its tick. */
const STALL_MS = 3500;
/** Fits into every window and buffer, so that a task can write it while its client is frozen. */
const TAIL_BYTES = 8 * 1024;
/** Small, so that the ingress has more pieces queued behind the write that blocks. */
const BACKLOG_PIECE_BYTES = 12 * 1024;
/** A write that takes this long counts as blocked. */
const BLOCKED_MS = 300;

export interface Fault extends Exchange {
  readonly actor: "client" | "task";
  readonly behaviour: (typeof BEHAVIOURS)[number];
  readonly phase: Phase;
  /** Where the head is interrupted. */
  readonly headBytes: number;
}

export interface FaultDeps {
  /** The run only waits from here on, so another may start. */
  idle(): void;
  /** The actor has gone silent for good. */
  vanished(wire: Wire): void;
}

export class FaultRun {
  /** What the run waits for. */
  step = "a connection";
  request: Outcome | undefined;
  response: Outcome | undefined;
  /** How much of the response's body the client got. */
  receivedBytes = 0;
  readonly fault: Fault;
  readonly #deps: FaultDeps;
  readonly #arrived = createSignal<TaskEnd>();
  /** The actor has done something after which the other side sends nothing more. */
  readonly #left = createSignal<undefined>();
  #hasLeft = false;
  #isOver = false;
  #task: TaskEnd | undefined;

  constructor(fault: Fault, deps: FaultDeps) {
    this.fault = fault;
    this.#deps = deps;
  }

  arrive(open: Parameters<TaskListener>[1]): void {
    const task = open(this.fault);
    this.#task = task;
    this.#armHead("task", task.wire);
    task.accept();
    this.#arrived.resolve(task);
    // A request can arrive after its client has left. A tunnel's task closes when its input ends.
    if (this.#isOver && isTunnel(this.fault.protocol)) void task.over.then(() => task.wire.end());
  }

  async run(at: { readonly host: string; readonly port: number }): Promise<void> {
    const client = await openClient(this.fault, at, (wire) => this.#armHead("client", wire));
    try {
      await Promise.race([this.#exchange(client), this.#left.promise]);
      await this.#observe(client);
    } finally {
      this.#isOver = true;
      this.receivedBytes = client.response.receivedBytes;
      client.wire.destroy();
      const wire = this.#task?.wire;
      if (wire !== undefined) wire.isSlow = false;
      // A task that behaves keeps its connection, which may already carry another run's request.
      const hasTaskLeft = this.#hasLeft && this.fault.actor === "task";
      if (isTunnel(this.fault.protocol) || hasTaskLeft) wire?.destroy();
    }
  }

  async #exchange(client: ClientEnd): Promise<void> {
    const { upload, download, protocol, actor, phase } = this.fault;
    const half = upload.length >> 1;
    this.step = "the request's first half";
    const request = await client.request;
    if (request === undefined) return;
    request.write(upload.subarray(0, half));
    const task = await this.#arrived.promise;
    await task.request.begun;
    const wire = actor === "client" ? client.wire : task.wire;
    if (!this.#reach("upload", wire)) return;
    this.step = "the request's second half";
    request.write(upload.subarray(half));
    if (!isTunnel(protocol)) request.end();
    this.request = await task.request.outcome;
    if (!this.#reach("wait", wire)) return;
    this.step = "the response's first part";
    const response = task.respond(actor === "task");
    if (phase === "backlog") return this.#fillBuffers(client, response);
    const part = phase === "tail" ? download.length - TAIL_BYTES : download.length >> 1;
    response.write(download.subarray(0, part));
    await client.response.begun;
    if (!this.#reach("download", wire)) return;
    if (phase !== "tail") return void response.end(download.subarray(part));
    await until(60_000, this.step, () => client.response.receivedBytes === part);
    const thaw = createSignal<undefined>();
    client.wire.freeze(thaw.promise);
    this.step = "the task's last write";
    await finish(response, download.subarray(part));
    this.#reach("tail", wire);
    thaw.resolve(undefined);
  }

  async #fillBuffers(client: ClientEnd, response: Writable): Promise<void> {
    const { download } = this.fault;
    void client.response.begun.then(() => client.wire.freeze(new Promise(() => undefined)));
    this.step = "a write of the task that blocks";
    for (let at = 0; at < download.length; at += BACKLOG_PIECE_BYTES) {
      const piece = download.subarray(at, at + BACKLOG_PIECE_BYTES);
      if (await isWriteBlocked(response, piece)) return void this.#reach("backlog", client.wire);
    }
    throw new Error("the buffers took the whole response");
  }

  /** The side that stayed must come to an end without any help. */
  async #observe(client: ClientEnd): Promise<void> {
    const { actor, behaviour, phase } = this.fault;
    if (actor === "task" || !this.#hasLeft || behaviour === "half-closed") {
      this.step = "the end of the response";
      // A tunnel's task closes when its input ends.
      if (actor === "client" && this.#hasLeft && isTunnel(this.fault.protocol)) {
        void this.#arrived.promise.then((task) => task.over.then(() => task.wire.end()));
      }
      this.response = await client.response.outcome;
    }
    const task = this.#task;
    if (actor === "task" || !this.#hasLeft || task === undefined || phase === "tail") return;
    this.step = "the end of the request at the task";
    await task.over;
    this.request = await task.request.outcome;
  }

  #armHead(actor: Fault["actor"], wire: Wire): void {
    if (this.fault.actor !== actor || this.fault.phase !== "head") return;
    wire.interruptAfter(this.fault.headBytes, () => this.#reach("head", wire));
  }

  /** Misbehaves if this is the phase. Returns whether the exchange goes on. */
  #reach(phase: Phase, wire: Wire): boolean {
    if (phase !== this.fault.phase) return !this.#hasLeft;
    const { actor, behaviour } = this.fault;
    this.#act(wire);
    const isReading = actor === "client" && (phase === "download" || phase === "tail");
    if (behaviour === "slow" || (behaviour === "half-closed" && isReading)) return true;
    this.#deps.idle();
    if (behaviour === "stalled") return true;
    this.#hasLeft = true;
    this.#left.resolve(undefined);
    return false;
  }

  #act(wire: Wire): void {
    switch (this.fault.behaviour) {
      case "slow":
        wire.isSlow = true;
        return;
      case "stalled":
        return wire.freeze(pause(STALL_MS));
      case "half-closed":
        return void wire.socket.end();
      case "closed":
        return void wire.destroy();
      case "reset":
        return wire.reset();
      case "vanished":
        wire.freeze(new Promise(() => undefined));
        return this.#deps.vanished(wire);
    }
  }
}

function isWriteBlocked(response: Writable, bytes: Buffer): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, BLOCKED_MS, true);
    response.write(bytes, () => {
      clearTimeout(timer);
      setTimeout(resolve, 1, false);
    });
  });
}

function finish(response: Writable, bytes: Buffer): Promise<unknown> {
  return new Promise((resolve) => response.once("close", resolve).end(bytes, () => resolve(true)));
}

export function createSignal<T>(): { promise: Promise<T>; resolve: (value: T) => void } {
  let resolve: (value: T) => void = () => undefined;
  const promise = new Promise<T>((settle) => (resolve = settle));
  return { promise, resolve };
}
