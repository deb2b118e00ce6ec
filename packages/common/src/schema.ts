/**
 * Decoders that never throw. Input from a peer, a disk or a user is checked once, at the edge, and
 * trusted afterwards. Unknown keys are dropped, so a newer peer may add optional fields.
 */
import * as v from "valibot";
import { assert } from "./assert.ts";
import { type LogIndex, logIndex, type Term, term } from "./ids.ts";
import { tryParseJson } from "./json.ts";
import { fail, ok, type Result } from "./result.ts";

export type DeepReadonly<T> = T extends string | number | boolean | bigint | undefined | Uint8Array
  ? T
  : T extends readonly (infer Item)[]
    ? number extends T["length"]
      ? readonly DeepReadonly<Item>[]
      : { readonly [Key in keyof T]: DeepReadonly<T[Key]> }
    : unknown extends T
      ? T
      : { readonly [Key in keyof T]: DeepReadonly<T[Key]> };

/** The type a schema decodes to: the schema is the single source of both. */
export type Decoded<S extends v.GenericSchema> = DeepReadonly<v.InferOutput<S>>;

export interface DecodeError {
  readonly code: "malformed";
  /** Where and what, such as `entries.3.term: Expected number but received "x"`. */
  readonly reason: string;
}

export function decodeWith<S extends v.GenericSchema>(
  schema: S,
  value: unknown,
): Result<Decoded<S>, DecodeError> {
  const result = v.safeParse(schema, value, { abortEarly: true });
  if (result.success) return ok(result.output as Decoded<S>);
  const issue = result.issues[0];
  const path = v.getDotPath(issue);
  const what = issue.message.replace(/^Invalid type: /, "");
  const reason = path === null ? what : `${path}: ${what}`;
  return fail({ code: "malformed", reason });
}

/**
 * Adds a fast path to a schema, because running a pipe costs more than its checks. A value that
 * passes `isValid` is accepted at once. Other values run through the pipe for its error message.
 * Use this only for pipes that leave valid values unchanged.
 */
function withFastPath<S extends v.GenericSchema>(
  schema: S,
  isValid: (value: unknown) => boolean,
): S {
  const each = schema["~run"].bind(schema);
  const run: typeof each = (dataset, config) => {
    const { value } = dataset;
    return isValid(value) ? { typed: true, value } : each(dataset, config);
  };
  return Object.assign(schema, { "~run": run });
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;
const ID = /^[\w.:-]{1,64}$/;
const isId = (value: unknown): boolean => typeof value === "string" && ID.test(value);

/** A non-negative safe integer: the only number in replicated state. */
export const count = withFastPath(v.pipe(v.number(), v.safeInteger(), v.minValue(0)), isCount);
export const text = v.string();
export const SHORT_TEXT_MAX = 1024;
export const shortText = v.pipe(v.string(), v.maxLength(SHORT_TEXT_MAX));
export const flag = v.boolean();
/** Bytes backed by any buffer: the result of `encode`, a slice of a frame, a file. */
export const bytes: v.GenericSchema<Uint8Array> = v.instance(Uint8Array);
export const strings = v.array(v.string());
/**
 * Labels and other string maps. The writer chooses the key order, so digests sort the keys. The
 * fast path keeps the keys `constructor` and `prototype`, which valibot's `record` drops.
 */
export const stringMap = withFastPath(v.record(v.string(), v.string()), isStringMap);

function isStringMap(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  if (Object.hasOwn(value, "__proto__")) return false;
  return Object.values(value).every((item) => typeof item === "string");
}

/** An identifier of brand `Id`: 1 to 64 printable characters. */
export function id<Id extends string>() {
  const checked = v.pipe(
    v.string(),
    v.regex(ID),
    v.transform((value) => value as Id),
  );
  return withFastPath(checked, isId);
}
export const termNumber = withFastPath(
  v.pipe(
    count,
    v.transform((value): Term => term(value)),
  ),
  isCount,
);
export const indexNumber = withFastPath(
  v.pipe(
    count,
    v.transform((value): LogIndex => logIndex(value)),
  ),
  isCount,
);

interface Option extends v.GenericSchema {
  /** The options of a nested variant. */
  readonly options?: readonly Option[];
  readonly entries?: Readonly<Record<string, v.GenericSchema & { readonly literal?: unknown }>>;
}

/**
 * A faster `v.variant` that looks the option up by its literal. Valibot tries the options in order
 * and creates an issue for each mismatch, dozens per command. It runs here only when no option
 * matches, to produce the error message.
 */
export function variant<const Key extends string, const Options extends v.VariantOptions<Key>>(
  key: Key,
  options: Options,
): v.VariantSchema<Key, Options, undefined> {
  const schema = v.variant(key, options);
  const tryEach = schema["~run"].bind(schema);
  const byLiteral = new Map<unknown, Option>();
  // The cast is safe: the members that `Option` adds are optional.
  for (const option of flat(options as readonly Option[])) {
    const literal = option.entries?.[key]?.literal;
    assert(literal !== undefined && !byLiteral.has(literal), `${key} does not tell options apart`);
    byLiteral.set(literal, option);
  }
  const run: typeof tryEach = (dataset, config) => {
    const { value } = dataset;
    const isObject = typeof value === "object" && value !== null;
    const option = isObject ? byLiteral.get(Reflect.get(value, key)) : undefined;
    if (option === undefined) return tryEach(dataset, config);
    // The cast is safe: the option is one of `Options`.
    return option["~run"]({ value }, config) as ReturnType<typeof tryEach>;
  };
  return Object.assign(schema, { "~run": run });
}

function flat(options: readonly Option[]): readonly Option[] {
  return options.flatMap((option) =>
    option.type === "variant" ? flat(option.options ?? []) : option,
  );
}

/** Never throws. Returns undefined if the text is not JSON or does not match the schema. */
export function decodeJson<S extends v.GenericSchema>(
  valueSchema: S,
  text: string,
): v.InferOutput<S> | undefined {
  const decoded = decodeWith(valueSchema, tryParseJson(text));
  // The cast removes the read-only view of `Decoded`.
  return decoded.ok ? (decoded.value as v.InferOutput<S>) : undefined;
}
