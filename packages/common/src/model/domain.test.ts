import { expect } from "chai";
import fc from "fast-check";
import { readAcmeSettings } from "./acme-settings.ts";
import { parseDomainLabel } from "./domain.ts";
import { findLabelError } from "./labels/check.ts";
import { SERVICE_DOMAINS_MAX } from "./limits.ts";

describe("the label skein.domain", () => {
  it("lists hosts, with one port for all", () => {
    expect(parseDomainLabel("Shop.Example:3000, www.shop.example,shop.example")).to.deep.equal({
      ok: true,
      value: { hosts: ["shop.example", "www.shop.example"], targetPort: 3000 },
    });
  });

  it("gives hosts different ports", () => {
    expect(parseDomainLabel("a.example:1,b.example:2,c.example:1")).to.deep.equal({
      ok: true,
      value: {
        hosts: ["a.example", "b.example", "c.example"],
        targetPort: 1,
        otherTargets: [{ host: "b.example", targetPort: 2 }],
      },
    });
  });

  const many = Array.from({ length: SERVICE_DOMAINS_MAX + 1 }, (_, at) => `h${at}.example`);
  for (const [text, error] of [
    ["https://shop.example", "is not a host name"],
    ["shop", "is not a host name"],
    ["192.0.2.1", "is not a host name"],
    ["a.example,", "is not a host name"],
    ["a.example:0", "not between 1 and 65535"],
    ["a.example:1,a.example:2", "a.example has two ports"],
    ["a.example:1,www.a.example,b.example:2", "www.a.example has no port"],
    [many.join(), "exceed the limit"],
  ] as const) {
    it(`rejects ${text.slice(0, 30)}`, () => {
      const parsed = parseDomainLabel(text);
      expect(parsed.ok || parsed.error).to.include(error);
    });
  }

  it("yields only host names, which parse to themselves", () => {
    const unit = fc.constantFrom("a", "B", "1", ".", "-", "*", ":", ",", " ", "\n", "/", "a.b");
    const property = fc.property(fc.string({ unit }), (text) => {
      const parsed = parseDomainLabel(text);
      for (const host of parsed.ok ? parsed.value.hosts : []) {
        expect(host).to.match(/^[*a-z0-9.-]+$/);
        const value = { hosts: [host], targetPort: undefined };
        expect(parseDomainLabel(host)).to.deep.equal({ ok: true, value });
      }
    });
    fc.assert(property, { numRuns: 2000 });
  });
});

describe("ACME settings", () => {
  it("default to Let's Encrypt, except in a local cluster", () => {
    expect(readAcmeSettings({}, false).directory).to.match(/^https:..acme-v02.api.letsencrypt/);
    expect(readAcmeSettings({}, true).directory).to.equal(undefined);
  });

  it("are validated", () => {
    const good = { "skein.acme.directory": "staging", "skein.acme.email": "a@b.example", x: "y" };
    expect(findLabelError(good, "cluster")).to.equal(undefined);
    for (const [name, value, error] of [
      ["directory", "http://ca.test/dir", "--acme-directory"],
      ["email", "a@b.example,c@d.example", "--acme-email"],
      ["ca", "no PEM", "--acme-ca"],
      ["mail", "a@b.example", "unknown label"],
    ] as const) {
      expect(findLabelError({ [`skein.acme.${name}`]: value }, "cluster")).to.include(error);
    }
  });
});
