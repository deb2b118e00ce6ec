/** Reads the code blocks of one page of the manual. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";

type BlockReader = (heading: string, language?: string) => readonly string[];

/** `path` is below docs/. The reader fails if the section has no such block. */
export function openPage(path: string): BlockReader {
  const sections = readFileSync(join(findPackageRoot(), "docs", path), "utf8").split("\n## ");
  return (heading, language = "sh") => {
    const section = sections.find((part) => part.startsWith(`${heading}\n`)) ?? "";
    const blocks = [...section.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, "gs"))];
    expect(blocks, `${path}: ${heading}`).not.to.have.length(0);
    return blocks.map(([, block = ""]) => block);
  };
}
