import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { saveWithSizeLimit } from "./archives.ts";

describe("saving a build's input", () => {
  it("creates no file after it has failed", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-save-"));
    const source = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(Error("cut")) }) };
    try {
      for (let count = 1; count <= 50; count += 1) {
        const error = await saveWithSizeLimit(source, join(directory, `${count}`)).catch(String);
        expect([error, readdirSync(directory).length]).to.deep.equal(["Error: cut", count]);
      }
    } finally {
      rmSync(directory, { recursive: true, maxRetries: 3 });
    }
  });
});
