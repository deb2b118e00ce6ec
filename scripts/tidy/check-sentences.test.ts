import { expect } from "chai";
import { parseSource } from "./check-file.ts";
import { checkSentences } from "./check-sentences.ts";

const PATH = "packages/manager/src/leader/election.ts";
const TEXTS = parseSource(
  "packages/common/src/texts.ts",
  'export const GONE = "it was removed"; export const CODE = "removed";',
);

function check(text: string, readers: Record<string, string> = {}): readonly string[] {
  const findings = checkSentences([TEXTS, parseSource(PATH, text)], readers);
  return findings.map(({ path, line }) => `${path.split("/").at(-1)}:${line}`);
}

describe("tidy: sentences", () => {
  const refused = [
    'a.startsWith("rolled back");',
    'a.endsWith(" yet");',
    'a.includes(", except ");',
    'a.indexOf("is not served");',
    'a.split("\\nRun: the command");',
    'a === "node was removed";',
    `a !== \`node \${name} is drained\`;`,
    'switch (a) { case "member is dead": }',
    "/^it was removed/.test(a);",
    "/service (\\S+) already exists/.exec(a);",
    "a.match(/silent for/);",
    'a.replace(/^Cannot start: /, "");',
    'new RegExp("is " + "not ready").test(a);',
    '["not ready", "shut down"].includes(a);',
    'new Set(["not ready"]).has(a);',
    // One word is enough where the name says that it is a sentence.
    'error.message.includes("exists");',
    'row.reason?.startsWith("removed");',
    "/denied/.test(String(error));",
    '(note ?? "").trim().endsWith("back");',
    "texts.some((text) => error.includes(text));",
    // Constants
    'const GONE = "it was removed"; a.startsWith(GONE);',
    `function f() { const reason = \`node \${name} is drained\`; return a === reason; }`,
    'const EVENTS = { dead: "member is dead" } as const; a === EVENTS.dead;',
    `const A = "it was"; const B = new RegExp(\`^\${A}\`); B.test(a);`,
    'import { GONE } from "./texts.ts"; a.startsWith(GONE);',
    'import { GONE as PREFIX } from "./texts.ts"; a.startsWith(PREFIX);',
  ];
  for (const code of refused) {
    it(`refuses ${code}`, () => expect(check(code)).to.deep.equal(["election.ts:1"]));
  }

  const allowed = [
    'reason === "node-down";',
    'error.includes("EADDRINUSE");',
    'path.startsWith("/skein/v1");',
    'message.split("\\n");',
    'a.replace("*", "the whole cluster");',
    "/^[a-z ]+ \\d+ (?<name>\\w+)$/.test(a);",
    "stored.message === reported.message;",
    'const hint = "try it again"; hint !== undefined;',
    'const GONE = "it was removed"; function f(GONE) { return a === GONE; }',
    'import { CODE } from "./texts.ts"; a === CODE;',
    "const A = B; const B = A; a === A;",
  ];
  for (const code of allowed) {
    it(`allows ${code}`, () => expect(check(code)).to.deep.equal([]));
  }

  const TWO = 'function a() { b.includes("No space"); }\nconst c = () => b.includes("No space");';

  it("allows a listed file, or only a listed declaration", () => {
    expect(check(TWO, { "manager/leader/election.ts": "tar" })).to.deep.equal([]);
    expect(check(TWO, { "manager/leader/election.ts a": "tar" })).to.deep.equal(["election.ts:2"]);
    expect(check(TWO, { "manager/leader/election.ts c": "tar" })).to.deep.equal(["election.ts:1"]);
  });

  it("refuses an entry whose place reads no sentence", () => {
    const readers = { "manager/leader/election.ts": "tar", "common/texts.ts": "tar" };
    expect(check(TWO, readers)).to.deep.equal(["sentence-readers.ts:1"]);
  });
});
