/**
 * Runs examples/postgres-ha on three servers, by the commands of docs/guides/postgres-ha.md.
 *
 * Clients commit rows through every server, and no fault may lose an acknowledged one. A power cut
 * drops the writes that were not synced. The test prints the outages and the memory that the guide
 * gives. Its first run downloads Debian 13 and the example's packages.
 * postgres-ha-shop.long.test.ts moves a database in, changes the passwords and restores a backup.
 */

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { findJoinLine } from "../support/join-line.ts";
import type { Server } from "../support/server.ts";
import { pause } from "../support/wait.ts";
import { writeFiles } from "./materials.ts";
import { LedgerApp } from "./postgres-ha/apps.ts";
import { Clients } from "./postgres-ha/clients.ts";
import { Members } from "./postgres-ha/members.ts";
import { importBaseImage, readGuide, useDebianSite, writeProject } from "./postgres-ha/project.ts";
import { ALL, DEADLINE_MS, poll } from "./site.ts";

const OUTAGE_MS_MAX = 45_000;
/** Patroni's lease lasts 20 s. A former primary that took it back would have done so by then. */
const AFTER_HEALING_MS = 20_000;
/** By default, TCP retries after about 52 s, and then not before 104 s. */
const PARTITION_MS = 60_000;
const REJOIN_MS_MAX = 25_000;
/** Patroni looks for a primary every 2 s. A standby that took over would have done so by then. */
const ELECTION_MS = 10_000;
/** The proportional set size of the database's programs on a server, in KiB. */
const MEASURE_MEMORY = `for pid in $(pgrep -x 'postgres|patroni|logins|etcd|haproxy'); do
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

describe("examples/postgres-ha", function () {
  this.timeout(5 * DEADLINE_MS);
  // Each test needs the cluster as the previous one has left it.
  this.bail(true);
  const site = useDebianSite();
  const app = new LedgerApp(site);
  const clients = new Clients(app);
  const members = new Members(site);
  let closeArchive = () => {};
  after(async () => {
    closeArchive();
    await clients.stop();
  });

  const laptop = (script?: string) => site.laptop(script);
  const listOthers = (lost: Server) => ALL.filter((at) => at !== lost.at);
  const [deploy] = readGuide("Deploy").join("").split("\n");

  /** Runs statements on the primary as the superuser, and returns the lines of their result. */
  async function query(sql: string, database = "app"): Promise<readonly string[]> {
    const psql = `env PGPASSWORD=sesame psql -h pg-primary -qAt -c "${sql}" ${database}`;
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

  it("builds and starts with the app, and publishes only the app's port", async () => {
    await site.createCluster();
    writeProject(site);
    closeArchive = await importBaseImage(site);
    await laptop(deploy);
    await members.waitForAll();

    expect((await laptop("skein ls")).match(/\d+->\d+/g)).to.deep.equal(["8080->3000"]);
  });

  it("keeps the app from etcd and Patroni, and HAProxy from etcd", async () => {
    const connect = (from: string, address: string, port: number) =>
      laptop(`skein exec ${from} timeout 3 bash -c '</dev/tcp/${address}/${port}'`).then(
        () => from,
        () => [],
      );
    const listReaching = async (from: string, host: string, port: number) => {
      const [address = ""] = (await laptop(`skein exec ${from} getent hosts ${host}`)).split(" ");
      const services = ["shop_web", "shop_pg-primary", "shop_pg"];
      return (await Promise.all(services.map((name) => connect(name, address, port)))).flat();
    };

    expect(await listReaching("shop_pg", "etcd-1", 2379)).to.deep.equal(["shop_pg"]);
    expect(await listReaching("shop_pg-primary", "pg-1", 8008)).to.deep.equal([
      "shop_pg-primary",
      "shop_pg",
    ]);
  });

  it("lets Patroni read nothing from an etcd member that may be behind", async () => {
    const script = `from patroni.dcs.etcd3 import Etcd3Client
