import type { Checked } from "@skein/common/api/api-error";
import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { getUpdateConfig } from "../../leader/orchestrator/update-config.ts";
import { planRebalance } from "../rebalance.ts";
import { buildServiceCreate, buildServiceUpdate, createNameResolvers } from "../services.ts";
import { serviceToEngine } from "./service.ts";

const DOMAIN = { "skein.domain": "shop.example" };
const START = "start-first start-first";
const STOP = "stop-first stop-first";

function body(more: object = {}, container: object = {}): object {
  const TaskTemplate = { ContainerSpec: { Image: "host", Command: ["x"], ...container } };
  return { Name: "web", Labels: DOMAIN, TaskTemplate, ...more };
}

function mounting(Type: string, Source: string, ReadOnly = false): object {
  return body({}, { Mounts: [{ Type, Source, Target: "/data", ReadOnly }] });
}

function accept<Value>(checked: Checked<Value>): Value {
  return checked.ok ? checked.value : expect.fail(checked.error.message);
}

class Web extends SmallCluster {
  warnings: readonly string[] = [];

  constructor(sent: object) {
    super();
    this.apply(accept(buildServiceCreate(sent, { newId: "web", ...this.#defaults() })).command);
  }

  #defaults() {
    return { defaultDirectory: undefined, names: createNameResolvers(this.view) };
  }

  update(sent: unknown): this {
    const service = this.service("web");
    const request = { body: sent, version: service.version, rollback: "", ...this.#defaults() };
    const { command, orderWarnings } = accept(buildServiceUpdate(service, request));
    this.apply(command);
    this.warnings = orderWarnings;
    return this;
  }

  inspect(insertDefaults = false) {
    const options = { listed: false, insertDefaults, counts: undefined, view: this.view };
    return serviceToEngine(this.service("web"), options).Spec;
  }

  /** The orders of an update and of a rollback. */
  orders(): string {
    const service = this.service("web");
    const updateStatus = { state: "rollback_started", startedAt: 0, message: "" } as const;
    return [service, { ...service, updateStatus }].map((it) => getUpdateConfig(it).order).join(" ");
  }
}

const EXCLUSIVE: Readonly<Record<string, object>> = {
  "a writable volume": mounting("volume", "data"),
  "a writable bind mount": mounting("bind", "/srv"),
  "a host port": body({
    EndpointSpec: { Ports: [{ TargetPort: 22, PublishedPort: 22, PublishMode: "host" }] },
  }),
  "a singleton's label": body({ Labels: { ...DOMAIN, "skein.singleton": "true" } }),
  "the order stop-first": body({ UpdateConfig: { Order: "stop-first" } }),
  "that order as a label": body({ Labels: { ...DOMAIN, "skein.update.order": "stop-first" } }),
  "no domain": body({ Labels: {} }),
};

describe("an update option without an order", () => {
  const plain = (UpdateConfig?: object, Labels = {}) =>
    body(
      { Labels, Mode: { Replicated: { Replicas: 2 } }, ...(UpdateConfig && { UpdateConfig }) },
      { Dir: "/" },
    );
  const OPTION = { FailureAction: "rollback" };
  const STATED = { ...OPTION, Order: "stop-first" };

  function running(sent: object): Web {
    const web = new Web(sent);
    web.join("w1");
    web.converge();
    web.join("w2");
    return web;
  }

  const FAULTS: Record<string, (web: Web) => void> = {
    "a failed check": (web) => {
      for (const { id } of web.tasks("web")) web.report(id, { state: "running", unhealthy: true });
    },
    "a drain": (web) => web.setNode("w1", { availability: "drain" }),
    "a broken constraint": (web) => {
      const spec = web.inspect();
      const Placement = { Constraints: ["node.hostname==w2"] };
      web.update({ ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement } });
    },
    "a rebalance": (web) => {
      const context = { view: web.view, now: web.now, newId: () => "moved", movesMax: 1 };
      for (const command of planRebalance(context).commands) web.apply(command);
    },
  };
  for (const [name, fault] of Object.entries(FAULTS)) {
    it(`stops no task first after ${name}, unlike a stated stop-first`, () => {
      const labelled = plain(OPTION, { "skein.update.order": "stop-first" });
      const stops = [plain(), plain(OPTION), plain(STATED), labelled].map((sent) => {
        const web = running(sent);
        fault(web);
        web.settle();
        return web.tasks("web").some(({ desired }) => desired === "shutdown");
      });
      expect(stops).to.deep.equal([false, false, true, true]);
    });
  }

  it("restarts nothing if an earlier release has stored it as stop-first", () => {
    const web = running(plain(STATED));
    const tasks = web.tasks("web");
    web.update(plain(OPTION)).converge();
    expect(web.tasks("web")).to.deep.equal(tasks);
    expect([web.orders(), web.inspect(true).UpdateConfig?.Order]).to.eql([STOP, "stop-first"]);
  });
});

describe("the default update order", () => {
  it("is start-first for a new service with a domain", () => {
    const harmless = [body(), mounting("volume", "data", true), mounting("tmpfs", "")];
    expect(harmless.map((sent) => new Web(sent).orders())).to.deep.equal([START, START, START]);
  });

  it("leaves the other settings, and a stated rollback order", () => {
    const configs = { UpdateConfig: { Parallelism: 3 }, RollbackConfig: { Order: "stop-first" } };
    const web = new Web(body(configs));
    expect(web.orders()).to.equal("start-first stop-first");
    expect(web.service("web").spec.update?.parallelism).to.equal(3);
  });

  for (const [name, sent] of Object.entries(EXCLUSIVE)) {
    it(`is stop-first with ${name}, also if that comes later`, () => {
      expect([new Web(sent).orders(), new Web(body()).update(sent).orders()]).to.eql([STOP, STOP]);
    });
  }

  it("ends with one warning", () => {
    const web = new Web(body());
    const sent = mounting("bind", "/srv");
    expect([body(), sent, sent].map((next) => web.update(next).warnings)).to.deep.equal([
      [],
      ["service web: its update order changes from start-first to stop-first"],
      [],
    ]);
  });

  it("stays stop-first for a service that had it", () => {
    expect(new Web(body({ Labels: {} })).update(body()).update(body()).orders()).to.equal(STOP);
    const stated = body({ UpdateConfig: { Order: "start-first" } });
    expect(new Web(stated).update(body()).orders()).to.equal(STOP);
  });

  it("changes nothing when the same spec, or what inspect returns, is sent again", () => {
    const configs = { UpdateConfig: { Parallelism: 2 }, RollbackConfig: { Delay: 1e9 } };
    for (const sent of [body(), body(configs)]) {
      const web = new Web(sent);
      const { spec } = web.service("web");
      expect(web.update(sent).service("web").spec).to.deep.equal(spec);
      expect(web.update(web.inspect()).service("web").spec).to.deep.equal(spec);
      expect(web.orders()).to.equal(START);
    }
  });

  it("is shown by inspect only with the other defaults", () => {
    expect(new Web(body()).inspect()).to.not.have.property("UpdateConfig");
    for (const sent of [body(), body({ UpdateConfig: { Parallelism: 2 } })]) {
      const { UpdateConfig: update, RollbackConfig: rollback } = new Web(sent).inspect(true);
      expect(`${update?.Order} ${rollback?.Order}`).to.equal(START);
    }
  });
});
