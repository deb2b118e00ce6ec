import type { Stats } from "node:fs";
import { expect } from "chai";
import { splitFileTree } from "./copy-parts.ts";
import type { FileTreeEntry } from "./rootfs.ts";

function createEntry(name: string, size?: number): FileTreeEntry {
  const stats = { size: size ?? 4096, isFile: () => size !== undefined } as Stats;
  return { name, path: name, stats };
}

/** Twenty directories of fifty files. */
function createTree(fileBytes: number): FileTreeEntry[] {
  const folders = Array.from({ length: 20 }, (_, at) => [
    createEntry(`src/${at}`),
    ...Array.from({ length: 50 }, (_, file) => createEntry(`src/${at}/${file}`, fileBytes)),
  ]);
  return [createEntry(""), createEntry("src"), ...folders.flat()];
}

const listNames = (part: readonly FileTreeEntry[]): string => part.map(({ name }) => name).join();

describe("the parts of a COPY", () => {
  it("are one for a small tree", () => {
    const tree = createTree(1000);
    expect(splitFileTree(tree)).to.deep.equal([tree]);
  });

  it("have each file once, in order, and the directories above it", () => {
    const tree = createTree(200_000);
    const parts = splitFileTree(tree);
    expect(parts.length).to.be.within(6, 24);
    const isFile = ({ stats }: FileTreeEntry): boolean => stats.isFile();
    expect(parts.flat().filter(isFile)).to.deep.equal(tree.filter(isFile));
    for (const part of parts) {
      const parents = part.filter(isFile).map(({ name }) => name.replace(/\/\d+$/, ""));
      expect(part.map(({ name }) => name)).to.include.members(["src", ...parents]);
    }
  });

  it("keep small neighbors apart from a large directory", () => {
    const tree = [...createTree(200_000), createEntry("x.js", 100), createEntry("y.js", 100)];
    expect(splitFileTree(tree).map(listNames).at(-1)).to.equal("x.js,y.js");
  });

  it("stay as they are away from a new file", () => {
    const tree = createTree(200_000);
    const before = new Set(splitFileTree(tree).map(listNames));
    const after = splitFileTree(tree.toSpliced(3, 0, createEntry("src/0/new", 3_000_000)));
    expect(after.filter((part) => !before.has(listNames(part))).length).to.be.within(1, 2);
  });
});
