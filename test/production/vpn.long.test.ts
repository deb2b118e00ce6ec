/** Runs docs/operations/vpn.md on two servers. A VXLAN tunnel stands in for WireGuard. */

import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { findJoinLine } from "../support/join-line.ts";
import { Server } from "../support/server.ts";
import { IMPORT_BOX } from "./boot/late-server.ts";
import { openPage } from "./pages.ts";
import { DEADLINE_MS, poll } from "./site.ts";

const page = openPage("operations/vpn.md");
const FILE_BYTES = 1_000_000;
const SERVE = `busybox head -c ${FILE_BYTES} /dev/zero >/large; exec busybox httpd -f -p 80 -h /`;

describe("servers on a VPN", function () {
  this.timeout(3 * DEADLINE_MS);
  const hosts = new BridgedHosts(2);
  let first: Server;
  let second: Server;

  const download = (from: Server, address: string) =>
    from.sh(`curl -s -m 20 -o /dev/null -w '%{size_download}' http://${address}:8080/large || :`);
  const waitForDownload = (from: Server, address: string) =>
    poll(`a file from ${address}`, async () => (await download(from, address)) === `${FILE_BYTES}`);

  before(async function () {
    needContainerNetworks(this);
    await hosts.make();
    first = new Server("first", hosts, 1);
    second = new Server("second", hosts, 2);
    for (const server of [first, second]) {
      const remote = hosts.address(3 - server.at);
      await server.sh(`ip link add wg0 mtu 1420 type vxlan id 1 remote ${remote} dstport 51820
        ip address add 10.64.0.${server.at}/24 dev wg0; ip link set wg0 up`);
    }
  });
  after(async () => {
    await first?.remove();
    await second?.remove();
    await hosts.remove();
  });

  it("creates a cluster that listens only inside the VPN", async () => {
    await first.sh(`${findPackageRoot()}/packages/cli/bin/skein install`);
    const output = await first.sh(page("Create the cluster").join(""));
    expect(await second.sh(findJoinLine(output))).to.include("joined as a manager");
    expect(await first.get("/swarm")).to.deep.include({ DefaultAddrPool: ["10.80.0.0/16"] });
    for (const server of [first, second]) {
      const list = "ss -Hlntu | awk '{ print $5 }' | grep -vE '^127[.]|:51820$'";
      await poll("the manager listens", () => server.sh(`${list} | grep :2377`));
      const addresses = (await server.sh(`${list} | cut -d: -f1 | sort -u`)).trim();
      expect(addresses).to.equal(`10.64.0.${server.at}`);
    }
  });

  it("carries a large response between the nodes, and doctor finds no fault", async () => {
    await first.sh(`${IMPORT_BOX}
      skein service create --name web -p 8080:80 --constraint node.hostname==second \\
        box sh -c '${SERVE}'`);
    await waitForDownload(second, first.address);
    expect(await first.sh(page("Check the paths").join(""))).not.to.include("MTU");
  });

  it("closes published ports outside the VPN", async () => {
    await first.sh(page("What listens where").join(""));
    await poll("the port closes", async () => (await download(second, first.address)) === "0");
    await waitForDownload(second, "10.64.0.1");
  });
});
