import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { listRoutes, routeTable } from "../../leader/dispatcher/routes.ts";
import { COMMAND_VERSION, requiredCommandVersion } from "../../store/command-version.ts";
import { findStoreViolations } from "../../store/invariants.ts";
import {
  createCluster,
  createClusterAt,
  createService,
  port,
  serviceSpec,
} from "../../store/testing.ts";
import { applyDomainLabel } from "./service-domain.ts";
import { findIngressBypass } from "./service-labels.ts";

function read(domain: string, change: Partial<ServiceSpec> = {}, name = "web") {
  const labels = { ...change.labels, "skein.domain": domain };
  return applyDomainLabel(serviceSpec(name, { ...change, labels }), { verb: "create" });
}

function accept(...args: Parameters<typeof read>): ServiceSpec {
  const spec = read(...args);
  return spec.ok ? spec.value : expect.fail(spec.error.message);
}

describe("a service's domains", () => {
  it("publish ports 443 and 80, beside its other ports", () => {
    const show = (domain: string, ...ports: ServiceSpec["ports"]): string =>
      accept(domain, { ports })
        .ports.map(({ publishedPort, targetPort }) => `${publishedPort}:${targetPort}`)
        .join(" ");
    expect(show("a.example")).to.equal("443:3000 80:3000");
    expect(show("a.example:81", port(22, 22))).to.equal("443:81 80:81 22:22");
    expect(show("a.example", port(8080, 82))).to.equal("443:82 80:82 8080:82");
    expect(show("a.example", port(22, 22), port(80, 83))).to.equal("443:83 80:83 22:22");
    expect(show("a.example:3,b.example:2,c.example:1,d.example:2", port(22, 22))).to.equal(
      "443:3 80:3 443:1 443:2 22:22",
    );
  });

  it("are rejected if they cannot work", () => {
    const error = (result: ReturnType<typeof read>) => result.ok || result.error.message;
    expect(error(read("*.a.example"))).to.include("wildcard");
    expect(error(read("*.a.example", { labels: { "skein.tls": "auto" } }))).to.equal(true);
    expect(error(read("a.example", { endpointMode: "dnsrr" }))).to.include("endpoint mode");
    const ports = [{ ...port(443), mode: "host" } as const];
    expect(error(read("a.example", { ports }))).to.include("host mode");
  });

  it("share their ports with other domains and rules, and with nothing else", () => {
    const bench = createCluster();
    const create = (spec: ServiceSpec): string => bench.say(createService(spec.name, spec));
    expect(requiredCommandVersion(createService("web", accept("a.example")))).to.equal(6);
    expect(create(accept("a.example,b.example", { ports: [port(22, 22)] }))).to.equal("accepted");
    expect(create(accept("c.example,b.example", {}, "twin"))).to.include("b.example/ are answered");
    const api = { labels: { "skein.http.path": "/api" } };
    expect(create(accept("b.example", api, "api"))).to.equal("accepted");
    expect(create(accept("d.example", { ports: [port(22)] }, "ssh"))).to.match(/^port-taken/);
    expect(create(serviceSpec("plain", { ports: [port(80)] }))).to.match(/^port-taken/);
    const labels = { "skein.http.host": "e.example" };
    expect(create(serviceSpec("rule", { labels, ports: [port(80)] }))).to.equal("accepted");
    expect(findStoreViolations(bench.store.view)).to.deep.equal([]);
    // A worker of an earlier release reads only `ports`.
    expect(listRoutes(bench.store.view).find(({ name }) => name === "web")).to.deep.include({
      ports: [{ publishedPort: 22, targetPort: 22 }],
      domain: { hosts: ["a.example", "b.example"], targetPort: 22 },
    });
  });
});

function createBench(version = COMMAND_VERSION) {
  const bench = createClusterAt(version);
  const create = (spec: ServiceSpec) => bench.say(createService(spec.name, spec));
  return { view: bench.store.view, create };
}

describe("domains for several ports", () => {
  const TWO = "app.example:3000,admin.example:9000";

  it("need their command version", () => {
    const { create } = createBench(10);
    expect(requiredCommandVersion(createService("web", accept(TWO)))).to.equal(11);
    expect(create(accept(TWO))).not.to.equal("accepted");
    const { domain: _domain, ...stripped } = accept(TWO);
    expect(create(stripped)).to.include("duplicate published ports");
  });

  it("each belong to one service, and lead to no task on an older node", () => {
    const { view, create } = createBench();
    expect(create(accept(TWO))).to.equal("accepted");
    expect(create(accept("admin.example", {}, "twin"))).to.include("admin.example/ are answered");
    expect(findStoreViolations(view)).to.deep.equal([]);
    const [tasks, ports] = routeTable.listRows(view);
    expect(tasks).not.to.have.property("domain");
    expect(ports).to.deep.include({ domain: accept(TWO).domain, portsOf: tasks?.serviceId });
  });
});

describe("a redirect between hosts", () => {
  const WWW = { "skein.http.redirect": "www.a.example=a.example" };
  const HOST = { ...WWW, "skein.http.host": "a.example" };

  it("makes its source a domain, on the port of its target", () => {
    expect(accept("a.example:1", { labels: WWW }).domain).to.deep.equal({
      hosts: ["a.example", "www.a.example"],
      targetPort: 1,
    });
    const { domain } = accept("admin.example:2,a.example:1,www.a.example:2", { labels: WWW });
    expect(domain?.otherTargets).to.deep.include({ host: "www.a.example", targetPort: 1 });
  });

  for (const [domain, host, remedy] of [
    ["", undefined, "Add a.example to --domain or skein.domain, or set the label skein.http.host"],
    ["www.a.example", undefined, "Add a.example to --domain or skein.domain."],
    ["www.a.example", "a.example", "Add a.example to --domain or skein.domain."],
    ["", "*.example", "Set the label skein.http.host to a.example."],
    ["a.example", "www.a.example", "Set the label skein.http.host to a.example."],
  ] as const) {
    it(`needs its target beside the domain "${domain}" and the host ${host}`, () => {
      const result = read(domain, { labels: { ...WWW, ...(host && { "skein.http.host": host }) } });
      expect(result.ok || result.error.message).to.include(remedy);
    });
  }

  it("holds the rule of its source against other services", () => {
    const { view, create } = createBench();
    const other = { "skein.http.host": "www.a.example" };
    const ports = [port(8080)];
    expect(create(accept("", { labels: HOST, ports }))).to.equal("accepted");
    expect(create(accept("", { labels: other, ports }, "www"))).to.include("www.a.example/ are");
    expect(create(accept("a.example", { labels: WWW }, "site"))).to.equal("accepted");
    expect(create(accept("www.a.example", {}, "twin"))).to.include("www.a.example/ are");
    expect(findStoreViolations(view)).to.deep.equal([]);
  });

  it("leaves the service's other ports as they are", () => {
    const spec = accept("a.example", { labels: WWW, ports: [{ ...port(22), mode: "host" }] });
    expect(findIngressBypass(spec)).to.equal(undefined);
    const { view, create } = createBench();
    expect(create(spec)).to.equal("accepted");
    const [route, ...others] = routeTable.listRows(view);
    expect(others).to.deep.equal([]);
    const redirects = [{ from: "www.a.example", to: "a.example" }];
    expect(route?.ingress).to.deep.include({ protocol: "auto", redirects });
  });
});
