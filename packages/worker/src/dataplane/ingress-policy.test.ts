import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import fc from "fast-check";
import { ClusterClients } from "./cluster-clients.ts";
import { parseRequestHeadText } from "./http/http-head.ts";
import { buildErrorResponse } from "./http/http-rewrite.ts";
import { IngressPolicy } from "./ingress-policy.ts";
import type { ServedTable } from "./protocol.ts";
import type { ProxyHeader } from "./proxy-header.ts";

const trustedProxies = ["10.0.0.0/24", "2001:db8::/32"];
const ROUTE: ServiceRoute = {
  serviceId: serviceId("web"),
  name: "web",
  ports: [{ publishedPort: 80, targetPort: 80 }],
  backends: [],
};

function create(ingress: IngressSettings, table: Partial<ServedTable> = {}) {
  const state = { now: 0, logged: 0 };
  const log = { write: () => void (state.logged += 1) };
  const policy = new IngressPolicy(log, () => state.now, new ClusterClients());
  policy.update({ routes: [], ingress, ...table });
  return { policy, state };
}

/** The client and its scheme. */
function origin(address: string, lines: readonly string[], header?: ProxyHeader): string {
  const parsed = parseRequestHeadText(`${["GET / HTTP/1.0", ...lines].join("\r\n")}\r\n`);
  if (parsed.kind !== "head") return expect.fail("invalid request");
  const server = { address: "192.0.2.200", port: 80, ...(header && { header }) };
  const ends = { server, peer: { address, port: 1 } };
  const { client, isHttps } = create({ trustedProxies }).policy.findOrigin(
    ends,
    false,
    parsed.head,
  );
  return `${client.address} ${isHttps ? "https" : "http"}`;
}

