/**
 * Crosses every label that restricts access with the parts that could let a client past the
 * ingress's checks. test/kernel/restriction-table.ts has the ways in, for real processes.
 */
import { nodeId, serviceId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { mayRestrictMore } from "@skein/common/model/access";
import { httpOptionsSchema } from "@skein/common/model/http-labels";
import { type IngressOptions, parseIngressOptions } from "@skein/common/model/ingress-options";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import type { Labels } from "@skein/common/model/labels/row";
import type { ServiceRoute } from "@skein/common/model/routes";
import { joinRoutes, splitRoute } from "@skein/common/model/split-route";
import { instant } from "@skein/common/time";
import { findIngressBypass } from "@skein/manager/api/engine/service-labels";
import { port, serviceSpec } from "@skein/manager/store/testing";
import { Balancer } from "@skein/worker/dataplane/balancer";
import { parseRequestHeadText } from "@skein/worker/dataplane/http/http-head";
import { ServedPages } from "@skein/worker/dataplane/http/served-pages";
import { planSiteProbe } from "@skein/worker/dataplane/http/site-probe";
import {
  type Admission,
  mayReachTask,
  RequestGate,
} from "@skein/worker/dataplane/shell/passwords/request-gate";
import { buildNftProtectedChain } from "@skein/worker/planes/kernel/protected-ports";
import { expect } from "chai";
import { RESTRICTIONS } from "../kernel/restriction-table.ts";

/** For each label that restricts access, a value that keeps out an anonymous `CLIENT`. */
const SAMPLES: Labels = { "skein.http.basic-auth": "users", "skein.lb.allow": "10.0.0.0/8" };
const CLIENT = "203.0.113.7";
const origin = { client: { address: CLIENT, port: 1 }, isHttps: false };

/** The fields of a route's `http` that keep nobody out by themselves. */
const OPEN_FIELDS = ["stripPrefix", "responseHeaders", "basicAuthPaths", "allowPaths"];

const RESTRICTING = [...LABEL_ROWS].filter(([, { restricts }]) => restricts !== undefined);

function toOptions(labels: Labels): IngressOptions {
  const options = parseIngressOptions(labels);
  return options.ok ? options.value : expect.fail(options.error);
}

function toRoute(labels: Labels): ServiceRoute {
  const ports = [{ publishedPort: 80, targetPort: 3000 }];
  return {
    serviceId: serviceId("s1"),
    name: "web",
    ports,
    backends: [],
    ingress: toOptions(labels),
  };
}

/** Asks a port that services with these labels share. */
function admit(
  services: readonly Labels[],
  target: string,
  host = "a.example",
): Promise<Admission> {
  const gate = new RequestGate(silentLog, { check: async () => "busy", shut: () => undefined });
  const rules = services.map((labels, at) => ({
    serviceName: `s${at}`,
    options: toOptions(labels),
  }));
  gate.serve({ gated: new Map([[80, rules]]) });

  const parsed = parseRequestHeadText(`GET ${target} HTTP/1.1\r\nHost: ${host}\r\n`);
  const head = parsed.kind === "head" ? parsed.head : expect.fail(target);
  return new Promise((done) => gate.admit({ port: 80, head, origin }, done));
}

function buildResetRules(labels: Labels): string {
  const node = {
    id: nodeId("n1"),
    address: "10.0.0.1",
    gateway: "10.65.0.1",
    pool: "10.65.0.0/16",
  };
  return buildNftProtectedChain({
    node,
    tasks: [],
    machines: [],
    routes: [toRoute(labels)],
  }).join();
}

function isProbed(labels: Labels): boolean {
  const route = toRoute(labels);
  const balancer = new Balancer();
  balancer.replace([route], instant(0));

  const task = {
    taskId: taskId("t1"),
    serviceId: route.serviceId,
    name: "web.1",
    hostAddress: "127.65.0.5",
    targetPorts: [3000],
    pid: 1,
    draining: false,
  };
  const entries = { getLastGoodHost: () => undefined, pages: new ServedPages() };
  const node = { address: CLIENT, task, routes: balancer.routes(), entries };
  return planSiteProbe({ taskId: task.taskId, port: 80 }, node) !== undefined;
}

describe("the labels that restrict access", () => {
  it("name every field of a route that is not known to be open", () => {
    const named = RESTRICTING.map(([, { restricts }]) => restricts);
    const remedy = "Set `restricts` in the label's row, or add the field to OPEN_FIELDS";
    expect(Object.keys(httpOptionsSchema.entries), remedy).to.have.members([
      ...named,
      ...OPEN_FIELDS,
    ]);
  });

  it("each have a sample here, and are protections", () => {
    expect(SAMPLES).to.have.all.keys(RESTRICTING.map(([name]) => name));
    for (const [name, { protects }] of RESTRICTING) expect(protects, name).to.be.a("string");
  });

  it("each have a row in the table of ways in, also for paths if they can have some", () => {
    const site = { office: CLIENT, firstNode: "10.0.0.1", nodes: "10.0.0.0/30" };
    const tried = Object.values(RESTRICTIONS).flatMap(({ labels }) =>
      Object.keys(toOptions(labels(site)).http ?? {}),
    );
    const fields = RESTRICTING.flatMap(([, { restricts }]) => [restricts, `${restricts}Paths`]);
    expect(tried, "Add a row to test/kernel/restriction-table.ts").to.include.members(
      fields.filter((field = "") => field in httpOptionsSchema.entries),
    );
  });

  for (const [name, value] of Object.entries(SAMPLES)) {
    describe(name, () => {
      const labels = { [name]: value };
      const open = { "skein.protocol": "http" };

      it("refuses another spelling of its prefix or host at an open neighbor", async () => {
        const byPath = [open, { ...labels, "skein.http.path": "/admin" }];
        expect(await admit(byPath, "/shop")).to.not.have.property("refusal");
        for (const target of ["//admin", "/%61dmin", "/shop/../admin"]) {
          expect(await admit(byPath, target), target).to.have.property("refusal");
        }

        const byHost = [open, { ...labels, "skein.http.host": "vault.example" }];
        expect(await admit(byHost, "/", "%76ault.example")).to.have.property("refusal");
      });

      it("ends the connections that were opened before it", async () => {
        const admitted = await admit([open], "/");
        if ("refusal" in admitted) expect.fail("the open service refused a request");

        const options = toOptions(labels);
        expect(mayRestrictMore(options.http, undefined)).to.equal(true);
        expect(mayRestrictMore(options.http, toOptions(labels).http)).to.equal(false);
        expect(mayReachTask(options, { origin, head: admitted.head, admitted })).to.equal(false);
        expect(mayReachTask(options, { origin })).to.equal(false);
        expect(mayReachTask(toOptions(open), { origin })).to.equal(true);
      });

      it("resets the connections that the kernel forwards", () => {
        expect(buildResetRules(labels)).to.include("{ 80 } reject with tcp reset");
        expect(buildResetRules(open)).to.equal("");
      });

      it("gets no probe if the task could expect a user from the checks", () => {
        expect(isProbed(labels)).to.equal(name === "skein.lb.allow");
        expect(isProbed(open)).to.equal(true);
      });

      it("is refused where clients would not go through the ingress", () => {
        const spec = serviceSpec("web", { labels, ports: [port(80)] });
        expect(findIngressBypass(spec)).to.equal(undefined);
        for (const bypass of [
          { ports: [{ ...port(80), protocol: "udp" }] },
          { ports: [{ ...port(80), mode: "host" }] },
          { task: { ...spec.task, hostNetwork: true } },
        ] as const) {
          expect(findIngressBypass({ ...spec, ...bypass })).to.include(name);
        }
      });

      it("is not served by a node that would drop its field", () => {
        const rows = splitRoute(toRoute(labels));
        expect(rows.map(({ ports }) => ports.length)).to.deep.equal([0, 1]);

        expect(joinRoutes(rows)).to.deep.equal([toRoute(labels)]);

        // Released nodes join the rows by `portsOf`, and know no restriction but the password.
        const isJoined = rows.some(({ portsOf }) => portsOf !== undefined);
        expect(isJoined, "Split the route by a new field").to.equal(
          name === "skein.http.basic-auth",
        );
      });
    });
  }
});
