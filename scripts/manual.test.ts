/** Checks the manual against the code. test/cli/full/manual.test.ts runs its examples. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { HELP_FOOTER } from "@skein/cli/commands/help/first-help";
import { GUESSES } from "@skein/cli/commands/help/guesses";
import { createProgram } from "@skein/cli/program";
import { PROBLEM_SEVERITIES } from "@skein/common/model/problem-kinds";
import { expect } from "chai";
import { require as requireSource } from "tsx/cjs/api";
import { findCommandLines, findUsageError } from "./manual/command-lines.ts";
import { findFiles } from "./test/find-files.ts";
import { anchorsIn } from "./tidy/check-pages.ts";

const UNITS: Readonly<Record<string, number>> = {
  "": 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  ms: 1,
  s: 1000,
  min: 60_000,
  h: 3_600_000,
  days: 86_400_000,
};

/** The other reference pages quote commands in part, or are generated from the commands. */
const REFERENCE_WITH_COMMANDS = `access backups chaos deployments failures images logs nodes
  overlay-networks paths published-ports secrets security services stacks swarm-differences updates
  volumes`.split(/\s+/);

/**
 * What releases name in their help and their examples, as paths in the package. Users keep copies
 * of the examples, so these pages keep their names.
 */
const RELEASED_ADDRESSES = [
  "docs/README.md",
  "docs/guides/database.md",
  "docs/guides/postgres-ha.md",
  "docs/operations/one-server.md",
];

const SCREEN_LINES_MAX = 40;

const read = (path: string): string => readFileSync(path, "utf8");

const program = await createProgram();

