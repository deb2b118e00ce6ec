import { serviceId } from "@skein/common/ids";
import { type ServiceRoute, toRoutePorts } from "@skein/common/model/routes";
import type { PortSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { applyLocalPorts } from "./local-ports.ts";

const TCP = { protocol: "tcp", mode: "ingress", publishedPort: 8080, targetPort: 80 } as const;
const DOMAIN = { hosts: ["shop.example"], targetPort: 80, isLocal: true } as const;

function route(name: string, ports: readonly PortSpec[], isLocal: boolean): ServiceRoute {
  return { serviceId: serviceId(name), name, ...toRoutePorts(ports, () => isLocal), backends: [] };
}

describe("the ports of a service that cannot leave the machine of skein up", () => {
  const ports: readonly PortSpec[] = [
    TCP,
    { ...TCP, protocol: "udp" },
    { ...TCP, publishedPort: 8081, hostAddress: "127.0.0.1" },
  ];
  const marked = { ...route("own", ports, true), domain: DOMAIN };

  it("are served by a local node as if no machine had joined", () => {
    const expected = { ...route("own", ports, false), domain: DOMAIN };
    expect(applyLocalPorts([marked], true)).to.deep.equal([expected]);
  });

  it("are loopback ports on a joined machine, which serves no domain of it", () => {
    expect(marked.ports).to.deep.equal([]);
    expect(marked).to.not.have.property("udpPorts");
    expect(applyLocalPorts([marked], false)).to.deep.equal([route("own", ports, true)]);
  });

  it("leave a shared port to the service that is open on a joined machine", () => {
    const open = route("web", [TCP], false);
    const expected = [route("own", ports.slice(1), true), open];
    expect(applyLocalPorts([marked, open], false)).to.deep.equal(expected);
  });
});
