/**
 * Runs examples/postgres-ha on three servers, by the commands of docs/guides/postgres-ha.md.
 *
 * Clients commit rows through every server, and no fault may lose an acknowledged one. A power cut
 * drops the writes that were not synced. The test prints the outages and the memory that the guide
 * gives. Its first run downloads Debian 13 and the example's packages.
 */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { ApiTask } from "@skein/common/api/objects";
import { must } from "@skein/common/assert";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import type { Server } from "../support/server.ts";
import { canUseLoopDisks, LoopDisk } from "../support/server-disk.ts";
import { pause } from "../support/wait.ts";
import { writeFiles } from "./materials.ts";
import { Clients } from "./postgres-ha/clients.ts";
import {
  downloadBaseImage,
  importBaseImage,
  readGuide,
  writeProject,
} from "./postgres-ha/project.ts";
import { ALL, DEADLINE_MS, poll, Site, useSite } from "./site.ts";

const OUTAGE_MS_MAX = 45_000;
/** No service here has a domain. */
const CERTIFICATE_SECONDS = 3600;
/** Patroni's lease lasts 20 s. A former primary that took it back would have done so by then. */
const AFTER_HEALING_MS = 20_000;
/** Patroni looks for a primary every 2 s. A standby that took over would have done so by then. */
const ELECTION_MS = 10_000;
/** The proportional set size of the database's programs on a server, in KiB. */
const MEASURE_MEMORY = `for pid in $(pgrep -x 'postgres|patroni|etcd|haproxy'); do
  cat /proc/$pid/smaps_rollup || true
done | awk '/^Pss:/ { sum += $2 } END { print sum }'`;

const SLOW_LINK_MEGABITS = 100;
/** About 170 MB of log, in a transaction that stays open. */
const LARGE_WRITE = `BEGIN;
  CREATE TABLE imported AS SELECT n, repeat('x', 500) FROM generate_series(1, 300000) n;
  SELECT pg_sleep(600)`;
/**
 * Commits wait for the other standby. If it had more of that write than the new primary, pg_rewind
 * first copies the table and the log to it: up to 340 MB on the slow link.
 */
const REWIND_MS = 28_000;
/** Far above Patroni's default limit of 1 MiB, even if the figure is a few seconds old. */
const LAG_MEGABYTES_MIN = 50;
/** Of these, `app` may create only pgcrypto and cube. earthdistance needs cube. */
const SHOP = `CREATE SCHEMA stats;
  CREATE EXTENSION pg_stat_statements SCHEMA stats;
  CREATE EXTENSION pgcrypto;
  CREATE EXTENSION earthdistance CASCADE;
  CREATE EXTENSION units;
  INSERT INTO units (name) VALUES ('metre');
  CREATE TABLE ledger (n integer, salt bytea DEFAULT gen_random_bytes(4));
  INSERT INTO ledger VALUES (0)`;

interface Member {
  readonly Member: string;
  readonly Role: string;
  readonly State: string;
  readonly "Lag in MB"?: number | string;
}

