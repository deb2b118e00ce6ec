import { serviceId } from "@skein/common/ids";
import type { PortSpec, ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import type { Command } from "../store/command.ts";
import { COMMAND_VERSION } from "../store/command-version.ts";
import { type Bench, createCluster, port, serviceSpec } from "../store/testing.ts";
import { type PortWrite, validatePortLimit } from "./port-limit.ts";

const WEB = serviceId("web");
const OTHER = serviceId("other");

function range(first: number, count: number, change: Partial<PortSpec> = {}): PortSpec[] {
  return Array.from({ length: count }, (_, at) => ({ ...port(first + at, first + at), ...change }));
}

describe("the limit on published ports", () => {
  let bench: Bench;
  beforeEach(() => {
    bench = createCluster();
  });
  const apply = (command: Command) =>
    expect(bench.say(command, { version: COMMAND_VERSION })).to.equal("accepted");
  const create = (change: Partial<ServiceSpec>) =>
    apply({ kind: "create-service", serviceId: WEB, spec: serviceSpec("web", change) });
  const version = () => bench.store.view.services.get(WEB)?.version ?? 0;
  const fits = (id: typeof WEB, ports: readonly PortSpec[], pending: PortWrite[] = []) =>
    validatePortLimit(bench.store.view, { what: "", writes: [{ serviceId: id, ports }], pending })
      .ok;

  it("counts each protocol, and each service's host-mode ports, apart", () => {
    create({ ports: range(2000, 1000) });
    expect(fits(OTHER, range(5000, 1))).to.equal(false);
    expect(fits(OTHER, range(2000, 1)), "a shared port").to.equal(true);
    expect(fits(WEB, range(5000, 1000)), "a replacement").to.equal(true);
    for (const change of [{ protocol: "udp" }, { mode: "host" }] as const) {
      expect(fits(OTHER, range(5000, 1000, change))).to.equal(true);
      expect(fits(OTHER, range(5000, 1001, change))).to.equal(false);
    }
  });

  for (const change of [{}, { publishedPort: 0 }, { publishedPort: 0, mode: "host" }] as const) {
    it(`lets a service above it stay and shrink, with ${JSON.stringify(change)} (C1)`, () => {
      create({ ports: range(2000, 1010, change) });
      expect(fits(WEB, range(2000, 1010, change))).to.equal(true);
      expect(fits(WEB, range(2005, 1005, change))).to.equal(true);
      expect(fits(WEB, range(1999, 1005, change))).to.equal(false);
    });
  }

  it("counts writes that the view does not show yet", () => {
    const pending = [{ serviceId: WEB, ports: range(2000, 600, { publishedPort: 0 }) }];
    expect(fits(OTHER, range(5000, 400), pending)).to.equal(true);
    expect(fits(OTHER, range(5000, 401), pending)).to.equal(false);
  });

  it("counts the ports of a held change (C2)", () => {
    create({});
    const spec = serviceSpec("web", { ports: range(2000, 1000) });
    const change = { spec, dependsOn: "db", isStarted: true };
    apply({ kind: "hold-service", serviceId: WEB, version: version(), change });
    expect(fits(OTHER, range(5000, 1))).to.equal(false);
  });

  it("counts the ports that an automatic rollback would restore (C2)", () => {
    const timing = { parallelism: 1, delayMs: 0, monitorMs: 5000, maxFailureRatioMilli: 0 };
    const update = { ...timing, failureAction: "rollback", order: "stop-first" } as const;
    create({ ports: range(2000, 1000) });
    const spec = serviceSpec("web", { update });
    apply({
      kind: "update-service",
      serviceId: WEB,
      version: version(),
      spec,
      rollback: false,
    });
    const specIndex = bench.store.view.services.get(WEB)?.specIndex ?? 0;
    for (const state of ["updating", "completed"] as const) {
      const status = { state, startedAt: 1, message: "" };
      apply({
        kind: "set-update-status",
        serviceId: WEB,
        specIndex,
        status,
        rollback: false,
      });
      expect(fits(OTHER, range(5000, 1))).to.equal(state === "completed");
    }
  });
});
