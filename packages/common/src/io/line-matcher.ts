/** The port that runs a user's regular expression over lines. A match can take any time. */
import type { Result } from "../result.ts";

export interface LinePattern {
  /** A JavaScript regular expression. It sees a line as UTF-8, without its line end. */
  readonly source: string;
  readonly ignoreCase: boolean;
}

export interface LineMatchError {
  /** `too-slow`: one line took too long. `failed`: this runtime cannot run the pattern. */
  readonly kind: "too-slow" | "failed";
  readonly message: string;
}

/** Flat pairs of the start and the end of each matching line, in bytes. */
export type LineMatches = readonly number[];

export interface LineMatcher {
  /** `lines` ends with a newline. `done` is never called synchronously, or after `cancel`. */
  match(
    pattern: LinePattern,
    lines: Uint8Array,
    done: (result: Result<LineMatches, LineMatchError>) => void,
  ): { cancel(): void };
}
