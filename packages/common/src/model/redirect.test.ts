import { expect } from "chai";
import fc from "fast-check";
import { SERVICE_DOMAINS_MAX } from "./limits.ts";
import { listDomainHosts, parseRedirectLabel } from "./redirect.ts";

describe("the label skein.http.redirect", () => {
  it("lists pairs of hosts", () => {
    const value = [
      { from: "www.shop.example", to: "shop.example" },
      { from: "old.example", to: "shop.example" },
    ];
    const text = "WWW.shop.example=Shop.example,\r\n old.example = shop.example\n";
    expect(parseRedirectLabel(text)).to.deep.equal({ ok: true, value });
    expect(parseRedirectLabel("")).to.deep.equal({ ok: true, value: [] });
  });

  const many = Array.from(
    { length: SERVICE_DOMAINS_MAX + 1 },
    (_, at) => `h${at}.example=a.example`,
  );
  for (const [text, error] of [
    ["shop.example", "is not two host names"],
    ["www.example=https://shop.example", "is not two host names"],
    ["www.example=shop.example/cart", "is not two host names"],
    ["*.shop.example=shop.example", "is not two host names"],
    ["a.example=b.example,a.example=c.example", "a.example has two targets"],
    ["a.example=a.example", "which is redirected too"],
    ["a.example=b.example,b.example=a.example", "which is redirected too"],
    ["b.example=c.example,a.example=b.example", "a.example redirects to b.example, which is"],
    [many.join(), "exceed the limit"],
  ] as const) {
    it(`rejects ${text.slice(0, 40)}`, () => {
      const parsed = parseRedirectLabel(text);
      expect(parsed.ok || parsed.error).to.include(error);
    });
  }

  it("yields only host names, and no chain", () => {
    const host = fc.constantFrom(
      "a.b",
      "A.c",
      "d.e",
      "f.g",
      " a.b",
      "a.b\r\nX: y",
      "a.b/",
      "a@b.c",
    );
    const text = fc.array(fc.tuple(host, host)).map((pairs) => pairs.map((pair) => pair.join("=")));
    const property = fc.property(text, (entries) => {
      const parsed = parseRedirectLabel(entries.join());
      const redirects = parsed.ok ? parsed.value : [];
      for (const { from, to } of redirects) {
        expect(`${from}.${to}`).to.match(/^[a-z.]+$/);
        expect(redirects.map((other) => other.from)).not.to.include(to);
      }
    });
    fc.assert(property, { numRuns: 1000, seed: 1 });
  });

  it("adds the hosts that redirect to a domain to the domains", () => {
    const redirect = "www.a.example=a.example,b.example=a.example,www.c.example=c.example";
    const labels = { "skein.domain": "a.example,b.example", "skein.http.redirect": redirect };
    expect(listDomainHosts(labels)).to.deep.equal(["a.example", "b.example", "www.a.example"]);
  });
});
