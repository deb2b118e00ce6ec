/** Tests a node's private files: unencrypted, locked, unlocked, and locked with a new key. */
import { createHash } from "node:crypto";
import fs, {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { clusterId, nodeId } from "../../ids.ts";
import { wallTime } from "../../time.ts";
import { needLinux } from "../skip.testing.ts";
import { createRootCa, issueNodeCertificate } from "../tls/certificates.ts";
import { readNodeIdentity, writeNodeIdentity } from "../tls/identity.ts";
import {
  decryptKeyFile,
  forgetUnlockKey,
  generateUnlockKey,
  isNodeLocked,
  setAutolockKey,
  unlockNode,
} from "./autolock.ts";
import { generateStoreKey } from "./store-key.ts";
import { readStoreKeys, removeStoreKey, writeStoreKey } from "./store-key-file.ts";

describe("locked keys", () => {
  const directory = mkdtempSync(join(tmpdir(), "skein-lock-"));
  const storeKey = generateStoreKey();
  const first = generateUnlockKey();
  const second = generateUnlockKey();
  after(() => {
    forgetUnlockKey(directory);
    rmSync(directory, { recursive: true, force: true });
  });
  const bytes = (): string =>
    readdirSync(directory)
      .map((name) => readFileSync(join(directory, name), "utf8"))
      .join("\n");
  const memory = (): readonly string[] => {
    const name = createHash("sha256").update(directory).digest("hex").slice(0, 32);
    return ["/dev/shm", "/run"]
      .map((createDirectory) =>
        join(createDirectory, `skein-unlocked-${process.getuid?.()}-${name}`),
      )
      .filter((path) => existsSync(path));
  };
  const secret = Buffer.from(storeKey.key).toString("base64");

  before(async function () {
    needLinux(this); // The unlock key is kept in a tmpfs.
    const id = clusterId("c1");
    const now = wallTime(Date.now());
    const authority = await createRootCa({ clusterId: id, now });
    const whose = { nodeId: nodeId("n1"), role: "manager", clusterId: id } as const;
    writeNodeIdentity(
      directory,
      await issueNodeCertificate(authority, { ...whose, addresses: [], now }),
    );
    writeStoreKey(directory, storeKey);
  });

  it("are encrypted on disk, and usable while the unlock key is in memory", () => {
    expect(bytes()).to.include("PRIVATE KEY").and.to.include(secret);
    expect(setAutolockKey(directory, first)).to.deep.equal({ ok: true, value: true });
    expect(setAutolockKey(directory, first)).to.deep.equal({ ok: true, value: false });
    expect(bytes()).to.not.include("PRIVATE KEY").and.to.not.include(secret);
    expect(readNodeIdentity(directory).ok).to.equal(true);
    expect(readStoreKeys(directory)).to.have.nested.property("[0].id", storeKey.id);
  });

  it("stay locked when a new certificate is written", () => {
    const identity = readNodeIdentity(directory);
    if (identity.ok) writeNodeIdentity(directory, identity.value);
    writeStoreKey(directory, storeKey);
    expect(bytes()).to.not.include("PRIVATE KEY").and.to.not.include(secret);
  });

  it("need the right unlock key once it is gone from memory", () => {
    forgetUnlockKey(directory);
    expect(isNodeLocked(directory)).to.equal(true);
    const read = readNodeIdentity(directory);
    expect(read.ok || read.error.code).to.equal("identity-locked");
    expect(readStoreKeys(directory)).to.deep.equal([]);
    expect(() => writeStoreKey(directory, storeKey)).to.throw("locked");
    for (const wrong of ["", "SWMKEY-1-", second, first.slice(0, -2)]) {
      expect(unlockNode(directory, wrong).ok, wrong).to.equal(false);
    }
    expect(unlockNode(directory, first).ok).to.equal(true);
    expect(readNodeIdentity(directory).ok).to.equal(true);
  });

  it("accept a new unlock key, after which the old key fails", () => {
    expect(setAutolockKey(directory, second).ok).to.equal(true);
    forgetUnlockKey(directory);
    expect(unlockNode(directory, first).ok).to.equal(false);
    expect(unlockNode(directory, second).ok).to.equal(true);
  });

  it("stay open when their tmpfs is cleaned meanwhile, and the key is put there again", () => {
    const [own = ""] = memory();
    for (const [key, isChanged] of [
      [second, false],
      [first, true],
    ] as const) {
      rmSync(own, { recursive: true });
      expect(readNodeIdentity(directory).ok).to.equal(true);
      expect(setAutolockKey(directory, key)).to.deep.equal({ ok: true, value: isChanged });
      expect(memory()).to.deep.equal([own]);
    }
  });

  it("open for a process that read them just before the unlock key changed", () => {
    const name = `store-${storeKey.id}.key`;
    for (const next of [second, undefined]) {
      const content = readFileSync(join(directory, name), "utf8");
      expect(content).to.not.include(secret);
      expect(setAutolockKey(directory, next)).to.deep.equal({ ok: true, value: true });
      expect(decryptKeyFile(directory, { name, content }))
        .to.have.property("value")
        .that.includes(secret);
    }
    expect(setAutolockKey(directory, first).ok).to.equal(true);
  });

  it("need both unlock keys after a power cut in the middle of a rotation", () => {
    const path = join(directory, `store-${storeKey.id}.key`);
    for (const [one, other] of [
      [first, second],
      [second, first],
    ] as const) {
      const content = readFileSync(path);
      setAutolockKey(directory, second);
      writeFileSync(path, content);
      forgetUnlockKey(directory);
      expect(unlockNode(directory, one)).to.have.property("error").that.includes("also enter");
      expect(unlockNode(directory, other).ok).to.equal(true);
      expect(isNodeLocked(directory)).to.equal(false);
      expect(setAutolockKey(directory, first).ok).to.equal(true);
    }
  });

  it("open with the last unlock key if only a store key is still encrypted", () => {
    const path = join(directory, `store-${storeKey.id}.key`);
    const content = readFileSync(path);
    setAutolockKey(directory, undefined);
    writeFileSync(path, content);
    expect(unlockNode(directory, first).ok).to.equal(true);
    expect(setAutolockKey(directory, undefined).ok).to.equal(true);
    expect(bytes()).to.include(secret);
    setAutolockKey(directory, first);
  });

  for (const [change, from, to] of [
    ["turned on", undefined, first],
    ["rotated", second, first],
    ["turned off", first, undefined],
  ] as const) {
    it(`include a store key that is added while autolock is ${change}`, () => {
      const added = generateStoreKey();
      const add = () => writeStoreKey(directory, added);
      const lock = () => expect(setAutolockKey(directory, to).ok).to.equal(true);
      for (const [outer, inner] of [
        [add, lock],
        [lock, add],
      ] as const) {
        for (let step = 0, isLast = false; !isLast; step += 1) {
          setAutolockKey(directory, from);
          isLast = !interleave(outer, inner, step);
          forgetUnlockKey(directory);
          if (to !== undefined) expect(unlockNode(directory, to).ok, `step ${step}`).to.equal(true);
          expect(readStoreKeys(directory).map(({ id }) => id)).to.include(added.id);
          expect(bytes().includes(Buffer.from(added.key).toString("base64"))).to.equal(
            to === undefined,
          );
          removeStoreKey(directory, added.id);
        }
      }
      setAutolockKey(directory, first);
    });
  }

  it("bring back no store key that is deleted while the unlock key changes", () => {
    for (let step = 0, isLast = false; !isLast; step += 1) {
      const old = generateStoreKey();
      writeStoreKey(directory, old);
      const lock = () => expect(setAutolockKey(directory, second).ok).to.equal(true);
      isLast = !interleave(lock, () => removeStoreKey(directory, old.id), step);
      const names = readdirSync(directory).filter((name) => name.startsWith("store"));
      expect(names, `step ${step}`).to.deep.equal([`store-${storeKey.id}.key`]);
      setAutolockKey(directory, first);
    }
  });

  it("take no key from a directory that others may write to", () => {
    const [own = ""] = memory();
    chmodSync(own, 0o755);
    expect(setAutolockKey(directory, second).ok).to.equal(false);
    chmodSync(own, 0o700);
    expect(setAutolockKey(directory, second).ok).to.equal(true);
  });

  it("are decrypted when autolock is turned off", () => {
    expect(setAutolockKey(directory, undefined).ok).to.equal(true);
    expect(isNodeLocked(directory)).to.equal(false);
    expect(bytes()).to.include("PRIVATE KEY").and.to.include(secret);
  });
});

/**
 * Runs `inner` as another process could: just before rename number `step` of `outer`. Returns false
 * if `outer` has fewer renames; then `inner` runs afterwards.
 */
function interleave(outer: () => unknown, inner: () => unknown, step: number): boolean {
  const { renameSync } = fs;
  let renames = 0;
  fs.renameSync = (from, to) => {
    if (renames++ === step) inner();
    renameSync(from, to);
  };
  syncBuiltinESMExports();
  try {
    outer();
  } finally {
    fs.renameSync = renameSync;
    syncBuiltinESMExports();
  }
  if (renames <= step) inner();
  return renames > step;
}
