/** A bug that is put into a copy of the sources on purpose, to see which check finds it. */
import { fail, ok, type Result } from "@skein/common/result";

export interface PlantedBug {
  /** Describes the bug. It is used in the title of the bug's test and must be unique. */
  readonly name: string;
  readonly edits: readonly Edit[];
  /** The bug's effect on users, or the project in which such a bug was found. */
  readonly why: string;
  readonly hunt: Hunt;
}

export interface Edit {
  readonly file: string;
  /** Must occur exactly once in the file. Otherwise the bug's test fails. */
  readonly from: string;
  readonly to: string;
}

export type Hunt =
  /** The whole-cluster simulator, with seeds 1 to `seeds`. */
  | { readonly kind: "simulator"; readonly seeds: number }
  /** The simulator of Raft with only its log, proposals and reads, with seeds 1 to `seeds`. */
  | { readonly kind: "raft simulator"; readonly seeds: number }
  /** The whole cluster with volumes and a careless operator, with seeds 1 to `seeds`. */
  | { readonly kind: "volume simulator"; readonly seeds: number }
  /** The whole cluster with moves, promotions and restores, with seeds 1 to `seeds`. */
  | { readonly kind: "set simulator"; readonly seeds: number }
  /** A small cluster that meets one disaster after the other, with seeds 1 to `seeds`. */
  | { readonly kind: "recovery simulator"; readonly seeds: number }
  /** The whole cluster with commands and faults during deployments, with seeds 1 to `seeds`. */
  | { readonly kind: "deployment simulator"; readonly seeds: number }
  /** The Raft state machine alone, under random message faults, crashes and pauses (a "storm"). */
  | { readonly kind: "storm"; readonly seeds: number }
  /** Mocha files, for bugs that the simulators find slowly or not at all. */
  | { readonly kind: "tests"; readonly files: readonly string[] };

export type Catch =
  | {
      readonly kind: "caught";
      readonly by: string;
      readonly message: string;
      readonly seed?: number;
    }
  | { readonly kind: "survived" }
  /** The check itself could not run, or the patched code crashed before a check could fail. */
  | { readonly kind: "broken"; readonly message: string };

export function applyEdit(text: string, { file, from, to }: Edit): Result<string, string> {
  const parts = text.split(from);
  if (parts.length === 2) return ok(parts.join(to));
  return fail(`${file} has it ${parts.length - 1} times: ${from}`);
}

/** Built-in errors. They mean that the patched code is broken, not that a check caught the bug. */
const ACCIDENTS = ["SyntaxError", "ReferenceError", "TypeError", "RangeError"];

export function classifyResult(error: unknown, by: string): Catch {
  if (!(error instanceof Error)) return { kind: "broken", message: String(error) };
  const cause = findRootCause(error);
  if (ACCIDENTS.includes(cause.name)) {
    return { kind: "broken", message: `${by}: ${cause.stack ?? cause.message}` };
  }
  return { kind: "caught", by, message: cause.message.split("\n")[0] ?? "" };
}

function findRootCause(error: Error): Error {
  return error.cause instanceof Error ? findRootCause(error.cause) : error;
}
