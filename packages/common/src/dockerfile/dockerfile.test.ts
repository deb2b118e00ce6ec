/** The Dockerfile reader, its words, and .dockerignore. */
import { expect } from "chai";
import fc from "fast-check";
import { BuildError } from "./build-error.ts";
import { parseDockerfile } from "./dockerfile.ts";
import { parseDockerignore } from "./dockerignore.ts";
import { createNameMatcher } from "./wildcard.ts";
import { expandHereDocument, expandShellWord, splitShellWords } from "./words.ts";

const RUNS = { numRuns: 500 };
const toText = (...units: string[]) =>
  fc.string({ unit: fc.constantFrom(...units), maxLength: 14 });

function parseSteps(text: string) {
  const read = parseDockerfile(text);
  if (!read.ok) throw new Error(read.error);
  return read.value.stages.flatMap(({ steps }) => steps);
}

describe("the Dockerfile reader", () => {
  it("reads flags, lower case and the escape directive", () => {
    const [step] = parseSteps("# escape=`\r\nfrom a\r\ncopy --link --from=b c:\\ `\r\nd");
    expect(step).to.include({ keyword: "COPY", rest: "c:\\ d", line: 3 });
    expect(Object.fromEntries(step?.flags ?? [])).to.deep.equal({ link: "true", from: "b" });
  });

  it("reads several here-documents, and takes no quoted text or shift for one", () => {
    const steps = parseSteps(
      `FROM a\nRUN a <<-A 3<< 'B'\n\tx\n\tA\ny\nB\nRUN "<<C" $((1 << 2)) <<<D`,
    );
    const documents = steps.map((step) =>
      step.documents.map((document) => `${document.text}${document.expands}`),
    );
    expect(documents).to.deep.equal([["x\ntrue", "y\nfalse"], []]);
  });

  const errors = {
    "# nothing": "has no FROM",
    "RUN a": "line 1: RUN needs a FROM",
    "FROM a b": "line 1: expected FROM image",
    "FROM a\n\nRUM b": "line 3: unknown instruction: RUM",
    "FROM a\nCOPY b": "expected COPY source destination",
    "FROM a\nENV a=b c": "quote a value",
    "FROM a\nRUN --security=insecure b": "it accepts --mount, --network",
    "FROM a\nRUN <<END\nb": 'missing "END"',
    "FROM a\nONBUILD FROM b": "FROM is not allowed in ONBUILD",
    [`FROM a\n${"RUN b\n".repeat(2000)}`]: "more than 2000 instructions",
  };
  for (const [text, reason] of Object.entries(errors)) {
    it(`refuses: ${reason}`, () => expect(() => parseSteps(text)).to.throw(reason));
  }

  it("reads the same command wherever its line is continued", () => {
    const gap = fc.constantFrom("\\\n", "\\ \t\r\n", "\\\n\n", "\\\n  # note \\\n");
    const fragments = fc.array(fc.tuple(gap, fc.constantFrom("a", " b", '"', "FROM", "c#")));
    const property = fc.property(fragments, (parts) => {
      const steps = parseSteps(`FROM a\nRUN x${parts.flat().join("")}\nUSER y`);
      expect(steps.map(({ rest }) => rest)).to.deep.equal([
        `x${parts.map(([, text]) => text).join("")}`,
        "y",
      ]);
    });
    fc.assert(property, RUNS);
  });

  it("keeps any text in a here-document as it is", () => {
    const property = fc.property(toText("\n", "FROM x", "\\", "#", " END", "<<A", "\t"), (text) => {
      const steps = parseSteps(`FROM a\nCOPY <<END b\n${text}\nEND`);
      expect(steps.map(({ documents }) => documents[0]?.text)).to.deep.equal([`${text}\n`]);
    });
    fc.assert(property, RUNS);
  });

  it("names a line for whatever it refuses", () => {
    const units = ["\nRUN ", "\nENV ", "\nCOPY ", "ONBUILD ", "<<", "--", ..."\n\\\"'[]=a #"];
    const property = fc.property(toText(...units), (text) => {
      const read = parseDockerfile(`FROM a\n${text}`);
      return read.ok || /^line \d+: /.test(read.error);
    });
    fc.assert(property, RUNS);
  });
});

