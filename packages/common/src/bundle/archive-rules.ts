/**
 * Rules for the archive of a bundle. The reader treats every archive as hostile, and the writer
 * applies the same rules.
 *
 * Invariants of an archive that `add` and `end` accept:
 *   A1. Every name is relative, has no "..", and its parent is a directory of the archive.
 *   A2. Names are sorted and unique, so a directory has exactly one archive.
 *   A3. No link leads out of the directory, not even through other links.
 *   A4. Entries and bytes are bounded.
 */
import { BUNDLE_BYTES_MAX, BUNDLE_ENTRIES_MAX } from "./limits.ts";

/** Characters of one name in a bundle, its directories included. */
const BUNDLE_PATH_MAX = 1024;

/** `path`: relative to the directory, parts joined by "/". */
export type BundleEntry =
  | { readonly kind: "directory"; readonly path: string }
  | {
      readonly kind: "file";
      readonly path: string;
      readonly bytes: number;
      readonly isExecutable: boolean;
    }
  | { readonly kind: "link"; readonly path: string; readonly target: string };

/** The kernel also treats a chain of more links as a loop. */
const LINKS_FOLLOWED_MAX = 40;
/** Matches a path with a part that is "", "." or "..". */
const EMPTY_OR_DOTS = /(?:^|\/)\.{0,2}(?:\/|$)/;

export class BundleArchiveValidator {
  readonly #directories = new Set<string>([""]);
  readonly #links = new Map<string, string>();
  #lastKey = "";
  #entries = 0;
  #bytes = 0;

  /** Checks the next entry. Returns the reason if the entry is refused. */
  add(entry: BundleEntry): string | undefined {
    const { path } = entry;
    const key = toSortKey(path);
    this.#entries += 1;
    if (entry.kind === "file") this.#bytes += entry.bytes;
    const problem = this.#checkName(path, key) ?? this.#checkSize();
    if (problem !== undefined) return problem;
    this.#lastKey = key;
    if (entry.kind === "directory") this.#directories.add(path);
    if (entry.kind === "link") this.#links.set(path, entry.target);
    return undefined;
  }

  /** Checks the links once every entry is known (A3). Returns the reason if one is refused. */
  end(): string | undefined {
    for (const [path, target] of this.#links) {
      if (!this.#staysInside(path, target))
        return `${path} is a link that points outside the bundle`;
    }
    return undefined;
  }

  #checkName(path: string, key: string): string | undefined {
    if (path.length > BUNDLE_PATH_MAX) return `a path is too long (${path.length} characters)`;
    const fault = this.#findNameFault(path, key);
    return fault && `${JSON.stringify(path)} ${fault}`;
  }

  #findNameFault(path: string, key: string): string | undefined {
    if (path.includes("\0") || path.includes("\uFFFD")) return "is not a valid UTF-8 name";
    if (EMPTY_OR_DOTS.test(path)) return "is outside the bundle";
    if (key <= this.#lastKey) return "is a duplicate or out of order";
    const parent = path.slice(0, Math.max(0, path.lastIndexOf("/")));
    return this.#directories.has(parent) ? undefined : "has no parent directory";
  }

  #checkSize(): string | undefined {
    if (this.#entries > BUNDLE_ENTRIES_MAX) return `it has more than ${BUNDLE_ENTRIES_MAX} entries`;
    const max = BUNDLE_BYTES_MAX / 2 ** 20;
    return this.#bytes > BUNDLE_BYTES_MAX ? `it has more than ${max} MiB` : undefined;
  }

  /** Resolves the link's target part by part, as the kernel would. */
  #staysInside(path: string, target: string): boolean {
    const resolved = path.split("/").slice(0, -1);
    const pending = target.split("/").reverse();
    if (target.startsWith("/")) return false;
    for (let followed = 0; pending.length > 0; ) {
      const part = pending.pop() ?? "";
      if (part === "" || part === ".") continue;
      if (part === "..") {
        if (resolved.pop() === undefined) return false;
        continue;
      }
      const link = this.#links.get([...resolved, part].join("/"));
      if (link === undefined) {
        resolved.push(part);
        continue;
      }
      followed += 1;
      if (followed > LINKS_FOLLOWED_MAX) return true;
      if (link.startsWith("/")) return false;
      pending.push(...link.split("/").reverse());
    }
    return true;
  }
}

/** Returns the reason if a complete list of entries is refused. */
export function checkBundleEntries(entries: readonly BundleEntry[]): string | undefined {
  const rules = new BundleArchiveValidator();
  for (const entry of entries) {
    const invalid = rules.add(entry);
    if (invalid !== undefined) return invalid;
  }
  return rules.end();
}

/** Keys order paths part by part, by code unit. A directory comes before its contents (A2). */
export function toSortKey(path: string): string {
  return path.replaceAll("/", "\0");
}
