import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVICTION_ORDER } from "@skein/common/disk-policy";
import { silentLog } from "@skein/common/io/log";
import type { EvictionSource } from "@skein/common/system/fs/disk-space";
import { discardTree, removeTree } from "@skein/common/system/fs/remove-tree";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import type { AgentTask } from "../../agent/task.ts";
import { evictBuildCache } from "../../builder/evict-cache.ts";
import { locateWritableLayer } from "../../engine/container/writable-layer.ts";
import { listPredecessors } from "../../node/cleanup.ts";
import type { DiskBackend } from "./disk-meter.ts";
import { EndedLayers } from "./ended-layers.ts";
import { Evictor } from "./evictor.ts";

describe("eviction", () => {
  const MIB = 2 ** 20;
  const diskBytes = 2000 * MIB;

  const ANY_NEED = { bytes: 1, files: 0 };

  /**
   * `held` has the MiB of each kind, in the policy's order. A negative one fails. `layers` has the
   * MiB of ended tasks. The reserve is 100 MiB. With `isLate`, no deletion shows by itself.
   */
  function createNode(free: number, held: number[], layers: number[] = [], isLate = false) {
    const node = { free, held, layers, now: 0, isBusy: false, onFlush: () => {} };
    const release = (size: number): void => {
      if (!isLate) node.free += size;
    };
    const sources = EVICTION_ORDER.map((kind, at): EvictionSource => {
      const evict: EvictionSource["evict"] = async ({ findNeed, count }) => {
        let left = held[at] ?? 0;
        if (left < 0) throw new Error("broken");
        for (; left > 0 && findNeed(); left -= 1) {
          release(1);
          count(MIB);
        }
        held[at] = left;
      };
      return { kind, directory: kind, evict, isBusy: () => node.isBusy };
    }).reverse();
    const list = () =>
      node.layers.map((size) => ({
        ...({ id: String(size), path: String(size), kind: "layer" } as const),
        evict: async () => {
          node.layers = node.layers.filter((other) => other !== size);
          release(size);
        },
      }));
    const disks: DiskBackend = {
      measure: () => {
        const freeBytes = node.free * MIB;
        return { bytes: diskBytes, freeBytes, usableBytes: freeBytes, files: 0, freeFiles: 0 };
      },
      measureTree: async (path) => ({ bytes: Number(path) * MIB, files: 1 }),
      identify: () => "disk",
      freesLate: () => isLate,
      flush: async () => node.onFlush(),
    };
    const clock = { now: () => instant(node.now) };
    const data = [{ directory: "tasks", list }];
    const { evict } = new Evictor({ sources, data, clock, log: silentLog, disks });
    const run = async (seconds: number, each?: () => unknown): Promise<void> => {
      for (let at = 0; at < seconds; at += 1, node.now += 1000) {
        await each?.();
        await evict();
      }
    };
    return { node, evict, run };
  }

  for (const isLate of [false, true]) {
    describe(`on a disk that frees space ${isLate ? "late" : "at once"}`, () => {
      it("takes the cheapest first, no more than needed, even after a failure", async () => {
        const { node, evict, run } = createNode(50, [100, -1, 500, 500], [500], isLate);
        await run(30);
        expect(node.held).to.deep.equal([0, -1, 400, 500]);
        await evict({ diskBytes, bytes: 600 * MIB });
        expect([node.held, node.layers]).to.deep.equal([[0, -1, 0, 450], [500]]);
      });

      it("takes data after a wait, and only once", async () => {
        const { node, run } = createNode(88, [], [60, 61, 62], isLate);
        await run(10);
        expect(node.layers).to.have.length(3);
        await run(1000);
        expect(node.layers).to.deep.equal([60, 61]);
      });
    });
  }

  it("does not count late space twice", async () => {
    const { node, evict } = createNode(300, [500], [], true);
    for (const free of [300, 400, 350]) {
      node.free = free;
      await evict();
    }
    expect(node.held[0]).to.equal(350);
  });

  it("takes no data for a write that waits", async () => {
    const { node, evict, run } = createNode(101, [], [900]);
    await run(30, () => evict({ diskBytes, bytes: 500 * MIB, priority: "urgent" }));
    expect(node.layers).to.deep.equal([900]);
  });

  it("takes no data while a build has files, or while space returns", async () => {
    const { node, run } = createNode(0, [], [900]);
    node.isBusy = true;
    await run(30);
    node.isBusy = false;
    await run(30, () => (node.free += 2));
    expect(node.layers).to.deep.equal([900]);
    await run(11);
    expect(node.layers).to.deep.equal([]);
  });

  it("takes no data if somebody else has just deleted enough", async () => {
    const { node, run } = createNode(0, [], [900], true);
    node.onFlush = () => (node.free = 500);
    await run(30);
    expect(node.layers).to.deep.equal([900]);
  });

  it("takes only new data if the disk fills again, until it has recovered", async () => {
    const { node, run } = createNode(0, [], [300, 400]);
    await run(60, () => (node.free = 0));
    node.layers.push(200);
    await run(700);
    expect(node.layers).to.deep.equal([300]);
    node.free = 0;
    await run(11);
    expect(node.layers).to.deep.equal([]);
  });

  it("waits for the space of a tree that is being deleted", async () => {
    const root = fs.mkdtempSync(join(tmpdir(), "skein-evict-"));
    for (let at = 0; at < 300; at += 1) fs.mkdirSync(`${root}/tree/${at}`, { recursive: true });
    const { node, evict } = createNode(0, [0, 0, 0, 500]);
    Object.defineProperty(node, "free", {
      get: () => (fs.readdirSync(root)[0] ? 0 : 1000),
      set: () => {},
    });
    await discardTree(`${root}/tree`);
    await evict();
    await removeTree(root);
    expect(node.held).to.deep.equal([0, 0, 0, 500]);
  });

  it("leaves an empty source alone for a while, but not if data is at stake", async () => {
    const { node, evict } = createNode(300, []);
    await evict();
    node.held[0] = 80;
    await evict();
    expect(node.held[0]).to.equal(80);
    node.free = 50;
    await evict();
    expect(node.held[0]).to.equal(0);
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

  it("keeps the layer of a task that has restarted in place since it was chosen", async () => {
    const root = fs.mkdtempSync(join(tmpdir(), "skein-evict-"));
    const layer = locateWritableLayer(join(root, "t"));
    const spec = { process: { labels: {} } };
    const status = { state: "failed", at: 0 };
    const task = {
      assignment: () => ({ taskId: "t", serviceName: "web", desired: "running", spec }),
      status: () => status,
    } as unknown as AgentTask;
    const layers = new EndedLayers(root, silentLog);
    try {
      fs.mkdirSync(layer, { recursive: true });
      const [chosen] = layers
        .toDataSource(
          () => [task],
          () => true,
        )
        .list();

      status.state = "running";
      await chosen?.evict();
      expect([fs.existsSync(layer), layers.faults().length]).to.deep.equal([true, 0]);

      status.state = "failed";
      await chosen?.evict();
      expect([fs.existsSync(layer), layers.faults().length]).to.deep.equal([false, 1]);
    } finally {
      fs.rmSync(root, { recursive: true });
    }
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
      await evictBuildCache(root, keepSince, {
        remove: removeTree,
        findNeed: () => (list().length > 3 ? ANY_NEED : undefined),
      });
      expect(list()).to.equal("acd");

      await evictBuildCache(root, keepSince, {
        remove: removeTree,
        findNeed: () => {
          fs.utimesSync(join(root, "layers/c"), 9, 9);
          return ANY_NEED;
        },
      });
      expect([list(), fs.readdirSync(root)]).to.deep.equal(["cd", ["layers"]]);
    } finally {
      fs.rmSync(root, { recursive: true });
    }
  });
});
