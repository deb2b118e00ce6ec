import { expect } from "chai";
import { PAGE_REMEMBERED_MS, type Page, ServedPages } from "./served-pages.ts";

const CART: Page = { port: 443, host: "shop.example", method: "GET", target: "/cart?item=1" };

describe("the pages that have succeeded", () => {
  function refuse(served: Partial<Page>, asked = served, now = 1) {
    const pages = new ServedPages();
    pages.record(0, { ...CART, ...served }, 200);
    return pages.record(now, { ...CART, ...asked }, 404);
  }

  it("differ by port, host, method and path, but not by query", () => {
    expect(refuse({}, { target: "/cart?item=2" })).to.equal("missing");
    for (const other of [
      { port: 80 },
      { host: "b" },
      { method: "PUT" },
      { target: "/wp-login.php" },
    ])
      expect(refuse({}, other), JSON.stringify(other)).to.equal(undefined);
  });

  it("include no asset, whose name the next build may change", () => {
    for (const target of ["/app.4f2a.js", "/logo.png?v=2", "/.env"])
      expect(refuse({ target }), target).to.equal(undefined);
    for (const target of ["/", "/a.html", "/index.php", "/v1.0/users", "/find?q=a.js"])
      expect(refuse({ target }), target).to.equal("missing");
  });

  it("are forgotten after an hour", () => {
    expect(refuse({}, {}, PAGE_REMEMBERED_MS - 1)).to.equal("missing");
    expect(refuse({}, {}, PAGE_REMEMBERED_MS)).to.equal(undefined);
  });

  it("make room for newer ones", () => {
    const pages = new ServedPages();
    pages.record(0, CART, 200);
    for (let at = 0; pages.record(0, CART, 404) && at < 1e6; at += 1)
      pages.record(0, { ...CART, target: `/${at}` }, 200);
    expect(pages.record(0, CART, 404)).to.equal(undefined);
    expect([200, 403].map((status) => pages.record(0, CART, status))).to.deep.equal([
      undefined,
      "denied",
    ]);
  });
});
