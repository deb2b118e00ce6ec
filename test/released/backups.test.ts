/** Standbys and off-site backups that a release without sequence numbers and checks has made. */
import { createHash, randomBytes } from "node:crypto";
import { cpSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { VolumeSetList } from "@skein/common/api/volume-set-responses";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_9,
} from "../support/last-release.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { needRestic } from "../support/s3-server.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 120_000;
const BIG = randomBytes(4 * 2 ** 20);
/** Each node owns one volume, and has the standby of the other. */
const VOLUMES = ["host-1", "host-2"];

async function skein(machine: Machine, line: string): Promise<string> {
  const { code, text } = await machine.skein(...line.split(" "));
  if (code !== 0) throw new Error(`${line}: ${text}`);
  return text;
}

function getFile({ directory }: Machine, volume: string, name: string): string {
  return join(directory, "volumes", volume, "_data", name);
}

function listPaths(directory: string, pattern: RegExp): readonly string[] {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.filter((name) => pattern.test(name)).map((name) => join(directory, name));
}

describe("standbys and backups of an earlier release", function backups() {
  this.timeout(300_000);
  this.bail(true);
  let built: BuiltRelease | undefined;
  let manager: Machine;
  let worker: Machine;
  let fresh: Machine;
  let home = "";
  let original: readonly string[];

  const listSets = async () =>
    ((await manager.request("GET /skein/v1/volume-sets")).body as VolumeSetList).sets;
  const listStandbyFiles = (pattern: RegExp) =>
    [manager, worker].flatMap(({ directory }) =>
      listPaths(join(directory, "volumes/.standby"), pattern),
    );
  /** A second full copy would change a large file, or add one. */
  const listLargeFiles = () =>
    [...listStandbyFiles(/big$/), ...listPaths(join(home, "offsite"), /\/data\//)]
      .filter((path) => statSync(path).size > 2 ** 19)
      .map((path) => `${path} ${statSync(path).ctimeMs}`);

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
    needRelease(this, RELEASE_0_9);
    built = buildRelease(RELEASE_0_9);
    home = mkdtempSync(join(tmpdir(), "skein-released-"));
    writeFileSync(join(home, "pass"), "a passphrase for a test");
    [manager, worker, fresh] = [new Machine(1), new Machine(2), new Machine(3)];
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
    await skein(manager, "run --name plain -v plain:/data -- sleep 999");
    await worker.request("POST /volumes/create", { body: { Name: "retired" } });
    await skein(manager, "volume forget retired");
    await skein(manager, `backup --to ${home}/offsite --passphrase-file ${home}/pass`);
    cpSync(join(home, "offsite"), join(home, "old"), { recursive: true });
    original = listLargeFiles();
    expect(original).to.have.length.at.least(4);
  });
  after(async () => {
    if (built === undefined) return;
    await Promise.all([manager, worker, fresh].map((machine) => machine.remove()));
    removeScratch(home);
    built.remove();
  });

  it("continue between an old and a new node, in both directions", async () => {
    await upgrade(manager);
    await expectIncrement("mixed");
  });

  it("are not read as a copy by an old node", async () => {
    const id = (await listSets()).find(({ owner }) => owner?.node === "host-1")?.standby?.id;
    const refusal = await skein(manager, `volume backup --copy ${id} host-1 ${home}/file`).catch(
      String,
    );
    expect(refusal).to.contain("host-2 runs an earlier release");
  });

  it("continue after the upgrade, and cover the same volumes", async () => {
    await upgrade(worker);
    await expectIncrement("upgraded");
    expect((await listSets()).flatMap(({ volumes }) => volumes)).to.have.members(VOLUMES);
    expect((await manager.skein("status")).text).to.contain("skein backup --coverage all");
  });

  it("rebuild a cluster, which keeps that coverage", async () => {
    await Promise.all([manager.stop(), worker.stop(), fresh.start()]);
    const from = `--from-backup ${home}/old --passphrase-file ${home}/pass`;
    await skein(fresh, `swarm init --advertise-addr ${fresh.address} ${from}`);
    await worker.remove();
    worker = await new Machine(4).start();
    await worker.join(fresh, (await until(DEADLINE_MS, "tokens", () => fresh.tokens())).Worker);
    const sum = createHash("sha256").update(BIG).digest("hex");
    for (const name of VOLUMES) {
      const read = () => skein(fresh, `exec ${name}.1 sha256sum /data/big`);
      expect(await until(DEADLINE_MS, `${name} runs`, read)).to.contain(sum);
    }
    expect(await skein(fresh, "volume ls")).not.to.contain("retired");
    expect(JSON.stringify((await fresh.request("GET /swarm")).body)).not.to.contain(
      'coverage":"all',
    );
  });
});
