import { expect } from "chai";
import type { ApiTask } from "../objects.ts";
import { filterJson } from "./json-filter.ts";
import { mapOf, type ShowRuleOf, show } from "./rule.ts";
import { SHOWN_TASK } from "./swarm-objects.ts";

describe("the rule of a typed value", () => {
  it("does not compile while it lacks a field, which it hides meanwhile", () => {
    type Later = ApiTask & { readonly Status: { readonly Token?: string } };
    // @ts-expect-error `Status.Token` has no rule.
    const rule: ShowRuleOf<Later> = SHOWN_TASK;
    expect(filterJson('{"Status":{"Token":"pw"}}', rule)).to.equal('{"Status":{}}');
  });

  it("must cover each variant within a map of lists", () => {
    type Rows = Record<string, readonly ({ readonly a: string } | { readonly b: number })[] | null>;
    // @ts-expect-error `b` has no rule.
    const partial: ShowRuleOf<Rows> = mapOf(show("a"));
    const whole: ShowRuleOf<Rows> = mapOf(show("a b"));
    const json = '{"key":[{"a":"x"},{"b":1}]}';
    expect(filterJson(json, partial)).to.equal('{"key":[{"a":"x"},{}]}');
    expect(filterJson(json, whole)).to.equal(json);
  });
});
