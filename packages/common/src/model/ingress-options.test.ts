import { expect } from "chai";
import { DEFAULT_INGRESS, parseIngressOptions } from "./ingress-options.ts";

describe("ingress options", () => {
  it("reads ingress labels and ignores all others", () => {
    const options = parseIngressOptions({
      team: "a",
      "skein.something": "else",
      "skein.protocol": "http",
      "skein.lb.policy": "least-connections",
      "skein.lb.slow-start": "10s",
      "skein.lb.proxy-protocol": "v2",
      "skein.http.sticky": "route",
      "skein.http.access-log": "json",
      "skein.http.host": "Shop.Example",
      "skein.http.path": "/cart",
      "skein.tls": "shop.pem, api.pem",
    });
    expect(options.ok && options.value).to.deep.equal({
      ...DEFAULT_INGRESS,
      protocol: "http",
      policy: "least-connections",
      slowStartMs: 10_000,
      proxyProtocol: true,
      stickyCookie: "route",
      accessLog: "json",
      host: "shop.example",
      path: "/cart",
      certificates: ["shop.pem", "api.pem"],
    });
  });

  const refused: readonly (readonly [string, string, string])[] = [
    ["skein.protocol", "ftp", "auto, http or tcp"],
    ["skein.lb.policy", "random", "round-robin, least-connections, power-of-two"],
    ["skein.lb.slow-start", "10", "a duration such as"],
    ["skein.lb.proxy-protocol", "v1", "v2"],
    ["skein.lb.polcy", "x", ""],
    ["skein.http.sticky", "a b", "the name of a cookie"],
    ["skein.http.host", "a_b", "a host name"],
    ["skein.http.path", "cart", "a path that begins with"],
    ["skein.http.buffer-body", "true", "a size such as 100MB, or off"],
    ["skein.http.buffer-body", "0", "a size such as 100MB, or off"],
    ["skein.http.compress", "true", "assets, all or off"],
    ["skein.tls", "", "names of secrets"],
    ["skein.http.constructor", "x", ""],
  ];
  for (const [label, value, wanted] of refused) {
    it(`refuses ${label}=${value}`, () => {
      const options = parseIngressOptions({ [label]: value });
      const shown = value === "" ? label : `${label}=${JSON.stringify(value)}`;
      expect(options.ok ? "" : options.error).to.include(
        wanted === "" ? `unknown label ${label}` : `invalid label ${shown}: it must be ${wanted}`,
      );
    });
  }

  it("makes a port speak only HTTP if it buffers bodies", () => {
    const read = (size: string) => parseIngressOptions({ "skein.http.buffer-body": size });
    expect(read("1.5MB")).to.deep.include({
      value: { ...DEFAULT_INGRESS, protocol: "http", bufferBodyBytes: 1_572_864 },
    });
    expect(read("off")).to.deep.include({ value: { ...DEFAULT_INGRESS, bufferBodyBytes: 0 } });
  });

  it("compresses wherever a port speaks HTTP, and refuses that if none can", () => {
    const all = { "skein.http.compress": "all" };
    const tcp = { "skein.protocol": "tcp" };
    expect(parseIngressOptions(all)).to.deep.include({
      value: { ...DEFAULT_INGRESS, compress: "all" },
    });
    expect(parseIngressOptions({ ...tcp, ...all }).ok).to.equal(false);
    expect(parseIngressOptions({ ...tcp, ...all, "skein.domain": "a.example" }).ok).to.equal(true);
    expect(parseIngressOptions({ ...tcp, "skein.http.compress": "off" }).ok).to.equal(true);
  });

  it("refuses rules for requests on a port that is not http", () => {
    const options = parseIngressOptions({
      "skein.protocol": "tcp",
      "skein.http.host": "a.example",
    });
    expect(options.ok).to.equal(false);
  });
});
