/**
 * Snapshots of databases under load, in containers of a real cluster. Each is copied from the
 * standby and recovered. SKEIN_SNAPSHOTS sets how many are taken of each database.
 *
 * Two clients of each database note every acknowledged commit outside the volume. A recovered
 * snapshot must pass the database's own check, balance its accounts, and have every commit from
 * before the request. A copy without a pause must fail. MariaDB uses `O_DIRECT`, and io_uring where
 * the kernel allows it. The full tier takes 2 snapshots each of MariaDB and SQLite. The long tier
 * takes 200, also of PostgreSQL and Redis.
 */
import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { containerId } from "@skein/common/api/container";
import { volumeSetListSchema } from "@skein/common/api/volume-set-responses";
import { must } from "@skein/common/assert";
import { errorMessage } from "@skein/common/error-message";
import { taskId } from "@skein/common/ids";
import { skip } from "@skein/common/system/skip.testing";
import { standbyStateSchema } from "@skein/worker/volume-jobs/standby/rules";
import { expect } from "chai";
import * as v from "valibot";
import { recordMeasurement, useCluster } from "../failures/support/suite.ts";
import { LIBRARIES } from "../production/materials.ts";
import { IS_LONG } from "../support/tier.ts";
import { until, WaitTimeoutError } from "../support/wait.ts";
import { needContainerNetworks } from "./busybox.ts";
import {
  buildDatabaseImage,
  DATABASES,
  type Database,
  HAS_DATABASES,
} from "./support/databases.ts";

const SNAPSHOTS = Number(process.env["SKEIN_SNAPSHOTS"] ?? (IS_LONG ? 200 : 2));
/** A live copy is damaged only by chance: for SQLite, if a checkpoint falls between its files. */
const LIVE_COPIES_MAX = 60;
const WAIT_MS = 120_000;
const run = promisify(execFile);

