/** Finds what a Compose project takes from outside its files, and has no default for. */
import type { Substitution, VariableUse } from "@skein/compose/interpolate";
import { isList, isMap, mapAt, type YamlTree } from "@skein/compose/tree";

export interface StackInput {
  readonly kind: "variable" | "env-file";
  /** A variable's name, or a file's path relative to the project. */
  readonly name: string;
  /** The variable is unset or empty, or the file is missing or sets nothing. */
  readonly isBlank: boolean;
  /** What takes it, as in `services.web`. */
  readonly user: string;
  /** The key in `environment` that is empty or unset because of it. */
  readonly blankKey?: string | undefined;
}

/** By variable of an env file: the variables that its value was made of. */
export type VariableSources = ReadonlyMap<string, readonly VariableUse[]>;

const SECTIONS = ["services", "configs", "secrets", "volumes", "networks"];

/**
 * Lists the variables that were filled into the merged tree. A value is recognized by its text,
 * since merging moves it. So an overridden value or an inactive service takes nothing.
 */
export function listSubstitutedInputs(
  tree: YamlTree,
  substitutions: readonly Substitution[],
): readonly StackInput[] {
  const byText = new Map<string, Map<string, VariableUse>>();
  for (const { key, value, uses } of substitutions) {
    const text = formatEntry(key, value);
    const known = byText.get(text) ?? new Map();
    for (const use of uses) known.set(use.name, use);
    byText.set(text, known);
  }

  return SECTIONS.flatMap((section) =>
    Object.entries(mapAt(tree, section)).flatMap(([key, object]) =>
      listEntries(object).flatMap((text) => {
        const [, blankKey] = /^([^=]+)=$/.exec(text) ?? [];
        return toInputs([...(byText.get(text)?.values() ?? [])], `${section}.${key}`, blankKey);
      }),
    ),
  );
}

export function toInputs(
  uses: readonly VariableUse[],
  user: string,
  blankKey?: string,
): readonly StackInput[] {
  return uses.map(({ name, value }) => ({
    kind: "variable",
    name,
    isBlank: !value,
    user,
    blankKey,
  }));
}

/** Adds the variables that values in `.env` were made of, as in `URL=db://app:${PASSWORD}@db`. */
export function withIndirectInputs(
  inputs: readonly StackInput[],
  sources: VariableSources,
): readonly StackInput[] {
  const found = new Map<string, StackInput>();
  const add = (input: StackInput): void => {
    const id = JSON.stringify([input.user, input.name, input.blankKey, input.isBlank]);
    if (!found.has(id)) found.set(id, input);
  };
  inputs.forEach(add);
  // A map visits what is added during the loop.
  for (const { name, user } of found.values()) toInputs(sources.get(name) ?? [], user).forEach(add);
  return [...found.values()];
}

/** A pair has the same text in a map and in a list. */
function formatEntry(key: string | undefined, value: string): string {
  return key === undefined ? value : `${key}=${value}`;
}

function listEntries(tree: YamlTree, key?: string): readonly string[] {
  if (isList(tree)) return tree.flatMap((item) => listEntries(item));
  if (isMap(tree)) return Object.entries(tree).flatMap(([name, item]) => listEntries(item, name));
  return typeof tree === "string" ? [formatEntry(key, tree)] : [];
}
