import type { ImageCatalog } from "@skein/common/image/catalog";
import type { Image } from "@skein/common/model/image";
import { parseImagePruneDelay } from "@skein/common/model/image-prune";
import { expect } from "chai";
import { findUnusedImages, type UnusedSince, withImageUsers } from "./unused-images.ts";

function image(id: string, names: string[], origins: string[] = []): Image {
  const variants = [{ platform: "linux/amd64", manifest: id, config: `config-${id}`, bytes: 1 }];
  return { id, names, origins, variants, blobs: [], version: 1, createdAt: 0, updatedAt: 0 };
}

const catalog = (images: Image[], used = ""): ImageCatalog => ({
  images,
  usersOf: (id) => (id === used ? ["service web"] : []),
});

/** Checks each catalog 50 ms after the one before, and returns what expires at the last. */
function expireAfter(...checks: ImageCatalog[]): readonly string[] {
  let found = { since: new Map() as UnusedSince, expired: [] as readonly Image[] };
  for (const [at, check] of checks.entries()) {
    found = findUnusedImages(check, found.since, { now: at * 50, delayMs: 100 });
  }
  return found.expired.map(({ id }) => id);
}

describe("the automatic pruning of images", () => {
  const pulled = image("pulled", ["nginx:1.27"], ["nginx"]);

  it("takes pulled and nameless images, and none that may be the only copy", () => {
    const all = catalog([
      pulled,
      image("by-digest", [`reg.lan:5000/a@sha256:${"0".repeat(64)}`], ["reg.lan:5000/a"]),
      image("nameless", []),
      image("built", ["app:latest"]),
      image("tagged", ["redis:7", "cache:stable"], ["redis"]),
    ]);
    expect(expireAfter(all, all)).to.deep.equal([]);
    expect(expireAfter(all, all, all)).to.deep.equal(["pulled", "by-digest", "nameless"]);
  });

  it("counts from the last use or pull", () => {
    const [idle, used] = [catalog([pulled]), catalog([pulled], "pulled")];
    const again = catalog([{ ...pulled, version: 2 }]);
    expect(expireAfter(idle, used, idle, idle)).to.deep.equal([]);
    expect(expireAfter(idle, used, idle, idle, idle)).to.deep.equal(["pulled"]);
    expect(expireAfter(idle, idle, again)).to.deep.equal([]);
  });

  it("keeps the image of a task or a container", () => {
    for (const digest of ["pulled", "config-pulled"]) {
      const held = withImageUsers(catalog([pulled]), [{ user: "container a", digest }]);
      expect(expireAfter(held, held, held)).to.deep.equal([]);
    }
  });

  it("is off without the label, and refuses a delay under a minute", () => {
    expect(parseImagePruneDelay(undefined)).to.deep.equal({ ok: true, value: undefined });
    expect(parseImagePruneDelay("24h")).to.deep.equal({ ok: true, value: 86_400_000 });
    expect(parseImagePruneDelay("1d")).to.deep.equal({ ok: true, value: 86_400_000 });
    for (const text of ["59s", "", "on", "1y"])
      expect(parseImagePruneDelay(text).ok).to.equal(false);
  });
});