describe("examples/postgres-ha", function () {
  this.timeout(5 * DEADLINE_MS);
  // Each test needs the cluster as the previous one has left it.
  this.bail(true);
  before("Debian 13", function () {
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
    if (findHostTool("debootstrap") === "") skip(this, "it needs debootstrap");
    try {
      downloadBaseImage();
    } catch (error) {
      skip(this, `it cannot download Debian 13: ${error}`);
    }
  });
  const site = useSite(CERTIFICATE_SECONDS, new Site(() => LoopDisk.create({ flushes: false })));
  const clients = new Clients(site);
  let closeArchive = () => {};
  after(async () => {
    closeArchive();
    await clients.stop();
  });

  const laptop = (script?: string) => site.laptop(script);
  const listOthers = (lost: Server) => ALL.filter((at) => at !== lost.at);
  const [deploy, listMembers] = readGuide("Deploy").join("").split("\n");

  async function listTasks(service: string): Promise<readonly ApiTask[]> {
    const filters = JSON.stringify({ service: [service], "desired-state": ["running"] });
    const server = site.servers.find(({ isOn }) => isOn);
    return must(server, "a server").get(`/tasks?filters=${encodeURIComponent(filters)}`);
  }

  async function readMembers(): Promise<readonly Member[]> {
    // It logs each etcd member that it cannot reach.
    return JSON.parse(await laptop(`${listMembers} --format json 2>/dev/null`));
  }

  async function findMember(role: string): Promise<Member> {
    const members = await readMembers();
    return must(
      members.find(({ Role }) => Role === role),
      role,
    );
  }

  /** Runs statements on the primary as the superuser, and returns the lines of their result. */
  async function query(sql: string, database = "app"): Promise<readonly string[]> {
    const psql = `env PGPASSWORD=sesame psql -h db -qAt -c "${sql}" ${database}`;
    return (await laptop(`skein exec shop_pg ${psql}`)).trim().split("\n");
  }

  async function expectExtensionsAndOwners(): Promise<void> {
    const owners = await query(`SELECT extname, extowner::regrole FROM pg_extension
      UNION SELECT tablename, tableowner::regrole FROM pg_tables WHERE schemaname = 'public'
      UNION SELECT nspname, nspowner::regrole FROM pg_namespace WHERE nspname = 'stats'`);
    expect(owners).to.have.members([
      ...["ledger", "stats", "pgcrypto", "cube"].map((name) => `${name}|app`),
      ...["plpgsql", "pg_stat_statements", "earthdistance", "units"].map(
        (name) => `${name}|postgres`,
      ),
    ]);
    expect(await query("SELECT name, is_called FROM units, units_id_seq")).to.deep.equal([
      "metre|t",
    ]);
  }

  /** Waits until any member may fail, and returns the primary's server. */
  async function waitForMembers(): Promise<Server> {
    const primary = await poll("a primary, and two standbys that stream", async () => {
      const members = await readMembers();
      const states = members.map(({ Role, State }) => `${Role} ${State}`).sort();
      if (states.join() !== "Leader running,Replica streaming,Sync Standby streaming") {
        throw new Error(states.join());
      }
      return members.find(({ Role }) => Role === "Leader")?.Member;
    });

    const { NodeID } = await poll("every task runs", async () => {
      const members = await listTasks("shop_pg");
      const tasks = [
        ...members,
        ...(await listTasks("shop_etcd")),
        ...(await listTasks("shop_db")),
      ];
      const running = tasks.filter(({ Status }) => Status.State === "running");
      return running.length === 9 && members.find(({ Slot }) => `pg-${Slot}` === primary);
    });

    const { nodes } = await site.server(1).readStatus();
    const node = nodes.find(({ id }) => id === NodeID);
    const server = site.servers.find(({ name }) => name === node?.name);
    return must(server, "the primary's server");
  }

  /** Waits for writes through these servers, and checks the rows. Returns the outage. */
  async function checkRows(event: string, sinceMs: number, servers = ALL): Promise<number> {
    await clients.waitForWrites(servers);
    const outageMs = clients.measureOutageMs(sinceMs, servers);
    const rows = await clients.expectAllRows(servers[0]);
    console.log(
      `      ${event}: no commit for ${(outageMs / 1000).toFixed(1)} s, ${rows} rows kept`,
    );
    return outageMs;
  }

  async function expectFailover(event: string, sinceMs: number, lost: Server): Promise<void> {
    expect(await checkRows(event, sinceMs, listOthers(lost))).to.be.below(OUTAGE_MS_MAX);
  }

  /** Returns the time up to which the backup has every row. */
  async function backUp(): Promise<number> {
    const beganMs = performance.now();
    await laptop(readGuide("Back up")[1]);
    return beganMs;
  }

  it("builds and starts with the app, and publishes only the app's port", async () => {
    await site.createCluster();
    writeProject(site);
    closeArchive = await importBaseImage(site);
    await laptop(deploy);
    await waitForMembers();

    expect((await laptop("skein ls")).match(/\d+->\d+/g)).to.deep.equal(["8080->3000"]);
  });

  it("lets only PostgreSQL reach etcd, and also HAProxy reach Patroni", async () => {
    const connect = (from: string, address: string, port: number) =>
      laptop(`skein exec ${from} timeout 3 bash -c '</dev/tcp/${address}/${port}'`).then(
        () => from,
        () => [],
      );
    const listReaching = async (from: string, host: string, port: number) => {
      const [address = ""] = (await laptop(`skein exec ${from} getent hosts ${host}`)).split(" ");
      const services = ["shop_web", "shop_db", "shop_pg"];
      return (await Promise.all(services.map((name) => connect(name, address, port)))).flat();
    };

    expect(await listReaching("shop_pg", "etcd-1", 2379)).to.deep.equal(["shop_pg"]);
    expect(await listReaching("shop_db", "pg-1", 8008)).to.deep.equal(["shop_db", "shop_pg"]);
  });

  it("moves a database in, with its extensions", async () => {
    // The database `shop` stands in for that of the production page.
    const [dump = "", restore] = readGuide("Move a database in");
    await query("CREATE DATABASE shop");
    await query(SHOP, "shop");
    const command = must(/.*pg_dump.*/.exec(dump)?.[0], "the guide's dump");
    await laptop(command.replace("shop_db", "shop_pg"));
    await laptop(restore);
    expect(await clients.send(1, "GET", "/rows")).to.equal("0");
    await expectExtensionsAndOwners();

    clients.start();
    await clients.waitForWrites();
  });

  it("updates every service of the database", async () => {
    // The stand-in for Debian has neither a registry nor newer packages.
    const [update = ""] = readGuide("Update");
    appendFileSync(join(site.app, "postgres-ha/Dockerfile"), "ENV REBUILT=1\n");
    const sinceMs = performance.now();
    await laptop(update.replace("--pull --no-cache", ""));

    await waitForMembers();
    expect(await laptop("skein exec shop_pg printenv REBUILT")).to.equal("1\n");
    expect(await checkRows("update", sinceMs)).to.be.below(OUTAGE_MS_MAX);
  });

  it("fails over from a primary that is cut off, which returns as a standby", async () => {
    const primary = await waitForMembers();
    const sinceMs = performance.now();
    await site.hosts.partition([primary.at], listOthers(primary));
    await expectFailover("partition", sinceMs, primary);

    const healedMs = performance.now();
    await site.hosts.heal();
    await pause(AFTER_HEALING_MS);
    expect((await waitForMembers()).name).not.to.equal(primary.name);
    await expectFailover("healing", healedMs, primary);
    await clients.waitForWrites();
  });

  it("fails over from a primary that loses its power and its unsynced writes", async () => {
    const primary = await waitForMembers();
    await primary.sh("echo unsynced >/var/lib/note");
    const sinceMs = performance.now();
    await primary.cutPower();
    await expectFailover("power cut", sinceMs, primary);
  });

  it("deploys the app while that server is down, and restarts no member", async () => {
    const lost = must(
      site.servers.find(({ isOn }) => !isOn),
      "the server without power",
    );
    const listMemberIds = async () =>
      [...(await listTasks("shop_pg")), ...(await listTasks("shop_etcd"))].map(({ ID }) => ID);
    const before = await listMemberIds();

    const sinceMs = performance.now();
    writeFiles(site.app, { version: "2\n" });
    // Another server's build of the database's image would differ too.
    appendFileSync(join(site.app, "postgres-ha/Dockerfile"), "ENV REBUILT=2\n");
    await laptop(deploy);
    for (const at of listOthers(lost)) expect(await clients.send(at, "GET", "/")).to.equal("2");
    expect(await listMemberIds()).to.have.members(before);

    await lost.boot();
    expect(await lost.sh("cat /var/lib/note || true")).not.to.include("unsynced");
    await waitForMembers();
    await expectFailover("deployment and return", sinceMs, lost);
  });

  it("fails over during a large write on slow links", async () => {
    const primary = await waitForMembers();
    for (const at of ALL) await site.hosts.limitRate(at, SLOW_LINK_MEGABITS);
    const writing = query(LARGE_WRITE).catch(String);
    await poll("the synchronous standby is far behind", async () => {
      const standby = await findMember("Sync Standby");
      return Number(standby["Lag in MB"]) >= LAG_MEGABYTES_MIN;
    });

    const sinceMs = performance.now();
    await primary.cutPower();
    await clients.expectAllRows(listOthers(primary)[0]);
    const failoverMs = performance.now() - sinceMs;
    console.log(`      large write: a new primary after ${(failoverMs / 1000).toFixed(1)} s`);
    expect(failoverMs).to.be.below(OUTAGE_MS_MAX);
    const outageMs = await checkRows("large write", sinceMs, listOthers(primary));
    expect(outageMs).to.be.below(OUTAGE_MS_MAX + REWIND_MS);

    for (const at of listOthers(primary)) await site.hosts.removeRateLimit(at);
    await primary.boot();
    await writing;
    await waitForMembers();
  });

  it("promotes a standby that is not synchronous only by command", async () => {
    const primary = await waitForMembers();
    const standbys = (await readMembers()).filter(({ Role }) => Role !== "Leader");
    const signalReceivers = async (signal: string) => {
      const receiver = `$(psql -At -c "SELECT pid FROM pg_stat_wal_receiver")`;
      for (const { Member } of standbys) {
        const task = Member.replace("pg-", "shop_pg.");
        await laptop(`skein exec ${task} sh -c 'kill -${signal} ${receiver}'`);
      }
    };

    // Without new rows, either standby has them all.
    await clients.stop();
    await signalReceivers("STOP");
    await poll("the primary gives up on both standbys", async () => {
      const record = await laptop("skein exec shop_etcd etcdctl get /service/db/sync");
      return record.includes('"sync_standby":null');
    });
    await primary.cutPower();
    await signalReceivers("CONT");

    const listRoles = async () => (await readMembers()).map(({ Role }) => Role).join();
    await poll("the primary's lease ends", async () => !(await listRoles()).includes("Leader"));
    await pause(ELECTION_MS);
    expect(await listRoles()).to.equal("Replica,Replica");

    const [promote = ""] = readGuide("If no member takes over");
    await laptop(promote.replace("pg-1", `${standbys[0]?.Member}`));
    clients.start();
    await clients.waitForWrites(listOthers(primary));
    await primary.boot();
    await waitForMembers();
    await clients.expectAllRows();
  });

  it("returns after all servers reboot", async () => {
    const sinceMs = performance.now();
    await Promise.all(site.servers.map((server) => server.reboot()));
    await checkRows("reboot of all", sinceMs);
    await waitForMembers();
  });

  it("returns after all servers lose their power", async () => {
    const sinceMs = performance.now();
    await Promise.all(site.servers.map((server) => server.cutPower()));
    await Promise.all(site.servers.map((server) => server.boot()));
    await checkRows("power cut of all", sinceMs);
    await waitForMembers();
  });

  it("replaces the primary's server", async () => {
    await laptop("skein service run shop_dump");
    const lost = await waitForMembers();
    const sinceMs = performance.now();
    const successor = await site.replaceServer(lost.at, "server-4");
    await expectFailover("lost server", sinceMs, lost);

    const removedMs = performance.now();
    const [replace = ""] = readGuide("Replace a server");
    const output = await laptop(replace.replaceAll("server-3", lost.name));
    await successor.sh(must(/\(cd .*\)/.exec(output)?.[0], output));
    if (output.includes("shop_dump")) await laptop("skein volume forget --yes shop_dump");
    await waitForMembers();
    await expectFailover("replacement", removedMs, lost);

    const etcd = await laptop("skein exec shop_etcd etcdctl endpoint health --cluster");
    expect(etcd.match(/is healthy/g)).to.have.length(3);
  });

  it("copies the primary to a standby again", async () => {
    const standby = await findMember("Replica");
    const [, copy = ""] = readGuide("Replace a server");
    const output = await laptop(copy.replace("pg-3", `${standby.Member} --wait`));
    expect(output).to.include("Reinitialize is completed");
    await waitForMembers();

    for (const server of site.servers) {
      const mebibytes = Math.round(Number(await server.sh(MEASURE_MEMORY)) / 1024);
      console.log(`      the database takes ${mebibytes} MiB on ${server.name}`);
    }
  });

  it("backs up the database once, and restores it after a mistake", async () => {
    await site.startBucket();
    await laptop(readGuide("Back up")[0]);
    const savedMs = await backUp();
    const savedAt = new Date().toISOString();
    const status = await laptop("skein backup --status");
    expect(status.match(/^shop_\w+(?= +\S+ +ok )/gm), status).to.deep.equal(["shop_dump"]);
    expect(status.match(/ uncovered +never +never /g), status).to.have.length(6);

    await clients.stop();
    await query("TRUNCATE ledger");
    await backUp();

    const [restore = ""] = readGuide("Restore");
    await laptop(restore.replace("2h", `${savedAt} --yes`));
    clients.forgetRowsAfter(savedMs);
    await clients.expectAllRows();
    await expectExtensionsAndOwners();
  });

  it("loses all servers, and keeps every row up to the dump", async () => {
    clients.start();
    await clients.waitForWrites();
    const savedMs = await backUp();
    await clients.stop();

    const names = site.servers.map(({ name }) => name).join(" ");
    const [restore = ""] = readGuide("Rebuild the site");
    await site.replaceServers();
    await site.rebuild();
    await laptop(restore.replace("server-1 server-2 server-3", names));
    clients.forgetRowsAfter(savedMs);
    await clients.expectAllRows();

    clients.start();
    await waitForMembers();
    await clients.waitForWrites();
    await clients.expectAllRows();
  });
});
