import type { Node } from "@skein/common/model/node";
import { expect } from "chai";
import type { ClusterView } from "../../store/view.ts";
import { hasPlatform } from "./filter.ts";
import { listMachineNeeds } from "./machine-needs.ts";

const IMAGE = `nginx:latest@sha256:${"a".repeat(64)}`;
const NO_NFT = [{ check: "nftables", problem: "nft is not installed", remedy: "Install it." }];
const OWN = { "skein.network": "own" };
const VIEW = {
  networks: { get: (id: string) => ({ spec: { internal: id === "internal" } }) },
} as unknown as ClusterView;

const node = (namespaces: readonly string[], more: object = {}) =>
  ({ description: { namespaces, address: "192.0.2.20", ...more } }) as unknown as Node;

function listUnmet(on: Node, process: object, spec: object = {}) {
  const task = { process: { image: "host", labels: {}, ...process }, ...spec };
  return listMachineNeeds(VIEW, task as never).filter((need) => !need.isMet(on));
}
const unmet = (...args: Parameters<typeof listUnmet>) => listUnmet(...args).map(({ name }) => name);
const causes = (on: Node, process: object) =>
  listUnmet(on, process).map((need) => need.findCause?.(on));

describe("scheduler: what a task needs from a machine", () => {
  it("is nothing for a plain program or a bundle", () => {
    for (const image of ["host", `bundle:web@sha256:${"a".repeat(64)}`]) {
      expect(unmet(node([], { faults: NO_NFT }), { image })).to.deep.equal([]);
    }
  });

  describe("volumes with options", () => {
    const refusals = (storage: string | undefined, ...capabilities: readonly string[]) =>
      unmet(node(["mounts", ...capabilities]), {
        mounts: [{ kind: "volume", target: "/data", storage }],
      });

    it("go only to nodes that may mount their file system", () => {
      expect(refusals("bind")).to.deep.equal([]);
      expect(refusals("network")).to.deep.equal(["volume-mounts"]);
      expect(refusals("network", "volume-mounts")).to.deep.equal([]);
    });
  });

  describe("container images", () => {
    it("go to nodes that have crun", () => {
      expect(unmet(node(["mounts", "images"]), { image: IMAGE })).to.deep.equal([]);
      expect(causes(node(["mounts"]), { image: IMAGE }).join()).to.match(/^crun is not installed/);
      expect(causes(node([]), { image: IMAGE }).join()).to.match(/^user namespaces are not/);
    });

    it("need nftables only for a network of their own", () => {
      const on = node(["mounts", "images"], { faults: NO_NFT });
      expect(causes(on, { image: IMAGE })).to.deep.equal(["nft is not installed. Install it."]);
      expect(unmet(on, { image: IMAGE }, { hostNetwork: true })).to.deep.equal([]);
      expect(unmet(on, { image: IMAGE, labels: { "skein.network": "host" } })).to.deep.equal([]);
    });

    it("go only to nodes of their platforms", () => {
      const arm = node([], { os: "linux", architecture: "aarch64" });
      expect(hasPlatform(arm, ["linux/amd64", "linux/arm64"])).to.equal(true);
      expect(hasPlatform(arm, ["linux/"])).to.equal(true);
      expect(hasPlatform(arm, ["linux/amd64", "windows/arm64"])).to.equal(false);
    });
  });

  describe("networks and ports", () => {
    it("give a program its own network only on a node with nftables", () => {
      const lacking = node(["mounts"], { faults: NO_NFT });
      expect(causes(lacking, { labels: OWN })).to.deep.equal(["nft is not installed. Install it."]);
      expect(unmet(node(["mounts"]), { labels: OWN })).to.deep.equal([]);
    });

    it("ask for nothing on a machine with one loopback address, where tasks share it", () => {
      const mac = node(["local-files"], { faults: NO_NFT, address: "127.0.0.1" });
      expect(unmet(mac, { labels: OWN })).to.deep.equal([]);
    });

    it("place a task that is only on internal networks where it is isolated", () => {
      const name = "internal-networks";
      const internal = { networks: [{ networkId: "internal" }] };
      expect(unmet(node([name]), { labels: OWN }, internal)).to.deep.equal([]);
      expect(unmet(node([]), { labels: OWN }, internal)).to.deep.equal([name]);
      expect(unmet(node([name]), {}, internal)).to.deep.equal([name]);
    });
  });
});