describe("snapshots of databases under load", function databases() {
  this.timeout(300_000 + SNAPSHOTS * 30_000);
  let scratch = "";

  before(function needs() {
    needContainerNetworks(this);
    if (HAS_DATABASES) return;
    skip(this, "it needs PostgreSQL, MariaDB, SQLite and Redis");
  });
  const cluster = useCluster(1, 1);
  before(async () => {
    scratch = fs.mkdtempSync(join(tmpdir(), "skein-databases-"));
    fs.chmodSync(scratch, 0o755);
    await cluster().skein("image", "load", buildDatabaseImage(scratch));
  });
  after(() => scratch && fs.rmSync(scratch, { recursive: true }));

  const getVolumes = (node: string) => join(cluster().stateDir, node, "volumes");

  /** The last commit of each client that the database has acknowledged. */
  function readLedger(name: string, clients = [1, 2]): readonly number[] {
    return clients.map((client) => {
      const tail = fs.readFileSync(join(scratch, name, `${client}`), "latin1").slice(-1000);
      return Number(must(tail.match(/(?<=^ack \d )\d+(?=\n)/gm)?.at(-1), "a commit"));
    });
  }

  async function waitForCommits(name: string, count: number): Promise<void> {
    const [before = 0] = readLedger(name);
    await until(WAIT_MS, "the load goes on", () => Number(readLedger(name)[0]) >= before + count);
  }

  async function findSet(name: string) {
    const { body, status } = await cluster().request("GET /skein/v1/volume-sets");
    expect(status).not.to.equal(404);
    return v.parse(volumeSetListSchema, body).sets.find(({ volumes }) => volumes.includes(name));
  }

  async function start(database: Database, name: string): Promise<void> {
    fs.mkdirSync(join(scratch, name));
    fs.chmodSync(join(scratch, name), 0o777);
    const ContainerSpec = {
      Image: "databases:1",
      Args: [`/${database.name}/start`],
      Mounts: [
        { Type: "volume", Source: name, Target: "/data" },
        { Type: "bind", Source: join(scratch, name), Target: "/ledger" },
        { Type: "bind", Source: LIBRARIES, Target: LIBRARIES, ReadOnly: true },
      ],
      StopGracePeriod: 1,
      // The default profile denies io_uring, and MariaDB would write synchronously.
      Privileges: { Seccomp: { Mode: "unconfined" } },
    };
    const Labels = { "skein.snapshot.schedule": "0 0 29 2 *", "skein.snapshot.max-pause": "60s" };
    const TaskTemplate = { ContainerSpec, RestartPolicy: { Condition: "none" } };
    const body = { Name: name, Labels, TaskTemplate };
    const created = await cluster().request("POST /services/create", { body, timeoutMs: WAIT_MS });
    expect(created.status, String(created.message)).to.equal(201);
    await until(WAIT_MS, "the first client commits", () => readLedger(name, [1])).catch(
      async (error: Error) => {
        const logs = await cluster().attempt("service", "logs", name);
        throw Object.assign(error, { message: `${error.message}\n${logs.out}${logs.err}` });
      },
    );
    // The second client is an exec. With SQLite, it writes to the files itself.
    const task = await until(WAIT_MS, "it runs", async () => (await cluster().running(name))[0]);
    const path = `/containers/${containerId(taskId(textAt(task, "ID")))}/exec`;
    const Cmd = [`/${database.name}/load`, "2"];
    const exec = await cluster().request(`POST ${path}`, { body: { Cmd } });
    await cluster().request(`POST /exec/${textAt(exec.body, "Id")}/start`, {
      body: { Detach: true },
    });
    await until(WAIT_MS, "the second client commits", () => readLedger(name));
  }

  /** Returns the directory of the snapshot's files. */
  async function takeSnapshot(name: string) {
    const waitUntilIdle = () =>
      until(WAIT_MS, "no snapshot is pending", async () => {
        const set = await findSet(name);
        return set?.standby !== undefined && !set.snapshots.isPending && set;
      });
    await waitUntilIdle();
    const requested = await cluster().request(`POST /skein/v1/volumes/${name}/snapshot`);
    expect(requested.status, String(requested.message)).to.be.below(300);
    const set = await waitUntilIdle();
    expect(set.snapshots.error).to.equal(undefined);
    const { id, node, snapshot } = must(set.standby, "a standby");
    const standby = join(getVolumes(node), ".standby", id);
    await until(WAIT_MS, "the standby has applied its patch", () => {
      const text = fs.readFileSync(join(standby, "state.json"), "utf8");
      return v.parse(standbyStateSchema, JSON.parse(text)).queue.length === 0;
    });
    return { files: join(standby, "data", name, "_data"), ...must(snapshot, "a snapshot") };
  }

  /** Throws unless the copy recovers, is consistent, and has the acknowledged commits. */
  async function check(database: Database, copy: string, ledger: readonly number[]) {
    const totals = (await database.recover(copy)).match(/-?\d+/g)?.map(Number) ?? [];
    const [balance, moves, count1 = 0, last1, count2 = 0, last2] = totals;
    const expected = { balance: 0, moves: 2 * (count1 + count2), last1: count1, last2: count2 };
    expect({ balance, moves, last1, last2 }).to.deep.equal(expected);
    expect(count1, "commits of the first client").to.be.at.least(Number(ledger[0]));
    expect(count2, "commits of the second client").to.be.at.least(Number(ledger[1]));
  }

  /** `cp`, with commits between the files that change, as there are when files are large. */
  async function copyLive(name: string, source: string, copy: string): Promise<void> {
    const since = Date.now() - 1000;
    await run("cp", ["-a", source, copy]).catch(() => undefined);
    for (const path of fs.readdirSync(copy, { recursive: true, encoding: "utf8" }).toSorted()) {
      const stats = fs.statSync(join(copy, path));
      if (!stats.isFile() || stats.mtimeMs < since) continue;
      await waitForCommits(name, 20);
      // A file that has gone since the listing is left out, as by tar.
      await run("cp", ["-a", join(source, path), join(copy, path)]).catch(() =>
        fs.rmSync(join(copy, path)),
      );
    }
  }

  function clearCopy(name: string): string {
    fs.rmSync(join(scratch, `${name}-copy`), { recursive: true, force: true });
    return join(scratch, `${name}-copy`);
  }

  async function checkSnapshots(database: Database, name: string): Promise<void> {
    const pauses: number[] = [];
    for (let round = 1; round <= SNAPSHOTS; round += 1) {
      await waitForCommits(name, 1);
      const ledger = readLedger(name);
      const { files, pauseMs } = await takeSnapshot(name);
      const copy = clearCopy(name);
      await run("cp", ["-a", files, copy]);
      await check(database, copy, ledger).catch((error: unknown) =>
        expect.fail(`snapshot ${round}: ${errorMessage(error)}`),
      );
      pauses.push(pauseMs);
    }
    const median = pauses.toSorted((a, b) => a - b)[Math.floor(SNAPSHOTS / 2)];
    const commits = readLedger(name).join(" and ");
    const text = `${pauses.length} snapshots, ${commits} commits, median pause ${median} ms`;
    recordMeasurement(database.name, text);
  }

  async function checkLiveCopies(database: Database, name: string): Promise<void> {
    const owner = must((await findSet(name))?.owner, "an owner");
    for (let copies = 1; copies <= LIVE_COPIES_MAX; copies += 1) {
      const [ledger, copy] = [readLedger(name), clearCopy(name)];
      await copyLive(name, join(getVolumes(owner.node), name, "_data"), copy);
      const failure = await check(database, copy, ledger).catch(errorMessage);
      if (failure === undefined) continue;
      const cause = /^.*(PANIC|FATAL|ERROR|Error:|Cannot|not valid).*$/m.exec(failure)?.[0];
      return recordMeasurement(
        `${database.name}, live copy ${copies}`,
        cause ?? failure.slice(0, 160),
      );
    }
    return expect.fail(`${LIVE_COPIES_MAX} live copies were all correct`);
  }

  /** All at once, because each mostly waits. A failure names its database. */
  async function forEachDatabase(work: (database: Database, name: string) => Promise<void>) {
    const runOne = (database: Database) =>
      work(database, database.name.toLowerCase()).catch((error: Error) => {
        throw Object.assign(error, { message: `${database.name}: ${error.message}` });
      });
    const results = await Promise.allSettled(DATABASES.map(runOne));
    const errors = results.flatMap((result) => (result.status === "rejected" ? result.reason : []));
    // The runner would repeat a timeout, and so hide a wrong result.
    const [first] = [...errors.filter((error) => !(error instanceof WaitTimeoutError)), ...errors];
    if (first !== undefined) throw first;
  }

  before(() => forEachDatabase(start));

  it(`recover with every acknowledged commit, ${SNAPSHOTS} times each`, () =>
    forEachDatabase(checkSnapshots));

  it("differ from copies without a pause, which fail the same check", () =>
    forEachDatabase(checkLiveCopies));
});
