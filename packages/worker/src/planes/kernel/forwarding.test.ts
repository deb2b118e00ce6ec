import { expect } from "chai";
import {
  type ForwardingSettings,
  findTaskOnlyForwarding,
  listInterfacesToForward,
  SKEIN_FORWARDING,
} from "./forwarding.ts";

const settings = (ipv4: Record<string, number>, ipv6?: number): ForwardingSettings => {
  return { ipv4: new Map(Object.entries(ipv4)), ipv6 };
};

describe("forwarding on the kernel plane", () => {
  it("is restricted to tasks where no other program has turned it on (W1, W2)", () => {
    const found = settings({ lo: 0, eth1: 0, eth0: SKEIN_FORWARDING, wg0: 1, skein0: 0 }, 0);
    expect(findTaskOnlyForwarding(found)).to.deep.equal({
      interfaces: ["eth0", "eth1"],
      ipv6: true,
    });
    const router = settings({ eth0: 1, docker0: 1 }, 1);
    expect(findTaskOnlyForwarding(router)).to.deep.equal({ interfaces: [], ipv6: false });
  });

  it("is not turned on for an interface that appeared after the rules were written (W1)", () => {
    const restricted = findTaskOnlyForwarding(settings({ eth0: 0, 'a"b': 0, wg0: 1 }));
    const later = settings({ eth0: 0, 'a"b': 0, wg0: 1, eth1: 0, sknode01task001: 0 });
    expect(listInterfacesToForward(later, restricted)).to.deep.equal(["eth0", "sknode01task001"]);
  });
});
