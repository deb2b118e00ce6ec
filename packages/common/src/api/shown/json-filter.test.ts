import { expect } from "chai";
import fc from "fast-check";
import { filterJson, JsonFilter } from "./json-filter.ts";
import { mapOf, type ShowRule, show } from "./rule.ts";

function filterPieces(text: string, rule: ShowRule, size: number): string {
  const filter = new JsonFilter(rule);
  let output = "";
  for (let at = 0; at < text.length; at += size) output += filter.push(text.slice(at, at + size));
  return output;
}

function filterParsed(value: unknown, rule: ShowRule): unknown {
  if (Array.isArray(value)) {
    const first = value.findIndex((item) => typeof item !== "object" || item === null);
    const isArgument = (at: number) => rule === "program" && first >= 0 && at > first;
    return value.map((item, at) => filterParsed(item, isArgument(at) ? "emptied" : rule));
  }
  if (typeof value === "object" && value !== null) {
    const rules = new Map(typeof rule === "object" ? Object.entries(rule) : []);
    const members = Object.entries(value).flatMap(([key, item]) => {
      const own = rules.get(key) ?? rules.get("*");
      return own === undefined ? [] : [[key, filterParsed(item, own)]];
    });
    return Object.fromEntries(members);
  }
  if (rule === "shown") return value;
  if (typeof value !== "string") return null;
  if (rule === "name") return value.replace(/=.*/s, "=");
  return rule === "program" ? value.replace(/[ ="\\\n].*/s, "") : "";
}

describe("filtering JSON", () => {
  it("leaves out every member that has no rule", () => {
    const value = { New: { ID: "x" }, ID: "a", Pin: 1234, Spec: { Name: "b" }, constructor: "c" };
    expect(filterJson(JSON.stringify(value), show("ID Spec"))).to.equal('{"ID":"a","Spec":{}}');
  });

  it("keeps large numbers, and the lines of a stream", () => {
    const text = '{"Env":["A=1=2","B"],"ForceUpdate":18446744073709551615}\n';
    const filtered = filterPieces(text + text, { Env: "name", ForceUpdate: "shown" }, 7);
    expect(filtered).to.equal(text.replace("1=2", "").repeat(2));
  });

  it("keeps only the program of a command", () => {
    const commands = { a: ["sh", "-c"], b: "redis pw", c: ["TOKEN=pw", "app"], d: "redis\tpw" };
    expect(JSON.parse(filterJson(JSON.stringify(commands), mapOf("program")))).to.deep.equal({
      a: ["sh", ""],
      b: "redis",
      c: ["TOKEN", ""],
      d: "redis",
    });
  });

  it("shows nothing of a text that is not JSON", () => {
    expect(filterJson('password: "pw" }] pw\n', show("password"))).not.to.match(/pw|password/);
  });

  it("agrees with a walk over the parsed value, wherever the text is split", () => {
    const text = fc.string({ unit: fc.constantFrom(...'a ="\\{}[],:é\n') });
    const name = fc.constantFrom("a", "b", "*", "toString");
    const { value, rule } = fc.letrec<{ value: unknown; rule: ShowRule }>((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.oneof(text, fc.integer(), fc.boolean(), fc.constant(null)),
        fc.array(tie("value"), { maxLength: 3 }),
        fc.dictionary(fc.oneof(text, name, name), tie("value"), { maxKeys: 4 }),
      ),
      rule: fc.oneof(
        { maxDepth: 3 },
        fc.constantFrom<ShowRule>("shown", "emptied", "name", "program"),
        fc.dictionary(name, tie("rule"), { minKeys: 1 }),
      ),
    }));
    const size = fc.integer({ min: 1, max: 20 });
    const property = fc.property(value, rule, size, fc.nat(2), (item, shown, length, indent) => {
      const filtered = filterPieces(JSON.stringify([item], undefined, indent), shown, length);
      expect(filtered).to.equal(JSON.stringify(filterParsed([item], shown)));
    });
    fc.assert(property, { numRuns: 500, seed: 1 });
  });
});
