/**
 * Rules that say which parts of a JSON value a read-only client or link may see. A member without a
 * rule is left out, so a new field is hidden until someone gives it one.
 */

/**
 * What is left of a string, or of each string in a list.
 * - `shown`: all of it. Only this rule also shows numbers and booleans.
 * - `emptied`: "", so that clients still decode the value.
 * - `name`: "NAME=" of "NAME=value".
 * - `program`: the first word of a command.
 */
export type ValueRule = "shown" | "emptied" | "name" | "program";

/** The rule of an object, or of each object in a list. */
export interface MemberRules {
  readonly [member: string]: ShowRule;
}

export type ShowRule = ValueRule | MemberRules;

/** Stands for every key of a map, such as the names of labels. */
export const ANY_KEY = "*";

type Words<Text extends string> = Text extends `${infer First} ${infer Rest}`
  ? First | Words<Rest>
  : Text;

/** Shows the members with these names, which are separated by spaces. None may hold an object. */
export function show<const Lines extends readonly string[]>(
  ...lines: Lines
): Readonly<Record<Words<Lines[number]>, "shown">> {
  const names = lines.flatMap((line) => line.split(" "));
  const rules = Object.fromEntries(names.map((name) => [name, "shown"]));
  return rules as Record<Words<Lines[number]>, "shown">;
}

/** Shows the keys of a map, and applies `rule` to its values. */
export function mapOf<const Rule extends ShowRule>(rule: Rule): { readonly "*": Rule } {
  return { [ANY_KEY]: rule };
}

/** A rule that decides about every field of `Value`. A new field does not compile without one. */
export type ShowRuleOf<Value> = unknown extends Value
  ? ShowRule
  : [NonNullable<Value>] extends [string | number | bigint | boolean]
    ? ValueRule
    : [NonNullable<Value>] extends [readonly (infer Item)[]]
      ? ShowRuleOf<Item>
      : MemberRules & { readonly [Key in RuleKey<NonNullable<Value>>]: MemberRuleOf<Value, Key> };

/** The fields of every variant. A map has `ANY_KEY`, and a loose object only its known fields. */
type RuleKey<Value> = Value extends unknown
  ? keyof {
      [Key in keyof Value as string extends Key
        ? unknown extends Value[Key]
          ? never
          : "*"
        : Key]: true;
    }
  : never;

type MemberRuleOf<Value, Key> = ShowRuleOf<
  Value extends unknown ? Value[(Key extends "*" ? string : Key) & keyof Value] : never
>;
