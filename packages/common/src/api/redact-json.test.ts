import { expect } from "chai";
import fc from "fast-check";
import { JsonRedactor, REDACTED_MEMBERS } from "./redact-json.ts";

function redact(text: string, size = 7): string {
  const bytes = Buffer.from(text);
  const redactor = new JsonRedactor();
  const parts = [];
  for (let at = 0; at < bytes.length; at += size) {
    parts.push(redactor.push(bytes.subarray(at, at + size)));
  }
  return Buffer.concat(parts).toString();
}

function redactParsed(value: unknown, how = "none"): unknown {
  if (typeof value === "string") {
    return how === "none" ? value : how === "all" ? "" : value.replace(/=.*/s, "=");
  }
  if (Array.isArray(value)) return value.map((item) => redactParsed(item, how));
  if (typeof value !== "object" || value === null) return value;
  const members = Object.entries(value).map(([key, item]) => {
    return [key, redactParsed(item, how === "all" ? how : (REDACTED_MEMBERS.get(key) ?? how))];
  });
  return Object.fromEntries(members);
}

describe("redacting JSON", () => {
  it("keeps the names of variables, the structure and large numbers", () => {
    const text = '{"Env":["A=1=2","B"],"ForceUpdate":18446744073709551615,"Name":"Env"}\n';
    expect(redact(text + text)).to.equal(text.replace("1=2", "").repeat(2));
    expect(redact('{"JoinTokens":{"Worker":"SWMTKN-1"},"ID":"x"}')).to.equal(
      '{"JoinTokens":{"Worker":""},"ID":"x"}',
    );
  });

  it("agrees with a walk over the parsed value, wherever the bytes are split", () => {
    const text = fc.string({ unit: fc.constantFrom(...'a="\\{}[],:é\n') });
    const key = fc.oneof(text, fc.constantFrom(...REDACTED_MEMBERS.keys()));
    const { value } = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.oneof(text, fc.integer(), fc.constant(null)),
        fc.array(tie("value"), { maxLength: 3 }),
        fc.dictionary(key, tie("value"), { maxKeys: 3 }),
      ),
    }));
    const property = fc.property(value, fc.integer({ min: 1, max: 20 }), (json, size) => {
      expect(redact(JSON.stringify(json), size)).to.equal(JSON.stringify(redactParsed(json)));
    });
    fc.assert(property, { numRuns: 500 });
  });
});
