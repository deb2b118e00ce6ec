/** Generates random values for a valibot schema. They become the fuzzer's valid frames. */
import * as v from "valibot";
import type { Rng } from "./fuzzer.ts";

/** The schema fields that this file reads. Each schema type has only some of them. */
interface Shape {
  readonly type: string;
  readonly entries?: Readonly<Record<string, Shape>>;
  readonly options?: readonly (Shape | string)[];
  readonly literal?: unknown;
  readonly item?: Shape;
  readonly items?: readonly Shape[];
  readonly value?: Shape;
  readonly wrapped?: Shape;
  readonly pipe?: readonly (Shape & { readonly requirement?: unknown })[];
}

const TEXTS = ["", "a", "10.0.0.1:2377", "web", "__proto__", "ünï", "aGVsbG8="];
const NAME = "n1";
const DRAWS_MAX = 1000;

/** `sample` follows a schema's shape, but not all of its checks. */
export function sampleValid(schema: v.GenericSchema, random: Rng): unknown {
  for (let count = 0; count < DRAWS_MAX; count += 1) {
    const value = sample(schema, random);
    if (v.is(schema, value)) return value;
  }
  throw new Error(`none of ${DRAWS_MAX} samples is valid`);
}

export function sample(schema: v.GenericSchema, random: Rng): unknown {
  // The schemas' own fields are not part of valibot's generic type.
  return draw(schema as unknown as Shape, random);
}

function draw(shape: Shape, random: Rng): unknown {
  const pattern = shape.pipe?.find(({ requirement }) => requirement instanceof RegExp);
  switch (shape.type) {
    case "object":
      return Object.fromEntries(fields(shape, random));
    case "variant":
    case "union":
      return draw(pick(shape.options ?? [], random) as Shape, random);
    case "picklist":
      return pick(shape.options ?? [], random);
    case "literal":
      return shape.literal;
    case "array":
      return Array.from({ length: random.below(3) }, () => draw(must(shape.item), random));
    case "tuple":
      return (shape.items ?? []).map((item) => draw(item, random));
    case "record":
      return { [NAME]: draw(must(shape.value), random) };
    case "string":
      return pattern === undefined ? pick(TEXTS, random) : NAME;
    case "number":
      return random.below(random.below(2) === 0 ? 4 : 100_000);
    case "boolean":
      return random.below(2) === 0;
    case "instance":
      return Uint8Array.from({ length: random.below(40) }, () => random.below(256));
    case "exact_optional":
    case "optional":
    case "nullable":
      return draw(must(shape.wrapped), random);
    default:
      return null;
  }
}

function fields(shape: Shape, random: Rng): readonly (readonly [string, unknown])[] {
  return Object.entries(shape.entries ?? {}).flatMap(([key, field]) => {
    const isLeftOut = field.type.endsWith("optional") && random.below(3) === 0;
    return isLeftOut ? [] : [[key, draw(field, random)] as const];
  });
}

function pick<T>(values: readonly T[], random: Rng): T | undefined {
  return values[random.below(values.length)];
}

function must(shape: Shape | undefined): Shape {
  if (shape === undefined) throw new Error("a schema without its parts");
  return shape;
}
