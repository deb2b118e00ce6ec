import { networkId, nodeId, taskId } from "@skein/common/ids";
import { expect } from "chai";
import {
  firewallMark,
  routeMetric,
  rulePreference,
  taskInterfaceName,
  tunnelMac,
} from "./names.ts";
import {
  type NodeNetworkConfig,
  planKernelNetworkObjects,
  planTaskNetworkSetup,
  type TaskNetworkConfig,
} from "./plan.ts";

const SELF = nodeId("selfnode1234");
const NODE: NodeNetworkConfig = {
  id: SELF,
  address: "192.168.77.1",
  gateway: "169.254.1.1",
  pool: "10.65.0.0/16",
};
const TASK: TaskNetworkConfig = {
  taskId: taskId("web1xxxxxxxx"),
  address: "10.65.0.2",
  networks: [{ networkId: networkId("back"), address: "10.65.130.2", subnet: "10.65.130.0/23" }],
  draining: false,
};

describe("links of the kernel plane", () => {
  const device = taskInterfaceName(SELF, TASK.taskId);

  it("are a route to each address of a task of this node, and to its alias", () => {
    expect(device.length).to.be.at.most(15);
    const own = `dev ${device} src 169.254.1.1 metric ${routeMetric(SELF)}`;
    expect(planKernelNetworkObjects(NODE, [TASK], []).map(({ add }) => add)).to.deep.equal([
      "addr add 169.254.1.1/32 dev lo label lo:skselfno",
      `route replace 10.65.0.2 ${own}`,
      `route replace 10.65.130.2 ${own}`,
      `route replace 242.65.0.2 ${own}`,
    ]);
  });

  it("are a route to each machine, for connections that are marked with its address", () => {
    const mark = firewallMark("192.168.77.2");
    const preference = rulePreference(SELF);
    expect(mark).to.equal(0xc0_a8_4d_02);
    const added = planKernelNetworkObjects(NODE, [], ["192.168.77.2"]).slice(1);
    expect(added.map(({ add }) => add.replace(/ metric \d+$/, ""))).to.deep.equal([
      "addr add 169.254.64.255/32 dev lo label lo:skselfno scope host",
      `rule add pref ${preference} iif skein0 table main`,
      `neigh replace 192.168.77.2 lladdr ${tunnelMac("192.168.77.2")} dev skein0 nud permanent`,
      "route replace default encap ip id 1 dst 192.168.77.2 ttl 64 via 192.168.77.2 dev skein0 " +
        `onlink table ${mark}`,
      `rule add pref ${preference + 1} fwmark ${mark} table ${mark}`,
    ]);
  });

  it("are the same for IPv6 networks, with static neighbours", () => {
    const networks = TASK.networks.map((network) => ({ ...network, subnet6: "fd00:77::/64" }));
    const tasks = [{ ...TASK, networks }];
    const before = new Set(
      planKernelNetworkObjects(NODE, [TASK], ["192.168.77.2"]).map(({ add }) => add),
    );
    const added = planKernelNetworkObjects(NODE, tasks, ["192.168.77.2"]).map(({ add }) => add);
    const mark = firewallMark("192.168.77.2");
    const preference = rulePreference(SELF);
    const metric = `metric ${routeMetric(SELF)}`;
    const node = "fd53:6b65:696e::a9fe:101";
    const mac = tunnelMac("192.168.77.2");
    expect(added.filter((line) => !before.has(line))).to.deep.equal([
      `addr add ${node}/128 dev lo nodad`,
      `neigh replace fd00:77::2 lladdr 02:53:6b:65:69:02 dev ${device} nud permanent`,
      `-6 route replace fd00:77::2 dev ${device} src ${node} ${metric}`,
      `-6 rule add pref ${preference} iif skein0 table main`,
      `neigh replace fe80::c0a8:4d02 lladdr ${mac} dev skein0 nud permanent`,
      "-6 route replace default encap ip id 1 dst 192.168.77.2 ttl 64 via fe80::c0a8:4d02 " +
        `dev skein0 onlink table ${mark} ${metric}`,
      `-6 rule add pref ${preference + 1} fwmark ${mark} table ${mark}`,
    ]);
  });

  it("leave out the IPv6 setting that Linux refuses for a small MTU", () => {
    expect(planTaskNetworkSetup(NODE.gateway, TASK, 1279)).to.include("link set eth0 up");
  });

  it("give a task an address on each network, and use it as the source there", () => {
    expect(planTaskNetworkSetup(NODE.gateway, TASK, 1450)).to.deep.equal([
      "link set lo up",
      "link set eth0 addrgenmode none up",
      "addr add 10.65.0.2/32 dev eth0",
      "addr add 10.65.130.2/32 dev eth0",
      "route add 169.254.1.1 dev eth0 scope link src 10.65.0.2",
      "route add default via 169.254.1.1 src 10.65.0.2",
      "route add 10.65.130.0/23 via 169.254.1.1 src 10.65.130.2",
    ]);
  });
});
