/** The tests that every table of excuses must pass. */
import { readFileSync } from "node:fs";
import { expect } from "chai";
import type { Quote } from "./excuses.ts";
import type { ExcuseReport } from "./report.ts";

/** Runs a scenario under the simulator's checks. Several excuses may share one. */
export type ExcuseExample = () => ExcuseReport | undefined;

export function itQuotesTheManual(table: readonly { name: string; manual: Quote }[]): void {
  it("each quote the manual", () => {
    const outdated = table.filter(({ manual }) => !readPage(manual.page).includes(manual.text));
    expect(outdated.map(({ name }) => name)).to.deep.equal([]);
  });
}

/** An excuse that no example needs should be removed. */
export function itNeedsEachExcuse(examples: Readonly<Record<string, ExcuseExample>>): void {
  const reports = new Map<ExcuseExample, ExcuseReport | undefined>();
  for (const [name, example] of Object.entries(examples)) {
    it(`are all needed: ${name}`, () => {
      if (!reports.has(example)) reports.set(example, example());
      expect(reports.get(example)?.needed).to.include(name);
    });
  }
}

function readPage(page: string): string {
  return readFileSync(new URL(`../../docs/${page}`, import.meta.url), "utf8")
    .replaceAll(/\s+/g, " ")
    .replaceAll("**", "")
    .replaceAll(/\[([^\]]+)\]\([^)]+\)/g, "$1");
}
