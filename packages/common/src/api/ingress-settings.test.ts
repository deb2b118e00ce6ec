import { expect } from "chai";
import { readIngressSettings } from "../model/ingress-settings.ts";
import { mergeClusterLabels } from "./cluster-labels.ts";

const PROXIES = "skein.ingress.trusted-proxies";

function update(name: string, value: string, labels = {}) {
  const sent = { [`skein.ingress.${name}`]: value };
  const merged = mergeClusterLabels(labels, sent);
  return merged.ok ? readIngressSettings(merged.value) : JSON.stringify(merged.error);
}

describe("the cluster's ingress settings", () => {
  it("take a pasted list", () => {
    const pasted = "\ufeff# ranges\r\n192.0.2.0/24\r\n2001:db8::/32, 10.0.0.1 # ours\n\n";
    const trustedProxies = ["192.0.2.0/24", "2001:db8::/32", "10.0.0.1"];
    expect(update("trusted-proxies", pasted)).to.deep.equal({ trustedProxies });
  });

  it("stay when an update omits them, and go with an empty value", () => {
    const labels = { [PROXIES]: "10.0.0.1" };
    const expected = { trustedProxies: ["10.0.0.1"], idleTimeoutMs: 960_000 };
    expect(update("idle-timeout", "16m", labels)).to.deep.equal(expected);
    expect(update("trusted-proxies", "", labels)).to.equal(undefined);
  });

  const invalid = [
    ["trusted-proxies", "192.0.2.0/242001:db8::/32", "is not an IP address"],
    ["trusted-proxies", "::/0", "forge its address"],
    ["proxy-protocol", "80", "needs --trusted-proxies"],
    ["proxy-protocol", "80,65536", "it must be all, or"],
    ["health-path", "/", "it must be a path"],
    ["health-path", "/.well-known/acme-challenge/x", "for ACME challenges"],
    ["shutdown-delay", "2m", "from 0s to 20s"],
    ["idle-timeout", "900", "from 1s to 24h"],
    ["error-pages", "none", "plain or detailed"],
    ["trusted", "10.0.0.1", "unknown label"],
  ] as const;
  for (const [name, value, error] of invalid) {
    it(`reject ${name}=${value}`, () => expect(update(name, value)).to.include(error));
  }
});
