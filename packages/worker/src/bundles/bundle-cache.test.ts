import { existsSync, promises as fs } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { BundleCache, type BundleCacheOptions } from "./bundle-cache.ts";

describe("the cache of bundles", () => {
  it("lets its node end when the directory cannot be removed", async () => {
    const directory = await fs.mkdtemp(join(tmpdir(), "skein-cache-"));
    const logged: string[] = [];
    const log = { write: (level: string) => void logged.push(level) };
    // `clear` uses neither the network nor metrics.
    const options = { directory, log, clock: { now: () => 0 } } as unknown as BundleCacheOptions;
    const cache = new BundleCache(options);
    const { chmod } = fs;
    fs.chmod = () => Promise.reject(new Error("EIO"));
    try {
      await cache.clear();
    } finally {
      fs.chmod = chmod;
    }
    // With subordinate user ids the removal may succeed after all, and nothing is logged.
    expect(logged).to.deep.equal(existsSync(directory) ? ["warn"] : []);
    await cache.clear();
    expect(existsSync(directory)).to.equal(false);
  });
});
