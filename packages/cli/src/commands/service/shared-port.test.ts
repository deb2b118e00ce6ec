import type { ApiService } from "@skein/common/api/objects";
import { expect } from "chai";
import {
  describeExposure,
  describeSharedPort,
  findSharedPort,
  listLocalServers,
} from "./shared-port.ts";
import type { TaskListeners } from "./task-listeners.ts";

function task(addresses: readonly string[], isInMachineNetwork = true): TaskListeners {
  const listeners = addresses.map((address) => ({ address, port: 3000, kind: "server" as const }));
  return {
    id: "a",
    isCurrent: true,
    isInMachineNetwork,
    listeners,
    sockets: [1],
    cpuMs: 0,
    isRunnable: false,
  };
}

describe("listeners on all addresses", () => {
  it("share a port only between tasks in the machine's network", () => {
    expect(findSharedPort([task(["0.0.0.0"]), task(["::"])])).to.equal(3000);
    expect(findSharedPort([task(["0.0.0.0", "::"]), task(["127.65.0.5"])])).to.equal(undefined);
    expect(findSharedPort([task(["::"], false), task(["::"], false)])).to.equal(undefined);
  });

  it("are advised an own network only where tasks can have one", () => {
    expect(describeSharedPort("web", 3000, { servers: [5432] })).to.match(
      /--own-network web\n.* port 5432\.$/,
    );
    expect(describeSharedPort("web", 3000, { servers: [], obstacle: "nft is not installed" }))
      .to.match(/nft is not installed$/)
      .and.not.include("--own-network");
  });

  it("get a warning that says who can reach them", () => {
    expect(describeExposure("web", [task(["::"])], "192.0.2.10")).to.match(
      /anyone .* as at 192\.0\.2\.10:3000\n/,
    );
    expect(describeExposure("web", [task(["::"], false), task(["127.65.0.5"])])).to.equal(
      undefined,
    );
  });

  it("may need the machine's servers at localhost, first those that they use", () => {
    const service = { Endpoint: { Ports: [{ PublishedPort: 30_000 }] } } as unknown as ApiService;
    const rows = [
      ["0.0.0.0", 3000, 1],
      ["127.0.0.1", 7000, 2],
      ["127.0.0.1", 30_000, 3],
      ["127.0.1.1", 2377, 4],
      ["0.0.0.0", 22, 5],
      ["::", 5432, 6],
      ["::1", 6379, 7],
      ["127.0.0.1", 389, 8],
    ] as const;
    const listening = rows.map(([address, port, inode]) => ({ address, port, inode }));
    const connected = [389, 6379].map((port) => ({
      peer: { address: "127.0.0.1", port },
      inode: 1,
    }));
    const servers = listLocalServers(
      { service, tasks: [task([])] },
      { listening, connected, dashboard: [2] },
    );
    expect(servers).to.deep.equal([389, 6379, 5432]);
  });
});
