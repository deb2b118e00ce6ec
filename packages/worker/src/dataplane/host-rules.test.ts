import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { Balancer } from "./balancer.ts";
import { answerDomainRequest, indexDomainRules } from "./http/domain-response.ts";
import { parseRequestHeadText } from "./http/http-head.ts";

function route(name: string, options: Partial<IngressOptions>, more: Partial<ServiceRoute>) {
  const ingress = { ...DEFAULT_INGRESS, ...options };
  return { serviceId: serviceId(name), name, ports: [], backends: [], ingress, ...more };
}

const WWW = [{ from: "www.shop.example", to: "shop.example" }];
const PLAIN = { ports: [{ publishedPort: 8080, targetPort: 1 }] };
const ROUTES: readonly ServiceRoute[] = [
  route(
    "shop",
    { redirects: WWW },
    {
      ports: [{ publishedPort: 22, targetPort: 22 }],
      domain: {
        hosts: ["shop.example", "admin.example", "www.shop.example"],
        targetPort: 3000,
        otherTargets: [{ host: "admin.example", targetPort: 9000 }],
        thumbprint: "thumb",
      },
    },
  ),
  route("api", { path: "/api" }, { domain: { hosts: ["www.shop.example"], targetPort: 2 } }),
  route("site", { host: "shop.example", redirects: WWW, trustForwarded: true }, PLAIN),
  route("rest", { path: "/" }, PLAIN),
];

/** The node's own response, or the service and port that get the request. */
function send(
  port: number,
  host: string,
  line = "GET /",
  { more = "", isHttps = port === 443 } = {},
) {
  const balancer = new Balancer();
  balancer.replace(ROUTES, instant(0));
  const parsed = parseRequestHeadText(`${line} HTTP/1.1\r\nHost: ${host}\r\n${more}`);
  if (parsed.kind !== "head") return "invalid";
  const rules = indexDomainRules([...balancer.routes()]).get(port);
  const origin = { client: { address: "192.0.2.7", port: 1 }, isHttps };
  const own = rules && answerDomainRequest(rules, parsed.head, origin);
  if (own !== undefined) return `${own.status} ${own.fields.trim()}${own.body}`;
  const found = balancer.find(port, parsed.head);
  return `${found?.serviceName}:${found?.targetPort}`;
}

describe("the rules of a route's hosts", () => {
  it("send each domain to its own port", () => {
    expect(send(443, "shop.example")).to.equal("shop:3000");
    expect(send(443, "admin.example")).to.equal("shop:9000");
    expect(send(80, "admin.example", "GET /", { isHttps: true })).to.equal("shop:9000");
  });

  for (const [port, host, line, location] of [
    [80, "www.shop.example", "POST /a?b=c", "https://shop.example/a?b=c"],
    [80, "WWW.shop.example.:80", "GET /", "https://shop.example/"],
    [80, "admin.example.", "GET /", "https://admin.example/"],
    [443, "www.shop.example:443", "GET /a", "https://shop.example/a"],
    [443, "www.shop.example:8443", "GET /a", "https://shop.example:8443/a"],
    [443, "www.shop.example:99999", "GET /", "https://shop.example/"],
    [443, "www.shop.example", "GET //other.example/", "https://shop.example//other.example/"],
    [443, "www.shop.example", "GET /%0d%0aX:y", "https://shop.example/%0d%0aX:y"],
    [443, "other.example", "GET https://www.shop.example?a", "https://shop.example/?a"],
    [443, "www.shop.example", "OPTIONS *", "https://shop.example"],
    [8080, "www.shop.example:8080", "GET /a", "http://shop.example:8080/a"],
    [8080, "www.shop.example", "GET /a", "http://shop.example/a"],
  ] as const) {
    it(`redirect ${line} for ${host} on port ${port}`, () => {
      expect(send(port, host, line)).to.equal(`308 Location: ${location}`);
    });
  }

  it("keep the scheme that the client used with a proxy", () => {
    const secure = "308 Location: https://shop.example/";
    expect(send(80, "www.shop.example", "GET /", { isHttps: true })).to.equal(secure);
    expect(
      send(8080, "www.shop.example", "GET /", { more: "X-Forwarded-Proto: https\r\n" }),
    ).to.equal(secure);
  });

  it("redirect no request that could name another host", () => {
    for (const line of ["GET @other.example", "GET .other.example", "GET /a\nX:y"]) {
      expect(send(443, "www.shop.example", line)).to.equal("invalid");
    }
    expect(send(443, "www.shop.example:1@other.example")).to.equal("invalid");
  });

  it("leave other hosts, longer paths and the service's other ports alone", () => {
    expect(send(8080, "shop.example")).to.equal("site:1");
    expect(send(8080, "other.example")).to.equal("rest:1");
    expect(send(443, "www.shop.example", "GET /api/a")).to.equal("api:2");
    expect(send(22, "www.shop.example")).to.equal("shop:22");
  });

  it("answer the ACME challenge first, for every host", () => {
    for (const host of ["shop.example", "shop.example.", "www.shop.example", "admin.example"]) {
      for (const port of [80, 443]) {
        expect(send(port, host, "GET /.well-known/acme-challenge/a")).to.equal("200 a.thumb");
      }
    }
  });
});
