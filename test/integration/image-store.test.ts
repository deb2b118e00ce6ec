/** Loads, pulls and unpacks images without a cluster, including the failure cases. */

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, promises as fs } from "node:fs";
import os from "node:os";
import { basename, join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { LAYER_BLOB_RETENTION_MS } from "@skein/common/image/limits";
import { IMAGE_MEDIA_TYPES } from "@skein/common/image/manifest";
import { silentLog } from "@skein/common/io/log";
import { NO_REGISTRY_SETTINGS } from "@skein/common/model/image";
import type { Eviction } from "@skein/common/system/fs/disk-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { imageDigestReply } from "@skein/common/system/image/distribution";
import { HOST_PLATFORM } from "@skein/common/system/image/documents";
import { requireImage } from "@skein/common/system/image/image-store";
import { loadImages } from "@skein/common/system/image/load";
import type { ImageTransferOptions } from "@skein/common/system/image/pull-push";
import { pullImage, pushImage, requireImageReference } from "@skein/common/system/image/pull-push";
import { parseRegistryAuth } from "@skein/common/system/image/registry-login";
import { saveImages } from "@skein/common/system/image/save";
import { skip } from "@skein/common/system/skip.testing";
import { instant } from "@skein/common/time";
import { ensureImage } from "@skein/manager/images/service-images";
import {
  ImageLayerCache,
  layerPath,
  UNUSED_LAYER_RETENTION_MS,
} from "@skein/worker/images/image-layers";
import { LAYER_SHARED_BYTES_MIN } from "@skein/worker/images/layer-blobs";
import { LocalImageStore } from "@skein/worker/images/local-image-store";
import { openNodeImageService } from "@skein/worker/images/open-images";
import { expect } from "chai";
import { tinyArchive, tinyImage, tinyLayer } from "../images/support/tiny-image.ts";
import { asRegistry, computeDigest } from "../support/image.ts";
import { serveRegistry } from "../support/image-registry.ts";

const LARGE = 200_000;
const tell = () => undefined;
const getError = (work: Promise<unknown>) => work.then(() => "accepted", String);

function evictAll(isNeeded: boolean): Eviction {
  const findNeed = () => (isNeeded ? { bytes: 1, files: 0 } : undefined);
  return { request: undefined, findNeed, remove: removeTree, count: () => {} };
}

describe("an image store", function () {
  this.timeout(60_000);
  let root: string;
  let store: LocalImageStore;
  let base: Buffer;

  beforeEach(async () => {
    root = await fs.mkdtemp(join(os.tmpdir(), "skein-store-"));
    store = await LocalImageStore.open(root, () => []);
    base = await tinyLayer({ name: "large", data: randomBytes(LARGE) });
  });
  afterEach(() => removeTree(root));

  const row = async (name: string) => requireImage(await store.read(), name);
  async function load(layers: readonly Buffer[], name = "tiny:v1") {
    await loadImages(store, tinyArchive(tinyImage(layers), name), tell);
    return row(name);
  }

  describe("loading", () => {
    it("keeps a shared layer once, and deletes it with its last image", async () => {
      const first = await load([base], "one:v1");
      const second = await load([base, await tinyLayer({ name: "more" })], "two:v1");
      const large = () => [...store.files.sizes.values()].filter((size) => size > LARGE);
      expect(large()).to.have.length(1);
      await store.change({ action: "remove", ...first, keep: false });
      expect(large()).to.have.length(1);
      await store.change({ action: "remove", ...second, keep: false });
      expect(await fs.readdir(join(root, "blobs"))).to.deep.equal([]);
    });

    it("loads its own archive, gzipped, with the same digest, also after a restart", async () => {
      const { id } = await load([base]);
      const saved = gzipSync(await buffer(await saveImages(store, ["tiny"])));
      await loadImages(
        await LocalImageStore.open(join(root, "other"), () => []),
        Readable.from([saved]),
        tell,
      );
      store = await LocalImageStore.open(join(root, "other"), () => []);
      expect(await row("tiny:v1")).to.include({ id });
    });

    it("rejects more than a million files", async () => {
      const layer = await tinyLayer(
        ...Array.from({ length: 8000 }, (_, at) => ({ name: `${at}` })),
      );
      await load([layer]);
      const rootfs = { diff_ids: Array(126).fill(computeDigest(layer)) };
      const image = { config: Buffer.from(JSON.stringify({ rootfs })), layers: [] };
      expect(await getError(loadImages(store, tinyArchive(image), tell))).to.include(
        "1000000 files",
      );
    });

    it("rejects bad layers and archives, and keeps nothing of them", async () => {
      const swapped = { ...tinyImage([base]), layers: [await tinyLayer({ name: "other" })] };
      const cut = (await buffer(tinyArchive(tinyImage([base])))).subarray(0, LARGE / 2);
      const outward = await tinyLayer({ name: "a", type: "link", linkname: "../b" });
      const rows = [
        [tinyArchive(swapped), "does not match the digest or size"],
        [tinyArchive(tinyImage([base.subarray(0, LARGE / 2)])), "a layer is damaged"],
        [
          tinyArchive(tinyImage([await tinyLayer({ name: "a/../../b" })])),
          "is outside the image's root",
        ],
        [tinyArchive(tinyImage([outward])), "a link to a file outside"],
        [tinyArchive(tinyImage([base]), "host"), "is reserved"],
        [Readable.from([cut]), "the archive cannot be read"],
        [Readable.from([base]), "not a docker save archive"],
      ] as const;
      for (const [archive, reason] of rows)
        expect(await getError(loadImages(store, archive, tell))).to.include(reason);
      await store.sweep();
      expect(await fs.readdir(join(root, "blobs"))).to.deep.equal([]);
    });
  });

  describe("pulling", () => {
    let registry: Awaited<ReturnType<typeof serveRegistry>>;
    beforeEach(async () => {
      registry = await serveRegistry(tinyImage([base]));
    });
    afterEach(() => registry.close());
    const name = (tag = "v1") => `${registry.address}/team/tools:${tag}`;
    const login = (fields: object) =>
      parseRegistryAuth(Buffer.from(JSON.stringify(fields)).toString("base64"));
    const pull = (more: Partial<ImageTransferOptions> = {}, image = name()) =>
      pullImage(store, requireImageReference(image), { report: tell, ...more });

    it("keeps the registry's digest, and takes each platform on request", async () => {
      const other = asRegistry(tinyImage([base], "s390x"));
      for (const [key, bytes] of [...other.blobs, ...other.manifests])
        if (key !== "v1") registry.stored.set(key, bytes);
      const manifest = [...other.manifests.keys()].at(-1) ?? "";
      const index = Buffer.from(
        String(registry.stored.get("v1")).replace(/sha256:0{64}/, manifest),
      );
      registry.stored.set("v1", index);
      const platforms = async () => (await row(name())).variants.map(({ platform }) => platform);
      await pull();
      expect(await platforms()).to.deep.equal([HOST_PLATFORM]);
      await pull({ platform: "linux/s390x" });
      expect(await platforms()).to.deep.equal([HOST_PLATFORM, "linux/s390x"]);
      expect((await row(name())).id).to.equal(computeDigest(index));
      expect(await getError(pull({ platform: "linux/riscv64" }))).to.include(
        "built only for linux/s390x",
      );
      expect(await getError(pull({}, name("v2")))).to.include("has no such image");
    });

    it("downloads a layer once for two pulls, and resumes it after a cut", async () => {
      const ranges: (string | undefined)[] = [];
      registry.misbehave(({ headers }, response, bytes) => {
        if (bytes.length < LARGE || ranges.push(headers.range) > 1) return false;
        response.writeHead(200, { "Content-Length": bytes.length });
        response.write(bytes.subarray(0, LARGE - 1), () => response.socket?.end());
        return true;
      });
      await Promise.all([pull(), pull()]);
      expect(ranges).to.have.length(2);
      expect(ranges[1]).to.match(/^bytes=[1-9]\d*-$/);
    });

    it("rejects a layer with other bytes", async () => {
      registry.misbehave(
        (_request, response, bytes) =>
          bytes.length > LARGE && !!response.end(randomBytes(bytes.length)),
      );
      expect(await getError(pull())).to.include("does not match");
      expect((await store.read()).images).to.deep.equal([]);
    });

    it("tries again after 429, unless the registry requests a long wait", async () => {
      const waits = ["3600", "0", "0"];
      registry.misbehave(
        (_request, response) =>
          waits.length > 0 && !!response.writeHead(429, { "Retry-After": waits.shift() }).end(),
      );
      expect(await getError(pull())).to.include("is rate-limiting requests");
      await pull();
      expect(waits).to.deep.equal([]);
    });

    it("names a registry that is silent or away", async () => {
      registry.misbehave(() => true);
      expect(await getError(pull({ timeoutMs: 100 }))).to.include("timed out after 100 ms");
      registry.close();
      expect(await getError(pull())).to.include(`${registry.address} cannot be reached`);
    });

    it("follows a redirection to another registry, without its token or login", async () => {
      const other = await serveRegistry(tinyImage([base]));
      registry.misbehave(
        ({ url }, response) =>
          !!response.writeHead(307, { Location: `http://${other.address}${url}` }).end(),
      );
      await pull({ login: login({ username: "ada" }) }).finally(other.close);
      expect(registry.requests.join()).to.include("GET /token Basic");
      expect(other.requests.slice(0, 3)).to.deep.equal([
        "HEAD /v2/team/tools/manifests/v1 anonymous",
        "GET /token anonymous",
        "HEAD /v2/team/tools/manifests/v1 Bearer t1",
      ]);
    });

    it("tries again after a closed connection and a manifest that ends early", async () => {
      const seen = new Set<string | undefined>();
      registry.misbehave(({ method, socket }, response, bytes) => {
        if (seen.size === seen.add(method).size) return false;
        if (method === "HEAD") return !!socket.destroy();
        response.writeHead(200, { "Content-Length": bytes.length });
        response.write(bytes.subarray(0, 10), () => socket.end());
        return true;
      });
      await pull();
      expect([...seen]).to.deep.equal(["HEAD", "GET"]);
    });

    it("pushes through a failing token service and a broken upload", async () => {
      const { variants } = await load([await tinyLayer({ name: "own" })], name("own"));
      const faults = new Set(["GET /token", "PUT /v2/team/tools/blobs/uploads/"]);
      registry.intercept(({ method, url = "", socket }, response) => {
        if (!faults.delete(`${method} ${url.split("?")[0]}`)) return false;
        return !!(method === "PUT" ? socket.destroy() : response.writeHead(503).end());
      });
      const transfer = { report: tell, login: login({ username: computeDigest(base).slice(7) }) };
      await pushImage(store, requireImageReference(name("own")), transfer);
      expect([...faults]).to.deep.equal([]);
      expect([...registry.stored.keys()]).to.include.members(["own", variants[0]?.config]);
    });

    it("falls back to GET where HEAD is not allowed, and sends a registry token", async () => {
      registry.misbehave(
        ({ method }, response) => method === "HEAD" && !!response.writeHead(405).end(),
      );
      await pull({ login: login({ registrytoken: "t1" }) });
      expect(registry.requests.join()).not.to.include("/token");
    });

    it("gets one token and each manifest once, for lookups and the pulls after them", async () => {
      for (let round = 0; round < 2; round += 1) {
        const reply = await imageDigestReply(store, { subject: name(), headers: {} });
        expect(reply.kind).to.equal("json");
        await ensureImage(store, `${name()}@${computeDigest(registry.stored.get("v1") ?? base)}`, {
          report: tell,
        });
        await pull();
      }
      const count = (pattern: RegExp) =>
        registry.requests.filter((line) => pattern.test(line)).length;
      expect(count(/^GET \/token/)).to.be.at.most(1);
      expect([count(/^GET \S+manifests\/v1/), count(/^GET \S+manifests\/sha256/)]).to.deep.equal([
        1, 1,
      ]);
    });

    it("names the platform of a single manifest in a lookup, also after a pull", async () => {
      const other = asRegistry(tinyImage([base], "aarch64"));
      for (const [key, bytes] of [...other.blobs, ...other.manifests])
        registry.stored.set(key, bytes);
      registry.stored.set("v1", [...other.manifests.values()].at(-1) ?? base);
      await loadImages(store, tinyArchive(tinyImage([base], "s390x"), "loaded:v1"), tell);
      const lookUp = async (subject: string) =>
        JSON.stringify(await imageDigestReply(store, { subject, headers: {} }));
      expect(await lookUp(name())).to.include("arm64");
      await pull();
      expect((await row(name())).variants[0]?.platform).to.equal("linux/arm64");
      expect(await lookUp(name())).to.include("arm64");
      expect(await lookUp("loaded:v1")).to.include("s390x");
    });

    it("reports why the tag of a stored image cannot be looked up", async () => {
      await pull();
      await load([await tinyLayer({ name: "loaded" })], name("loaded"));
      const lookUp = (subject: string) => imageDigestReply(store, { subject, headers: {} });
      for (const [sent, reported] of [
        [401, 403],
        [403, 403],
        [404, 404],
        [429, 429],
        [503, 502],
      ]) {
        registry.misbehave(
          (_request, response) => !!response.writeHead(sent ?? 0, { "Retry-After": 0 }).end(),
        );
        expect(await lookUp(name())).to.have.nested.property("error.status", reported);
      }
      registry.close();
      expect(await lookUp(name())).to.have.nested.property("error.status", 502);
      expect((await lookUp(name("loaded"))).kind).to.equal("json");
    });

    it("finds the image in a nested index, under an entry without a platform", async () => {
      const wrap = (bytes: Buffer, mediaType: string) => {
        const entry = { mediaType, digest: computeDigest(bytes), size: bytes.length };
        registry.stored.set(entry.digest, bytes);
        return Buffer.from(JSON.stringify({ schemaVersion: 2, manifests: [entry] }));
      };
      const manifest = [...asRegistry(tinyImage([base])).manifests.values()].at(-1) ?? base;
      const index = wrap(wrap(manifest, IMAGE_MEDIA_TYPES.manifest), IMAGE_MEDIA_TYPES.index);
      registry.stored.set("v1", index);
      await pull();
      await store.sweep();
      const layers = new ImageLayerCache(join(root, "node"), { now: () => instant(0) });
      expect(
        await layers.open(computeDigest(index), (digest) => store.blob(digest)),
      ).to.have.length(1);
    });

    it("asks the next mirror when one lacks the image", async () => {
      const empty = await serveRegistry();
      const mirrors = [empty, registry].map(({ address }) => `http://${address}`);
      await store.change({ action: "configure", registries: { ...NO_REGISTRY_SETTINGS, mirrors } });
      await pull({}, "team/tools:v1").finally(empty.close);
      expect((await row("team/tools:v1")).origins).to.deep.equal(["team/tools"]);
    });
  });

  describe("unpacking", () => {
    let now = 0;
    let layers: ImageLayerCache;
    let fetched: string[];
    beforeEach(() => {
      layers = new ImageLayerCache(join(root, "node"), { now: () => instant(now) });
      fetched = [];
    });
    const fetch = (digest: string) => {
      fetched.push(digest);
      return store.blob(digest);
    };

    it("fetches each blob once for 50 tasks and two images", async () => {
      const { id } = await load([base]);
      await Promise.all(Array.from({ length: 50 }, () => layers.open(id, fetch)));
      const next = await load([base, await tinyLayer({ name: "more", data: "text" })]);
      const [, top = ""] = await layers.open(next.id, fetch);
      await layers.open(id, fetch);
      expect(await fs.readFile(join(top, "more"), "utf8")).to.equal("text");
      expect(fetched).to.have.members([...store.files.sizes.keys()]);
    });

    it("refuses a large blob at once, and a layer that grows too large", async function () {
      const disk = join(root, "node");
      await fs.mkdir(disk);
      const size = "size=20m";
      if (spawnSync("mount", ["-t", "tmpfs", "-o", size, "tmpfs", disk]).status !== 0) {
        skip(this, "only root can mount a small disk");
      }
      try {
        const { id } = await load([
          await tinyLayer({ name: "zeros", data: Buffer.alloc(2 ** 24) }),
        ]);
        expect(await getError(layers.open(id, fetch))).to.include("MiB free; free up space in");
        expect(fetched).to.have.members([...store.files.sizes.keys()]);
        expect(await fs.readdir(join(disk, "layers"))).to.deep.equal([]);
        expect(await layers.open((await load([base])).id, fetch)).to.have.length(1);

        const large = await load([await tinyLayer({ name: "a", data: randomBytes(2 ** 22) })]);
        expect(await getError(layers.open(large.id, fetch))).to.include("MiB free");
        expect(fetched).not.to.include(large.blobs[0]?.digest);
      } finally {
        spawnSync("umount", [disk]);
      }
    });

    it("keeps a large blob for other nodes, until it is old or the disk is full", async () => {
      const large = async () =>
        (
          await load([
            await tinyLayer({ name: "large", data: randomBytes(LAYER_SHARED_BYTES_MIN) }),
          ])
        ).id;
      const listBlobs = () => fs.readdir(join(root, "node/blobs"));
      await layers.open(await large(), fetch);
      await layers.sweep();
      expect(await listBlobs()).to.have.length(1);
      now += LAYER_BLOB_RETENTION_MS;
      await layers.sweep();
      expect(await listBlobs()).to.have.length(0);

      await layers.open(await large(), fetch);
      await layers.evict(evictAll(true), () => []);
      expect(await listBlobs()).to.have.length(0);
    });

    it("evicts idle images during a fetch, but none that is held, kept or new", async () => {
      const ids: string[] = [];
      const tops: string[] = [];
      for (const name of ["held", "kept", "idle", "new"]) {
        now += 20_000;
        const { id } = await load([base, await tinyLayer({ name })]);
        async function* evictFirst(digest: string) {
          await layers.evict(evictAll(name === "new"), () => ids.slice(1, 2));
          yield* fetch(digest);
        }
        ids.push(id);
        tops.push((await layers.open(id, evictFirst))[1] ?? "");
        layers.hold(() => ids.slice(0, 1));
      }
      expect(tops.map(existsSync)).to.deep.equal([true, true, false, true]);
    });

    it("takes 100 layers in their order, and rejects 128", async () => {
      const kinds = [await tinyLayer({ name: "0" }), await tinyLayer({ name: "1" })];
      const many = Array.from({ length: 64 }, () => kinds).flat();
      const paths = await layers.open((await load(many.slice(0, 100))).id, fetch);
      expect(paths.filter((path, at) => existsSync(join(path, String(at % 2))))).to.have.length(
        100,
      );
      expect(await getError(load(many))).to.include("127");
    });

    it("never uses a blob that arrives damaged", async () => {
      const { id, blobs } = await load([base]);
      const wrong = await tinyLayer({ name: "wrong" });
      const damaged = (digest: string) =>
        digest === blobs[0]?.digest ? Readable.from([wrong]) : fetch(digest);
      expect(await getError(layers.open(id, damaged))).to.include("does not match");
      expect(await fs.readdir(join(root, "node/layers"))).to.deep.equal([]);
      expect(await layers.open(id, fetch)).to.have.length(1);
    });

    it("takes a layer that ends right after its last file, but not before", async () => {
      const whole = await tinyLayer({ name: "implied/last", data: "text" });
      const [top = ""] = await layers.open((await load([whole.subarray(0, 516)])).id, fetch);
      expect(await fs.readFile(join(top, "implied/last"), "utf8")).to.equal("text");
      expect(await getError(load([whole.subarray(0, 515)]))).to.include("its last file is cut off");
    });

    it("names the file that tar cannot unpack, without tar's command line", async () => {
      const layer = await tinyLayer({ name: "file" }, { name: "file/below" });
      const error = await getError(layers.open((await load([layer])).id, fetch));
      expect(error).to.include("file/below: Cannot open").and.not.include("--extract");
    });

    it("makes a hard link only to a file that the lower layers show", async () => {
      const lower = await tinyLayer(
        { name: "out", type: "symlink", linkname: root },
        ...["deleted", "opaque/file", "shown"].map((name) => ({ name })),
      );
      const hiding = await tinyLayer({ name: ".wh.deleted" }, { name: "opaque/.wh..wh..opq" });
      await fs.writeFile(join(root, "file"), "");
      const linkTo = async (linkname: string) => {
        const link = await tinyLayer({ name: "again", type: "link", linkname });
        return getError(layers.open((await load([lower, hiding, link])).id, fetch));
      };
      expect(await linkTo("shown")).to.equal("accepted");
      for (const target of ["out/file", "deleted", "opaque/file", "opaque", "missing"])
        expect(await linkTo(target)).to.include(
          `/again is a hard link to /${target}, which is not`,
        );
    });

    it("corrects a shared layer for each image, and deletes that with the image", async () => {
      const implied = await tinyLayer({ name: "tmp/file" });
      const open = async (mode: number) => {
        const { id } = await load([
          await tinyLayer({ name: "tmp/", type: "directory", mode }),
          implied,
        ]);
        const paths = await layers.open(id, fetch);
        const top = await fs.stat(join(paths.at(-1) ?? "", "tmp"));
        expect(top.mode & 0o7777).to.equal(mode);
        return { id, paths };
      };
      const [kept, dropped, plain] = [await open(0o1777), await open(0o700), await open(0o755)];
      expect(plain.paths).to.have.length(2);
      layers.hold(() => [kept.id]);
      now += UNUSED_LAYER_RETENTION_MS;
      await layers.sweep();
      expect(dropped.paths.map(existsSync)).to.deep.equal([false, true, false]);
      fetched = [];
      expect(await layers.open(kept.id, fetch)).to.deep.equal(kept.paths);
      expect(fetched).to.deep.equal([]);
    });

    it("writes nothing through a symbolic link", async () => {
      const { id } = await load([
        await tinyLayer({ name: "out", type: "symlink", linkname: root }, { name: "out/escaped" }),
      ]);
      expect(await getError(layers.open(id, fetch))).to.include("out/escaped");
      expect(existsSync(join(root, "escaped"))).to.equal(false);
    });

    it("deletes what a killed agent left at once, and unused layers after a while", async () => {
      const used = await load([base]);
      await layers.open(used.id, fetch);
      await layers.open((await load([base, await tinyLayer({ name: "more" })])).id, fetch);
      layers.hold(() => [used.id]);
      await fs.mkdir(join(root, "node/layers", "0.incoming-x"));
      await layers.sweep();
      expect(await fs.readdir(join(root, "node/layers"))).to.have.length(2);
      now += UNUSED_LAYER_RETENTION_MS;
      await layers.sweep();
      expect(await fs.readdir(join(root, "node/layers"))).to.deep.equal([
        basename(layerPath(root, computeDigest(base))),
      ]);
    });
  });

  it("gets a built layer again that was sent before, if it lacks that layer", async () => {
    const file = join(root, "layer.tar");
    await fs.writeFile(file, base);
    const image = { config: tinyImage([base]).config, layers: [{ file }], names: ["built"] };
    for (const stateDir of [join(root, "first"), join(root, "second")]) {
      const clock = { now: () => instant(0) };
      const options = { stateDir, cacheDirectory: stateDir, clock, log: silentLog };
      const images = openNodeImageService(options);
      expect(await images.unpack((await images.put(image)).digest)).to.have.length(1);
    }
  });
});
