import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import { listServiceTargets, listTaskTargets, VipTable } from "./vip-table.ts";

function route(network: string, vip: string, listens: readonly number[]): ServiceRoute {
  const on = { networkId: networkId(network) };
  const task = {
    taskId: taskId(network),
    nodeId: nodeId("n"),
    dataAddress: "",
    address: `${vip}0`,
  };
  return {
    serviceId: serviceId(network),
    name: network,
    ports: [],
    names: {
      dnsrr: false,
      namedPorts: [],
      attachments: [{ ...on, network, subnet: "", aliases: [], vip }],
    },
    backends: [{ ...task, networks: [{ ...on, address: "" }], listens: [...listens] }],
  };
}

function createTable(networks: readonly string[], portsMax: number) {
  const table = new VipTable(portsMax);
  return (...routes: readonly ServiceRoute[]) => {
    const vips = listServiceTargets(routes, (vip, on) => (networks.includes(on) ? vip : undefined));
    const tasks = listTaskTargets(routes, (task) =>
      networks.includes(task.taskId) ? [task.address] : [],
    );
    return table.replace([...vips, ...tasks]).map(({ key }) => key);
  };
}

describe("the sockets of virtual addresses", () => {
  const [git, web] = [route("git", "10.0.0.1", [22]), route("web", "10.0.0.2", [80])];

  it("exist only for the networks of clients (V1)", () => {
    expect(createTable([], 10)(git, web)).to.deep.equal([]);
    expect(createTable(["web"], 10)(git, web)).to.deep.equal(["10.0.0.2:80", "10.0.0.20:80"]);
  });

  it("stay when new ones exceed the limit (V3)", () => {
    const replace = createTable(["git", "web"], 3);
    replace(web);
    expect(replace(git, web)).to.deep.equal(["10.0.0.1:22", "10.0.0.2:80", "10.0.0.20:80"]);
  });
});
