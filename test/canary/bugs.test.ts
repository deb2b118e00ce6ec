/** The planted bugs run only in the long tier. These checks report a stale one on every commit. */
import { existsSync, readFileSync } from "node:fs";
import { expect } from "chai";
import { checkNewerEdits } from "../failures/support/newer-manager.ts";
import { PLANTED_BUGS } from "./bugs.ts";
import { orderSeeds } from "./first-seeds.ts";
import { applyEdit, type PlantedBug } from "./planted-bug.ts";

/** At least this many bugs must be caught by a simulator rather than by a dedicated test. */
const BY_SIMULATORS_MIN = 20;

describe("the list of planted bugs", () => {
  const all = PLANTED_BUGS.flatMap(({ bugs }) => bugs);

  it("has only bugs whose edits still apply, one after the other", () => {
    for (const { name, edits } of all) {
      const texts = new Map<string, string>();
      for (const edit of edits) {
        const edited = applyEdit(texts.get(edit.file) ?? readFileSync(edit.file, "utf8"), edit);
        texts.set(edit.file, edited.ok ? edited.value : expect.fail(`${name}: ${edited.error}`));
      }
    }
  });

  it("names only test files that exist", () => {
    const files = all.flatMap(({ hunt }) => (hunt.kind === "tests" ? hunt.files : []));
    expect(files.filter((file) => !existsSync(file))).to.deep.equal([]);
  });

  it("has no duplicate names", () => {
    const names = all.map(({ name }) => name);
    expect(names).to.deep.equal([...new Set(names)]);
  });

  it("tries every seed of a hunt, whichever comes first", () => {
    expect(orderSeeds(4, 3)).to.deep.equal([3, 1, 2, 4]);
    expect(orderSeeds(2, 3)).to.deep.equal([1, 2]);
    expect(orderSeeds(2, undefined)).to.deep.equal([1, 2]);
  });

  it("leaves enough bugs to the simulators, which were not written for them", () => {
    const isOfSimulator = ({ hunt }: PlantedBug): boolean =>
      hunt.kind === "simulator" || hunt.kind === "raft simulator";
    expect(all.filter(isOfSimulator).length).to.be.at.least(BY_SIMULATORS_MIN);
  });
});

describe("the manager of the next version, which only the long tier builds", () => {
  it("has edits that still apply", () => {
    expect(checkNewerEdits).not.to.throw();
  });
});
