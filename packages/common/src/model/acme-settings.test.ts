import { expect } from "chai";
import { readAcmeSettings } from "./acme-settings.ts";
import { findLabelError } from "./labels/check.ts";

describe("the modes of ACME", () => {
  it("include self-check", () => {
    const labels = (value: string) => ({ "skein.acme.self-check": value });
    for (const value of ["", "advise", "require"]) {
      if (value !== "") expect(findLabelError(labels(value), "cluster")).to.equal(undefined);
      const { isCheckRequired = false } = readAcmeSettings(labels(value), true);
      expect(isCheckRequired).to.equal(value === "require");
    }
    expect(findLabelError(labels("off"), "cluster")).to.equal(
      "invalid --acme-self-check: it must be advise or require",
    );
  });
});
