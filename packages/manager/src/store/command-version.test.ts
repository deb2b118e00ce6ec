import { networkId, stackId } from "@skein/common/ids";
import type { Mount } from "@skein/common/model/mount";
import type { NetworkSpec } from "@skein/common/model/network";
import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { expect } from "chai";
import type { Command, CommandOf } from "./command.ts";
import { requiredCommandVersion } from "./command-version.ts";
import { createService, serviceSpec, updateService } from "./testing.ts";

type Change<T> = readonly [version: number, apply: (value: T) => T];

/** Every combination of the changes, with the highest of their versions. */
function combine<T>(base: T, changes: readonly Change<T>[]): readonly (readonly [number, T])[] {
  let all: (readonly [number, T])[] = [[1, base]];
  for (const [version, apply] of changes) {
    all = [...all, ...all.map(([max, value]) => [Math.max(max, version), apply(value)] as const)];
  }
  return all;
}

const withTask = (change: Partial<TaskSpec>) => (spec: ServiceSpec) => ({
  ...spec,
  task: { ...spec.task, ...change },
});

const withProcess = (change: Partial<TaskSpec["process"]>) => (spec: ServiceSpec) =>
  withTask({ process: { ...spec.task.process, ...change } })(spec);

const withMount = (change: Partial<Mount>) => (spec: ServiceSpec) => {
  const mount: Mount = { kind: "bind", source: "/a", target: "/b", ...change };
  return withProcess({ mounts: [...(spec.task.process.mounts ?? []), mount] })(spec);
};

const SERVICES = combine(serviceSpec("web"), [
  [1, withMount({ slave: false })],
  [1, withProcess({ rights: { unconfined: false } })],
  [3, withTask({ platforms: [] })],
  [4, withMount({ slave: true })],
  [5, withTask({ forceUpdateHigh: 1 })],
  [6, withMount({ options: {} })],
  [6, withTask({ hostNetwork: true })],
  [6, withProcess({ rights: { unconfined: true } })],
]);

const NETWORKS = combine<NetworkSpec>(
  { name: "n", labels: {}, options: {}, internal: false, attachable: false, encrypted: false },
  [
    [2, (spec) => ({ ...spec, ipv6: true })],
    [4, (spec) => ({ ...spec, range: "10.0.0.0/28" })],
    [4, (spec) => ({ ...spec, reserved: {} })],
    [6, (spec) => ({ ...spec, mtu: 1400 })],
  ],
);

function createNetwork(spec: NetworkSpec): CommandOf<"create-network"> {
  return { kind: "create-network", networkId: networkId("n"), spec };
}

describe("the version that a command needs", () => {
  it("is the highest of a service's fields", () => {
    for (const [version, spec] of SERVICES) {
      const commands = [createService("web", spec), updateService("web", 1, spec)];
      expect(commands.map(requiredCommandVersion)).to.deep.equal([version, version]);
      expect(requiredCommandVersion({ ...createService("web", spec), run: false })).to.equal(6);
    }
  });

  it("is the highest of a network's fields", () => {
    for (const [version, spec] of NETWORKS) {
      expect(requiredCommandVersion(createNetwork(spec))).to.equal(version);
    }
  });

  it("is the highest of a stack's steps", () => {
    const stack = { kind: "write-stack", stackId: stackId("s"), name: "s", version: 0 } as const;
    const service = createService("web", withTask({ platforms: [] })(serviceSpec("web")));
    expect(requiredCommandVersion({ ...stack, steps: [] })).to.equal(1);
    for (const [version, spec] of NETWORKS) {
      const steps = [createNetwork(spec), service];
      expect(requiredCommandVersion({ ...stack, steps })).to.equal(Math.max(version, 3));
    }
  });

  it("is the highest of the cluster's settings", () => {
    const settings = [{}, { heartbeatMs: 0 }, { heartbeatMs: 1, subnetBits: 24 }];
    const commands = settings.map((set) => ({ kind: "set-trust", ...set }) as Command);
    expect(commands.map(requiredCommandVersion)).to.deep.equal([1, 5, 6]);
  });
});
