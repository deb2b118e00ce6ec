import { scalarText, type YamlTree } from "@skein/compose/tree";
import { expect } from "chai";
import * as fc from "fast-check";
import { stringify } from "yaml";
import { parseYamlFile, parseYamlTree } from "./read-yaml.ts";

function read(text: string): YamlTree {
  const file = parseYamlTree(text);
  return file.ok ? file.value : file.error;
}

describe("handwritten YAML", () => {
  const scalars: readonly (readonly [string, YamlTree])[] = [
    ["0440", "0440"],
    ["9223372036854775807", "9223372036854775807"],
    ["3.10", "3.10"],
    ["1e3", "1e3"],
    ["0x1F", "0x1F"],
    ["22:22", "22:22"],
    ["yes", "yes"],
    ["True", "True"],
    ["1_000", "1_000"],
    ["-0", "-0"],
    [".5", ".5"],
    ["2001-01-01", "2001-01-01"],
    ["80", 80],
    ["-1", -1],
    ["0.5", 0.5],
    ["true", true],
    ["~", null],
    ["", null],
    ["'80'", "80"],
    ["!!str 80", "80"],
    ['"a\\tb"', "a\tb"],
    ["|\n  a\n  b\n", "a\nb\n"],
    [">-\n  a\n  b\n", "a b"],
  ];
  for (const [written, value] of scalars) {
    it(`${JSON.stringify(written)} is ${JSON.stringify(value)}`, () => {
      expect(read(`a: ${written}`)).to.deep.equal({ a: value });
    });
  }

  it("merges maps: own keys first, then those of the earlier map", () => {
    const text = "x: &x {a: 1, b: 1}\ny: &y {b: 2, c: 2}\nz:\n  c: 3\n  <<: [*x, *y]\n  '<<': 4";
    expect(read(text)).to.have.deep.property("z", { a: 1, b: 1, c: 3, "<<": 4 });
    expect(read("a:\n  <<: text")).to.match(/^line 2: << takes a map/);
  });

  it("resolves an alias to the latest anchor before it", () => {
    expect(read("a: &x 1\nb: *x\nc: &x 2\nd: *x")).to.deep.equal({ a: 1, b: 1, c: 2, d: 2 });
    expect(read("a: &x [*x]")).to.equal("line 1: *x has no &x before it");
  });

  it("takes thousands of aliases that copy little", () => {
    const services = Array.from({ length: 5000 }, (_, at) => `  s${at}: {<<: *app}`);
    const file = parseYamlFile(
      `app: &app {image: host, labels: {a: b}}\nservices:\n${services.join("\n")}`,
    );
    expect(file.ok).to.equal(true);
  });

  it("quickly refuses deep nesting and alias bombs", () => {
    for (const text of ["[".repeat(100_000), `${"a: {".repeat(600)}${"}".repeat(600)}`]) {
      expect(read(text)).to.match(/nested deeper than 500 levels|line 1/);
    }
    const bomb = Array.from(
      { length: 30 },
      (_, at) => `k${at + 1}: &k${at + 1} [*k${at}, *k${at}]`,
    );
    expect(read(`k0: &k0 [x]\n${bomb.join("\n")}`)).to.match(/use fewer aliases/);
  });

  it("names mistakes from pasting out of a web page", () => {
    expect(read("```yaml\na: 1\n```")).to.match(/^line 1: ``` is Markdown/);
    expect(read("a:\n  b:\u00a0x\n  c: y")).to.match(/^line 2: contains a non-breaking space/);
  });

  it("has several documents, or none", () => {
    const file = parseYamlFile("a: 1\n---\nb: 2\n");
    expect(file.ok && file.value.trees).to.deep.equal([{ a: 1 }, { b: 2 }]);
    expect(read("")).to.equal(null);
    expect(read("# only this")).to.equal(null);
  });

  it("knows the line of a key, with dots and in lists", () => {
    const file = parseYamlFile(
      "services:\n  web:\n    labels:\n      a.b: 1\n    ports:\n      - 80\n      - 81",
    );
    const line = (path: string): number => (file.ok ? file.value.lines.find(path).line : 0);
    const paths = ["services.web.labels.a.b", "services.web.ports.1", "services.web.none", "x"];
    expect(paths.map(line)).to.deep.equal([4, 7, 2, 1]);
  });

  /** Turns numbers into strings, since the reader keeps some numbers as they were written. */
  const texts = (tree: YamlTree): YamlTree =>
    JSON.parse(JSON.stringify(tree, (_, one) => (typeof one === "number" ? String(one) : one)));

  it("(property) reads what was written back as the same", () => {
    fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 4 }), (value) => {
        const tree = JSON.parse(JSON.stringify(value)) as YamlTree;
        expect(texts(read(stringify(tree)))).to.deep.equal(texts(tree));
      }),
    );
  });

  it("(property) keeps the written form of every scalar without quotes", () => {
    const word = fc.stringMatching(/^[\w.+-][\w.+:-]{0,20}\w$/);
    fc.assert(
      fc.property(word, (written) => {
        fc.pre(!/^null$/i.test(written) && !written.startsWith("- "));
        expect(scalarText((read(`a: ${written}`) as { a: YamlTree }).a)).to.equal(written);
      }),
    );
  });

  it("(property) never throws, and gives the line of each error", () => {
    const part = fc.constantFrom(
      ...[
        "a",
        "b: ",
        "- ",
        "\n",
        "\n  ",
        "\t",
        "{",
        "}",
        "[",
        "]",
        ",",
        "&x ",
        "*x",
        "<<: ",
        "---\n",
      ],
      ...[
        "!reset ",
        "!override ",
        "!!int ",
        "'",
        '"',
        "|\n",
        ">",
        "#",
        "%YAML 1.1\n",
        "? ",
        "\u0000",
      ],
    );
    const text = fc.oneof(
      fc.string({ unit: "binary" }),
      fc.array(part).map((all) => all.join("")),
    );
    fc.assert(
      fc.property(text, (written) => {
        const file = parseYamlFile(written);
        if (!file.ok) expect(file.error).to.match(/^\d+: \S/);
      }),
      { numRuns: 300 },
    );
  });
});