describe("the ingress behind a proxy", () => {
  const FOR = "X-Forwarded-For: ";
  const PROTO = "X-Forwarded-Proto: ";
  const VISITOR = 'CF-Visitor: {"scheme":"https"}';
  const cases: readonly (readonly [string, readonly string[], string])[] = [
    ["10.0.1.1", [`${FOR}192.0.2.7`, `${PROTO}https`, VISITOR], "10.0.1.1 http"],
    ["::a00:1", [`${FOR}192.0.2.7`], "::a00:1 http"],
    ["10.0.0.1", [], "10.0.0.1 http"],
    ["10.0.0.1", [`${FOR}192.0.2.1`, `${FOR}192.0.2.7, 10.0.0.9`], "192.0.2.7 http"],
    ["2001:db8::1", [`${FOR}[2001:DB9:0::7]:443`, `${PROTO}HTTPS`], "2001:db9::7 https"],
    ["10.0.0.1", [`${FOR}192.0.2.7:5000`, `${PROTO}wss`], "192.0.2.7 https"],
    ["10.0.0.1", [`${FOR}192.0.2.7, ::ffff:10.0.0.9`], "192.0.2.7 http"],
    ["10.0.0.1", [`${FOR}192.0.2.1, unknown`], "10.0.0.1 http"],
    ["10.0.0.1", [`${FOR}192.0.2.7`, `${PROTO}https, http`], "192.0.2.7 http"],
    ["10.0.0.1", [`${FOR}192.0.2.7, 10.0.0.9`, `${PROTO}https, http`], "192.0.2.7 https"],
    ["10.0.0.1", [`${FOR}192.0.2.7`, VISITOR], "192.0.2.7 https"],
    ["10.0.0.1", [`${FOR}192.0.2.7`, `${PROTO}http`, VISITOR], "192.0.2.7 http"],
    ["10.0.0.1", [`${FOR}192.0.2.7, 10.0.0.9`, `${PROTO}http`, VISITOR], "192.0.2.7 https"],
  ];
  for (const [address, lines, expected] of cases) {
    it(`finds ${expected} behind ${address} with ${lines.join("; ")}`, () => {
      expect(origin(address, lines)).to.equal(expected);
    });
  }

  it("believes nothing that a client has put before its own address (F1)", () => {
    const entries = fc.array(fc.oneof(fc.ipV4(), fc.constant("10.0.0.5"), fc.string()));
    const property = fc.property(entries, (forged) => {
      const lines = [`${FOR}${[...forged, "192.0.2.7"].join()}`];
      expect(origin("10.0.0.1", lines)).to.equal("192.0.2.7 http");
    });
    fc.assert(property);
  });

  it("takes TLS from a PROXY header, and no HTTP header if that names no client", () => {
    const client = { address: "192.0.2.7", port: 1 };
    expect(origin(client.address, [], { client, isTls: true })).to.equal("192.0.2.7 https");
    expect(origin("10.0.0.1", [`${FOR}192.0.2.1`], { isTls: false })).to.equal("10.0.0.1 http");
  });

  it("knows no client where a proxy or the launcher's relay names none", () => {
    const { policy } = create({ trustedProxies });
    const isUnknown = (address: string, named: string | undefined, more = {}): boolean => {
      const parsed = parseRequestHeadText(`GET / HTTP/1.0\r\n${named ? `${FOR}${named}\r\n` : ""}`);
      const head = named !== undefined && parsed.kind === "head" ? parsed.head : undefined;
      const server = { address: "192.0.2.200", port: 80, ...more };
      const found = policy.findOrigin({ server, peer: { address, port: 1 } }, false, head);
      return found.isClientUnknown === true;
    };
    for (const named of [undefined, "", "unknown", "192.0.2.7, x", "x, 10.0.0.9"]) {
      expect([isUnknown("10.0.0.1", named), isUnknown("192.0.2.1", named)]).to.eql([true, false]);
    }
    for (const named of ["192.0.2.7", "x, 192.0.2.7", "10.0.0.9"]) {
      expect(isUnknown("10.0.0.1", named), named).to.equal(false);
    }

    const header = { client: { address: "10.0.0.9", port: 1 }, isTls: false };
    expect(isUnknown("10.0.0.9", undefined, { header })).to.equal(false);
    expect(isUnknown("10.0.0.1", "192.0.2.7", { header: { isTls: false } })).to.equal(true);

    const handed = { withdrawn: {} };
    expect([isUnknown("127.0.0.1", "", handed), isUnknown("::1", "", handed)]).to.eql([
      false,
      false,
    ]);
    expect(isUnknown("192.0.2.1", "", handed)).to.equal(true);
    expect(isUnknown("10.0.0.1", "192.0.2.7", handed)).to.equal(true);
    expect(isUnknown("127.0.0.1", "", { ...handed, header, sender: "10.0.0.1" })).to.equal(true);
  });

  it("expects a PROXY header from trusted addresses, on chosen ports in ingress mode", () => {
    const expects = (ports: number[], address: string, route = ROUTE): boolean => {
      const { policy } = create({ trustedProxies, proxyProtocolPorts: ports }, { routes: [route] });
      const server = { address: "192.0.2.200", port: 80 };
      return policy.expectsProxyHeader(server, { peer: () => ({ address, port: 1 }) });
    };
    expect([expects([80], "10.0.0.1"), expects([], "10.0.0.1")]).to.deep.equal([true, true]);
    expect([expects([81], "10.0.0.1"), expects([], "10.0.1.1")]).to.deep.equal([false, false]);
    expect(expects([], "10.0.0.1", { ...ROUTE, hostMode: true })).to.equal(false);
  });

  it("is unhealthy without keys, unless the leader has none either", () => {
    const routes = [{ ...ROUTE, ingress: { ...DEFAULT_INGRESS, certificates: ["site"] } }];
    const { policy } = create({}, { routes });
    expect(policy.answerHealthCheck().status).to.equal(503);
    policy.keyArrived();
    expect(policy.answerHealthCheck().status).to.equal(200);
    const synced = create({}, { routes, hasAllKeys: true });
    expect(synced.policy.answerHealthCheck().status).to.equal(200);
  });

  it("logs a cause once a minute, and shows it to visitors only on request", () => {
    const error = buildErrorResponse(503, "no task of web is available");
    const { policy, state } = create({});
    for (state.now of [0, 1, 59_999, 60_000]) {
      const { body, fields } = policy.explain(error, "web");
      expect(body).to.equal("503 Service Unavailable\n");
      expect(fields).to.include("\r\nSkein-Error: no task of web is available. Run");
    }
    expect(state.logged).to.equal(2);
    expect(create({ hasDetailedErrors: true }).policy.explain(error, "web").body).to.equal(
      "503 Service Unavailable: no task of web is available\nSent by Skein. " +
        "Run `skein status` to see what the service lacks.\n",
    );
  });
});
