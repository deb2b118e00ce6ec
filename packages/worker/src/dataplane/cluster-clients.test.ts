import { silentLog } from "@skein/common/io/log";
import { parseIpRange } from "@skein/common/ip-ranges";
import { expect } from "chai";
import { findAddressRefusal } from "./allowed-clients.ts";
import { ClusterClients } from "./cluster-clients.ts";
import { parseRequestHeadText } from "./http/http-head.ts";
import type { RequestOrigin } from "./http/real-client.ts";
import { IngressPolicy } from "./ingress-policy.ts";

const [NODE, OTHER_NODE, BALANCER, OFFICE] = ["10.0.0.1", "10.0.0.2", "10.0.0.9", "203.0.113.7"];
const [LINK, TASK] = ["169.254.130.71", "10.65.0.5"];
const RANGES: Readonly<Record<string, string>> = {
  [LINK]: "169.254.128.0/20",
  [TASK]: "10.65.0.0/16",
};
const WIDE = "10.0.0.0/8,169.254.0.0/16,127.0.0.0/8";

interface Visit {
  readonly from: string;
  readonly to?: string;
  readonly forwardedFor?: string;
  readonly trusted?: string;
  readonly lacksRoot?: boolean;
}

function createPolicy({ trusted, lacksRoot = false }: Visit): IngressPolicy {
  const findRange = (address: string) => parseIpRange(RANGES[address] ?? "");
  const clients = new ClusterClients({ findRange, sharesNodeAddress: lacksRoot });
  clients.setNodes([NODE, OTHER_NODE]);
  const policy = new IngressPolicy(silentLog, () => 0, clients);
  const ingress = trusted ? { trustedProxies: trusted.split(","), proxyProtocolPorts: [] } : {};
  policy.update({ routes: [], ingress });
  return policy;
}

function findOrigin(visit: Visit): RequestOrigin {
  const { from, to = NODE, forwardedFor = OFFICE } = visit;
  const parsed = parseRequestHeadText(`GET / HTTP/1.0\r\nX-Forwarded-For: ${forwardedFor}\r\n`);
  const ends = { server: { address: to, port: 80 }, peer: { address: from, port: 1 } };
  return createPolicy(visit).findOrigin(ends, false, "head" in parsed ? parsed.head : undefined);
}

function findRefusal(list: string, visit: Visit) {
  return findAddressRefusal({ allow: list.split(",") }, findOrigin(visit), "/");
}

describe("an allow list and the cluster's own clients (C1)", () => {
  const throughProxy = { from: BALANCER, trusted: BALANCER, forwardedFor: TASK };
  const cases: readonly (readonly [Visit, string, string?])[] = [
    [{ from: LINK }, NODE],
    [{ from: TASK }, `${NODE}/32`],
    [{ from: NODE, lacksRoot: true }, NODE],
    [{ from: LINK }, "169.254.128.0/20"],
    [{ from: TASK }, "10.65.0.0/16"],
    [{ from: LINK }, `${WIDE},0.0.0.0/0,10.0.0.0/31,${OTHER_NODE}`, "node-not-listed"],
    [{ from: TASK }, `${WIDE},0.0.0.0/0,169.254.128.0/20,10.65.1.0/24`, "node-not-listed"],
    [{ from: NODE, lacksRoot: true }, WIDE, "node-not-listed"],
    [{ from: LINK, to: "192.0.2.1" }, NODE, "node-not-listed"],
    [throughProxy, `${WIDE},${NODE}`, "node-not-listed"],
    [throughProxy, "10.65.0.0/16"],
    // These are no containers of this node.
    [{ from: NODE }, WIDE],
    [{ from: "127.0.0.1", to: "127.0.0.1", lacksRoot: true }, WIDE],
    [{ from: OTHER_NODE, lacksRoot: true }, WIDE],
    [{ from: OTHER_NODE }, NODE, "address-not-allowed"],
    [{ from: "10.65.0.6" }, NODE, "address-not-allowed"],
  ];
  for (const [visit, list, refused] of cases) {
    it(`${refused ? "refuses" : "admits"} ${JSON.stringify(visit)} with ${list}`, () => {
      expect(findRefusal(list, visit)?.refused).to.equal(refused);
    });
  }

  it("names the address that would admit a container", () => {
    expect(findRefusal(OFFICE, { from: LINK })?.advice?.remedy).to.include(`Add ${NODE} to`);
  });
});

describe("trusted proxies and the cluster's own clients (C2, C3)", () => {
  const cases: readonly (readonly [Visit, boolean])[] = [
    [{ from: LINK, trusted: `${WIDE},169.254.128.0/20,${LINK},${NODE}` }, false],
    [{ from: TASK, trusted: `${WIDE},10.65.0.0/16,${TASK},${NODE}` }, false],
    [{ from: NODE, trusted: WIDE }, false],
    [{ from: OTHER_NODE, trusted: WIDE }, false],
    [{ from: "10.1.0.1", to: "10.1.0.1", trusted: WIDE }, false],
    [{ from: OTHER_NODE, trusted: OTHER_NODE }, true],
    [{ from: NODE, trusted: NODE, lacksRoot: true }, true],
    [{ from: "127.0.0.1", to: "127.0.0.1", trusted: WIDE }, true],
    [{ from: BALANCER, trusted: WIDE }, true],
  ];
  for (const [visit, isTrusted] of cases) {
    it(`${isTrusted ? "believes" : "does not believe"} ${JSON.stringify(visit)}`, () => {
      expect(findOrigin(visit).client.address).to.equal(isTrusted ? OFFICE : visit.from);
      const conn = { peer: () => ({ address: visit.from, port: 1 }) };
      const server = { address: visit.to ?? NODE, port: 80 };
      expect(createPolicy(visit).expectsProxyHeader(server, conn)).to.equal(isTrusted);
    });
  }

  it("follows no chain past a container or a node", () => {
    for (const own of [LINK, TASK, OTHER_NODE]) {
      const visit = { from: BALANCER, trusted: WIDE, forwardedFor: `${OFFICE}, ${own}` };
      expect(findOrigin(visit).client.address).to.equal(own);
    }
  });
});
