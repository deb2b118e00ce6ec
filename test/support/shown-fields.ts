/** Finds the fields that a read-only client loses because nobody has decided about them. */
import { filterJson } from "@skein/common/api/shown/json-filter";
import type { ShowRule } from "@skein/common/api/shown/rule";
import { expect } from "chai";

/** A field that is withheld on purpose is still there, with an empty text. */
export function expectEveryFieldDecided(what: string, json: string, rule: ShowRule): void {
  const lost = listLostFields(JSON.parse(json), JSON.parse(filterJson(json, rule)), "");
  const remedy = "show or empty them in packages/common/src/api/shown";
  expect([...new Set(lost)], `${what} has fields without a rule: ${remedy}`).to.deep.equal([]);
}

function listLostFields(full: unknown, shown: unknown, path: string): readonly string[] {
  if (typeof full !== "object" || full === null) {
    return typeof full === typeof shown ? [] : [path];
  }
  if (shown === undefined) return [path];
  return Object.entries(full).flatMap(([key, value]) => {
    const inner = Array.isArray(full) ? path : `${path}.${key}`;
    return listLostFields(value, Reflect.get(Object(shown), key), inner);
  });
}
