import { expect } from "chai";
import { parseSource } from "./check-file.ts";
import { checkCycles, checkFrozen, FROZEN_LIST, type ImportGraph } from "./check-graph.ts";
import { listImports } from "./imports.ts";

const pathOf = (name: string): string => `packages/manager/src/store/${name}.ts`;
const importing = (...names: string[]): string =>
  names.map((name) => `import "./${name}.ts";`).join("\n");
const listOf = (...names: string[]): string => `# A comment.\n${names.map(pathOf).join("\n")}\n`;

function graphOf(files: Record<string, string>): ImportGraph {
  const sources = Object.entries(files).map(([name, text]) => parseSource(pathOf(name), text));
  return new Map(sources.map((source) => [source.fileName, listImports(source)]));
}

const LOADING = [
  'import {\n  a,\n} from "./a.ts"; // A comment.',
  'import { type A } from "./a.ts";',
  'import * as a from "@skein/manager/store/a";',
  'import "./a.ts";',
  'import "./a.js";',
  'export * from "./a.ts";',
  'export { a } from "../store/a.ts";',
  'const load = () => import("./a.ts");',
];
const ERASED = [
  'import type { A } from "./a.ts";',
  'export type { A } from "./a.ts";',
  'type A = typeof import("./a.ts");',
];

describe("tidy, on import cycles", () => {
  it("finds one within a folder, through every form of import", () => {
    for (const b of [...LOADING, ...ERASED]) {
      expect(checkCycles(graphOf({ a: importing("b"), b })), b).to.have.length(1);
    }
  });

  it("names the files of a cycle through two folders", () => {
    const graph = graphOf({
      a: importing("b"),
      b: importing("x/c"),
      "x/c": importing("d", "../b"),
    });
    const advice = `${["b", "x/c", "b"].map(pathOf).join(" -> ")}: move what both need`;
    expect(checkCycles(graph)).to.deep.equal([
      { path: pathOf("x/c"), line: 2, rule: "cycle", advice },
    ]);
  });

  it("allows two ways to one file, and ignores comments", () => {
    const graph = graphOf({ a: importing("b", "c"), b: importing("c"), c: `// ${importing("a")}` });
    expect(checkCycles(graph)).to.deep.equal([]);
  });
});

describe("tidy, on frozen files", () => {
  const graph = graphOf({ store: importing("a"), a: importing("b"), b: importing("c"), d: "" });
  const found = (...names: string[]): string[] =>
    checkFrozen(graph, listOf(...names)).map(({ path, line }) => `${path}:${line}`);

  it("accepts the exact list", () => {
    expect(found("store", "a", "b", "c")).to.deep.equal([]);
  });

  it("reports the import that leaves the list", () => {
    expect(found("store", "a")).to.deep.equal([`${pathOf("a")}:1`]);
    expect(found()).to.deep.equal([`${pathOf("store")}:1`]);
  });

  it("reports an entry that apply does not reach", () => {
    expect(found("store", "a", "b", "c", "d")).to.deep.equal([`${FROZEN_LIST}:6`]);
  });

  it("follows only the imports that load a file", () => {
    const loads = (store: string): boolean =>
      checkFrozen(graphOf({ store }), listOf("store")).length > 0;
    expect([...LOADING, ...ERASED].filter(loads)).to.deep.equal(LOADING);
  });
});
