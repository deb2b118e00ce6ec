import { serviceId, taskId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { Balancer } from "../balancer.ts";
import { parseResponseHeadText } from "./http-head.ts";
import { ServedPages } from "./served-pages.ts";
import { findRedirect, judgeProbe, planSiteProbe, type Redirect } from "./site-probe.ts";

const WEB: ServiceRoute = { serviceId: serviceId("s1"), name: "web", ports: [], backends: [] };
const TASK = {
  taskId: taskId("t1"),
  serviceId: WEB.serviceId,
  name: "web.1",
  hostAddress: "127.65.0.5",
  targetPorts: [3000, 4000],
  pid: 1,
  draining: false,
};

function plan(
  routes: ServiceRoute[],
  at: { port: number; host?: string },
  visited?: string,
  next?: Redirect,
) {
  const balancer = new Balancer();
  balancer.replace(routes, instant(0));
  const entries = { getLastGoodHost: () => visited, pages: new ServedPages() };
  const node = { address: "10.0.0.1", task: TASK, routes: balancer.routes(), entries };
  return planSiteProbe({ taskId: TASK.taskId, ...at }, node, next);
}

describe("the plan of a probe", () => {
  const otherTargets = [{ host: "*.b.example", targetPort: 4000 }];
  const domain = { hosts: ["a.example", "*.b.example"], targetPort: 3000, otherTargets };
  const routes = [{ ...WEB, domain }];

  it("asks a domain's target port as a visitor over HTTPS", () => {
    const found = plan(routes, { port: 443, host: "a.example" });
    expect(found).to.include({ address: TASK.hostAddress, port: 3000 });
    expect(found?.head).to.match(/^GET \/ HTTP\/1.1\r\nHost: a.example\r\n/);
    expect(found?.head).to.include("X-Forwarded-Proto: https\r\n");
    expect(plan(routes, { port: 443, host: "c.example" })).to.equal(undefined);
  });

  it("takes status 400 for a failure only if the service states the host", () => {
    const judge = (status: number, host: string) => {
      const found = plan(routes, { port: 443, host }, "x.b.example") ?? expect.fail("no plan");
      const response = { status };
      return judgeProbe(0, new ServedPages(), found, [response, response]).outcome;
    };
    expect(judge(400, "a.example")).to.equal("failed");
    expect(judge(400, "*.b.example")).to.equal("unknown");
    for (const status of [401, 403, 404, 429])
      expect(judge(status, "a.example")).to.equal("unknown");
  });

  it("needs a visitor's host for a wildcard", () => {
    const at = { port: 443, host: "*.b.example" };
    expect(plan(routes, at)).to.equal(undefined);
    expect(plan(routes, at, "x.b.example")).to.include({ port: 4000 });
    expect(plan(routes, at, "x.b.example")?.head).to.include("\nHost: x.b.example\r\n");
  });

  it("asks at a host-mode port only if the ingress reads its HTTP", () => {
    const ports = [{ publishedPort: 80, targetPort: 3000 }];
    const own: ServiceRoute = { ...WEB, serviceId: serviceId("s1.1"), ports, hostMode: true };
    expect(plan([WEB, own], { port: 80 })).to.equal(undefined);

    const ingress = { ...DEFAULT_INGRESS, protocol: "http" } as const;
    expect(plan([{ ...WEB, ingress }, own], { port: 80 })).to.include({ port: 3000 });
  });
});

describe("a probe that is redirected", () => {
  const ports = [{ publishedPort: 80, targetPort: 3000 }];
  const ingress = { ...DEFAULT_INGRESS, protocol: "http", host: "a.example" } as const;
  const web = { ...WEB, ports, ingress };
  const at = { port: 80, host: "a.example" };

  /** The target of the next request, if one is sent. */
  function follow(location: string, routes: ServiceRoute[] = [web], redirects = 0) {
    const first = plan(routes, at) ?? expect.fail("no plan");
    const parsed = parseResponseHeadText(`HTTP/1.1 302 Found\r\nLocation: ${location}\r\n`, "GET");
    if (parsed.kind !== "head") expect.fail("no head");
    const next = findRedirect({ ...first, redirects }, parsed.head);
    return next && plan(routes, at, undefined, next)?.head.split(" ")[1];
  }

  it("follows a path, or a URL with its own scheme, host and port", () => {
    expect(follow("/login?next=/#top")).to.equal("/login?next=/");
    expect(follow("en/a b")).to.equal("/en/a%20b");
    expect(follow("http://A.example:80/shop")).to.equal("/shop");
  });

  it("goes nowhere else, and not on for ever", () => {
    for (const url of ["//b.example/", "https://a.example/", "http://a.example:81/", "http://["])
      expect(follow(url), url).to.equal(undefined);
    expect(follow("/", [web], 5)).to.equal(undefined);
  });

  it("stays out of a protected path, and out of another service's", () => {
    const http = { basicAuth: "users", basicAuthPaths: ["/admin"] };
    const guarded = [{ ...web, ingress: { ...ingress, http } }];
    const rule = { ...ingress, path: "/admin", http: { basicAuth: "users" } };
    const shared = [web, { ...web, serviceId: serviceId("s2"), name: "admin", ingress: rule }];
    for (const routes of [guarded, shared]) {
      expect(follow("/shop", routes)).to.equal("/shop");
      for (const path of ["/admin", "/x/../admin", "/%61dmin", "/ADMIN/"])
        expect(follow(path, routes), path).to.equal(undefined);
    }
  });

  it("reports both responses, and a refusal only for a host that is known to work", () => {
    const pages = new ServedPages();
    const judge = (status: number, host: string) =>
      judgeProbe(0, pages, { port: 80, host, isHostStated: host === "stated" }, [
        { status: 302 },
        { status },
      ]);
    expect(judge(500, "guess")).to.deep.equal({ outcome: "answered", page: "failed" });
    expect([400, 403, 404].map((status) => judge(status, "stated").page)).to.deep.equal([
      "unknown",
      "denied",
      "missing",
    ]);
    expect([404, 200, 404].map((status) => judge(status, "guess").page)).to.deep.equal([
      "unknown",
      "answered",
      "missing",
    ]);
  });
});
