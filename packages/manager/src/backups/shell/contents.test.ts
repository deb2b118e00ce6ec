import { expect } from "chai";
import { fetchMissingArchives } from "./contents.ts";

describe("the fetch before a backup", () => {
  it("includes an image that arrives meanwhile, and tries a lost one once", async () => {
    const missing = new Set(["lost", "first"]);
    const fetched: string[] = [];
    await fetchMissingArchives({
      missing: () => [...missing].map((digest) => ({ digest })),
      fetch: async (digest) => {
        fetched.push(digest);
        if (digest !== "lost") missing.delete(digest);
        if (digest === "first") missing.add("second");
      },
    });
    expect(fetched).to.deep.equal(["lost", "first", "second"]);
  });
});
