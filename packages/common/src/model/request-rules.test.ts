import { expect } from "chai";
import { DEFAULT_INGRESS } from "./ingress-options.ts";
import { matchRoutingRule } from "./request-rules.ts";

describe("request rules", () => {
  const rules: readonly { name: string; host?: string; path?: string }[] = [
    { name: "any" },
    { name: "api", path: "/api" },
    { name: "deep", path: "/api/v2" },
    { name: "shop", host: "shop.example" },
    { name: "cart", host: "shop.example", path: "/cart/" },
    { name: "wild", host: "*.example" },
  ];
  const routes = rules.map(({ name, ...rule }) => ({
    name,
    options: { ...DEFAULT_INGRESS, ...rule },
  }));
  const rows = [
    { host: "", path: "/", name: "any" },
    { host: "else.where", path: "/apis", name: "any" },
    { host: "else.where", path: "/api", name: "api" },
    { host: "else.where", path: "/api/v1", name: "api" },
    { host: "else.where", path: "/api/v2/x", name: "deep" },
    { host: "shop.example", path: "/api", name: "shop" },
    { host: "shop.example", path: "/cart/1", name: "cart" },
    { host: "a.b.example", path: "/api", name: "wild" },
    { host: "example", path: "/", name: "any" },
    { host: "Shop.Example:8080", path: "/cart/1?size=/api", name: "cart" },
    { host: "else.where", path: "/api?v2/x", name: "api" },
    { host: "shop.example.", path: "/", name: "shop" },
    { host: "a.example.:8080", path: "/", name: "wild" },
    { host: "[::1]", path: "/x?/api", name: "any" },
  ];
  for (const { host, path: target, name } of rows) {
    it(`${host}${target} -> ${name}`, () => {
      expect(matchRoutingRule(routes, { host, target })?.name).to.equal(name);
      expect(matchRoutingRule(routes.toReversed(), { host, target })?.name).to.equal(name);
    });
  }

  it("answers nothing where no rule fits", () => {
    expect(matchRoutingRule(routes.slice(3), { host: "else.where", target: "/" })).to.equal(
      undefined,
    );
  });
});
