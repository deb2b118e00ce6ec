import { serviceId } from "@skein/common/ids";
import { findLabelError } from "@skein/common/model/labels/check";
import type { ServiceSpec } from "@skein/common/model/service";
import { joinRoutes } from "@skein/common/model/split-route";
import { expect } from "chai";
import { BroadcastTable } from "../../leader/dispatcher/broadcast-table.ts";
import { listRoutes, routeTable } from "../../leader/dispatcher/routes.ts";
import { COMMAND_VERSION } from "../../store/command-version.ts";
import { createClusterAt, createService, port, serviceSpec } from "../../store/testing.ts";
import { findIngressBypass } from "./service-labels.ts";

const AUTH = { "skein.http.basic-auth": "users" };

function createBench(version: number) {
  const bench = createClusterAt(version);
  const create = (name: string, labels: ServiceSpec["labels"]): string =>
    bench.say(createService(name, serviceSpec(name, { labels, ports: [port(80)] })));
  return { bench, view: bench.store.view, create };
}

describe("the labels of command version 11 below skein.http", () => {
  const check = (change: Partial<ServiceSpec>): string => {
    const spec = serviceSpec("web", { labels: AUTH, ...change });
    return (
      findLabelError(spec.task.process.labels, "container") ?? findIngressBypass(spec) ?? "valid"
    );
  };

  it("are refused for ports that clients reach past them", () => {
    expect(check({})).to.equal("valid");
    expect(check({ ports: [{ ...port(80), mode: "host" }] })).to.include("not in host mode");
    expect(check({ ports: [{ ...port(53, 53), protocol: "udp" }] })).to.include("port 53/udp");
    const { task } = serviceSpec("web");
    expect(check({ task: { ...task, hostNetwork: true } })).to.include("network host");
  });

  it("are refused on a service's containers, where they would protect nothing", () => {
    const { task } = serviceSpec("web");
    const misplaced = { ...task, process: { ...task.process, labels: AUTH } };
    expect(check({ labels: {}, task: misplaced })).to.include("deploy.labels");
  });

  it("leave a service without a routing rule under version 10, as that release does", () => {
    for (const [version, result] of [
      [10, /^port-taken/],
      [11, /^accepted/],
    ] as const) {
      const { create } = createBench(version);
      expect(create("web", { "skein.http.path": "/" })).to.equal("accepted");
      expect(create("admin", { "skein.http.path": "/admin", ...AUTH })).to.match(result);
    }
  });

  it("do so with a list of paths under version 11", () => {
    for (const [version, result] of [
      [11, /^port-taken/],
      [12, /^accepted/],
    ] as const) {
      const { create } = createBench(version);
      expect(create("web", { "skein.http.path": "/" })).to.equal("accepted");
      const labels = { ...AUTH, "skein.http.path": "/a", "skein.http.basic-auth.paths": "/a/b" };
      expect(create("admin", labels)).to.match(result);
    }
  });

  it("put a route's ports into a row without tasks, which only a new node joins", () => {
    const { bench, view, create } = createBench(COMMAND_VERSION);
    const table = new BroadcastTable(routeTable, view);
    create("admin", { "skein.http.path": "/admin", ...AUTH });
    const id = view.serviceByName("admin")?.id ?? serviceId("missing");
    const rows = routeTable.listRows(view);
    expect(rows.map(({ ports }) => ports.length)).to.deep.equal([0, 1]);
    expect(rows[1]).to.deep.include({ backends: [], portsOf: id });
    expect(joinRoutes(rows)).to.deep.equal(listRoutes(view));
    // What an older release has saved stays apart.
    const saved = rows.map(({ portsOf: _portsOf, ...row }) => row);
    expect(joinRoutes(saved)).to.deep.equal(saved);

    table.mark(id);
    expect(table.flush(view)[0]).to.deep.include({ put: rows });
    bench.run({ kind: "remove-service", serviceId: id });
    table.mark(id);
    expect(table.flush(view)[0]).to.deep.include({ remove: [id, `${id}.ports`] });
  });
});
