import { serviceId, taskId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { Balancer } from "../balancer.ts";
import { judgeProbeStatus, planSiteProbe } from "./site-probe.ts";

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

function plan(routes: ServiceRoute[], at: { port: number; host?: string }, visited?: string) {
  const balancer = new Balancer();
  balancer.replace(routes, instant(0));
  const entries = { getLastGoodHost: () => visited };
  const node = { address: "10.0.0.1", task: TASK, routes: balancer.routes(), entries };
  return planSiteProbe({ taskId: TASK.taskId, ...at }, node);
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
      return judgeProbeStatus(status, found.isHostStated);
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