describe("the manual", () => {
  const usageErrors = (markdown: string): readonly string[] =>
    findCommandLines(markdown).flatMap((args) => findUsageError(program, args) ?? []);
  const userPages = findFiles(
    "README.md",
    "CONTRIBUTING.md",
    "examples/**/*.md",
    "docs/*.md",
    "docs/guides/**",
    "docs/operations/**",
    ...REFERENCE_WITH_COMMANDS.map((name) => `docs/reference/${name}.md`),
  );

  it("detects unknown commands and options in blocks and inline code", () => {
    const page = [
      "Run `skein node eject x` or `skein COMMAND --help`, not `docker skein --x`.",
      "```sh",
      "cat a | A=1 skein secret create \\\n  --lable a=b x -   # skein --comment",
      "skein run --name --odd -p 1:2 -- node --inspect; skein exec web.1 ls -l",
      "```",
      "```console\n$ skein ls -z\nskein prints this\n```",
    ];
    expect(usageErrors(page.join("\n"))).to.deep.equal([
      "create has no option --lable",
      "ls has no option -z",
      "node has no command eject",
    ]);
  });

  it("finds only real commands in the first help and in the hints for guesses", () => {
    // A hint with `$1` depends on the guess, and has its own tests.
    const texts = [HELP_FOOTER, ...Object.values(GUESSES).filter((hint) => !hint.includes("$"))];
    const lines = texts.join("\n").match(/skein [^,:\n]*?(?=[,:]|\.?$| &&)/gm) ?? [];
    expect(lines.length).to.be.above(30);
    expect(usageErrors(`\`\`\`sh\n${lines.join("\n")}\n\`\`\``)).to.deep.equal([]);
  });

  it("uses only commands and options that exist", () => {
    const errors = userPages.flatMap((path) =>
      usageErrors(read(path)).map((error) => `${path}: ${error}`),
    );
    expect(errors).to.deep.equal([]);
  });

  it("names only test files that exist", () => {
    const paths = userPages.flatMap(
      (path) => read(path).match(/(?<![\w/])(?:packages|scripts|test)\/[\w/.-]+\.ts/g) ?? [],
    );
    expect(paths).not.to.deep.equal([]);
    expect(paths.filter((path) => !existsSync(path))).to.deep.equal([]);
  });

  it("has a README of one screen for each package, whose paths exist", () => {
    const folders = findFiles("packages/*/package.json").map(dirname);
    expect(folders).to.include("packages/raft");
    for (const folder of folders) {
      const readme = read(join(folder, "README.md"));
      expect(readme.split("\n").length, folder).to.be.at.most(SCREEN_LINES_MAX);
      expect(readme, folder).to.match(/^\*\*Read \[`src\/.*first/m);
      expect(readme, folder).to.include("\n## Entry points\n");
      const paths = readme.match(/(?<=`)(?:src|bin|preload)\/[^`]*(?=`)/g) ?? [];
      const missing = paths.filter((path) => !existsSync(join(folder, path)));
      expect(missing, folder).to.deep.equal([]);
    }
  });

  it("names only source files that exist where it explains the architecture", () => {
    const text = read("README.md") + read("docs/internals/architecture.md");
    const paths = text.match(/(?<=`)[a-z]+\/src\/[\w/.-]+(?=`)/g) ?? [];
    expect(paths).to.include("raft/src/election.ts");
    expect(paths.filter((path) => !existsSync(join("packages", path)))).to.deep.equal([]);
  });

  it("lists every page in its index", () => {
    const index = read("docs/README.md");
    const pages = findFiles("docs/**/*.md").map((path) => path.slice("docs/".length));
    expect(pages.filter((page) => !index.includes(`](${page})`))).to.deep.equal(["README.md"]);
  });

  it("lists every page in the site's navigation", () => {
    const listed = read("mkdocs.yml").match(/(?<= )\w[\w/-]*\.md$/gm);
    const pages = findFiles("docs/**/*.md").map((path) => path.slice("docs/".length));
    expect(listed).to.have.members(pages);
  });

  it("keeps every address that the source and the examples give, now or in a release", () => {
    const sources = findFiles("packages/*/src/**").filter((path) => !path.includes(".test."));
    const texts = [...sources, ...findFiles("examples/**")].map(read);
    const current = texts.join("\n").match(/docs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [];
    expect(current).not.to.deep.equal([]);
    for (const address of [...RELEASED_ADDRESSES, ...current]) {
      const [path = "", anchor] = address.split("#");
      expect(existsSync(path), address).to.equal(true);
      if (anchor !== undefined) expect([...anchorsIn(read(path))], address).to.include(anchor);
    }
  });

  it("lists each kind of problem once, under its severity", () => {
    const sections = read("docs/reference/problems.md").split("\n## ");
    const headings = { critical: "Critical problems", warning: "Warnings" };
    const documented = Object.entries(headings).flatMap(([severity, heading]) => {
      const section = sections.find((part) => part.startsWith(`${heading}\n`)) ?? "";
      const firstCells = section.match(/^\| `[^|]+/gm) ?? [];
      return (firstCells.join().match(/[a-z-]+/g) ?? []).map((kind) => [kind, severity]);
    });
    expect(documented).to.have.deep.members(Object.entries(PROBLEM_SEVERITIES));
  });

  it("names the problems of nodes, managers and certificates whose remedy no test runs", () => {
    const ofServices = /^(task|job|update|crash|requests|authentication|path-unprotected|label)/;
    const ofData = /^(volume-(?!evicted)|snapshot|standby|retired|offsite|backup|rehearsal|alert)/;
    const kinds = Object.keys(PROBLEM_SEVERITIES).filter(
      (kind) => !ofServices.test(kind) && !ofData.test(kind),
    );
    const [, section = ""] = read("docs/reference/problems.md").split("no command ends\n");
    const listed = section.split("\n## ")[0]?.match(/(?<=`)[a-z-]+(?=`)/g) ?? [];
    // Such a test has the kind at the start of its title.
    const tests = findFiles("test/**/*.test.ts").map(read).join("\n");
    const untested = kinds.filter((kind) => !new RegExp(`it\\(["\`]${kind}: `).test(tests));
    expect(listed).to.have.members(untested);
  });

  it("gives the limits that the code has", () => {
    const files = [...findFiles("packages/**/*limits.ts"), "packages/common/src/disk-policy.ts"];
    const modules: Record<string, unknown>[] = files.map((path) =>
      requireSource(resolve(path), import.meta.url),
    );
    const rows = read("docs/reference/limits.md").match(/^\| (?!Limit \|).*/gm) ?? [];
    expect(rows).not.to.deep.equal([]);
    for (const row of rows) {
      const [, count = "", unit = "", name = ""] = /([\d,]+) ?(\w*) <!-- (\w+) -->/.exec(row) ?? [];
      const values = new Set(modules.flatMap((limits) => limits[name] ?? []));
      const documented = Number(count.replaceAll(",", "")) * (UNITS[unit] ?? Number.NaN);
      expect([...values], row).to.deep.equal([documented]);
    }
  });
});
