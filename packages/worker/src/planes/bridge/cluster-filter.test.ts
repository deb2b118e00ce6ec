import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import { expect } from "chai";
import { ClusterFilter } from "./cluster-filter.ts";

describe("the destinations that a standalone container must not reach on the kernel plane", () => {
  it("are the pool, its aliases, tasks on other subnets, and tunnels", () => {
    const filter = new ClusterFilter("10.65.0.0/16");
    const isPrivate = (address: string): boolean => filter.isPrivate({ address, port: 80 }, "tcp");
    expect(isPrivate("192.168.5.2")).to.equal(false);
    const networks = [{ networkId: networkId("own"), address: "192.168.5.2" }];
    const task = {
      taskId: taskId("t"),
      nodeId: nodeId("n"),
      dataAddress: "",
      address: "",
      networks,
    };
    filter.setRoutes([
      { serviceId: serviceId("s"), name: "s", ports: [], backends: [], expected: [task] },
    ]);
    const all = ["10.65.3.4", "10.66.3.4", "192.168.5.2", "192.168.5.3"];
    expect(all.filter(isPrivate)).to.deep.equal(["10.65.3.4", "192.168.5.2"]);
    expect(["242.65.3.4", "242.66.3.4"].filter(isPrivate)).to.deep.equal(["242.65.3.4"]);
    expect(filter.isPrivate({ address: "192.0.2.2", port: 4789 }, "udp")).to.equal(true);
    expect(filter.isPrivate({ address: "192.0.2.2", port: 4789 }, "tcp")).to.equal(false);
  });
});
