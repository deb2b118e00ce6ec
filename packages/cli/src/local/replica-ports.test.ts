import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { LOCAL_CLUSTERS_MAX, REPLICA_SOCKETS_MAX } from "../limits.ts";
import { ConnectionHandover } from "./connection-handover.ts";
import { ReplicaPorts } from "./replica-ports.ts";

/** No cluster has this index, so its addresses are free. */
const INDEX = LOCAL_CLUSTERS_MAX + 1;
const PORT = 19_871;

describe("the sockets of replicas", () => {
  const host = { node: { name: "worker-1" }, child: { connected: true } as ChildProcess };
  let stateDir: string;
  let ports: ReplicaPorts;

  const open = (): ReplicaPorts => {
    const connections = new ConnectionHandover();
    connections.setTakesConnections(host.child, true);
    const file = { index: INDEX, nodes: [] };
    const callbacks = { isCutOff: () => false, onClient: () => undefined, warn: expect.fail };
    return new ReplicaPorts({ stateDir, file, connections, ...callbacks });
  };
  const start = (name: string): void =>
    ports.setTask(host, name, { name, ports: [PORT], isServing: true });
  const listAddresses = (): readonly string[] =>
    ports.list().flatMap(({ addresses }) => addresses.map(({ address }) => address));

  beforeEach(function () {
    needLinux(this);
    stateDir = mkdtempSync(join(tmpdir(), "skein-replicas-"));
    ports = open();
  });
  afterEach(() => {
    ports?.forget(host.child);
    if (stateDir) rmSync(stateDir, { recursive: true, force: true });
  });

  it("are limited in number, and a free one goes to a replica without", () => {
    for (let slot = 1; slot <= REPLICA_SOCKETS_MAX + 10; slot += 1) start(`web.${slot}`);
    const count = new Set(listAddresses()).size;
    // A low limit on descriptors lowers it.
    expect(count).to.be.within(256, REPLICA_SOCKETS_MAX);
    ports.setTask(host, "web.1", undefined);
    expect(ports.list().at(-1)?.name).to.equal(`web.${count + 1}`);
  });

  it("have the same addresses under the next launcher, and survive a damaged file", () => {
    const restart = (...names: readonly string[]): readonly string[] => {
      ports.forget(host.child);
      ports = open();
      for (const name of names) start(name);
      return listAddresses();
    };
    const first = restart("a.1", "b.1");
    expect(first).to.deep.equal([`127.${INDEX}.0.1:${PORT}`, `127.${INDEX}.1.1:${PORT}`]);
    expect(restart("b.1", "a.1")).to.deep.equal(first);
    writeFileSync(join(stateDir, "replica-addresses.json"), "[[");
    expect(restart("b.1", "a.1")).to.deep.equal(first.toReversed());
  });
});
