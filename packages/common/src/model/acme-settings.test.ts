import { expect } from "chai";
import { readAcmeSettings, validateAcmeLabels } from "./acme-settings.ts";

describe("the modes of ACME", () => {
  for (const [name, usual, other, field] of [
    ["self-check", "advise", "require", "isCheckRequired"],
    ["renewal", "auto", "fixed", "isRenewalFixed"],
  ] as const) {
    it(`include ${name}`, () => {
      const labels = (value: string) => ({ [`skein.acme.${name}`]: value });
      for (const value of ["", usual, other]) {
        expect(validateAcmeLabels(labels(value))).to.equal(undefined);
        expect(readAcmeSettings(labels(value), true)[field] === true).to.equal(value === other);
      }
      expect(validateAcmeLabels(labels("off"))).to.equal(
        `invalid --acme-${name}: it must be ${usual} or ${other}`,
      );
    });
  }
});
