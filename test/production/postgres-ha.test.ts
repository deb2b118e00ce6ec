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
/** The proportional set size of the database's programs on a server, in KiB. */
const MEASURE_MEMORY = `for pid in $(pgrep -x 'postgres|patroni|etcd|haproxy'); do
  cat /proc/$pid/smaps_rollup || true
done | awk '/^Pss:/ { sum += $2 } END { print sum }'`;

interface Member {
  readonly Member: string;
  readonly Role: string;
  readonly State: string;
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
    return JSON.parse(await laptop(`${listMembers} --format json`));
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

  it("moves a database in", async () => {
    // The database `shop` stands in for that of the production page.
    const [dump = "", restore] = readGuide("Move a database in");
    await laptop(`skein exec shop_pg sh -ec 'export PGPASSWORD=sesame PGHOST=db; createdb shop
      psql -c "CREATE TABLE ledger (n integer); INSERT INTO ledger VALUES (0)" shop'`);
    const command = must(/.*pg_dump.*/.exec(dump)?.[0], "the guide's dump");
    await laptop(command.replace("shop_db", "shop_pg"));
    await laptop(restore);
    expect(await clients.send(1, "GET", "/rows")).to.equal("0");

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
    const standby = (await readMembers()).find(({ Role }) => Role === "Replica");
    const [, copy = ""] = readGuide("Replace a server");
    const output = await laptop(copy.replace("pg-3", `${standby?.Member} --wait`));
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
    await laptop(`skein exec shop_pg env PGPASSWORD=sesame psql -h db -c 'TRUNCATE ledger' app`);
    await backUp();

    const [restore = ""] = readGuide("Restore");
    await laptop(restore.replace("2h", `${savedAt} --yes`));
    clients.forgetRowsAfter(savedMs);
    await clients.expectAllRows();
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
