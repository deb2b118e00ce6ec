import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import type { Log } from "@skein/common/io/log";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { needLinux, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BundleCache, type BundleCacheOptions } from "../bundles/bundle-cache.ts";
import { repairStateDirectory } from "./state-repairs.ts";

const readMode = (path: string): number => fs.statSync(path).mode & 0o777;

describe("the repairs of an old state directory", () => {
  let stateDir: string;
  let cache: string;
  let logged: string[];
  const log = { write: (_level: string, message: string) => void logged.push(message) } as Log;
  const repair = () => repairStateDirectory(stateDir, log);
  const isStored = () => fs.existsSync(join(stateDir, "repaired"));

  function makeOpenDirectory(...parts: readonly string[]): string {
    const path = join(...parts);
    fs.mkdirSync(path, { recursive: true });
    fs.chmodSync(path, 0o755);
    return path;
  }

  beforeEach(() => {
    stateDir = fs.mkdtempSync(join(tmpdir(), "skein-repairs-"));
    cache = resolveBundleDirectory(stateDir, standaloneNodeId(stateDir));
    logged = [];
  });
  afterEach(() => Promise.all([...new Set([cache, stateDir])].map((path) => removeTree(path))));

  it("close the files of images and volumes at once, and store their number last", async () => {
    const open = [makeOpenDirectory(stateDir, "volumes"), makeOpenDirectory(cache, "layers")];
    const done = repair();
    expect(open.map(readMode)).to.deep.equal([0o700, 0o700]);
    expect(isStored()).to.equal(false);
    await done;
    expect(isStored()).to.equal(true);
  });

  for (const [stored, mode] of [
    ["1\n", 0o755],
    ["2\n", 0o755],
    ["", 0o700],
  ] as const) {
    it(`${mode === 0o700 ? "run" : "do not run"} after "${stored.trim()}"`, async () => {
      fs.writeFileSync(join(stateDir, "repaired"), stored);
      const volumes = makeOpenDirectory(stateDir, "volumes");
      await repair();
      expect(readMode(volumes)).to.equal(mode);
    });
  }

  it("store no number after a failure, and do the rest", async function fail() {
    needLinux(this);
    makeOpenDirectory(cache, "0".repeat(64));
    fs.writeFileSync(join(cache, "mounted"), "in the way");
    const volumes = makeOpenDirectory(stateDir, "volumes");
    await repair();
    expect(logged).to.deep.equal(["cannot repair the state directory"]);
    expect([isStored(), readMode(volumes)]).to.deep.equal([false, 0o700]);
  });

  it("delete device nodes in the layers of images and builds", async function devices() {
    needLinux(this);
    const layers = [cache, join(stateDir, "build")].map((at) => makeOpenDirectory(at, "layers/a"));
    try {
      for (const layer of layers) execFileSync("mknod", [join(layer, "zero"), "c", "1", "5"]);
    } catch {
      skip(this, "it needs the right to create a device node");
    }
    for (const layer of layers) fs.writeFileSync(join(layer, "file"), "");
    await repair();
    expect(layers.map((layer) => fs.readdirSync(layer))).to.deep.equal([["file"], ["file"]]);
  });

  it("move open bundles, unless a program runs in them or in a copy", async function close() {
    needLinux(this);
    const running = makeOpenDirectory(cache, "0".repeat(64));
    fs.writeFileSync(join(running, "a"), "1");
    const entries = [{ kind: "file", path: "a", bytes: 1, isExecutable: false }] as const;
    const { digest } = await digestArchive(packDirectory(running, entries));
    const old = makeOpenDirectory(cache, digest.slice(7));
    fs.cpSync(running, old, { recursive: true });
    const { ino } = fs.statSync(old);
    const copied = makeOpenDirectory(cache, "1".repeat(64));
    const copy = makeOpenDirectory(`${copied}.task-t1`);

    const programs = [running, copy].map((cwd) => spawn("cat", { cwd }));
    try {
      await Promise.all(programs.map((program) => once(program, "spawn")));
      await repair();
    } finally {
      for (const program of programs) program.kill();
    }
    for (const path of [running, copied, copy])
      expect(fs.lstatSync(path).isDirectory()).to.equal(true);
    expect(isStored(), "the next start closes those").to.equal(false);
    expect(fs.readlinkSync(old)).to.equal(join(cache, "mounted", digest.slice(7)));
    expect(readMode(join(cache, "mounted"))).to.equal(0o700);

    // Without a network, a fetch would fail.
    const options = {
      directory: cache,
      clock: { now: () => 0 },
      metrics: { count: () => undefined },
    };
    const bundles = new BundleCache(options as unknown as BundleCacheOptions);
    expect(await bundles.open(digest, () => undefined)).to.equal(undefined);
    expect(fs.statSync(old).ino, "the directory that tasks have mounted").to.equal(ino);
    expect(await bundles.open(digest, () => undefined, true)).to.equal(undefined);
    expect(fs.lstatSync(old).isDirectory()).to.equal(true);
  });
});
