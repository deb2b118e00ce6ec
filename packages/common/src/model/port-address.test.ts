import { expect } from "chai";
import * as fc from "fast-check";
import { formatPortAddressLabel, parsePortAddress, parsePortAddressLabel } from "./port-address.ts";

const RUNS = { seed: 48, numRuns: 300 };

describe("the address of a port", () => {
  it("is a loopback address or stands for all, in canonical form", () => {
    const written = ["127.0.0.1", "127.9.8.7", "[::1]", "0:0:0:0:0:0:0:1", "0.0.0.0", "[::]"];
    const parsed = ["127.0.0.1", "127.9.8.7", "::1", "::1", "0.0.0.0", "0.0.0.0"];
    expect(written.map(parsePortAddress)).to.deep.equal(parsed);
    for (const other of ["", "localhost", "10.0.0.1", "127.0.0.0", "127.255.255.254", "[::2]"]) {
      expect(parsePortAddress(other), other).to.equal(undefined);
    }
  });

  it("survives the label", () => {
    const port = fc.record({
      hostAddress: fc.constantFrom("127.0.0.1", "127.3.2.1", "::1", "0.0.0.0"),
      publishedPort: fc.integer({ min: 0, max: 65_535 }),
      targetPort: fc.integer({ min: 1, max: 65_535 }),
      protocol: fc.constantFrom("tcp", "udp"),
    });
    const lists = fc.uniqueArray(port, { selector: ({ targetPort }) => targetPort });
    const survives = fc.property(lists, (ports) => {
      const parsed = parsePortAddressLabel(formatPortAddressLabel(ports));
      expect(parsed.ok && parsed.value).to.deep.equal(ports.map((each) => ({ ...each })));
    });
    fc.assert(survives, RUNS);
  });

  it("is never another address, whatever the label holds", () => {
    const part = fc.constantFrom(...":,[]./ 01".split(""), "127.0.0.1", "::1", "10.0.0.1", "udp");
    const isLocal = fc.property(fc.array(part, { maxLength: 8 }), (parts) => {
      const parsed = parsePortAddressLabel(`${parts.join("")}:80:80`);
      for (const { hostAddress } of parsed.ok ? parsed.value : []) {
        expect(hostAddress).to.match(/^(127\.|::1$|0\.0\.0\.0$)/);
      }
    });
    fc.assert(isLocal, RUNS);
  });

  it("is one for each port", () => {
    const parsed = parsePortAddressLabel("127.0.0.1:80:80,0.0.0.0:80:80");
    expect(parsed.ok || parsed.error).to.include("a port has one address");
  });
});
