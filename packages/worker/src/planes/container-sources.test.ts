import { parseIpRange } from "@skein/common/ip-ranges";
import { expect } from "chai";
import { createContainerSources } from "./container-sources.ts";

describe("the sources of containers", () => {
  it("are only the addresses in use, so that no other host can pass for a container", () => {
    const isTask = (address: string): boolean => address === "10.65.0.5";
    const hasDevice = (name: string): boolean => name === "veth-sk583";
    const { findRange } = createContainerSources("10.65.0.0/16", isTask, hasDevice);
    expect(findRange("10.65.0.5")).to.eql(parseIpRange("10.65.0.0/16"));
    expect(findRange("169.254.130.71")).to.eql(parseIpRange("169.254.128.0/20"));
    for (const other of ["10.65.0.6", "169.254.130.72", "169.254.2.71", "2001:db8::1", ""]) {
      expect(findRange(other), other).to.equal(undefined);
    }
  });
});
