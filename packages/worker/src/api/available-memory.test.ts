import { totalmem } from "node:os";
import { expect } from "chai";
import { parseAvailableMemoryBytes, readAvailableMemoryBytes } from "./available-memory.ts";

const VM_STAT = `Mach Virtual Memory Statistics: (page size of 16384 bytes)
Pages free:                                 100.
Pages active:                             70000.
Pages purgeable:                             20.
Pages purged:                            800000.
File-backed pages:                         3000.
Anonymous pages:                          90000.
`;

describe("available memory", () => {
  it("includes the file cache and purgeable pages on macOS", () => {
    expect(parseAvailableMemoryBytes(VM_STAT)).to.equal(3120 * 16_384);
    expect(parseAvailableMemoryBytes("")).to.equal(undefined);
  });

  it("is a part of this machine's memory", async () => {
    expect(await readAvailableMemoryBytes()).to.be.within(1, totalmem());
  });
});
