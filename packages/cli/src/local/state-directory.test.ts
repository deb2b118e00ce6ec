import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterId } from "@skein/common/ids";
import { expect } from "chai";
import { buildClusterFile, clusterFilePath, writeClusterFile } from "./cluster-file.ts";
import { nodeConfigPath, readNodeConfig, writeNodeConfig } from "./create.ts";
import { buildNodeConfigs } from "./layout.ts";
import { explainLostNode } from "./lost-nodes.ts";
import { listNodeProcessKinds } from "./own-manager.ts";
import {
  checkUnrelatedFiles,
  findLocalCluster,
  isClusterDirectory,
  type LocalClusterSpec,
  purgeStateDirectory,
} from "./state-directory.ts";

const PORTS = { managerPort: 2377, controlPort: 7946, dataPort: 4789 };

describe("what a state directory holds", () => {
  let stateDir: string;
  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), "skein-state-"));
  });
  afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

  function wanted(changes: Partial<LocalClusterSpec> = {}): LocalClusterSpec {
    const size = { managers: undefined, workers: undefined };
    return {
      stateDir,
      sockets: stateDir,
      name: undefined,
      ...size,
      directory: "/here",
      ...changes,
    };
  }

  /** Makes a cluster as `up` leaves it. `ran` says whether it was ever started. */
  function makeCluster(ran: boolean): void {
    let ids = 0;
    const configs = buildNodeConfigs({
      sockets: stateDir,
      name: "default",
      index: 3,
      ports: PORTS,
      managers: 2,
      workers: 1,
      plane: "loopback",
      clusterId: clusterId("c1"),
      directory: "/there",
      newId: () => `id${(ids += 1)}`,
    });
    for (const config of configs) {
      mkdirSync(join(stateDir, config.name));
      writeNodeConfig(stateDir, config);
      if (ran) writeFileSync(join(stateDir, config.name, "log"), "");
    }
    writeClusterFile(stateDir, buildClusterFile(stateDir, stateDir, configs));
  }

  function findError(changes: Partial<LocalClusterSpec> = {}): string {
    const found = findLocalCluster(wanted(changes));
    return found.ok ? "" : found.error;
  }

  it("nothing yet", () => {
    expect(findLocalCluster(wanted())).to.deep.equal({ ok: true, value: undefined });
    expect(checkUnrelatedFiles(stateDir)).to.equal(undefined);
    expect(isClusterDirectory(stateDir)).to.equal(false);
  });

  it("somebody's files: named, and left alone", () => {
    for (const name of ["a.txt", "b.txt", "c", "d"]) writeFileSync(join(stateDir, name), "");
    expect(checkUnrelatedFiles(stateDir)).to.match(
      /\(a.txt, b.txt, c, …\)\nUse an empty directory\.$/,
    );
  });

  it("somebody's cluster.json", () => {
    writeFileSync(clusterFilePath(stateDir), '{"clusters":[]}');
    expect(findError()).to.match(/damaged .* and there are no node files to rebuild it from/);
    expect(isClusterDirectory(stateDir)).to.equal(false);
  });

  it("a cluster: resumed, with the caller's directory", () => {
    makeCluster(true);
    const found = findLocalCluster(wanted());
    expect(
      found.ok && found.value?.nodes.every((node) => node.defaultDirectory === "/here"),
    ).to.equal(true);
    expect(found.ok && found.value?.notice).to.equal(undefined);
  });

  it("a cluster that was moved: its sockets are where it is", () => {
    makeCluster(true);
    const found = findLocalCluster(wanted({ sockets: "/elsewhere" }));
    expect(found.ok && found.value?.file.api).to.equal("unix:///elsewhere/skein.sock");
    const config = readNodeConfig(stateDir, "worker-1");
    expect(config.ok && config.value.apiSocket).to.equal("/elsewhere/worker-1/skein.sock");
  });

  it("a cluster of another name or a larger size: refused, unchanged", () => {
    makeCluster(true);
    expect(findError({ name: "two" })).to.match(/belongs to cluster default, not two/);
    expect(findError({ managers: 1 })).to.match(
      /has 2 managers, and cannot shrink to 1\nResume it without --managers/,
    );
    expect(findError({ workers: 0 })).to.match(/has 1 worker, and cannot shrink to 0/);
    expect(findLocalCluster(wanted({ name: "default", managers: 2, workers: 1 })).ok).to.equal(
      true,
    );
  });

  for (const [name, spoil] of [
    ["half-written", (path: string) => writeFileSync(path, '{"schema":1,"na')],
    ["deleted", (path: string) => rmSync(path)],
  ] as const) {
    it(`a ${name} cluster.json: rebuilt from the nodes`, () => {
      makeCluster(true);
      const before = findLocalCluster(wanted());
      spoil(clusterFilePath(stateDir));
      const after = findLocalCluster(wanted());
      expect(after.ok && after.value?.notice).to.match(/rebuilt from the nodes' files/);
      expect(after.ok && after.value?.file).to.deep.equal(before.ok && before.value?.file);
    });
  }

  it("a cluster.json of a newer Skein: refused, not rebuilt from the nodes", () => {
    makeCluster(true);
    writeFileSync(clusterFilePath(stateDir), '{"schema":2}');
    expect(findError()).to.match(/newer Skein/);
  });

  it("an interrupted creation: starts over", () => {
    makeCluster(false);
    rmSync(clusterFilePath(stateDir));
    expect(findLocalCluster(wanted())).to.deep.equal({ ok: true, value: undefined });
  });

  it("no cluster.json and a manager missing: refused, since nothing is guessed", () => {
    makeCluster(true);
    rmSync(clusterFilePath(stateDir));
    rmSync(join(stateDir, "manager-2"), { recursive: true });
    expect(findError()).to.match(/the directory of manager 127.0.3.2:2377 is missing/);
  });

  it("a node.json that is deleted or damaged: skipped. Another cluster's: refused", () => {
    makeCluster(true);
    const path = nodeConfigPath(stateDir, "manager-2");
    const config = readNodeConfig(stateDir, "manager-2");
    const expectLost = (cause: string) => {
      const found = findLocalCluster(wanted());
      const { file, nodes } = (found.ok && found.value) || expect.fail("no cluster");
      expect(file.nodes.map(({ name }) => name)).to.include("manager-2");
      expect(nodes.map(({ name }) => name))
        .to.include("manager-1")
        .and.not.include("manager-2");
      expect(explainLostNode(stateDir, "manager-2")).to.contain(`${path} ${cause}`);
      expect(listNodeProcessKinds(stateDir, { name: "manager-2" })).to.deep.equal([]);
    };
    rmSync(path);
    expectLost("cannot be read (ENOENT");
    writeFileSync(path, "{");
    expectLost("is damaged");
    if (config.ok) writeNodeConfig(stateDir, { ...config.value, clusterId: clusterId("c2") });
    expect(findError()).to.match(/manager-2 belongs to another cluster \(c2, not c1\)/);
  });

  it("is purged of the cluster's files only", async () => {
    makeCluster(true);
    writeFileSync(join(stateDir, "mine.txt"), "");
    mkdirSync(join(stateDir, "worker-shoes"));
    expect(await purgeStateDirectory(stateDir, stateDir)).to.have.members([
      "mine.txt",
      "worker-shoes",
    ]);
    expect(readdirSync(stateDir)).to.have.members(["mine.txt", "worker-shoes"]);
  });

  it("is gone when nothing else was there", async () => {
    makeCluster(true);
    expect(await purgeStateDirectory(stateDir, stateDir)).to.deep.equal([]);
    expect(existsSync(stateDir)).to.equal(false);
  });
});
