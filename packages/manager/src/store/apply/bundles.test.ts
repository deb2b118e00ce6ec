import { bundleId, serviceId, stackId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import type { Command, CommandOf } from "../command.ts";
import { findStoreViolations } from "../invariants.ts";
import { STACK_REVISIONS_MAX } from "../limits.ts";
import {
  type Bench,
  createCluster,
  createService,
  serviceSpec,
  updateService,
} from "../testing.ts";

const CURRENT = { version: FEATURES.mountSources };
const digest = (n: number): string => `sha256:${String(n).repeat(64)}`;

function push(name: string, n: number, more: Partial<CommandOf<"put-bundle">> = {}): Command {
  const base = { kind: "put-bundle", bundleId: bundleId(name), digest: digest(n) } as const;
  return { ...base, bytes: 10, by: "ada", ...more };
}

function running(service: string, image: string): ServiceSpec {
  const base = serviceSpec(service);
  return { ...base, task: { ...base.task, process: { ...base.task.process, image } } };
}

const remove = (name: string): Command => ({ kind: "remove-bundle", bundleId: bundleId(name) });

function versions({ store }: Bench, name: string): readonly string[] {
  const row = store.view.bundles.get(bundleId(name));
  return (row?.versions ?? []).map((version) => version.digest.slice(7, 8));
}

describe("bundles", () => {
  let bench: Bench;
  beforeEach(() => {
    bench = createCluster();
  });
  afterEach(() => expect(findStoreViolations(bench.store.view)).to.deep.equal([]));

  it("are known by name, with the newest version first", () => {
    expect(bench.say(push("web", 1))).to.equal("accepted");
    const row = bench.store.view.bundles.get(bundleId("web"));
    expect(row).to.deep.include({ id: "web", version: 3, createdAt: 1003, updatedAt: 1003 });
    expect(row?.versions).to.deep.equal([{ digest: digest(1), bytes: 10, at: 1003, by: "ada" }]);
    bench.run(push("web", 2));
    expect(versions(bench, "web")).to.deep.equal(["2", "1"]);
    expect(bench.say(push("web", 2))).to.equal("accepted; web: unchanged");
    bench.run(push("web", 1));
    expect(versions(bench, "web")).to.deep.equal(["1", "2"]);
  });

  it("stay while a service mounts them", () => {
    const base = running("site", "host");
    const mounts = [{ kind: "image", source: `bundle:web@${digest(1)}`, target: "/w" } as const];
    const spec = { ...base, task: { ...base.task, process: { ...base.task.process, mounts } } };
    expect(bench.say(createService("s1", spec), CURRENT)).to.include("bundle web not found");
    bench.run(push("web", 1, { isTransient: true }));
    bench.run(createService("s1", spec), CURRENT);
    for (const n of [2, 3]) bench.run(push("web", n, { isTransient: true }));
    expect(versions(bench, "web")).to.deep.equal(["3", "2", "1"]);
    expect(bench.say(remove("web"))).to.include("used by service site");
    bench.run({ kind: "remove-service", serviceId: serviceId("s1") });
    expect(versions(bench, "web")).to.deep.equal([]);
  });

  it("go with the last revision that names them, if they are transient", () => {
    const write = (name: string, compose?: string): void => {
      const id = stackId(name);
      const version = bench.store.view.stacks.get(id)?.version ?? 0;
      const revision = compose === undefined ? {} : { revision: { note: "", compose, files: [] } };
      bench.run(
        { kind: "write-stack", stackId: id, name, version, steps: [], ...revision },
        CURRENT,
      );
    };
    const names = () => bench.store.view.bundles.list().map(({ id }) => id);
    for (const name of ["both", "last", "old"]) bench.run(push(name, 1, { isTransient: true }));
    bench.run(push("own", 1));
    write("other", "bundle:both@");
    write("shop", "bundle:old@ bundle:own@");
    for (let n = 1; n < STACK_REVISIONS_MAX; n += 1) write("shop", "bundle:last@ bundle:both@");
    expect(names()).to.include("old");
    write("shop", "");
    expect(names()).to.deep.equal(["both", "last", "own"]);
    write("shop");
    expect(names()).to.deep.equal(["both", "own"]);
  });

  it("keep the previous version and every version that is still referenced", () => {
    bench.run(push("web", 1));
    bench.run(createService("s1", running("site", `bundle:web@${digest(1)}`)));
    for (const n of [2, 3, 4]) bench.run(push("web", n));
    expect(versions(bench, "web")).to.deep.equal(["4", "3", "1"]);
    const { version = 0 } = bench.store.view.services.get(serviceId("s1")) ?? {};
    const next = running("site", `bundle:web@${digest(4)}`);
    expect(bench.say({ ...updateService("s1", version, next), historyMax: 2 })).to.equal(
      "accepted",
    );
    bench.run(push("web", 5));
    expect(versions(bench, "web"), "the way back").to.deep.equal(["5", "4", "1"]);
    bench.run({ kind: "remove-service", serviceId: serviceId("s1") });
    bench.run(push("web", 6));
    expect(versions(bench, "web")).to.deep.equal(["6", "5"]);
  });

  it("must exist in the requested version for a service to use them", () => {
    expect(bench.say(createService("s1", running("site", `bundle:web@${digest(1)}`)))).to.equal(
      "bundle-not-found: bundle web not found",
    );
    bench.run(push("web", 1));
    expect(bench.say(createService("s1", running("site", `bundle:web@${digest(2)}`)))).to.equal(
      `bundle-not-found: bundle web has no version ${digest(2)} any more: give bundle:web again`,
    );
  });

  it("cannot be removed while in use, and the error names the users", () => {
    expect(bench.say(remove("web"))).to.equal("bundle-not-found: bundle web not found");
    bench.run(push("web", 1));
    bench.run(createService("s1", running("site", `bundle:web@${digest(1)}`)));
    const compose = JSON.stringify({ services: { a: { image: `bundle:web@${digest(1)}` } } });
    const revision = { note: "", compose, files: [] };
    const stack = { kind: "write-stack", stackId: stackId("k1"), name: "shop" } as const;
    bench.run({ ...stack, version: 0, revision, steps: [] });
    expect(bench.say(remove("web"))).to.equal(
      "bundle-in-use: Cannot remove bundle web: it is used by service site, stack shop",
    );
    const { version = 0 } = bench.store.view.stacks.get(stackId("k1")) ?? {};
    bench.run({
      ...stack,
      version,
      steps: [{ kind: "remove-service", serviceId: serviceId("s1") }],
    });
    expect(bench.say(remove("web"))).to.equal("accepted");
    expect(versions(bench, "web")).to.deep.equal([]);
  });

  it("are removed with their last service when they are transient", () => {
    bench.run(push("web", 1, { isTransient: true }));
    bench.run(push("kept", 1));
    bench.run(push("kept", 2, { isTransient: true }));
    for (const [id, image] of [
      ["s1", `bundle:web@${digest(1)}`],
      ["s2", `bundle:web@${digest(1)}`],
      ["s3", `bundle:kept@${digest(2)}`],
    ] as const) {
      bench.run(createService(id, running(id, image)));
    }
    bench.run({ kind: "remove-service", serviceId: serviceId("s1") });
    expect(versions(bench, "web")).to.deep.equal(["1"]);
    for (const id of ["s2", "s3"]) bench.run({ kind: "remove-service", serviceId: serviceId(id) });
    expect(versions(bench, "web")).to.deep.equal([]);
    expect(versions(bench, "kept")).to.deep.equal(["2", "1"]);
  });

  it("have a limit on their total size", () => {
    expect(bench.say(push("a", 1, { bytes: 3 * 2 ** 30 }))).to.equal("accepted");
    expect(bench.say(push("b", 2, { bytes: 2 * 2 ** 30 }))).to.equal(
      "bundles-full: Cannot push bundle b: all bundles together would be larger than 4 GiB: " +
        "skein bundle rm takes away what nobody uses",
    );
  });
});
