import { expect } from "chai";
import fc from "fast-check";
import { parseHostPort } from "./host-port.ts";
import { ok } from "./result.ts";

describe("parseHostPort", () => {
  it("reads every kind of host, with and without a port", () => {
    const hosts = fc.oneof(fc.ipV4(), fc.ipV6(), fc.domain());
    fc.assert(
      fc.property(hosts, fc.nat(65_535), (host, port) => {
        const text = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
        expect(parseHostPort(text)).to.deep.equal(ok({ host, port }));
        expect(parseHostPort(host)).to.deep.equal(ok({ host, port: undefined }));
      }),
    );
  });

  it("rejects a missing host and a bad port", () => {
    for (const text of ["", ":2377", "db:", "db:x", "db:65536", "[::1", "host:1:2"]) {
      expect(parseHostPort(text).ok, text).to.equal(false);
    }
  });
});
