import { must } from "@skein/common/assert";
import { bundleId, serviceId, stackId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import { DEPLOY_MS_MAX, type EvictionContext, listEvictable } from "../api/unused-images.ts";
import type { Command } from "./command.ts";
import type { Evictable } from "./evictable.ts";
import { findStoreViolations } from "./invariants.ts";
import {
  type Bench,
  createClusterAt,
  createService,
  serviceSpec,
  updateService,
} from "./testing.ts";

const digest = (n: number): string => `sha256:${String(n).repeat(64)}`;
const LATER = { wall: 2 * DEPLOY_MS_MAX, running: [], deployedAt: new Map() };

let bench: Bench;

function apply(command: Command): void {
  expect(bench.say(command, { version: FEATURES.eviction })).to.equal("accepted");
}

function build(n: number, isTransient = true): string {
  const id = digest(n);
  const variants = [{ platform: "linux/amd64", manifest: id, config: id, bytes: 1 }];
  const image = { id, names: ["app:latest"], origins: [], variants, blobs: [] };
  const change = { action: "put", image, ...(isTransient && { isTransient }) } as const;
  apply({ kind: "change-images", change });
  return `app:latest@${id}`;
}

function run(image: string): void {
  const base = serviceSpec("web");
  const spec = { ...base, task: { ...base.task, process: { ...base.task.process, image } } };
  const version = bench.store.view.services.get(serviceId("web"))?.version;
  if (version === undefined) apply(createService("web", spec));
  else apply({ ...updateService("web", version, spec), historyMax: 10 });
}

function list(context: Partial<EvictionContext> = {}): readonly number[] {
  return listEvictable(bench.store.view, { ...LATER, ...context }).map(({ id }) => Number(id[7]));
}

const findFirst = () => must(listEvictable(bench.store.view, LATER)[0], "an evictable image");
const evict = (item: Evictable) =>
  apply({ kind: "change-images", change: { action: "evict", node: "m1", ...item } });

describe("eviction", () => {
  beforeEach(() => {
    bench = createClusterAt(FEATURES.eviction);
  });
  afterEach(() => expect(findStoreViolations(bench.store.view)).to.deep.equal([]));

  it("takes what has no owner first, then the oldest, and spares the previous spec", () => {
    for (const n of [1, 2, 3, 4]) run(build(n));
    build(5);
    expect(list()).to.deep.equal([5, 1, 2]);
    expect(list({ running: [{ user: "container c", digest: digest(1) }] })).to.deep.equal([5, 2]);
    evict(findFirst());
    evict(findFirst());
    expect([list(), bench.store.view.images.size]).to.deep.equal([[2], 3]);
  });

  it("spares a stack's last good revision after failed ones", () => {
    const id = stackId("app");
    const getVersion = () => bench.store.view.stacks.get(id)?.version ?? 0;
    for (const n of [1, 2, 3, 4]) {
      const revision = { note: "", compose: JSON.stringify({ image: build(n) }), files: [] };
      const stack = { stackId: id, name: "app", version: getVersion() };
      apply({ kind: "write-stack", ...stack, revision, steps: [], changes: [] });
      const failure = n > 2 && { failure: { service: "web", reason: "it exited" } };
      apply({ kind: "end-release", stackId: id, version: getVersion(), steps: [], ...failure });
    }
    expect(list()).to.deep.equal([1, 3]);
  });

  it("spares an image that a user stored, before or after a deploy did", () => {
    for (const isTransient of [true, false]) build(1, isTransient);
    for (const isTransient of [false, true]) build(2, isTransient);
    expect(list()).to.deep.equal([]);
  });

  it("spares a new build until a service has used it", () => {
    const image = build(1);
    const { at: wall } = findFirst();
    expect(list({ wall })).to.deep.equal([]);
    expect(list({ wall, deployedAt: new Map([[image, wall - 1]]) })).to.deep.equal([]);
    expect(list({ wall, deployedAt: new Map([[image, wall]]) })).to.deep.equal([1]);
  });

  it("does nothing if the image was built again or deployed after it was chosen", () => {
    const image = build(1);
    for (const use of [() => build(1), () => run(image)]) {
      const chosen = findFirst();
      use();
      evict(chosen);
      expect(bench.store.view.images.size).to.equal(1);
    }
  });

  it("takes the old versions of a bundle, unless a user pushed it", () => {
    const push = { kind: "put-bundle", bundleId: bundleId("web"), bytes: 1, by: "" } as const;
    for (const n of [1, 2, 3, 4]) {
      apply({ ...push, digest: digest(n), isTransient: true });
      run(`bundle:web@${digest(n)}`);
    }
    evict(findFirst());
    expect(list()).to.deep.equal([2]);
    apply({ ...push, digest: digest(4) });
    expect(list()).to.deep.equal([]);
  });
});
