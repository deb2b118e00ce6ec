/**
 * Power cuts that lose every unsynced write, during and right after what users do.
 *
 * After a cut every node must return without a command, with the result of every command that had
 * succeeded and every file that the app had synced. An interrupted command must succeed when it is
 * given again.
 *
 * The full tier cuts one server right after `swarm init`, a deploy and a snapshot. The long tier
 * cuts three servers after each step, and during each step: a seed picks after how many flushes of
 * the disk (`SKEIN_POWER_SEEDS=3,4`). It also runs copies of the package that lack one sync, for
 * which the checks must fail.
 *
 * These tests cannot find every missing sync. On ext4 any `fsync` commits all earlier creations and
 * renames, so a missing sync of a directory shows only if no other follows. Data also reaches the
 * disk after about 30 s, or with a `sync -f`. A write is never torn or reordered: the simulators
 * and the crash explorer do that to the Raft log.
 */
import {
  findPackageRoot,
  readPackageDirectory,
} from "@skein/common/system/install/program-package";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { SimRandom } from "../sim/sim-random.ts";
import { canUseLoopDisks } from "../support/server-disk.ts";
import { selectRows } from "../support/tier.ts";
import { type Cut, DEADLINE_MS, PowerCutCluster } from "./power-cut/cluster.ts";
import {
  MISSING_SYNCS,
  type MissingSync,
  removeSync,
  writePackageWithout,
} from "./power-cut/missing-syncs.ts";
import { type OperationName, Operations } from "./power-cut/operations.ts";

const SEEDS = (process.env["SKEIN_POWER_SEEDS"] ?? "1,2").split(",").map(Number);
/** Writeback, or any program that syncs all file systems, can save what Skein did not sync. */
const MISSING_SYNC_TRIES_MAX = 3;
const ALL: readonly OperationName[] = [
  "install",
  "init",
  "joinManager",
  "joinWorker",
  "createConfig",
  "pull",
  "build",
  "deploy",
  "fillVolume",
  "deployVolume",
  "snapshot",
  "promote",
  "move",
  "removeVolume",
  "upgrade",
];

interface Row {
  readonly title: string;
  readonly servers: number;
  readonly operations: readonly OperationName[];
  planCut(name: OperationName): Cut | undefined;
}

const ROWS = selectRows<Row, Row>({
  full: [
    {
      title: "of one server, right after init, a deploy and a snapshot",
      servers: 1,
      operations: [
        "install",
        "init",
        "createConfig",
        "pull",
        "deployVolume",
        "snapshot",
        "promote",
      ],
      planCut: (name) => (["init", "deployVolume", "snapshot"].includes(name) ? {} : undefined),
    },
  ],
  long: [
    {
      title: "of all servers, right after each step",
      servers: 3,
      operations: ALL,
      planCut: () => ({}),
    },
    ...SEEDS.map((seed) => ({
      title: `during each step, seed ${seed}`,
      servers: 3,
      operations: ALL,
      planCut(name: OperationName) {
        const random = new SimRandom(seed).fork(name);
        return { progress: random.below(100) / 100, isLocal: random.once(3) };
      },
    })),
  ],
});

async function withCluster<T>(count: number, use: (cluster: PowerCutCluster) => Promise<T>) {
  const cluster = new PowerCutCluster(count);
  try {
    await cluster.make();
    return await use(cluster);
  } catch (error) {
    for (const { name, log } of cluster.servers) console.log(`${name}:\n${log.slice(-4000)}`);
    throw error;
  } finally {
    await cluster.remove();
  }
}

async function runRow(cluster: PowerCutCluster, row: Row): Promise<void> {
  const operations = new Operations(cluster);
  for (const name of row.operations) {
    const operation = await operations[name]();
    const cut = row.planCut(name);
    if (cut === undefined) {
      await cluster.run(operation);
      continue;
    }
    const isAcknowledged = await cluster.runAndCut(operation, cut);
    console.log(`    cut ${isAcknowledged ? "after" : "during"} ${name}`);
    await cluster.check();
    if (!isAcknowledged) await cluster.repeat(operation);
  }
  await cluster.check();
}

/** Returns how the checks after the cut fail, if they do. */
async function runWithout(
  cluster: PowerCutCluster,
  sync: MissingSync,
): Promise<string | undefined> {
  cluster.root = await writePackageWithout(sync, cluster.home);
  const operations = new Operations(cluster);
  for (const name of sync.operations) {
    const operation = await operations[name]();
    await (name === sync.operations.at(-1)
      ? cluster.runAndCut(operation, {})
      : cluster.run(operation));
  }
  return cluster.check().then(() => undefined, String);
}

describe("a power cut that loses unsynced writes", function () {
  this.timeout(20 * DEADLINE_MS);
  before("needs loop devices", function () {
    needContainerNetworks(this);
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
  });

  for (const row of ROWS) {
    it(`${row.title}: every node returns with what was acknowledged`, () =>
      withCluster(row.servers, (cluster) => runRow(cluster, row)));
  }

  it("has syncs to remove that are still in the package", () => {
    const program = readPackageDirectory(findPackageRoot());
    for (const sync of MISSING_SYNCS) expect(() => removeSync(program, sync)).not.to.throw();
  });

  for (const sync of selectRows({ full: [], long: MISSING_SYNCS })) {
    it(`finds the missing sync of ${sync.name}`, async () => {
      let failure: string | undefined;
      for (let tries = 0; tries < MISSING_SYNC_TRIES_MAX && failure === undefined; tries += 1) {
        failure = await withCluster(1, (cluster) => runWithout(cluster, sync));
      }
      expect(failure ?? "no check failed").to.match(sync.failure);
    });
  }
});
