import { expect } from "chai";
import { checkFile, parseSource } from "./check-file.ts";

const CORE = "packages/manager/src/leader/election.ts";
const SHELL = "packages/manager/src/api/shell/server.ts";
const TEST = "packages/manager/src/leader/election.test.ts";
const FIXTURE = "packages/manager/src/leader/election.testing.ts";
const HEAD = "/** What it is. */\n";

interface Row {
  readonly name: string;
  readonly path?: string;
  readonly text: string;
  readonly rules: readonly string[];
}

const rows: readonly Row[] = [
  { name: "a clean core file", text: "export const a = 1;", rules: [] },
  { name: "Date in the core", text: "export const a = Date.now();", rules: ["pure-core"] },
  { name: "Date in a shell", path: SHELL, text: "export const a = Date.now();", rules: [] },
  { name: "the date of a number", text: "export const a = new Date(b).getUTCDay();", rules: [] },
  { name: "today's date", text: "export const a = new Date();", rules: ["pure-core"] },
  { name: "the date of a text", text: 'export const a = new Date("1 May");', rules: ["pure-core"] },
  { name: "a date in parts", text: "export const a = new Date(2026, 1);", rules: ["pure-core"] },
  { name: "local time", text: "export const a = new Date(b).getDay();", rules: ["pure-core"] },
  { name: "Math.random", text: "export const a = Math.random();", rules: ["pure-core"] },
  { name: "Math.min", text: "export const a = Math.min(1, 2);", rules: [] },
  { name: "setTimeout", text: "export const a = () => setTimeout(b, 1);", rules: ["pure-core"] },
  { name: "async", text: "export async function a() {}", rules: ["pure-core"] },
  { name: "a field named process", text: "export const a = spec.process;", rules: [] },
  { name: "a key named process", text: "export const a = { process: 1 };", rules: [] },
  {
    name: "a parameter named process",
    text: "export const a = (process) => process.x;",
    rules: [],
  },
  { name: "process itself", text: "export const a = process.env;", rules: ["pure-core"] },
  { name: "fetch", path: SHELL, text: "export const a = fetch(b);", rules: ["outbound"] },
  ...[
    "fs.promises.rm(a, { recursive: true });",
    "rmSync(a, options);",
    "rmdirSync(a, { ...options });",
    'spawn("rm", ["-fr", a]);',
    'run("cd a && rm -f -R b");',
    'run(["find", a, "-delete"]);',
  ].map((text) => ({ name: text, path: SHELL, text, rules: ["remove-tree"] })),
  { name: "removal of a file", path: SHELL, text: "rm(a, { force: true });", rules: [] },
  { name: "removal in a test", path: FIXTURE, text: "rm(a, { recursive: true });", rules: [] },
  {
    name: "more removals than a file is allowed",
    path: "packages/worker/src/builder/workspace.ts",
    text: 'run("rm -r a", "rm -r b");',
    rules: ["remove-tree"],
  },
  { name: "a local fetch", path: SHELL, text: "export const a = (fetch) => fetch();", rules: [] },
  { name: "all of https", path: SHELL, text: 'import a from "node:https";', rules: ["outbound"] },
  { name: "get", path: SHELL, text: 'import { a, get } from "node:http";', rules: ["outbound"] },
  { name: "a server", path: SHELL, text: 'import { createServer } from "node:http";', rules: [] },
  { name: "node: in the core", text: 'import { a } from "node:fs";', rules: ["import"] },
  { name: "node: in a shell", path: SHELL, text: 'import { a } from "node:fs";', rules: [] },
  {
    name: "Date in a folder that is listed as shell",
    path: "packages/worker/src/engine/a.ts",
    text: "export const a = Date.now();",
    rules: [],
  },
  {
    name: "Date in a pure file of such a folder",
    path: "packages/worker/src/engine/mounts/dns-files.ts",
    text: "/** A file. */\nexport const a = Date.now();",
    rules: ["pure-core"],
  },
  { name: "core to shell", text: 'import { a } from "../shell/b.ts";', rules: ["import"] },
  { name: "shell to core", path: SHELL, text: 'import { a } from "../../leader/b.ts";', rules: [] },
  {
    name: "manager to worker",
    path: SHELL,
    text: 'import { a } from "@skein/worker/agent/agent";',
    rules: ["import"],
  },
  {
    name: "core to an adapter",
    text: 'import { a } from "@skein/common/system/fs/file-disk";',
    rules: ["import"],
  },
  {
    name: "a package to the tests",
    path: SHELL,
    text: 'import { a } from "../../../../test/sim/x.ts";',
    rules: ["import"],
  },
  {
    name: "a test to anything",
    path: FIXTURE,
    text: 'import { a } from "@skein/worker/agent/agent";',
    rules: [],
  },
  {
    name: "a folder to one above it",
    path: "packages/manager/src/trust/a.ts",
    text: 'import { a } from "../api/shell/backend.ts";',
    rules: ["import"],
  },
  {
    name: "a model to its drawing",
    path: "packages/dashboard/src/model/grid.ts",
    text: 'import { a } from "../page/loom.tsx";',
    rules: ["import"],
  },
  ...[
    'import type { A } from "../page/store.ts";',
    'export const a = () => import("../page/store.ts");',
    'export type A = import("@skein/dashboard/page/store").A;',
  ].map((text) => ({
    name: `the dashboard's model to its page: ${text}`,
    path: "packages/dashboard/src/model/grid.ts",
    text,
    rules: ["import"],
  })),
  {
    name: "node: in a page",
    path: "packages/dashboard/src/page/grid.tsx",
    text: 'import { a } from "node:fs";',
    rules: ["import"],
  },
  { name: "any", text: "export const a: any = 1;", rules: ["any"] },
  { name: "non-null", text: "export const a = b!;", rules: ["non-null"] },
  { name: "enum", text: "export enum A { B }", rules: ["enum"] },
  { name: "default export", text: "export default 1;", rules: ["default-export"] },
  {
    name: "parameter property",
    text: "export class A { constructor(readonly b: number) {} }",
    rules: ["parameter-property"],
  },
  { name: "five parameters", text: "export function a(b, c, d, e, f) {}", rules: ["parameters"] },
  {
    name: "a long line",
    text: `export const a = "${"x".repeat(100)}" + b;`,
    rules: ["line-length"],
  },
  { name: "a long function", text: longFunction(61), rules: ["function-length"] },
  { name: "a function at the limit", text: longFunction(60), rules: [] },
  {
    name: "blank lines and comments beyond the limit",
    text: longFunction(60).replace("\n", "\n\n  // a\n  /*\n   * b\n   */\n"),
    rules: [],
  },
  { name: "a long file", text: "export {};\n".repeat(600), rules: ["file-length"] },
  { name: "a test", path: TEST, text: "describe('a', () => it('b', c));", rules: [] },
  { name: "a test file without a test", path: TEST, text: "// it('a', b);", rules: ["no-test"] },
  { name: "an imported test", path: FIXTURE, text: 'import "./a.test.ts";', rules: ["import"] },
  { name: "a fixture in the product", text: 'import "./a.testing.ts";', rules: ["import"] },
  { name: "a pure fixture in the product", text: 'import "./testing/a.ts";', rules: ["import"] },
  ...[
    "this.skip();",
    "it.skip('a', b);",
    "(a ? describe : describe.skip)('b', c);",
    "xit('a', b);",
    "it('a');",
    "this.pending = a;",
  ].map((text) => ({ name: text, path: FIXTURE, text, rules: ["skip"] })),
  { name: "a skip with a reason", path: FIXTURE, text: "skip(this, 'no git');", rules: [] },
  { name: "a clock that skips", path: FIXTURE, text: "clock.skip(1000);", rules: [] },
  { name: "it.only", path: TEST, text: "it.only('a', () => {});", rules: ["only"] },
  { name: "process.kill", path: FIXTURE, text: "process.kill(pid);", rules: ["kill"] },
  { name: "its own signal", path: SHELL, text: "process.kill(process.pid);", rules: [] },
  { name: "a long describe", path: FIXTURE, text: longDescribe(100), rules: [] },
];

describe("tidy", () => {
  for (const { name, path = CORE, text, rules } of rows) {
    it(`${rules.length === 0 ? "accepts" : "finds"} ${name}`, () => {
      const found = checkFile(parseSource(path, HEAD + text));
      expect([...new Set(found.map((finding) => finding.rule))]).to.deep.equal(rules);
    });
  }

  it("asks a core file for a header, on top or at its first declaration", () => {
    const rulesOf = (text: string): string[] =>
      checkFile(parseSource(CORE, text)).map(({ rule }) => rule);
    expect(rulesOf("export const a = 1;")).to.deep.equal(["header"]);
    expect(rulesOf('import type { B } from "./b.ts";\n\n/** It. */\nexport const a = 1;')).to.be
      .empty;
  });

  it("names the line", () => {
    const [finding] = checkFile(parseSource(CORE, `${HEAD}\n\nexport const a = Date.now();`));
    expect(finding?.line).to.equal(4);
  });
});

function longFunction(lines: number): string {
  return `export function a() {\n${"  b();\n".repeat(lines - 2)}}`;
}

function longDescribe(lines: number): string {
  return `describe("a", () => {\n${"  b();\n".repeat(lines)}});`;
}
