import { expect } from "chai";
import { checkAcmeLabels } from "./acme-labels.ts";

describe("the cluster's ACME labels", () => {
  for (const sent of [{ "skein.acme.renewal": "fixed" }, { "skein.acme.self-check": "" }]) {
    it(`include ${Object.keys(sent)} only once all managers know it`, () => {
      expect(checkAcmeLabels({ clusterVersion: 11 }, sent).ok).to.equal(true);
      const refused = checkAcmeLabels({ clusterVersion: 10 }, sent);
      expect(JSON.stringify(refused)).to.contain("a manager runs an earlier release");
    });
  }

  it("of earlier releases can be set during an upgrade", () => {
    const sent = { "skein.acme.email": "ops@shop.example" };
    expect(checkAcmeLabels({ clusterVersion: 10 }, sent).ok).to.equal(true);
  });
});
