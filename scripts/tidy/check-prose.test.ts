import { expect } from "chai";
import { checkHistory, checkLengths, checkSourceVersions } from "./check-prose.ts";

describe("tidy of history", () => {
  const VERSIONS = ["0.1.0", "0.1.0", "0.2.0", "0.13.0", "0.14.0"];
  const findLines = (text: string, path = "docs/guides/a.md") =>
    checkHistory(new Map([[path, `# A\n${text}`]]), VERSIONS).map(({ line }) => line);

  for (const text of [
    "Since 0.2.0, it waits.",
    "It changed in 0.13.0.",
    "0.3.0 was a development build",
    "(v0.1.0 build 2)",
    "tar -xzf skein-0.13.0.tgz",
    "restic 0.13.0 works with Skein 0.13.0",
  ]) {
    it(`refuses "${text}"`, () => expect(findLines(text)).to.deep.equal([2]));
  }

  for (const text of [
    "tar -xzf skein-0.14.0.tgz",
    "10.0.1.0/24, 192.0.2.0 and 0.1.0.0/16",
    "Docker 20.1.0, and 0.2.01",
    "restic 0.13.0, `crun` 0.2.0 and left-pad@0.1.0",
    "0.0.9 and 0.15.0 were never released",
  ]) {
    it(`accepts "${text}"`, () => expect(findLines(text)).to.deep.equal([]));
  }

  it("checks every page but the page of versions and the changelog", () => {
    const paths = ["README.md", "examples/a/README.md", "docs/internals/a.md"];
    const all = [...paths, "CHANGELOG.md", "docs/operations/versions.md"];
    expect(all.filter((path) => findLines("0.2.0", path).length > 0)).to.deep.equal(paths);
  });
});

describe("tidy of versions in the source", () => {
  const findLines = (text: string) =>
    checkSourceVersions(new Map([["a.ts", `\n${text}`]]), ["0.1.0", "0.9.0", "0.16.0"]).map(
      ({ line }) => line,
    );

  for (const text of ['"it needs Skein 0.10.0"', "// Absent before 0.3.0.", "// Until 0.17.0"]) {
    it(`refuses ${text}`, () => expect(findLines(text)).to.deep.equal([2]));
  }

  for (const text of ["// 0.9.0 and 0.16.0", "// restic 0.14.0", '"10.0.3.0", 0.0.4 and 28.2.0']) {
    it(`accepts ${text}`, () => expect(findLines(text)).to.deep.equal([]));
  }
});

describe("tidy of page lengths", () => {
  const findLong = (words: number, paths: readonly string[]) => {
    const pages = new Map(paths.map((path) => [path, "word\n ".repeat(words)]));
    return checkLengths(pages).map(({ path }) => path);
  };
  const TASKS = ["docs/guides/a.md", "docs/operations/a.md", "docs/guides/security.md"];

  it("refuses a guide or operations page above 1,500 words", () => {
    expect(findLong(1500, TASKS)).to.deep.equal([]);
    expect(findLong(1501, TASKS)).to.deep.equal(TASKS);
  });

  it("counts the words between examples, but none inside them", () => {
    const example = "```console\n$ skein ls\nNAME\n```\n";
    const check = (words: number) =>
      checkLengths(new Map([["docs/guides/a.md", example + "word\n".repeat(words) + example]]));
    expect(check(1500)).to.deep.equal([]);
    expect(check(1501)).to.have.length(1);
  });

  it("lets pages for look-up be longer", () => {
    const names = ["troubleshooting", "versions"];
    const paths = names.map((name) => `docs/operations/${name}.md`);
    expect(findLong(5000, [...paths, "docs/reference/a.md", "README.md"])).to.deep.equal([]);
  });
});
