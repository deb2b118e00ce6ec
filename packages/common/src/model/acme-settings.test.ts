import { expect } from "chai";
import { readAcmeSettings } from "./acme-settings.ts";
import { findLabelError } from "./labels/check.ts";

describe("the modes of ACME", () => {
  for (const [name, usual, other, field] of [
    ["self-check", "advise", "require", "isCheckRequired"],
    ["renewal", "auto", "fixed", "isRenewalFixed"],
  ] as const) {
    it(`include ${name}`, () => {
      const labels = (value: string) => ({ [`skein.acme.${name}`]: value });
      for (const value of ["", usual, other]) {
        if (value !== "") expect(findLabelError(labels(value), "cluster")).to.equal(undefined);
        expect(readAcmeSettings(labels(value), true)[field] === true).to.equal(value === other);
      }
      expect(findLabelError(labels("off"), "cluster")).to.equal(
        `invalid --acme-${name}: it must be ${usual} or ${other}`,
      );
    });
  }
});
