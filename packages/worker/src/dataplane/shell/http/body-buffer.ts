/** Takes a request's whole body before a task is chosen, so that a slow client holds no task. */
import { BodyMeter } from "../../../pools/shell/body-meter.ts";
import type { BufferBudget } from "../../../pools/shell/buffer-budget.ts";
import { HttpBodyReader } from "../../http/http-body.ts";
import type { BodyFraming } from "../../http/http-fields.ts";
import { HTTP_BUFFERED_BODIES_MAX } from "../../http/limits.ts";
import { type BodyDisk, BodyStore, type BodyStoreEvents } from "./body-store.ts";

/** What all buffers of a node share. */
export interface BodyBuffers extends BodyDisk {
  /** Those whose body is incomplete. The limit of its port counts a request only after that. */
  readonly arriving: Set<BodyBuffer>;
}

interface BodyBufferDeps {
  readonly bodies: BodyBuffers;
  readonly buffers: BufferBudget;
}

interface BufferedBody {
  readonly service: string;
  readonly framing: BodyFraming;
  readonly bytesMax: number;
}

interface BodyBufferEvents extends BodyStoreEvents {
  complete(): void;
}

export const BODY_TOO_LARGE = "the request's body is too large";
export const NO_ROOM_TO_WAIT = {
  cause: "too many request bodies wait for a task on this node",
  remedy: "Try again later. More replicas or start-first updates avoid the wait.",
};

export function hasRoomForBody({ bodies, buffers }: BodyBufferDeps, service: string): boolean {
  const hasMemory = buffers.gate.admits(service) && buffers.bodies.hasRoom(service);
  return hasMemory && bodies.arriving.size < HTTP_BUFFERED_BODIES_MAX;
}

export class BodyBuffer {
  /** Holds the body without the framing of chunks. */
  readonly store: BodyStore;
  /** Counts the body while it arrives. After that, it counts only if its request must wait. */
  readonly #meter: BodyMeter;
  readonly #arriving: Set<BodyBuffer>;
  readonly #events: BodyBufferEvents;
  readonly #reader: HttpBodyReader;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor({ bodies, buffers }: BodyBufferDeps, body: BufferedBody, events: BodyBufferEvents) {
    this.store = new BodyStore(bodies, body.bytesMax, events);
    this.#meter = new BodyMeter(buffers, body.service);
    this.#arriving = bodies.arriving.add(this);
    this.#events = events;
    this.#reader = new HttpBodyReader(body.framing);
    this.#bytesMax = body.bytesMax;
  }

  /** Takes valid bytes of the body, as the client has sent them. */
  add(sent: Buffer): void {
    const parts: Buffer[] = [];
    this.#reader.feed(sent, (part) => parts.push(part));
    const content = Buffer.concat(parts);
    this.#bytes += content.length;
    if (this.#bytes > this.#bytesMax) {
      return this.store.afterWrites(() => this.#events.fail(413, BODY_TOO_LARGE));
    }

    this.store.add(content);
    this.#meter.set(this.store.memoryBytes);
    if (!this.#reader.isComplete()) return;
    this.store.afterWrites(() => {
      this.#endArrival();
      this.#events.complete();
    });
  }

  close(): void {
    this.#endArrival();
    this.store.close();
  }

  #endArrival(): void {
    this.#arriving.delete(this);
    this.#meter.close();
  }
}
