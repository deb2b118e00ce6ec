/** A node's check of its own identity, against its own listeners on the loopback. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterId, nodeId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { NodeConfig } from "@skein/common/model/node-config";
import { followOwnMachine, readHostKey } from "@skein/common/system/config/own-machine";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import { MachineGuard } from "@skein/common/trust/machine-guard";
import { findOtherMachine } from "@skein/worker/node/own-identity";
import { expect } from "chai";

const NODE = { nodeId: nodeId("n1"), clusterId: clusterId("c1"), role: "worker" } as const;

describe("a node that asks its previous address", function () {
  this.timeout(20_000);
  const clock = systemClock();
  let stateDir: string;
  let network: TlsNetwork;
  let controlPort = 0;

  function configure(address: string): NodeConfig {
    const config: NodeConfig = {
      ...{ ...NODE, schema: 1, clusterName: "c", name: "n1", availability: "active", address },
      ...{ managerPort: 0, controlPort, dataPort: 0, apiSocket: "/api.sock", plane: "loopback" },
      ...{ taskPool: "127.64.0.0/10", managers: [], local: false },
    };
    writeFileSync(join(stateDir, "node.json"), JSON.stringify(config));
    return config;
  }

  beforeEach(async () => {
    stateDir = mkdtempSync(join(tmpdir(), "skein-own-identity-"));
    const now = clock.wall();
    const root = await createRootCa({ ...NODE, now });
    const identity = await issueNodeCertificate(root, { ...NODE, addresses: [], now });
    writeNodeIdentity(join(stateDir, "identity"), identity);
    network = createTlsNetwork({ identity, clock, log: silentLog, metrics: noMetrics });
  });

  afterEach(() => {
    network.close("the test is over");
    rmSync(stateDir, { recursive: true });
  });

  async function listen(self: ReturnType<typeof followOwnMachine>): Promise<string> {
    const guard = new MachineGuard({ ...NODE, clock, network, self, recorded: () => undefined });
    controlPort = await new Promise<number>((resolve) => {
      const accept = { "/identity": guard.accept };
      const listener = network.listen("127.0.0.1:0", accept, () => resolve(listener.port()));
    });
    return `127.0.0.1:${controlPort}`;
  }

  it("is refused by another machine", async () => {
    const address = await listen(() => ({ hostKey: "another", address: "original:7946" }));
    configure("127.0.0.2");
    expect(await findOtherMachine(stateDir, { hostKey: "", address })).to.equal("original:7946");
  });

  it("is not refused by itself if its address changes again during the check", async () => {
    const address = await listen(followOwnMachine(stateDir, configure("127.0.0.1")));
    configure("127.0.0.2");
    const usedAt = findOtherMachine(stateDir, { hostKey: readHostKey(), address });
    configure("127.0.0.1");
    expect(await usedAt).to.equal(undefined);
  });
});
