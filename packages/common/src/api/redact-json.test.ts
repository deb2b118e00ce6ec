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

function redactParsed(value: unknown, how = "none", parent = ""): unknown {
  if (typeof value === "string") {
    if (how === "arguments") return value.replace(/[ ="\\\n].*/s, "");
    return how === "none" ? value : how === "all" ? "" : value.replace(/=.*/s, "=");
  }
  if (Array.isArray(value)) {
    const program = how === "arguments" ? value.findIndex((item) => typeof item === "string") : -1;
    return value.map((item, at) => {
      return redactParsed(item, program >= 0 && at > program ? "all" : how, parent);
    });
  }
  if (typeof value !== "object" || value === null) return value;
  const members = Object.entries(value).map(([key, item]) => {
    const own = REDACTED_MEMBERS.get(`${parent}.${key}`) ?? REDACTED_MEMBERS.get(key);
    return [key, redactParsed(item, how === "all" ? how : (own ?? how), key)];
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

  it("keeps only the program of a command", () => {
    const spec = { Command: ["sh", "-c"], Args: ["pw"], Healthcheck: { Test: ["CMD", "pw"] } };
    const others = [{ Command: "redis pw" }, { State: { Error: "pw" } }];
    const kept = { Error: "down", recovery: [{ command: "skein volume promote data" }] };
    expect(JSON.parse(redact(JSON.stringify([spec, ...others, kept])))).to.deep.equal([
      { Command: ["sh", ""], Args: [""], Healthcheck: { Test: ["", ""] } },
      { Command: "redis" },
      { State: { Error: "" } },
      kept,
    ]);
  });

  it("agrees with a walk over the parsed value, wherever the bytes are split", () => {
    const text = fc.string({ unit: fc.constantFrom(...'a ="\\{}[],:é\n') });
    const names = [...REDACTED_MEMBERS.keys()].flatMap((name) => name.split("."));
    const key = fc.oneof(text, fc.constantFrom(...names));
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
