import { parseSubnet } from "@skein/common/ipv4";
import { expect } from "chai";
import { chooseDefaultPool } from "./init-settings.ts";

describe("the default address pool", () => {
  for (const [routes, pool] of [
    ["10.0.0.0/16 192.168.1.0/24", "10.64.0.0/16"],
    ["10.64.200.7/32", "10.127.0.0/16"],
    ["10.64.0.0/24 10.96.0.0/11", "10.95.0.0/16"],
    ["10.0.0.0/8", "10.64.0.0/16"],
    ["10.0.0.0/8 10.64.0.0/24", "10.127.0.0/16"],
  ] as const) {
    it(`is ${pool} beside ${routes}`, () => {
      expect(
        chooseDefaultPool(routes.split(" ").flatMap((route) => parseSubnet(route) ?? [])),
      ).to.equal(pool);
    });
  }
});
