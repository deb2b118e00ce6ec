/**
 * Remembers which pages have succeeded lately, so that a 401, 403 or 404 for one of them counts
 * against a new version. It keeps only hashes, in a table of fixed size that never leaves the node.
 */
import type { Refusal } from "@skein/common/model/trial";
import { hashText } from "../balancing-policies.ts";

/** A page that another one pushes out of its slot is no evidence until it succeeds again. */
const SLOTS = 65_536;
/** Long enough for a slow deployment. A page that an earlier one removed is forgotten. */
export const PAGE_REMEMBERED_MS = 3_600_000;
/** Builds rename scripts, styles and images, so a good version refuses the old names. */
const ASSET = /\.(?!(?:html?|php)$)\w+$/;

export interface Page {
  readonly port: number;
  readonly host: string;
  readonly method: string;
  /** The path. A query is ignored. */
  readonly target: string;
}

export class ServedPages {
  readonly #hashes = new Uint32Array(SLOTS);
  readonly #servedAt = new Float64Array(SLOTS);

  /** Takes a task's response. Returns a refusal only for a page that has succeeded before. */
  record(now: number, { port, host, method, target }: Page, status: number): Refusal | undefined {
    const [path = ""] = target.split("?", 1);
    if (ASSET.test(path)) return undefined;

    const hash = hashText(`${port} ${host} ${method} ${path}`);
    const slot = hash % SLOTS;
    if (status < 400) {
      this.#hashes[slot] = hash;
      this.#servedAt[slot] = now;
    }
    const isRecent = now - (this.#servedAt[slot] ?? 0) < PAGE_REMEMBERED_MS;
    return this.#hashes[slot] === hash && isRecent ? toRefusal(status) : undefined;
  }
}

export function toRefusal(status: number): Refusal | undefined {
  if (status === 401 || status === 403) return "denied";
  return status === 404 ? "missing" : undefined;
}
