/** No message and no page of the manual advises deleting what may hold volumes or backups. */
import { readFileSync } from "node:fs";
import { expect } from "chai";
import { findFiles } from "./test/find-files.ts";
import { isTestCode } from "./tidy/zones.ts";

const DELETE = String.raw`(?<!never |not )\b(?:delete|remove|wipe|erase|clear)`;
const FILES = "(?:manager|volumes|backups)/|member.json";
const STATE = `(?:(?:state|data) director|/var/lib/skein|${FILES})`;
const PRUNE = "(?:docker|skein) (?:system|volume|container) prune";
const COMMAND = String.raw`(?:skein down[\w -]* --purge|${PRUNE}|rm -\w*r)`;
const ADVICE = [
  new RegExp(String.raw`${DELETE} (?:[\w']+ ){0,3}${STATE}`, "gi"),
  new RegExp(String.raw`(?:\b(?:run|use|try|with):?|&&) (?:sudo )?${COMMAND}`, "gi"),
  new RegExp(String.raw`\brm -\w*r\w* \S*(?:skein|state|volumes|backups|raft)`, "gi"),
];

/** Drops comments, and joins the parts of a sentence that spans lines or string literals. */
function findAdvice(source: string): readonly string[] {
  const text = source
    .replaceAll(/^\s*(?:\/\/|\/?\*).*$/gm, "")
    .replaceAll(/["`] \+\s+["`]|`/g, "")
    .replaceAll(/(?:\s|\\n)+/g, " ");
  return ADVICE.flatMap((pattern) => text.match(pattern) ?? []);
}

describe("advice to delete data", () => {
  it("is recognized", () => {
    const samples = [
      '"remove its state " +\n  "directory and join again"',
      "Remove `manager/` from the copy",
      "delete that cluster with\n`skein down --purge`",
      String.raw`"it is full\nRun: docker system prune"`,
      "sudo rm -rf /var/lib/skein",
    ];
    expect(samples.filter((sample) => findAdvice(sample).length === 0)).to.deep.equal([]);
  });

  it("is in no message and on no page", () => {
    const files = findFiles("packages/*/src/**/*.ts", "docs/**/*.md", "README.md");
    expect(files).to.include("docs/reference/errors.md");
    const found = files
      .filter((file) => !isTestCode(file))
      .flatMap((file) => findAdvice(readFileSync(file, "utf8")).map((text) => `${file}: ${text}`));
    expect(found).to.deep.equal([]);
  });
});
