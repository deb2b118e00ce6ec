/** Standbys and off-site backups go on while the nodes of the last release are upgraded. */
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { VolumeSetList } from "@skein/common/api/volume-set-responses";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { needRestic } from "../support/s3-server.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, describeLargeFiles, listPaths, skein } from "./stored-cluster.ts";

const BIG = randomBytes(4 * 2 ** 20);
/** Each node owns one volume, and has the standby of the other. */
const VOLUMES = ["host-1", "host-2"];

function getFile({ directory }: Machine, volume: string, name: string): string {
  return join(directory, "volumes", volume, "_data", name);
}

describe("standbys and backups during an upgrade", function standbys() {
  this.timeout(300_000);
  this.bail(true);
  let built: BuiltRelease | undefined;
  let manager: Machine;
  let worker: Machine;
  let home = "";
  let original: readonly string[];

  const listSets = async () =>
    ((await manager.request("GET /skein/v1/volume-sets")).body as VolumeSetList).sets;
  const listStandbyFiles = (pattern: RegExp) =>
    [manager, worker].flatMap(({ directory }) =>
      listPaths(join(directory, "volumes/.standby"), pattern),
    );
  const listLargeFiles = () =>
    describeLargeFiles([
      ...listStandbyFiles(/big$/),
      ...listPaths(join(home, "offsite"), /\/data\//),
    ]);

  async function expectIncrement(word: string): Promise<void> {
    for (const machine of [manager, worker]) {
      writeFileSync(getFile(machine, machine.name, "word"), word);
      await until(DEADLINE_MS, "a snapshot", () =>
        skein(manager, `volume snapshot ${machine.name}`),
      );
    }
    expect(listStandbyFiles(/word$/).map((path) => readFileSync(path, "utf8"))).to.deep.equal([
      word,
      word,
    ]);
    expect(listLargeFiles()).to.have.members(original);
    expect((await listSets()).flatMap(({ retired }) => retired)).to.deep.equal([]);
  }

  async function upgrade(machine: Machine): Promise<void> {
    await machine.stopWorker();
    machine.root = REPOSITORY;
    await machine.start();
  }

  before("its cluster (needs root, restic and the repository's history)", async function start() {
    needRoot(this);
    needRestic(this);
    needRelease(this, LAST_RELEASE);
    built = buildRelease(LAST_RELEASE);
    home = mkdtempSync(join(tmpdir(), "skein-released-"));
    writeFileSync(join(home, "pass"), "a passphrase for a test");
    [manager, worker] = [new Machine(1), new Machine(2)];
    [manager.root, worker.root] = [built.root, built.root];
    await Promise.all([manager.start(), worker.start()]);
    await manager.init();
    await worker.join(manager, (await until(DEADLINE_MS, "tokens", () => manager.tokens())).Worker);
    const labels =
      "--label-add skein.snapshot.schedule=@yearly --label-add skein.snapshot.max-pause=60s";
    for (const machine of [manager, worker]) {
      const { name } = machine;
      const place = `node.hostname==${name}`;
      await skein(
        manager,
        `run --name ${name} -v ${name}:/data --constraint ${place} -- sleep 999`,
      );
      writeFileSync(getFile(machine, name, "big"), BIG);
      await skein(manager, `service update -d ${labels} --constraint-rm ${place} ${name}`);
    }
    await skein(manager, `backup --to ${home}/offsite --passphrase-file ${home}/pass`);
    original = listLargeFiles();
    expect(original).to.have.length.at.least(4);
  });
  after(async () => {
    if (built === undefined) return;
    await Promise.all([manager, worker].map((machine) => machine.remove()));
    removeScratch(home);
    built.remove();
  });

  it("continue between an old and a new node, in both directions", async () => {
    await upgrade(manager);
    await expectIncrement("mixed");
  });

  it("continue after the upgrade, and cover the same volumes", async () => {
    await upgrade(worker);
    await expectIncrement("upgraded");
    expect((await listSets()).flatMap(({ volumes }) => volumes)).to.have.members(VOLUMES);
  });
});
