/** Applies a user's edit of one service spec to another spec: a three-way merge of their JSON. */
import { isDeepEqual } from "../../store/compare.ts";

const CONFLICT = Symbol("conflict");

/** The fields that say what runs. Elsewhere, as for replicas and labels, the edit wins. */
const PROGRAM = "ContainerSpec";
/** In any other list, each item stands for itself. */
const ORDERED_LISTS: ReadonlySet<string> = new Set(["Command", "Args", "Test"]);

export interface MergeSides {
  /** The spec that the user edited. */
  readonly base: unknown;
  readonly edited: unknown;
  readonly onto: unknown;
}

/** Undefined if the edit replaces a part of the program in which `base` and `onto` differ. */
export function mergeEdit(sides: MergeSides): unknown {
  const merged = mergeValue(sides, []);
  return merged === CONFLICT ? undefined : merged;
}

function mergeValue({ base, edited, onto }: MergeSides, path: readonly string[]): unknown {
  const given = [base, edited, onto].filter((value) => value !== undefined && value !== null);
  if (given.length > 0 && given.every(isObject)) {
    const [from, to, into] = [base, edited, onto].map((value) => Object(value));
    const entries = [...new Set(given.flatMap(Object.keys))].map((key) => [
      key,
      mergeValue({ base: from[key], edited: to[key], onto: into[key] }, [...path, key]),
    ]);
    if (entries.some(([, value]) => value === CONFLICT)) return CONFLICT;

    const kept = entries.filter(([, value]) => value !== undefined);
    return kept.length === 0 && !(edited && onto) ? undefined : Object.fromEntries(kept);
  }

  if (isSame(base, edited)) return onto;
  if (isSame(base, onto)) return edited;

  const isProgram = path.includes(PROGRAM);
  if (given.every(Array.isArray) && !ORDERED_LISTS.has(path.at(-1) ?? "")) {
    const [from = [], to = [], into = []] = [base, edited, onto].map((list) => [list ?? []].flat());
    const removed = without(from, to);
    if (isProgram && without(removed, into).length > 0) return CONFLICT;
    return [...without(into, removed), ...without(without(to, from), into)];
  }
  return isProgram ? CONFLICT : edited;
}

function without(items: readonly unknown[], others: readonly unknown[]): readonly unknown[] {
  const known = new Set(others.map((item) => JSON.stringify(item)));
  return items.filter((item) => !known.has(JSON.stringify(item)));
}

/** `ForceUpdate` may be a bigint. */
function isSame(a: unknown, b: unknown): boolean {
  return Array.isArray(a) && Array.isArray(b) ? isDeepEqual(a, b) : (a ?? null) === (b ?? null);
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && !Array.isArray(value);
}
