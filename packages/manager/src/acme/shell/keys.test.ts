import { rootCertificates } from "node:tls";
import { expect } from "chai";
import fc from "fast-check";
import { parseChain } from "./keys.ts";

describe("a downloaded chain", () => {
  const [pem = ""] = rootCertificates;
  const certificate = fc.constantFrom(pem, pem.replaceAll("\n", "\r\n"));
  const other = fc.constantFrom(pem.slice(0, 200), pem.replaceAll("CERTIFICATE", "PRIVATE KEY"));

  it("is accepted only if all of its objects are whole certificates", () => {
    const parts = fc.array(fc.tuple(certificate, fc.option(other)), { maxLength: 3 });
    const property = fc.property(parts, fc.constantFrom("\n", "\r\n\n# note\n"), (list, gap) => {
      const text = list.flatMap((pair) => pair.filter((part) => part !== null)).join(gap);
      const isSound = list.length > 0 && list.every(([, extra]) => extra === null);
      expect(parseChain(text)?.length).to.equal(isSound ? list.length : undefined);
    });
    fc.assert(property, { numRuns: 50 });
  });
});
