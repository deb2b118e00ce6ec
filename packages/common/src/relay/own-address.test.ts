import { expect } from "chai";
import { toDialAddress } from "./own-address.ts";

describe("the address that a node behind NAT dials", () => {
  const ports = { managerPort: 2377, controlPort: 7946, dataPort: 4789 };
  const manager = {
    ...ports,
    address: "203.0.113.1",
    listenAddress: "10.0.0.1",
    isManager: () => true,
  };

  it("is its listen address for its own ports", () => {
    for (const port of Object.values(ports)) {
      expect(toDialAddress(manager, `203.0.113.1:${port}`)).to.equal(`10.0.0.1:${port}`);
    }
  });

  it("stays for other nodes, also behind the same router", () => {
    const worker = { ...manager, isManager: () => false };
    for (const address of ["203.0.113.2:7946", "203.0.113.1:7947", "203.0.113.1:2377"]) {
      expect(toDialAddress(worker, address)).to.equal(address);
    }
  });
});
