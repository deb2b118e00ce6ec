/**
 * Transfers archives between managers and to nodes, with real disks and connections but no cluster.
 * The test sets each manager's store directly.
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import os from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { bundleId, clusterId, nodeId, raftId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { Listener } from "@skein/common/io/network";
import { fetchArchive } from "@skein/common/system/bundle/archive-link";
import { BlobStore } from "@skein/common/system/bundle/blob-store";
import { compareArchives, encodeDelta } from "@skein/common/system/bundle/delta";
import { listBundleDirectory } from "@skein/common/system/bundle/list-directory";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import type { RootCa } from "@skein/common/system/tls/certificates";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { later } from "@skein/common/time";
import { BundleStore } from "@skein/manager/bundles/bundle-store";
import { LAYER_FAN_OUT } from "@skein/manager/bundles/fetch-tree";
import type { Bench } from "@skein/manager/store/testing";
import { createBench, describeNode, initCluster, joinNode } from "@skein/manager/store/testing";
import { BundleCache } from "@skein/worker/bundles/bundle-cache";
import { LAYER_SHARED_BYTES_MIN } from "@skein/worker/images/layer-blobs";
import { openNodeImageService } from "@skein/worker/images/open-images";
import { expect } from "chai";
import { tinyImage, tinyLayer } from "../images/support/tiny-image.ts";
import { findFreePort } from "../support/free-port.ts";
import { asRegistry } from "../support/image.ts";
import { until } from "../support/wait.ts";

const CLUSTER = clusterId("c1");
const clock = systemClock();
const FILE_THREAD = new URL("../../packages/worker/dist/file-thread.mjs", import.meta.url);
const MINUTE_MS = 60_000;
/** Moves the clock forward, because managers and nodes wait ten minutes before deleting. */
let aheadMs = 0;
const ahead = { now: () => later(clock.now(), aheadMs) };

/** A manager without Raft. It has a disk, a port, and a store that the test commits to. */
interface Member {
  readonly address: string;
  readonly directory: string;
  readonly files: BlobStore;
  readonly bundles: BundleStore;
  readonly bench: Bench;
  commit(digest: string, bytes: number): void;
  close(): void;
}

