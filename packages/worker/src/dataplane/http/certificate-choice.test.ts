import { expect } from "chai";
import { chooseCertificate, parseCertificateHosts } from "./certificate-choice.ts";

describe("choice of a certificate", () => {
  const all = [
    { id: "first", hosts: ["first.example"] },
    { id: "wild", hosts: ["*.shop.example", "shop.example"] },
    { id: "exact", hosts: ["api.shop.example"] },
  ];
  const rows: readonly (readonly [string | undefined, string])[] = [
    ["api.shop.example", "exact"],
    ["API.Shop.Example", "exact"],
    ["api.shop.example.", "exact"],
    ["www.shop.example.", "wild"],
    ["www.shop.example", "wild"],
    ["shop.example", "wild"],
    ["a.b.shop.example", "first"],
    ["other.example", "first"],
    [undefined, "first"],
  ];
  for (const [name, id] of rows) {
    it(`shows ${id} for ${name ?? "no name"}`, () => {
      expect(chooseCertificate(all, name)?.id).to.equal(id);
    });
  }

  it("reads only the DNS names of a certificate", () => {
    const text = "DNS:Shop.Example, IP Address:127.0.0.1, DNS:*.shop.example";
    expect(parseCertificateHosts(text)).to.deep.equal(["shop.example", "*.shop.example"]);
    expect(parseCertificateHosts(undefined)).to.deep.equal([]);
  });
});
