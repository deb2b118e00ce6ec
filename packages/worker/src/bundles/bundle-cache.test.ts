import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, promises as fs } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BundleCache, type BundleCacheOptions } from "./bundle-cache.ts";

describe("the cache of bundles", () => {
  it("closes earlier bundles, unless a program runs in them or in a copy", async function close() {
    needLinux(this);
    const directory = await fs.mkdtemp(join(tmpdir(), "skein-cache-"));
    const entries = [{ kind: "file", path: "a", bytes: 1, isExecutable: false }] as const;
    const running = join(directory, "0".repeat(64));
    await fs.mkdir(running);
    await fs.writeFile(join(running, "a"), "1");
    const { digest } = await digestArchive(packDirectory(running, entries));
    const old = join(directory, digest.slice(7));
    await fs.cp(running, old, { recursive: true });
    const copied = ["", ".task-t1"].map((end) => join(directory, "1".repeat(64) + end));
    for (const path of copied) await fs.mkdir(path);
    const { ino } = await fs.stat(old);
    // Without a network, a fetch would fail.
    const options = { directory, clock: { now: () => 0 }, metrics: { count: () => undefined } };
    const cache = new BundleCache(options as unknown as BundleCacheOptions);
    const program = spawn("cat", { cwd: running });
    try {
      await once(program, "spawn");
      await cache.closeOldBundles();
      for (const path of [running, ...copied])
        expect((await fs.lstat(path)).isDirectory()).to.equal(true);
      expect(await fs.readlink(old)).to.equal(join(directory, "mounted", digest.slice(7)));
      expect((await fs.stat(join(directory, "mounted"))).mode & 0o777).to.equal(0o700);
      expect(await cache.open(digest, () => undefined)).to.equal(undefined);
      expect((await fs.stat(old)).ino, "the directory that tasks have mounted").to.equal(ino);
      expect(await cache.open(digest, () => undefined, true)).to.equal(undefined);
      expect((await fs.lstat(old)).isDirectory()).to.equal(true);
    } finally {
      program.kill();
      await cache.clear();
    }
  });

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
