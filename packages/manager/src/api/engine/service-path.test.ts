import type { Checked } from "@skein/common/api/api-error";
import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { createCluster, createService, serviceSpec } from "../../store/testing.ts";
import { buildServiceCreate, buildServiceUpdate, createNameResolvers } from "../services.ts";

describe("a comma in the label skein.http.path", () => {
  const bench = createCluster();
  const { view } = bench.store;
  const context = { defaultDirectory: undefined, names: createNameResolvers(view) };
  const body = (path: string) => ({
    Name: "web",
    Labels: { "skein.http.path": path },
    TaskTemplate: { ContainerSpec: { Image: "host", Command: ["x"] } },
  });
  const show = (built: Checked<{ command: { spec: ServiceSpec } }>) =>
    built.ok ? built.value.command.spec.labels["skein.http.path"] : built.error.message;

  it("is refused as a separator, and kept as part of a path", () => {
    const create = (path: string) =>
      show(buildServiceCreate(body(path), { newId: "w", ...context }));
    expect(create("/api,/admin")).to.include("takes one prefix");
    expect(create("/a,b")).to.equal("/a,b");
    expect(create("/a\\,/b")).to.equal("/a,/b");
  });

  it("does not stop the update of a service that has it already", () => {
    const { Labels: labels } = body("/api,/admin");
    expect(bench.say(createService("web", serviceSpec("web", { labels })))).to.equal("accepted");
    const service = view.serviceByName("web") ?? expect.fail("no service");
    const update = (path: string) =>
      show(buildServiceUpdate(service, { body: body(path), version: 1, rollback: "", ...context }));
    expect(update("/api,/admin")).to.equal("/api,/admin");
    expect(update("/api,/other")).to.include("takes one prefix");
  });
});
