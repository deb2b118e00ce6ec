/**
 * The state machine of the Raft-only simulator: named registers that behave like configs. It
 * remembers the answers to requests, so a retry has no second effect. A snapshot includes both.
 */
import { fail, ok, type Result } from "@skein/common/result";
import type { CommandError, CommandResult } from "@skein/manager/store/command";
import type { RaftEntry } from "@skein/raft/protocol";
import type { Reading } from "../../linearizability/model.ts";
import type { WriteIntent, WriteRequest } from "../clients/server.ts";

type Response = Result<CommandResult, CommandError>;

/** The number of answers remembered for retries. It is ample: a client retries at once or never. */
const RESPONSES_MAX = 300;

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

interface Content {
  readonly held: readonly (readonly [string, Reading])[];
  readonly answers: readonly (readonly [string, Response])[];
  readonly digest: number;
}

export class Registers {
  #held = new Map<string, Reading>();
  #responses = new Map<string, Response>();
  /** A hash of all entries applied so far, in order. */
  #digest = 0;

  get digest(): number {
    return this.#digest;
  }

  reading(name: string): Reading | undefined {
    return this.#held.get(name);
  }

  apply(entry: RaftEntry): Response {
    this.#fold(entry);
    // The cast is safe because `encodeRequest` wrote this JSON.
    const requested = JSON.parse(DECODER.decode(entry.data)) as WriteRequest;
    const known = this.#responses.get(requested.request);
    if (known !== undefined) return known;
    const response = this.#write(requested.name, requested.wish, entry.index);
    this.#responses.set(requested.request, response);
    const oldest = this.#responses.keys().next();
    if (this.#responses.size > RESPONSES_MAX && !oldest.done) this.#responses.delete(oldest.value);
    return response;
  }

  snapshot(): Uint8Array {
    const content: Content = {
      held: [...this.#held],
      answers: [...this.#responses],
      digest: this.#digest,
    };
    return ENCODER.encode(JSON.stringify(content));
  }

  restore(bytes: Uint8Array): void {
    // The cast is safe because `snapshot` wrote this JSON.
    const content = JSON.parse(DECODER.decode(bytes)) as Content;
    this.#held = new Map(content.held);
    this.#responses = new Map(content.answers);
    this.#digest = content.digest;
  }

  #write(name: string, intent: WriteIntent, index: number): Response {
    const held = this.#held.get(name);
    switch (intent.kind) {
      case "create":
        if (held !== undefined) return refused("config-name-taken");
        this.#held.set(name, { id: intent.id, value: intent.value, version: index });
        return DONE;
      case "update":
        if (held?.id !== intent.from.id) return refused("config-not-found");
        if (held.version !== intent.from.version) return refused("version-conflict");
        this.#held.set(name, { id: held.id, value: intent.value, version: index });
        return DONE;
      default:
        if (held?.id !== intent.id) return refused("config-not-found");
        this.#held.delete(name);
        return DONE;
    }
  }

  #fold({ index, term, data }: RaftEntry): void {
    let digest = folded(folded(this.#digest, index), term);
    for (const byte of data) digest = folded(digest, byte);
    this.#digest = digest;
  }
}

function folded(digest: number, value: number): number {
  return (Math.imul(digest ^ value, 0x01000193) + 0x9e3779b9) >>> 0;
}

export function encodeRequest(requested: WriteRequest): Uint8Array {
  return ENCODER.encode(JSON.stringify(requested));
}

const DONE: Response = ok({ warnings: [], skipped: [] });

function refused(code: "config-name-taken" | "config-not-found" | "version-conflict"): Response {
  return fail({ code, message: code });
}
