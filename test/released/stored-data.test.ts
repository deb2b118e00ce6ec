/**
 * This checkout opens all that each release has stored. The releases are built from the
 * repository's history. The full tier has the oldest and the newest, the long tier the others.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { VolumeSetList } from "@skein/common/api/volume-set-responses";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import {
  type BuiltRelease,
  buildRelease,
  FIRST_RELEASE,
  LAST_RELEASE,
  needRelease,
  RELEASES,
} from "../support/last-release.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { needRestic } from "../support/s3-server.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import {
  CONFIG,
  canStore,
  DEADLINE_MS,
  describeLargeFiles,
  IMAGE_TEXT,
  joinAsWorker,
  listObjects,
  listPaths,
  printLog,
  ROWS_DIGEST,
  SECRET,
  StoredCluster,
  skein,
} from "./stored-cluster.ts";

const TESTED = selectRows({ full: [FIRST_RELEASE, LAST_RELEASE], long: RELEASES.slice(1, -1) });

for (const release of TESTED) {
  describe(`the stored data of ${release.commit.slice(0, 7)}`, function stored() {
    this.timeout(600_000);
    let built: BuiltRelease | undefined;
    let cluster: StoredCluster;
    /** The machines of one test. */
    let machines: Machine[] = [];

    before("a stopped cluster (needs root and the repository's history)", async function create() {
      needRoot(this);
      needRelease(this, release);
      if (canStore(release, "images")) needContainerNetworks(this);
      if (canStore(release, "offsite")) needRestic(this);
      built = buildRelease(release);
      cluster = new StoredCluster(release, built.root);
      await cluster.create();
      for (const machine of [cluster.manager, cluster.worker]) machine.root = REPOSITORY;
    });
    afterEach(async function stop() {
      if (this.currentTest?.state === "failed")
        [cluster.manager, cluster.worker, ...machines].forEach(printLog);
      await Promise.all([cluster.stop(), ...machines.map((machine) => machine.remove())]);
      machines = [];
    });
    after(async () => {
      await cluster?.remove();
      built?.remove();
    });

    /** Restores the cluster on new machines that have the old names. Returns its manager. */
    async function restore(backup: string): Promise<Machine> {
      const [manager, worker] = [new Machine(1), new Machine(2)];
      machines.push(manager, worker);
      await Promise.all([manager.start(), worker.start()]);
      const from = `--from-backup ${cluster.getPath(backup)} ${cluster.passphraseFlag}`;
      await skein(manager, `swarm init --advertise-addr ${manager.address} ${from}`);
      await joinAsWorker(worker, manager);
      return manager;
    }

    async function expectServices(manager: Machine): Promise<void> {
      const objects = await until(DEADLINE_MS, "a leader", () => listObjects(manager));
      expect(objects).to.have.length(cluster.objects.length).and.containSubset(cluster.objects);

      for (const { address } of [cluster.manager, cluster.worker]) {
        const answer = await until(DEADLINE_MS, `web answers at ${address}`, async () => {
          const response = await fetch(`http://${address}:${cluster.port}/`);
          return response.ok && response.text();
        });
        expect(answer).to.equal(`${SECRET} ${CONFIG}`);
      }

      expect(await runIn(manager, "shop_box", "cat $SKEIN_SECRETS_DIR/word")).to.equal(SECRET);
      if (canStore(release, "images")) {
        expect(await runIn(manager, "shop_box", "cat /note")).to.equal(IMAGE_TEXT);
      }
      expect(await skein(manager, "stack ls")).to.include("shop");
    }

    /** No later default opens a port on another address, or pauses a service for a backup. */
    async function expectOldDefaults(manager: Machine): Promise<void> {
      const { text } = await manager.skein("status");
      if (!canStore(release, "publishAddress")) {
        expect(text).to.include("swarm update --publish-addr all");
        expect(await skein(manager, "service ls")).to.include(`advertised:${cluster.port}->3000`);
      }
      if (canStore(release, "offsite")) {
        const settings = JSON.stringify((await manager.request("GET /swarm")).body);
        expect(settings.includes('coverage":"all')).to.equal(canStore(release, "coverage"));
      }
    }

    it("starts as a cluster, with its services, secrets and volume", async () => {
      const { manager, worker } = cluster;
      await Promise.all([manager.start(), worker.start()]);
      await expectServices(manager);
      await expectRows(manager);
      await expectOldDefaults(manager);

      await skein(manager, "service update --force --update-monitor 100ms db");
      await expectRows(manager);
      if (canStore(release, "offsite")) await expectIncrement(cluster);
    });

    it("is restored from a backup file", async () => {
      const manager = await restore("cluster.bak");
      await expectServices(manager);
      if (!canStore(release, "volumeArchives")) return;

      const archive = cluster.getPath("data.tar.gz");
      await skein(manager, `volume restore --replace --node ${manager.name} data`, archive);
      await expectRows(manager);
    });

    if (canStore(release, "offsite")) {
      it("is restored from an off-site repository, with its volume", async () => {
        const manager = await restore("offsite-copy");
        await expectServices(manager);
        await expectRows(manager);
        await expectOldDefaults(manager);
      });
    }

    if (canStore(release, "incidents")) {
      // Only the release that recorded a step is sure to repeat it, so the exit code may be 1.
      it("is shown from a saved incident", async () => {
        const file = cluster.getPath("saved.incident");
        const { text } = await cluster.manager.skein("replay", file);
        expect(text).to.match(/^\d+ steps in .* recorded by Skein /);
        expect(text)
          .to.match(/^host-1 +\d/m)
          .and.match(/^host-2 +\d/m);
        expect(text).to.include("No invariant is broken");
        const tasks = await skein(cluster.manager, "replay", file, "go end", "tasks");
        for (const name of ["web.1", "shop_box.1", "db.1"]) expect(tasks).to.include(name);
      });
    }
  });
}

/** Waits until the service's first task runs, and returns the output of a script in it. */
function runIn(manager: Machine, service: string, script: string): Promise<string> {
  return until(DEADLINE_MS, `${service} runs`, () =>
    skein(manager, `exec ${service}.1 sh -c`, script),
  );
}

async function expectRows(manager: Machine): Promise<void> {
  expect(await runIn(manager, "db", "sha256sum /mnt/rows 2>&1; true")).to.include(ROWS_DIGEST);
}

/** The stored standby and repository are continued: a snapshot sends only the new file. */
async function expectIncrement(cluster: StoredCluster): Promise<void> {
  const { manager } = cluster;
  const standbys = join(manager.directory, "volumes/.standby");
  const repositories = cluster.getPath("offsite/volumes");
  const listLargeFiles = (): readonly string[] =>
    describeLargeFiles([...listPaths(standbys, /rows$/), ...listPaths(repositories, /\/data\//)]);
  const original = listLargeFiles();
  expect(original).to.have.length.at.least(2);

  writeFileSync(cluster.getVolumeFile("added"), "later");
  await until(DEADLINE_MS, "a snapshot", () => skein(manager, "volume snapshot data"));
  const added = listPaths(standbys, /added$/).map((path) => readFileSync(path, "utf8"));
  expect(added).to.deep.equal(["later"]);
  expect(listLargeFiles()).to.have.members(original);
  const { sets } = (await manager.request("GET /skein/v1/volume-sets")).body as VolumeSetList;
  expect(sets.flatMap(({ retired }) => retired)).to.deep.equal([]);
}
