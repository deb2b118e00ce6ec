import { toDialledAddress, toMappedAddress } from "@skein/common/model/port-map";
import { expect } from "chai";
import { LOCAL_NODES_MAX } from "../limits.ts";
import { resolveAdvertiseAddress } from "./advertise.ts";
import { getNodeEndpoint, listNodePorts, NODE_PORT_CHOICES } from "./layout.ts";

describe("the advertised address of a local cluster", () => {
  const resolve = (text: string): string => {
    const result = resolveAdvertiseAddress(text, [{ device: "eth0", address: "192.0.2.10" }]);
    return result.ok ? result.value : result.error;
  };

  it("is an address or an interface of this machine, with an optional port", () => {
    expect(["192.0.2.10", "eth0:5000", "none"].map(resolve)).to.deep.equal([
      "192.0.2.10",
      "192.0.2.10:5000",
      "none",
    ]);
    for (const text of ["", "0.0.0.0", "127.0.0.1", "192.0.2.11", "::1", "eth0:x"]) {
      expect(resolve(text)).to.match(/\nUse 192.0.2.10 \(eth0\)\.$/);
    }
    for (const text of ["eth0:80", "eth0:65000"]) expect(resolve(text)).to.include("out of range");
  });

  it("has one port for each port of each node, in every layout, and maps nothing else", () => {
    for (const plan of [...NODE_PORT_CHOICES, "block" as const]) {
      const map = {
        address: "192.0.2.10",
        firstPort: 5000,
        firstNode: getNodeEndpoint(2, plan, 0),
      };
      const mapAll = (index: number) =>
        Array.from({ length: LOCAL_NODES_MAX }, (_, at) =>
          getNodeEndpoint(index, plan, at),
        ).flatMap((node) =>
          listNodePorts({ ...node, role: "manager" }).map((port) =>
            toMappedAddress(map, `${node.address}:${port}`),
          ),
        );
      expect(mapAll(2)).to.deep.equal(mapAll(2).map((_, at) => `192.0.2.10:${5000 + at}`));
      expect([1, 3, 20].flatMap(mapAll).filter(Boolean)).to.deep.equal([]);
      for (const other of ["192.0.2.20:2377", `${map.firstNode.address}:8080`, "[::1]:2377", ""]) {
        expect(toMappedAddress(map, other)).to.equal(undefined);
      }
    }
  });

  it("shows a joined machine the addresses that it dials, and a local node its own", () => {
    for (const plan of [...NODE_PORT_CHOICES, "block" as const]) {
      const firstNode = getNodeEndpoint(2, plan, 0);
      const portMap = { address: "192.0.2.10", firstPort: 5000, firstNode };
      const { address, managerPort } = getNodeEndpoint(2, plan, 1);
      const given = [address, `${address}:${managerPort}`, "192.0.2.20", "192.0.2.20:2377", ""];
      const show = (local: boolean) => given.map((at) => toDialledAddress({ local, portMap }, at));
      expect(show(false)).to.deep.equal(["192.0.2.10", "192.0.2.10:5003", ...given.slice(2)]);
      expect(show(true)).to.deep.equal(given);
    }
  });
});
