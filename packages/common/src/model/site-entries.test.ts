import { expect } from "chai";
import type { PortSpec, Service } from "./service.ts";
import { listKnownHttpEntries } from "./site-entries.ts";

function publish(publishedPort: number, change: Partial<PortSpec> = {}): PortSpec {
  return { protocol: "tcp", mode: "ingress", publishedPort, targetPort: 3000, ...change };
}

function list(labels: Record<string, string>, ports: PortSpec[], hosts?: string[]) {
  const spec = { labels, ...(hosts && { domain: { hosts, targetPort: 3000 } }) };
  return listKnownHttpEntries({ spec, ports } as unknown as Service);
}

describe("the entries that are known to speak HTTP", () => {
  it("are the TCP ingress ports of a service whose labels force HTTP", () => {
    const ports = [publish(80), publish(53, { protocol: "udp" }), publish(22, { mode: "host" })];
    expect(list({}, ports)).to.deep.equal([]);
    expect(list({ "skein.tls": "site" }, ports)).to.deep.equal([]);
    expect(list({ "skein.protocol": "http" }, ports)).to.deep.equal([{ port: 80 }]);
    expect(list({ "skein.http.path": "/api" }, ports)).to.deep.equal([{ port: 80 }]);
    expect(list({ "skein.http.host": "*.A.example" }, ports)).to.deep.equal([
      { port: 80, host: "*.a.example" },
    ]);
  });

  it("include the domains that do not redirect", () => {
    const labels = { "skein.protocol": "http", "skein.http.redirect": "www.a.example=a.example" };
    const ports = [publish(443), publish(80), publish(8080)];
    expect(list(labels, ports, ["a.example", "www.a.example"])).to.deep.equal([
      { port: 443, host: "a.example" },
      { port: 8080 },
    ]);
  });
});
