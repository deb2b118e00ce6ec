import { fail } from "@skein/common/result";
import type { YamlMap, YamlTree } from "@skein/compose/tree";
import { expect } from "chai";
import { COMMAND_VERSION } from "../../store/command-version.ts";
import { createClusterAt } from "../../store/testing.ts";
import { buildServiceUpdate, createNameResolvers } from "../services.ts";
import { planStackDeployment } from "./deploy.ts";

describe("a stack that is deployed again", () => {
  function createStack(version: number = COMMAND_VERSION) {
    const { store, say } = createClusterAt(version);
    const { view } = store;
    let ids = 0;
    const secrets = { seal: () => fail("unused"), hasValue: () => fail("unused") };
    const context = { view, newId: () => `id${(ids += 1)}`, secrets, defaultDirectory: "/" };
    const deploy = (deploy: YamlTree, keys: YamlMap = {}) => {
      const web = { image: "host", command: "sleep 9", deploy, ...keys };
      const compose = { services: { web } };
      const request = { name: "app", compose, contents: undefined, note: "" };
      const plan = planStackDeployment(request, context);
      if (!plan.ok) throw new Error(plan.error.message);
      const { command } = plan.value;
      if (command !== undefined) expect(say(command)).to.equal("accepted");
      return plan.value;
    };
    const web = () => view.serviceByName("app_web") ?? expect.fail("no service");
    const force = (ForceUpdate: number | bigint) => {
      const spec = JSON.parse(web().spec.engine);
      const body = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } };
      const request = { body, version: web().version, rollback: undefined, defaultDirectory: "/" };
      const update = buildServiceUpdate(web(), { ...request, names: createNameResolvers(view) });
      if (!update.ok) throw new Error(update.error.message);
      expect(say(update.value.command)).to.equal("accepted");
    };
    return { deploy, force, web, say };
  }

  it("restarts a new service without restart and deploy only after a failure", () => {
    const conditions = [
      [null, {}],
      [{ "x-generated": true }, {}],
      [null, { restart: "always" }],
      [{ replicas: 1 }, {}],
    ].map(([written, keys]) => {
      const { deploy, web } = createStack();
      deploy(written as YamlTree, keys as YamlMap);
      expect(deploy(written as YamlTree, keys as YamlMap).command).to.equal(undefined);
      return web().spec.task.restart?.condition ?? "any";
    });
    expect(conditions).to.deep.equal(["on-failure", "on-failure", "any", "any"]);
  });

  it("keeps restarting such a service if an earlier release created it", () => {
    const { steps = [] } = createStack().deploy({ replicas: 1 }).command ?? {};
    const { deploy, web, say } = createStack(13);
    expect(steps.map((step) => say(step))).to.deep.equal(["accepted", "accepted"]);
    say({ kind: "raise-version", version: COMMAND_VERSION });
    const { taskIndex } = web();
    deploy(null);
    expect(web().taskIndex).to.equal(taskIndex);
    expect(web().spec.task.restart?.condition ?? "any").to.equal("any");
  });

  for (const value of [1, 2n ** 60n + 1n]) {
    it(`keeps its tasks after a forced update to ${value}`, () => {
      const { deploy, force, web } = createStack();
      deploy({});
      force(value);
      const { taskIndex } = web();
      expect(deploy({}).command).to.equal(undefined);
      deploy({ replicas: 2 });
      expect(web().taskIndex).to.equal(taskIndex);
    });
  }

  it("has a new service with network_mode: host on its node's network, and keeps it there", () => {
    const { deploy, web } = createStack();
    deploy({}, { network_mode: "host" });
    expect(JSON.parse(web().spec.engine).TaskTemplate.Networks).to.deep.equal([{ Target: "host" }]);
    const again = deploy({}, { network_mode: "host" });
    expect(again.command).to.equal(undefined);
    expect(again.warnings.join()).to.match(/^revision 1 is still being deployed[^;]*$/);
  });

  it("moves no existing service to its node's network, and says how to", () => {
    const { deploy, web } = createStack();
    deploy({});
    const { spec } = web();
    const { warnings } = deploy({}, { network_mode: "host" });
    expect(web().spec).to.deep.equal(spec);
    expect(warnings.join()).to.match(
      /^app_web stays on the stack's network.*external network host/,
    );
  });

  it("warns of a constraint on an engine label", () => {
    const placement = { constraints: ["engine.labels.disk==ssd"] };
    expect(createStack().deploy({ placement }).warnings.join()).to.include("--label-add");
  });
});
