import { DANGLING_IMAGE_RETENTION_MS, IMAGES_BYTES_MAX } from "@skein/common/image/limits";
import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import type { Command } from "../command.ts";
import { requiredCommandVersion } from "../command-version.ts";
import { createStore } from "../store.ts";
import { type Bench, createClusterAt, createService, serviceSpec } from "../testing.ts";

const digest = (n: number): string => `sha256:${String(n).repeat(64)}`;

function put(n: number, names: readonly string[], blob = { digest: digest(n), size: 1 }): Command {
  const variants = [{ platform: "linux/amd64", manifest: digest(n), config: digest(n), bytes: 1 }];
  const image = {
    id: digest(n),
    names,
    origins: [],
    variants,
    blobs: [{ mediaType: "", ...blob }],
  };
  return { kind: "change-images", change: { action: "put", image } };
}

function remove(n: number, ...names: readonly string[]): Command {
  return { kind: "change-images", change: { action: "remove", id: digest(n), names, keep: false } };
}

function run(n: number, more: { readonly platforms?: readonly string[] } = {}): Command {
  const base = serviceSpec("web");
  const process = { ...base.task.process, image: `app:v1@${digest(n)}` };
  return createService("s1", { ...base, task: { ...base.task, process, ...more } });
}

describe("images in the store", () => {
  let bench: Bench;
  const apply = (command: Command, wall = 0): string => {
    const response = bench.run(command, { version: FEATURES.images, wall });
    return response.ok ? "accepted" : response.error.code;
  };
  const names = () => bench.store.view.images.list().map((image) => image.names);
  beforeEach(() => {
    bench = createClusterAt(FEATURES.images);
  });

  it("wait for every manager's upgrade, and older logs replay as they did", () => {
    bench = createClusterAt(2);
    expect(apply(put(1, []))).to.equal("newer-version");
    expect(requiredCommandVersion(put(1, []))).to.equal(3);
    expect(requiredCommandVersion(run(1, { platforms: ["linux/amd64"] }))).to.equal(3);
    expect(bench.run(run(1), { version: 2 }).ok).to.equal(true);
  });

  it("give a name to one image at a time, and survive a snapshot", () => {
    apply(put(1, ["app:v1", "app:latest"]));
    apply(put(2, ["app:latest"]));
    expect(names()).to.deep.equal([["app:v1"], ["app:latest"]]);
    const copy = createStore();
    copy.restore(bench.store.view.index, bench.store.snapshot());
    expect(copy.view.images.list()).to.deep.equal(bench.store.view.images.list());
  });

  it("stay while a service uses them, and a service needs its image", () => {
    expect(apply(run(1))).to.equal("image-not-found");
    apply(put(1, ["app:v1", "app:latest"]));
    expect(apply(run(1))).to.equal("accepted");
    expect(apply(remove(1, "app:latest"))).to.equal("accepted");
    expect(apply(remove(1, "app:v1"))).to.equal("image-in-use");
    expect(names()).to.deep.equal([["app:v1"]]);
  });

  it("expire when they are unnamed and unused", () => {
    for (const n of [1, 2, 3]) apply(put(n, ["app:v1"]));
    apply(run(1));
    apply(put(4, ["app:v1"]), DANGLING_IMAGE_RETENTION_MS + 1);
    expect(bench.store.view.images.list().map(({ id }) => id)).to.deep.equal([1, 3, 4].map(digest));
  });

  it("count a shared blob once against their limit", () => {
    const blob = { digest: digest(9), size: IMAGES_BYTES_MAX };
    expect(apply(put(1, [], blob))).to.equal("accepted");
    expect(apply(put(2, [], blob))).to.equal("accepted");
    expect(apply(put(3, []))).to.equal("images-full");
  });
});