describe("archive transfer", function () {
  this.timeout(20_000);
  let root: string;
  let authority: RootCa;
  let ports: readonly number[];
  const networks: TlsNetwork[] = [];
  const members = new Map<number, Member>();

  before(async () => {
    authority = await createRootCa({ clusterId: CLUSTER, now: clock.wall() });
  });
  beforeEach(async () => {
    root = await fs.mkdtemp(join(os.tmpdir(), "skein-archives-"));
    ports = await Promise.all([findFreePort(), findFreePort(), findFreePort()]);
  });
  afterEach(async () => {
    for (const member of members.values()) member.close();
    for (const network of networks.splice(0)) network.close("the test is over");
    members.clear();
    await removeTree(root);
  });

  async function createNetwork(node: string, role: "manager" | "worker"): Promise<TlsNetwork> {
    const request = { nodeId: nodeId(node), role, clusterId: CLUSTER, addresses: ["127.0.0.1"] };
    const identity = await issueNodeCertificate(authority, { ...request, now: clock.wall() });
    const options = { identity, clock, log: silentLog, metrics: noMetrics, host: "127.0.0.1" };
    const network = createTlsNetwork(options);
    networks.push(network);
    return network;
  }

  /** Starts manager `at` of three. The other two need not be running. */
  async function start(at: number): Promise<Member> {
    const address = `127.0.0.1:${ports[at]}`;
    const directory = join(root, `manager-${at}`);
    const files = await BlobStore.open(directory);
    const network = await createNetwork(`m${at}`, "manager");
    const ids = [0, 1, 2].map((n) => raftId(`r${n}`));
    const addresses = Object.fromEntries(
      ids.map((id, n) => [id, { nodeId: `m${n}`, address: `127.0.0.1:${ports[n]}` }]),
    );
    const bench = createBench();
    bench.run(initCluster());
    const bundles = new BundleStore({
      ...{
        clock: ahead,
        files,
        network,
        log: silentLog,
        metrics: noMetrics,
        nodeId: nodeId(`m${at}`),
      },
      view: bench.store.view,
      configuration: () => ({ voters: ids, learners: [], addresses }),
      isCurrent: () => Promise.resolve(true),
    });
    const listener = await new Promise<Listener>((resolve, reject) => {
      const listener = network.listen(address, { "/bundles": bundles.accept }, (error) =>
        error === undefined ? resolve(listener) : reject(new Error(error)),
      );
    });
    const member: Member = {
      ...{ address, directory, files, bundles, bench },
      commit: (digest, bytes) => {
        bench.run({ kind: "put-bundle", bundleId: bundleId("web"), digest, bytes, by: "" });
        bundles.changed();
      },
      close: () => {
        bundles.close();
        listener.close();
        network.close("stopped");
      },
    };
    members.set(at, member);
    return member;
  }

  async function directory(content: string): Promise<string> {
    const path = await fs.mkdtemp(join(root, "source-"));
    await fs.writeFile(join(path, "server.js"), content);
    await fs.writeFile(join(path, "data"), Buffer.alloc(3_000_000, content));
    return path;
  }

  async function pack(path: string): Promise<AsyncIterable<Uint8Array>> {
    const listing = listBundleDirectory(path);
    if (!listing.ok) throw new Error(listing.error);
    return packDirectory(path, listing.value.entries);
  }

  async function push(to: Member, content = "one"): Promise<{ digest: string; bytes: number }> {
    const received = await to.bundles.receive(await pack(await directory(content)));
    if (!received.ok) throw new Error(received.error);
    return received.value;
  }

  it("an eviction spares the files of pushes, transfers and backups in progress", async () => {
    const [first, second] = [await start(0), await start(1)];
    const { files, bundles } = first;
    const store = (text: string) => files.receiveBlob(Readable.from([Buffer.from(text)]));
    const pushed = await push(first);
    const reused = await store("reused");
    await store("unused");
    await files.runTransfer(async () => {
      files.hold([reused]);
      const received = await store("received");
      await bundles.deleteUnused();
      const kept = [pushed, reused, received].map(({ digest }) => digest);
      expect([...files.sizes.keys()]).to.have.members(kept);
    });

    const resume = bundles.pauseEviction();
    const deleting = bundles.deleteUnused();
    await second.bundles.deleteUnused();
    await store("during the backup");
    expect([files.sizes.size, second.files.sizes.size]).to.deep.equal([4, 1]);
    resume();
    await deleting;
    expect([...files.sizes.keys()]).to.deep.equal([pushed.digest]);
  });

  it("a push is safe with two of three managers; the third catches up", async () => {
    const [first, second] = [await start(0), await start(1)];
    const { digest, bytes } = await push(first);
    expect(second.files.sizes.get(digest)).to.equal(bytes);
    expect(await second.bundles.awaitMajority(digest, "have")).to.deep.equal({
      ok: true,
      value: bytes,
    });
    const third = await start(2);
    third.commit(digest, bytes);
    expect(third.bundles.missing()).to.deep.equal([{ name: "web", digest, bytes }]);
    await until(10_000, "the third manager has it", () => third.files.sizes.has(digest));
    expect(third.bundles.missing()).to.deep.equal([]);
  });

  it("a push to one manager of three fails, and names the missing managers", async () => {
    const alone = await start(0);
    const received = await alone.bundles.receive(await pack(await directory("one")));
    expect(received.ok ? "" : received.error).to.match(
      /^1 of 3 managers have it \(127\.0\.0\.1:\d+: .*refused.*; /i,
    );
  });

  it("an invalid archive leaves nothing on the disk", async () => {
    const member = await start(0);
    const noise = (async function* () {
      yield Buffer.alloc(5000, 7);
    })();
    expect((await member.bundles.receive(noise)).ok).to.equal(false);
    expect(await fs.readdir(member.directory)).to.deep.equal([]);
  });

  it("startup deletes a partial transfer left by a crash", async () => {
    const member = await start(0);
    await fs.writeFile(join(member.directory, "incoming-1"), "half of it");
    const again = await BlobStore.open(member.directory);
    expect([...again.sizes]).to.deep.equal([]);
    expect(await fs.readdir(member.directory)).to.deep.equal([]);
  });

  it("a node fetches once for all its tasks, and again if its copy is damaged", async () => {
    const [first, second] = [await start(0), await start(1)];
    const { digest, bytes } = await push(first);
    const cache = new BundleCache({
      directory: join(root, "worker"),
      network: await createNetwork("w1", "worker"),
      managers: () => [`127.0.0.1:${ports[2]}`, second.address, first.address],
      ...{ clock: ahead, log: silentLog, metrics: noMetrics },
    });
    let fetches = 0;
    const open = (): Promise<string | undefined> => cache.open(digest, () => (fetches += 1));
    expect(await Promise.all([open(), open()])).to.deep.equal([undefined, undefined]);
    expect(await open()).to.equal(undefined);
    expect(fetches, "two waited for one fetch").to.equal(2);
    const path = join(root, "worker/mounted", digest.slice(7));
    expect(await fs.readFile(join(path, "server.js"), "utf8")).to.equal("one");

    await fs.chmod(join(path, "server.js"), 0o600);
    await fs.writeFile(join(path, "server.js"), "two");
    expect(await open()).to.equal(undefined);
    expect(fetches).to.equal(3);
    expect((await digestArchive(await pack(path))).digest).to.equal(digest);

    // A manager's copy may be damaged too. The node then fetches from another manager.
    const archive = join(second.directory, digest.slice(7));
    const held = await fs.readFile(archive);
    held.write("two", held.indexOf("one"));
    await fs.writeFile(archive, held);
    second.commit(digest, bytes);
    await cache.clear();
    expect(await open()).to.equal(undefined);
    expect((await digestArchive(await pack(path))).digest).to.equal(digest);
    await until(10_000, "the damaged archive was replaced", () => second.files.sizes.has(digest));
    expect((await digestArchive(second.files.read(digest))).digest).to.equal(digest);
  });

  it("a node deletes what no task has used for ten minutes, and nothing else", async () => {
    const [first] = [await start(0), await start(1)];
    const [used, idle] = [await push(first, "used"), await push(first, "idle")];
    const directory = join(root, "worker");
    const cache = new BundleCache({
      directory,
      network: await createNetwork("w1", "worker"),
      managers: () => [first.address],
      ...{ clock: ahead, log: silentLog, metrics: noMetrics },
    });
    for (const { digest } of [used, idle]) {
      expect(await cache.open(digest, () => undefined)).to.equal(undefined);
      expect(await cache.open(digest, () => undefined, true)).to.equal(undefined);
    }
    await fs.mkdir(join(directory, "preload"));
    const names = [used, idle].map(({ digest }) => digest.slice(7));
    aheadMs += 9 * MINUTE_MS;
    await cache.sweep(new Set([used.digest]));
    expect(await fs.readdir(directory)).to.have.members([...names, "mounted", "preload"]);
    aheadMs += 2 * MINUTE_MS;
    await cache.sweep(new Set([used.digest]));
    expect(await fs.readdir(directory)).to.have.members([names[0], "mounted", "preload"]);
    expect(await fs.readdir(join(directory, "mounted"))).to.deep.equal([names[0]]);
  });

  it("managers delete an archive that no bundle names any more", async () => {
    const [first] = [await start(0), await start(1)];
    const [kept, left] = [await push(first, "kept"), await push(first, "left")];
    first.commit(kept.digest, kept.bytes);
    aheadMs += 9 * MINUTE_MS;
    first.commit(kept.digest, kept.bytes);
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect([...first.files.sizes.keys()]).to.have.members([kept.digest, left.digest]);
    aheadMs += 2 * MINUTE_MS;
    first.commit(kept.digest, kept.bytes);
    await until(10_000, "the archive is deleted", () => !first.files.sizes.has(left.digest));
    expect(await fs.readdir(first.directory)).to.deep.equal([kept.digest.slice(7)]);
  });

  it("resumes from the next manager when a link breaks", async () => {
    const [first, second] = [await start(0), await start(1)];
    const { digest } = await push(first);
    const network = await createNetwork("w1", "worker");
    const managers = (): readonly string[] => [first.address, second.address];
    const source = fetchArchive({ network, managers }, digest);
    const firstChunk = await source.next();
    first.close();
    const complete = (async function* () {
      yield firstChunk.value as Uint8Array;
      yield* source;
    })();
    expect((await digestArchive(complete)).digest).to.equal(digest);
  });

  describe("an edit", () => {
    let managers: readonly [Member, Member];
    let source: string;
    let cache: BundleCache;
    let base: string;
    /** The archives that the managers have sent whole, or from an offset on. */
    let sent: string[];

    const locate = (digest: string, path = ""): string =>
      join(root, "worker", digest.slice(7), path);
    const open = (digest: string) => cache.open(digest, () => undefined, true);

    async function commit(received: Awaited<ReturnType<BundleStore["receive"]>>): Promise<string> {
      const { digest, bytes } = received.ok ? received.value : expect.fail(received.error);
      expect(digest).to.equal((await digestArchive(await pack(source))).digest);
      for (const manager of managers) manager.commit(digest, bytes);
      return digest;
    }

    async function packEdit(): Promise<AsyncIterable<Uint8Array>> {
      const before = await buffer(await pack(source));
      await fs.writeFile(join(source, "server.js"), "two");
      await fs.rm(join(source, "lib/7"));
      await fs.symlink("lib/8", join(source, "link"));
      return encodeDelta(compareArchives(Readable.from([before]), await pack(source)));
    }

    async function pushEdit(): Promise<string> {
      return commit(await managers[0].bundles.receive(await packEdit(), base));
    }

    async function expectIntact(digest: string): Promise<void> {
      expect(await open(digest)).to.equal(undefined);
      expect((await digestArchive(await pack(locate(digest)))).digest).to.equal(digest);
    }

    async function damage(path: string): Promise<void> {
      const bytes = await fs.readFile(path);
      await fs.writeFile(path, bytes.fill("x", 100_000, 100_001));
    }

    beforeEach(async () => {
      managers = [await start(0), await start(1)];
      source = await directory("one");
      await fs.mkdir(join(source, "lib"));
      // With this many, the node needs its thread.
      for (let at = 0; at < 250; at += 1) await fs.writeFile(join(source, `lib/${at}`), `${at}`);
      cache = new BundleCache({
        directory: join(root, "worker"),
        network: await createNetwork("w1", "worker"),
        managers: () => managers.map(({ address }) => address),
        ...{ clock: ahead, log: silentLog, metrics: noMetrics, threadProgram: FILE_THREAD },
      });
      base = await commit(await managers[0].bundles.receive(await pack(source)));
      await expectIntact(base);

      sent = [];
      for (const { files } of managers) {
        const read = files.read.bind(files);
        files.read = (digest, from) => {
          sent.push(digest);
          return read(digest, from);
        };
      }
    });

    it("travels as a delta, and shares no file with the version before", async () => {
      // The node's most recent bundle is no version of this one.
      const other = await push(managers[0], "other");
      await open(other.digest);
      aheadMs += 1000;
      await open(other.digest);
      sent = [];

      const digest = await pushEdit();
      await expectIntact(digest);
      expect(sent).to.deep.equal([]);
      for (const path of ["data", "lib/8"]) {
        await fs.chmod(locate(digest, path), 0o600);
        await fs.writeFile(locate(digest, path), "a task's write");
      }
      expect((await digestArchive(await pack(locate(base)))).digest).to.equal(base);
      await expectIntact(digest);
    });

    const CHANGES: Readonly<Record<string, (path: string) => Promise<unknown>>> = {
      "has other bytes": (path) => fs.writeFile(path, "999"),
      "is longer": (path) => fs.appendFile(path, "9"),
      "is gone": (path) => fs.rm(path),
      "is a pipe": (path) => fs.rm(path).then(() => execFileSync("mkfifo", [path])),
    };
    for (const [name, change] of Object.entries(CHANGES)) {
      it(`comes whole if a file of the node's base ${name}`, async () => {
        for (const path of ["lib", "lib/100"]) await fs.chmod(locate(base, path), 0o700);
        await change(locate(base, "lib/100"));
        const digest = await pushEdit();
        await expectIntact(digest);
        expect(sent).to.deep.equal([digest]);
      });
    }

    it("comes whole to a node that names no base, or one that the managers lack", async () => {
      const digest = await pushEdit();
      const deps = {
        network: await createNetwork("w2", "worker"),
        managers: () => [managers[0].address],
      };
      expect((await digestArchive(fetchArchive(deps, digest))).digest).to.equal(digest);
      const bases = [
        { digest: `sha256:${"0".repeat(64)}`, read: () => expect.fail("it was read") },
      ];
      expect((await digestArchive(fetchArchive(deps, digest, { bases }))).digest).to.equal(digest);
    });

    it("comes whole to a manager whose base is damaged", async () => {
      await damage(managers[1].files.path(base));
      const digest = await pushEdit();
      expect(sent).to.deep.equal([digest]);
      expect((await digestArchive(managers[1].files.read(digest))).digest).to.equal(digest);
    });

    it("is refused by the first manager if its base is damaged", async () => {
      await damage(managers[0].files.path(base));
      const received = await managers[0].bundles.receive(await packEdit(), base);
      expect(received).to.deep.equal({ ok: false, error: "the archive is damaged" });
      await until(10_000, "the base is repaired", () => managers[0].bundles.has(base));
      expect([...managers[0].files.sizes.keys()]).to.deep.equal([base]);
    });
  });

  describe("a layer for many workers", function () {
    this.timeout(120_000);
    const data = randomBytes(LAYER_SHARED_BYTES_MIN);
    let manager: Member;
    let image: string;
    let layer: string;
    /** The start offset of each read of the layer at the manager. */
    let sent: number[];
    let workers: Awaited<ReturnType<typeof startWorker>>[];

    async function startWorker(name: string) {
      const directory = join(root, name);
      const network = await createNetwork(name, "worker");
      const cluster = {
        network,
        managers: () => [manager.address],
        managerSocket: () => undefined,
      };
      const images = openNodeImageService({
        stateDir: directory,
        cacheDirectory: directory,
        clock,
        log: silentLog,
        cluster,
      });
      const controlAddress = `127.0.0.1:${await findFreePort()}`;
      manager.bench.run({
        ...joinNode(name),
        description: { ...describeNode(name), controlAddress },
      });
      await new Promise((ready) =>
        network.listen(controlAddress, { "/bundles": images.sendLayer }, ready),
      );
      const unpack = async () => {
        const [files = ""] = await images.unpack(image);
        expect(data.equals(await fs.readFile(join(files, "data")))).to.equal(true);
      };
      return { network, unpack, blob: join(directory, "blobs", layer.slice(7)) };
    }

    beforeEach(async () => {
      manager = await start(0);
      const { files } = manager;
      const { blobs, manifests } = asRegistry(tinyImage([await tinyLayer({ name: "data", data })]));
      for (const bytes of [...blobs.values(), ...manifests.values()]) {
        await files.receiveBlob(Readable.from([bytes]));
      }
      image = [...manifests.keys()].at(-1) ?? "";
      layer = [...blobs.keys()].at(-1) ?? "";
      sent = [];
      const read = files.read.bind(files);
      files.read = (digest, from = 0) => {
        if (digest === layer) sent.push(from);
        return read(digest, from);
      };
      workers = [];
      while (workers.length < 2 * LAYER_FAN_OUT)
        workers.push(await startWorker(`w${workers.length}`));
    });

    /** Serves the first LAYER_FAN_OUT workers. The next worker will fetch from the first one. */
    async function serveFirstWorkers() {
      for (const worker of workers.slice(0, LAYER_FAN_OUT)) await worker.unpack();
      sent = [];
      const [source, next] = [workers[0], workers[LAYER_FAN_OUT]];
      return source && next ? { source, next } : expect.fail("too few workers");
    }

    it("is sent by the manager only to the first few workers, though all ask at once", async () => {
      await Promise.all(workers.map(({ unpack }) => unpack()));
      expect(sent).to.have.length(LAYER_FAN_OUT);
      // A refusal, which is a text, would be logged as a warning.
      const query = new URLSearchParams({ source: image });
      expect(manager.bundles.accept({ nodeId: "w0" } as never, query)).to.be.an("object");
    });

    it("is read from the node's own manager's disk, unless it is damaged there", async () => {
      for (const [at, bytes] of [await fs.readFile(manager.files.path(layer)), "bad"].entries()) {
        const store = join(root, `w${at}/manager/bundles`);
        await fs.mkdir(store, { recursive: true });
        await fs.writeFile(join(store, layer.slice(7)), bytes);
        await workers[at]?.unpack();
        expect(sent).to.have.length(at);
      }
    });

    it("comes from the manager when the other worker is gone", async () => {
      const { source, next } = await serveFirstWorkers();
      source.network.close("killed");
      await next.unpack();
      expect(sent).to.deep.equal([0]);
    });

    it("resumes from the manager when the other worker's transfer stops early", async () => {
      const { source, next } = await serveFirstWorkers();
      await fs.truncate(source.blob, 1000);
      await next.unpack();
      expect(sent).to.deep.equal([1000]);
    });

    it("comes from the manager when the other worker's copy is damaged", async () => {
      const { source, next } = await serveFirstWorkers();
      await fs.writeFile(source.blob, "damage", { flag: "r+" });
      await next.unpack();
      expect(sent).to.deep.equal([0]);
    });
  });
});
