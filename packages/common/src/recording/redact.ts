/**
 * Replaces secrets and users' payloads with digests, so that a recording can be passed on. Equal
 * values get equal digests, and the machines decide as they did with the real values.
 *
 * Names, ids, addresses, paths and states stay readable. A test walks the schemas, and fails for a
 * field of free text that is neither hidden here nor known to be harmless. A text that the store
 * itself writes must stay readable, because a replay writes it again without the key.
 */
import { hasMessageCode } from "../model/message-codes.ts";

/** A keyed hash in hexadecimal digits. The key is never saved, so no password can be guessed. */
export type KeyedDigest = (value: string | Uint8Array) => string;

/** Fields that hold a text or a list of texts. Errors and reasons may quote a program's output. */
export const REDACTED_TEXT_FIELDS: ReadonlySet<string> = new Set([
  "args",
  "authorities",
  "certificate",
  "command",
  "compose",
  "crossPem",
  "engine",
  "error",
  "note",
  "output",
  "reason",
  "rootPem",
  "roots",
  "signature",
  "signer",
  "test",
  "unlockKey",
  "warning",
]);
/** Fields that hold named values. The names stay. */
export const REDACTED_MAP_FIELDS: ReadonlySet<string> = new Set([
  "env",
  "labels",
  "nodeLabels",
  "options",
]);
/** These labels are settings that the machines read. */
const SETTING = /^(skein|com\.docker\.stack)\./;

export class Redactor {
  readonly #digest: KeyedDigest;
  /** Tasks share their service's spec, which may be a megabyte long. It is hashed once. */
  readonly #cache = new WeakMap<object, unknown>();

  constructor(digest: KeyedDigest) {
    this.#digest = digest;
  }

  /** Returns a copy of plain data, of the same type. Every byte array is hidden. */
  copy<Value>(value: Value): Value {
    // The cast holds, because a digest has the type of the value that it stands for.
    return this.#copy(value) as Value;
  }

  /** Returns what stands for a field's value. That is the value itself if nothing is hidden. */
  field(key: string, value: unknown): unknown {
    if (value instanceof Uint8Array) return this.#cached(value, () => this.#bytes(value));
    if (typeof value === "string") return isHiddenText(key, value) ? this.#text(value) : value;
    if (typeof value !== "object" || value === null) return value;
    if (REDACTED_MAP_FIELDS.has(key)) return this.#cached(value, () => this.#values(value));
    if (!REDACTED_TEXT_FIELDS.has(key) || !isTexts(value)) return value;
    return this.#cached(value, () => value.map((item) => this.#text(item)));
  }

  #copy(value: unknown): unknown {
    if (typeof value !== "object" || value === null) return value;
    if (value instanceof Uint8Array) return this.field("", value);
    if (Array.isArray(value)) return value.map((item) => this.#copy(item));
    if (isSchedulerText(value) || isStayedService(value)) return value;
    // The message of a warning becomes a task's `warning`, and must get the same digest.
    const isWarning = "kind" in value && value.kind === "warning";
    // The store writes the note of an automatic rollback's revision, and so does a replay.
    const hasOwnNote = "outcome" in value && value.outcome === "returned";
    const fields = Object.entries(value).map(([key, item]) => {
      if (hasOwnNote && key === "note") return [key, item];
      const hidden = this.field(isWarning && key === "message" ? "warning" : key, item);
      return [key, hidden === item ? this.#copy(item) : hidden];
    });
    return Object.fromEntries(fields);
  }

  /** Takes a list of `NAME=value`, or a map. Returns any other object as it is. */
  #values(values: object): unknown {
    if (isTexts(values)) {
      return values.map((item) => {
        const at = item.indexOf("=") + 1;
        return item.slice(0, at) + this.#text(item.slice(at));
      });
    }
    const entries = Object.entries(values);
    if (values instanceof Map || !entries.every(([, item]) => typeof item === "string")) {
      return values;
    }
    return Object.fromEntries(
      entries.map(([name, item]) => [name, SETTING.test(name) ? item : this.#text(item)]),
    );
  }

  #text(text: string): string {
    return text === "" ? text : `#${this.#digest(text)}`;
  }

  #bytes(bytes: Uint8Array): Uint8Array {
    return Buffer.from(this.#digest(bytes));
  }

  #cached(value: object, hide: () => unknown): unknown {
    const hidden = this.#cache.get(value) ?? hide();
    this.#cache.set(value, hidden);
    return hidden;
  }
}

function isHiddenText(key: string, text: string): boolean {
  // The store writes that note, and so does a replay. It has no room for a user's words.
  if (key === "note") return !hasMessageCode({ message: text }, "went-forward");
  return REDACTED_TEXT_FIELDS.has(key);
}

/** The reason why a service was not rolled back comes from the leader or the store. */
function isStayedService(value: object): boolean {
  return "action" in value && value.action === "stayed";
}

/** The reason why a task waits comes from the scheduler or the store, and quotes no program. */
function isSchedulerText(value: object): boolean {
  if ("kind" in value) return value.kind === "explain-tasks";
  return "at" in value && "state" in value && (value.state === "new" || value.state === "pending");
}

function isTexts(value: object): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
