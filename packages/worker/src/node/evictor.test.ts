import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVICTION_ORDER } from "@skein/common/disk-policy";
import { silentLog } from "@skein/common/io/log";
import type { EvictionSource } from "@skein/common/system/fs/disk-space";
import { discardTree, removeTree } from "@skein/common/system/fs/remove-tree";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import type { AgentTask } from "../agent/task.ts";
import { evictBuildCache } from "../builder/evict-cache.ts";
import { listPredecessors } from "./cleanup.ts";
import { Evictor } from "./evictor.ts";

describe("eviction", () => {
  const MIB = 2 ** 20;
  const diskBytes = 2000 * MIB;

  /** `held` has the MiB of each kind, in the policy's order. A negative one fails. */
  function createNode(free: number, held: number[]) {
    const node = { free, held, now: 0 };
    const sources = EVICTION_ORDER.map((kind, at): EvictionSource => {
      const evict = async (findNeed: () => unknown) => {
        let left = held[at] ?? 0;
        if (left < 0) throw new Error("broken");
        for (; left > 0 && findNeed(); left -= 1) node.free += 1;
        held[at] = left;
      };
      return { kind, directory: "/", evict };
    }).reverse();
    const measure = () => {
      const freeBytes = node.free * MIB;
      return { bytes: diskBytes, freeBytes, usableBytes: freeBytes, files: 0, freeFiles: 0 };
    };
    const clock = { now: () => instant(node.now) };
    return { node, evict: new Evictor({ sources, clock, log: silentLog, measure }).evict };
  }

  it("takes the cheapest first, no more than it needs, and goes on after a failure", async () => {
    const { node, evict } = createNode(50, [100, -1, 500, 500, 500]);
    await evict();
    expect(node.held).to.deep.equal([0, -1, 400, 500, 500]);
    await evict({ diskBytes, bytes: 600 * MIB });
    expect(node.held).to.deep.equal([0, -1, 0, 450, 500]);
  });

  it("waits for the space of a tree that is being deleted", async () => {
    const root = fs.mkdtempSync(join(tmpdir(), "skein-evict-"));
    for (let at = 0; at < 300; at += 1) fs.mkdirSync(`${root}/tree/${at}`, { recursive: true });
    const { node, evict } = createNode(0, [0, 0, 0, 0, 500]);
    Object.defineProperty(node, "free", {
      get: () => (fs.readdirSync(root)[0] ? 0 : 1000),
      set: () => {},
    });
    await discardTree(`${root}/tree`);
    await evict();
    await removeTree(root);
    expect(node.held).to.deep.equal([0, 0, 0, 0, 500]);
  });

  it("leaves an empty source alone for a while, but not if data is at stake", async () => {
    const { node, evict } = createNode(300, [0, 0, 0, 0, 500]);
    await evict();
    node.held[0] = 80;
    await evict();
    expect(node.held[0]).to.equal(80);
    node.free = 50;
    await evict();
    expect(node.held).to.deep.equal([0, 0, 0, 0, 500]);
  });

  it("keeps the image that a rollback needs, not that of a crashed or older task", () => {
    const tasks = ["1 shutdown", "2 shutdown", "3 failed", "4 shutdown", "4 running"].map(
      (text, at) => {
        const [version = "", state] = text.split(" ");
        const process = { image: `web@sha256:${version.repeat(64)}` };
        return {
          isTerminal: () => state !== "running",
          desired: () => "shutdown",
          status: () => ({ state, at }),
          assignment: () => ({ serviceId: "web", spec: { process } }),
        } as unknown as AgentTask;
      },
    );
    expect(listPredecessors(tasks)).to.have.members([tasks[1]]);
  });

  it("takes the oldest of the build cache, and nothing that a build uses", async () => {
    const root = fs.mkdtempSync(join(tmpdir(), "skein-evict-"));
    const list = () => fs.readdirSync(join(root, "layers")).join("");
    try {
      for (const [at, name] of [..."bacd"].entries()) {
        fs.mkdirSync(join(root, "layers", name, "files"), { recursive: true });
        fs.utimesSync(join(root, "layers", name), at, at);
      }
      const keepSince = () => 3000;
      await evictBuildCache(root, keepSince, () => list().length > 3);
      expect(list()).to.equal("acd");

      await evictBuildCache(root, keepSince, () => {
        fs.utimesSync(join(root, "layers/c"), 9, 9);
        return true;
      });
      expect([list(), fs.readdirSync(root)]).to.deep.equal(["cd", ["layers"]]);
    } finally {
      fs.rmSync(root, { recursive: true });
    }
  });
});
