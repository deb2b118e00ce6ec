/** Collects the errors in a Compose file, and the keys that are accepted but have no effect. */

import { parseDuration } from "@skein/common/duration";
import { countEdits } from "@skein/common/edit-distance";
import { parseSize } from "@skein/common/units";
import type { ComposeDiagnostic, YamlMap, YamlTree } from "./tree.ts";
import {
  describeYamlValue,
  isList,
  isMap,
  joinKeyPath,
  parseYamlBoolean,
  scalarText,
} from "./tree.ts";

/**
 * Errors beyond this many are dropped. They are usually caused by the first ones, or the file is
 * not a Compose file.
 */
const ERRORS_MAX = 50;
/** A valid file may repeat a key in each of its services, and that must not hide the other keys. */
const IGNORED_MAX = 1000;

export class ComposeDiagnostics {
  readonly errors: ComposeDiagnostic[] = [];
  readonly ignored: ComposeDiagnostic[] = [];

  reject(path: string, reason: string): undefined {
    if (this.errors.length < ERRORS_MAX) this.errors.push({ path, reason });
    return undefined;
  }

  ignore(path: string, reason: string): void {
    if (this.ignored.length < IGNORED_MAX) this.ignored.push({ path, reason });
  }
}

/** A value with its path in the file. An absent value reads as undefined, without a finding. */
export class ComposeField {
  readonly findings: ComposeDiagnostics;
  readonly path: string;
  readonly tree: YamlTree | undefined;

  constructor(findings: ComposeDiagnostics, path: string, tree: YamlTree | undefined) {
    this.findings = findings;
    this.path = path;
    this.tree = tree;
  }

  get isAbsent(): boolean {
    return this.tree === undefined || this.tree === null;
  }

  at(key: string): ComposeField {
    const found = isMap(this.tree) && Object.hasOwn(this.tree, key) ? this.tree[key] : undefined;
    return new ComposeField(this.findings, joinKeyPath(this.path, key), found);
  }

  reject(reason: string): undefined {
    return this.findings.reject(this.path, reason);
  }

  text(): string | undefined {
    if (this.isAbsent) return undefined;
    const found = scalarText(this.tree);
    return found ?? this.reject(`must be a string, not ${describeYamlValue(this.tree)}`);
  }

  flag(): boolean | undefined {
    if (this.isAbsent) return undefined;
    return (
      parseYamlBoolean(this.tree) ??
      this.reject(`must be true or false, not ${describeYamlValue(this.tree)}`)
    );
  }

  count(): number | undefined {
    const found = this.text();
    if (found === undefined) return undefined;
    // As YAML writes them: 12, 1e3, 0x10 and 0o17, but not " 1".
    const value = /^[\d+][\w.+]*$/.test(found) ? Number(found) : Number.NaN;
    if (Number.isSafeInteger(value)) return value;
    return this.reject(`must be a non-negative integer, not ${describeYamlValue(this.tree)}`);
  }

  /**
   * Permission bits. `0440`, `0o440` and `"440"` are octal; 288 without quotes is the same number,
   * as Docker's tools print it.
   */
  mode(): number | undefined {
    const found = this.text();
    if (found === undefined) return undefined;
    if (typeof this.tree === "number" && this.tree >= 0 && this.tree <= 0o7777) return this.tree;
    const [, digits] = /^(?:0o)?([0-7]{1,5})$/.exec(found) ?? [];
    const value = digits === undefined ? Number.NaN : Number.parseInt(digits, 8);
    if (value <= 0o7777) return value;
    return this.reject(`must be permissions such as 0440, not ${found}`);
  }

  /** Nanoseconds. */
  duration(): number | undefined {
    const found = this.text();
    if (found === undefined) return undefined;
    const value = parseDuration(found, "ns");
    return value ?? this.reject(`must be a duration such as 10s or 1m30s, not ${found}`);
  }

  /** Bytes. */
  size(): number | undefined {
    const found = this.text();
    if (found === undefined) return undefined;
    const value = parseSize(found);
    return value ?? this.reject(`must be a size such as 50M or 1g, not ${found}`);
  }

  oneOf<Choice extends string>(choices: readonly Choice[]): Choice | undefined {
    const found = this.text();
    if (found === undefined) return undefined;
    const choice = choices.find((option) => option === found);
    return choice ?? this.reject(`must be one of ${choices.join(", ")}, not ${found}`);
  }

  list(): readonly ComposeField[] {
    if (this.isAbsent) return [];
    if (!isList(this.tree)) {
      this.reject(`must be a list, not ${describeYamlValue(this.tree)}`);
      return [];
    }
    return this.tree.map(
      (item, at) => new ComposeField(this.findings, joinKeyPath(this.path, at), item),
    );
  }

  /** The items of a list. A single value counts as a list of one. */
  items(): readonly ComposeField[] {
    return this.isAbsent || isList(this.tree) ? this.list() : [this];
  }

  texts(): readonly string[] {
    return this.items().flatMap((item) => item.text() ?? []);
  }

  /** Returns the texts that pass `validate`, and refuses the others with its reason. */
  checkedTexts(validate: (text: string) => string | undefined): readonly string[] {
    return this.items().flatMap((item) => {
      const text = item.text() ?? "";
      const reason = validate(text);
      return reason === undefined ? text : (item.reject(reason) ?? []);
    });
  }

  map(): YamlMap {
    if (this.isAbsent) return {};
    if (isMap(this.tree)) return this.tree;
    this.reject(`must be a map, not ${describeYamlValue(this.tree)}`);
    return {};
  }

  /** The map's values with their keys, in the file's order. */
  entries(): readonly (readonly [string, ComposeField])[] {
    return Object.keys(this.map()).map((key) => [key, this.at(key)] as const);
  }

  /** Refuses every key that is not among these; `x-…` keys are the author's own. */
  onlyKeys(known: readonly string[], what: string): void {
    for (const key of Object.keys(this.map())) {
      if (known.includes(key) || key.startsWith("x-")) continue;
      const near = known.find((name) => isNear(name, key));
      const hint = near === undefined ? "" : `; did you mean ${near}?`;
      this.findings.reject(joinKeyPath(this.path, key), `${what} has no such key${hint}`);
    }
  }
}

/** True if the words differ by one added, missing or changed letter, or one adjacent swap. */
function isNear(a: string, b: string): boolean {
  return Math.abs(a.length - b.length) <= 1 && countEdits(a, b) <= 1;
}

/** Part of a spec, in the Engine API's JSON form. */
export type SpecFields = Readonly<Record<string, unknown>>;