describe("a word of a Dockerfile", () => {
  const scope = { variables: new Map(Object.entries({ V: "1.2.3", E: "" })), escaper: "\\" };
  const braced = (inner: string): string => expandShellWord(`\${${inner}}`, scope);
  const results = {
    V: "1.2.3",
    "E:-x": "x",
    "E-x": "",
    "N-$V": "1.2.3",
    "E:+x": "",
    "E+x": "x",
    "V#*.": "2.3",
    "V##*.": "3",
    "V%.*": "1.2",
    "V%%.*": "1",
    "V#x": "1.2.3",
    "V/./-": "1-2.3",
    "V//.": "123",
  };
  for (const [inner, result] of Object.entries(results)) {
    it(`\${${inner}} is "${result}"`, () => expect(braced(inner)).to.equal(result));
  }

  it("loses its quotes, which a here-document keeps", () => {
    const text = String.raw`'$V' "$V\n" \$V $`;
    expect(expandShellWord(text, scope)).to.equal(String.raw`$V 1.2.3\n $V $`);
    expect(expandHereDocument(text, scope)).to.equal(String.raw`'1.2.3' "1.2.3\n" $V $`);
  });

  it("is refused when a required variable is empty, or variables nest without end", () => {
    expect(() => braced("E:?give it")).to.throw(BuildError, "E: give it");
    expect(() => expandShellWord("${a:-".repeat(50_000), scope)).to.throw(BuildError, "nest");
  });

  it("round-trips through its quoted form", () => {
    const property = fc.property(fc.array(toText(..."\\\"'$V{} é")), (words) => {
      const line = words.map((word) => `"${word.replaceAll(/["$\\]/g, "\\$&")}"`).join(" ");
      expect(splitShellWords(line, "\\").map((word) => expandShellWord(word, scope))).to.deep.equal(
        words,
      );
    });
    fc.assert(property, RUNS);
  });
});

describe(".dockerignore", () => {
  const rows: readonly (readonly [patterns: string, ignored: string, kept: string])[] = [
    ["*.md", "a.md", "docs/a.md"],
    ["**/*.md", "a/b/c.md", "a/md"],
    ["/out/", "out/a/b", "src/out"],
    ["out/**", "out/a", "out"],
    ["*\n!src/main", "src/other", "src/main/a"],
    ["!a\n?\r\n#bb", "a", "#bb"],
  ];
  for (const [patterns, ignored, kept] of rows) {
    it(`${JSON.stringify(patterns)} ignores ${ignored} and keeps ${kept}`, () => {
      expect([ignored, kept].map(parseDockerignore(patterns).ignores)).to.deep.equal([true, false]);
    });
  }

  it("matches a name as the same regular expression does", () => {
    const property = fc.property(
      toText("a", "*", "?", "[a-b]", "[^a]"),
      toText(..."abc"),
      (pattern, name) => {
        const source = pattern.replaceAll("?", ".").replaceAll(/\*+/g, ".*");
        return createNameMatcher(pattern)(name) === new RegExp(`^${source}$`).test(name);
      },
    );
    fc.assert(property, RUNS);
  });

  it("never skips a directory that holds a kept file", () => {
    const path = fc.constantFrom("a", "b", "a/a", "a/b", "b/a/b");
    const property = fc.property(
      toText("a/", "b/", "*/", "**/", "\n", "\n!"),
      path,
      path,
      (text, parent, child) => {
        const { ignores, mayKeepBelow } = parseDockerignore(`*\n${text}`);
        return !ignores(parent) || mayKeepBelow(parent) || ignores(`${parent}/${child}`);
      },
    );
    fc.assert(property, RUNS);
  });
});
