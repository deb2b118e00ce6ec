/**
 * A hash of the whole replicated state. It is equal on replicas that applied the same commands,
 * whether from the log, a snapshot or both. It serves to compare replicas and replays, and does not
 * resist deliberate collisions.
 *
 * The input is canonical JSON, not msgpack, so key order and number encoding do not matter.
 */
import { canonicalJson } from "@skein/common/wire/codec";
import type { CachedResponse } from "./response-cache.ts";
import { sortedKeys } from "./sorted-keys.ts";
import type { StoreView } from "./tables.ts";

/** A hash of the whole state, as 16 hexadecimal digits. */
export function computeStateDigest(view: StoreView, requests: readonly CachedResponse[]): string {
  const hash = new StateHash();
  const { index, time, addressCursor, cluster } = view;
  hash.add("head", { index, time, addressCursor, cluster });
  for (const row of view.nodes.list()) hash.add("node", row);
  for (const row of view.services.list()) hash.add("service", row);
  for (const row of view.slots.list()) hash.add("slot", row);
  for (const row of view.tasks.list()) hash.add("task", row);
  for (const row of view.configs.list()) hash.add("config", row);
  for (const row of view.networks.list()) hash.add("network", row);
  for (const row of view.stacks.list()) hash.add("stack", row);
  for (const row of view.secrets.list()) hash.add("secret", row);
  for (const row of view.bundles.list()) hash.add("bundle", row);
  for (const row of view.images.list()) hash.add("image", row);
  for (const row of view.volumes.list()) hash.add("volume", row);
  for (const row of view.volumeSets.list()) hash.add("volume-set", row);
  for (const response of requests) hash.add("request", response);
  return hash.hex();
}

/**
 * Two independent 32-bit hashes over UTF-16 units: FNV-1a and a multiply-rotate mix. The class
 * hashes each row's canonical JSON without building the string, which took half of a replica's
 * time.
 */
export class StateHash {
  #fnv = 0x811c9dc5;
  #mix = 0x9e3779b9;
  #characters = 0;

  /** The number of characters hashed so far, as a measure of the work done. */
  get characters(): number {
    return this.#characters;
  }

  /** Separates `what` from the row with a newline, which canonical JSON always escapes. */
  add(what: string, row: unknown): void {
    this.#text(what);
    this.#unit(NEW_LINE);
    this.#value(row);
    this.#unit(NEW_LINE);
  }

  /** Returns both 32-bit hashes as unsigned numbers. */
  lanes(): readonly [number, number] {
    return [this.#fnv >>> 0, this.#mix >>> 0];
  }

  hex(): string {
    return this.lanes()
      .map((lane) => lane.toString(16).padStart(8, "0"))
      .join("");
  }

  #value(value: unknown): void {
    if (typeof value === "string") this.#quoted(value);
    else if (Number.isSafeInteger(value)) this.#text(String(value));
    else if (typeof value !== "object" || value === null) this.#text(canonicalJson(value));
    else if (value instanceof Uint8Array) this.#bytes(value);
    else if (Array.isArray(value)) this.#array(value);
    else this.#object(value);
  }

  #array(items: readonly unknown[]): void {
    this.#unit(0x5b);
    for (let at = 0; at < items.length; at += 1) {
      if (at > 0) this.#unit(COMMA);
      this.#value(items[at]);
    }
    this.#unit(0x5d);
  }

  #object(value: object): void {
    const members = value as Readonly<Record<string, unknown>>;
    let isFirst = true;
    this.#unit(0x7b);
    for (const key of sortedKeys(members)) {
      const item = members[key];
      if (item === undefined) continue;
      if (!isFirst) this.#unit(COMMA);
      isFirst = false;
      this.#quoted(key);
      this.#unit(0x3a);
      this.#value(item);
    }
    this.#unit(0x7d);
  }

  /** Hashes a JSON string. Starts over with `JSON.stringify` if the text may need escaping. */
  #quoted(text: string): void {
    const fnv = this.#fnv;
    const mix = this.#mix;
    this.#unit(QUOTE);
    if (!this.#plain(text)) {
      this.#fnv = fnv;
      this.#mix = mix;
      return this.#text(JSON.stringify(text));
    }
    this.#unit(QUOTE);
  }

  /** Returns false at a quote, backslash, control character or code unit from 0xD800 up. */
  #plain(text: string): boolean {
    this.#characters += text.length;
    let fnv = this.#fnv;
    let mix = this.#mix;
    for (let at = 0; at < text.length; at += 1) {
      const unit = text.charCodeAt(at);
      if (unit < SPACE || unit === QUOTE || unit === BACKSLASH || unit >= SURROGATES) return false;
      fnv = Math.imul(fnv ^ unit, 0x01000193);
      mix = Math.imul(mix ^ unit, 0xcc9e2d51);
      mix = (mix << 15) | (mix >>> 17);
    }
    this.#fnv = fnv;
    this.#mix = mix;
    return true;
  }

  #bytes(bytes: Uint8Array): void {
    this.#text('"bytes:');
    const { buffer, byteOffset, length } = bytes;
    this.#text(Buffer.from(buffer, byteOffset, length).toString("base64"));
    this.#unit(QUOTE);
  }

  #unit(unit: number): void {
    this.#fnv = Math.imul(this.#fnv ^ unit, 0x01000193);
    const mix = Math.imul(this.#mix ^ unit, 0xcc9e2d51);
    this.#mix = (mix << 15) | (mix >>> 17);
  }

  #text(text: string): void {
    this.#characters += text.length;
    let fnv = this.#fnv;
    let mix = this.#mix;
    for (let at = 0; at < text.length; at += 1) {
      const unit = text.charCodeAt(at);
      fnv = Math.imul(fnv ^ unit, 0x01000193);
      mix = Math.imul(mix ^ unit, 0xcc9e2d51);
      mix = (mix << 15) | (mix >>> 17);
    }
    this.#fnv = fnv;
    this.#mix = mix;
  }
}

const NEW_LINE = 0x0a;
const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const SURROGATES = 0xd800;