client = Etcd3Client.__new__(Etcd3Client)
client._reauthenticate = False
client.call_rpc = lambda method, fields, retry: print(method, fields["serializable"])
client.prefix("/service/db/")`;
    expect(await laptop(`skein exec shop_pg python3 -c '${script}'`)).to.equal("/kv/range False\n");
  });

  it("restores a dump with extensions", async () => {
    await query("CREATE DATABASE shop");
    await query(SHOP, "shop");
    const dump = "env PGPASSWORD=sesame pg_dump -h pg-primary --format custom shop";
    await laptop(`skein exec -i shop_pg ${dump} | skein exec -i shop_pg restore`);
    expect(await app.send(1, "GET", "/rows")).to.equal("0");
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

    await members.waitForAll();
    expect(await laptop("skein exec shop_pg printenv REBUILT")).to.equal("1\n");
    expect(await checkRows("update", sinceMs)).to.be.below(OUTAGE_MS_MAX);
  });

  it("fails over from a primary that is cut off, which returns as a standby", async () => {
    const primary = await members.waitForAll();
    const sinceMs = performance.now();
    await site.hosts.partition([primary.at], listOthers(primary));
    await expectFailover("partition", sinceMs, primary);
    await pause(sinceMs + PARTITION_MS - performance.now());

    const healedMs = performance.now();
    await site.hosts.heal();
    const health = `etcdctl --endpoints etcd-1:2379,etcd-2:2379,etcd-3:2379 endpoint health`;
    await poll("all members of etcd answer", () =>
      laptop(`skein exec shop_etcd ${health}`).then(Boolean, () => false),
    );
    const rejoinMs = performance.now() - healedMs;
    console.log(`      etcd's member answers ${(rejoinMs / 1000).toFixed(1)} s after the healing`);
    expect(rejoinMs).to.be.below(REJOIN_MS_MAX);

    await pause(AFTER_HEALING_MS);
    expect((await members.waitForAll()).name).not.to.equal(primary.name);
    await expectFailover("healing", healedMs, primary);
    await clients.waitForWrites();
  });

  it("copies the primary to a member whose rewind is interrupted", async () => {
    const primary = await members.waitForAll();
    const sinceMs = performance.now();
    await site.hosts.partition([primary.at], listOthers(primary));
    await expectFailover("second partition", sinceMs, primary);

    const healedMs = performance.now();
    await site.hosts.heal();
    const interrupt = `until pkill -KILL -f "[p]g_rewind -D"; do sleep 0.05; done`;
    await primary.sh(`timeout ${DEADLINE_MS / 1000} sh -c '${interrupt}'`);
    await members.waitForAll();
    await expectFailover("interrupted rewind", healedMs, primary);
    await clients.waitForWrites();
  });

  it("fails over from a primary that loses its power and its unsynced writes", async () => {
    const primary = await members.waitForAll();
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
    const before = await members.listTaskIds();

    const sinceMs = performance.now();
    writeFiles(site.app, { version: "2\n" });
    // Another server's build of the database's image would differ too.
    appendFileSync(join(site.app, "postgres-ha/Dockerfile"), "ENV REBUILT=2\n");
    await laptop(deploy);
    for (const at of listOthers(lost)) expect(await app.send(at, "GET", "/")).to.equal("2");
    expect(await members.listTaskIds()).to.have.members(before);

    await lost.boot();
    expect(await lost.sh("cat /var/lib/note || true")).not.to.include("unsynced");
    await members.waitForAll();
    await expectFailover("deployment and return", sinceMs, lost);
  });

  it("fails over during a large write on slow links", async () => {
    const primary = await members.waitForAll();
    for (const at of ALL) await site.hosts.limitRate(at, SLOW_LINK_MEGABITS);
    const writing = query(LARGE_WRITE).catch(String);
    await poll("the synchronous standby is far behind", async () => {
      const standby = await members.find("Sync Standby");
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
    await members.waitForAll();
  });

  it("promotes a standby that is not synchronous only by command", async () => {
    const primary = await members.waitForAll();
    const standbys = (await members.list()).filter(({ Role }) => Role !== "Leader");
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

    const listRoles = async () => (await members.list()).map(({ Role }) => Role).join();
    await poll("the primary's lease ends", async () => !(await listRoles()).includes("Leader"));
    await pause(ELECTION_MS);
    expect(await listRoles()).to.equal("Replica,Replica");

    const [promote = ""] = readGuide("If no member takes over");
    await laptop(promote.replace("pg-1", `${standbys[0]?.Member}`));
    clients.start();
    await clients.waitForWrites(listOthers(primary));
    await primary.boot();
    await members.waitForAll();
    await clients.expectAllRows();
  });

  it("returns after all servers reboot", async () => {
    const sinceMs = performance.now();
    await Promise.all(site.servers.map((server) => server.reboot()));
    await checkRows("reboot of all", sinceMs);
    await members.waitForAll();
  });

  it("returns after all servers lose their power", async () => {
    const sinceMs = performance.now();
    await Promise.all(site.servers.map((server) => server.cutPower()));
    await Promise.all(site.servers.map((server) => server.boot()));
    await checkRows("power cut of all", sinceMs);
    await members.waitForAll();
  });

  it("replaces the primary's server", async () => {
    await laptop("skein service run shop_pg-dump");
    const lost = await members.waitForAll();
    const sinceMs = performance.now();
    const successor = await site.replaceServer(lost.at, "server-4");
    await expectFailover("lost server", sinceMs, lost);

    const removedMs = performance.now();
    const [replace = ""] = readGuide("Replace a server");
    const output = await laptop(replace.replaceAll("server-3", lost.name));
    await successor.sh(findJoinLine(output));
    await members.waitForAll();
    await expectFailover("replacement", removedMs, lost);

    const etcd = await laptop("skein exec shop_etcd etcdctl endpoint health --cluster");
    expect(etcd.match(/is healthy/g)).to.have.length(3);
  });

  it("copies the primary to a standby again", async () => {
    const standby = await members.find("Replica");
    const [, copy = ""] = readGuide("Replace a server");
    const output = await laptop(copy.replace("pg-3", `${standby.Member} --wait`));
    expect(output).to.include("Reinitialize is completed");
    await members.waitForAll();

    for (const server of site.servers) {
      const mebibytes = Math.round(Number(await server.sh(MEASURE_MEMORY)) / 1024);
      console.log(`      the database takes ${mebibytes} MiB on ${server.name}`);
    }
  });

  it("loses all servers, and keeps every row up to the dump", async () => {
    await site.startBucket();
    const savedMs = performance.now();
    // If the replaced server had the dump, only a new one gives the backup a volume.
    const [schedule, backUp = ""] = readGuide("Back up");
    await laptop(backUp.split("\n")[0]);
    await laptop(schedule);
    await clients.stop();

    const names = site.servers.map(({ name }) => name).join(" ");
    const [restore = ""] = readGuide("Rebuild the site");
    await site.replaceServers();
    await site.rebuild();
    // This app has neither a worker nor a report.
    const forApp = restore.replace(/ shop_(worker|report)=\d/g, "");
    await laptop(forApp.replace("server-1 server-2 server-3", names));
    clients.forgetRowsAfter(savedMs);
    await clients.expectAllRows();
    await expectExtensionsAndOwners();

    clients.start();
    await members.waitForAll();
    await clients.waitForWrites();
    await clients.expectAllRows();
  });
});
