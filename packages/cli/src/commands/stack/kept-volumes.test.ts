import { expect } from "chai";
import { explainKept } from "./kept-volumes.ts";

describe("the volumes that stack rm keeps", () => {
  const shop = { name: "shop", services: ["shop_db"], external: ["shop_shared"] };
  const created = { stack: "shop", createdAs: "shop_data" };
  const older = { stack: "shop" };
  const explain = (volume: string, origin: object, uses = {}) =>
    explainKept(shop, { volume, slots: [], services: [], ...uses }, origin);

  it("keeps none that the stack created or mounts as its own", () => {
    expect(explain("shop_data", created)).to.equal(undefined);
    expect(explain("shop_copy", created, { services: ["shop_db"] })).to.equal(undefined);
    expect(explain("journal", older, { slots: ["shop_db.1"] })).to.equal(undefined);
  });

  it("keeps a restored copy, whatever its name", () => {
    expect(explain("shop_copy", created)).to.equal("it was restored from shop_data");
    expect(explain("shop_test_data", created, { slots: ["shop_test_db.1"] })).to.match(/restored/);
    expect(explain("shop_copy", older, { slots: ["(restored)"] })).to.match(/restored/);
  });

  it("keeps what is external or another's", () => {
    expect(explain("shop_shared", created)).to.match(/external/);
    expect(explain("shop_data", created, { services: ["report"] })).to.match(/service report/);
    expect(explain("shop_data", { stack: "blog" })).to.match(/stack blog/);
  });
});
