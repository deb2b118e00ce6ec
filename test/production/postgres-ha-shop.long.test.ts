/**
 * Follows docs/guides/postgres-ha.md as one story, by the page's own blocks. The shop of the
 * production page has the worker and the jobs of the other guides. Its database moves in, loses a
 * server, is backed up and gets new passwords meanwhile, and is restored.
 *
 * Clients place orders through every server all along, and no step may lose an acknowledged one.
 * `SKEIN_TEST_VERBOSE=1` prints the output of the page's commands.
 */
import { appendFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { parseDocument } from "yaml";
import { addKeys, applyDiff } from "../support/manual-blocks.ts";
import type { Server } from "../support/server.ts";
import { importImages } from "./guides/images.ts";
import { writeFiles } from "./materials.ts";
import { openPage } from "./pages.ts";
import { ShopApp } from "./postgres-ha/apps.ts";
import { Clients } from "./postgres-ha/clients.ts";
import { Members } from "./postgres-ha/members.ts";
import { copyExample, importBaseImage, readGuide, useDebianSite } from "./postgres-ha/project.ts";
import { ALL, DEADLINE_MS, PRODUCTION_COMPOSE, poll, readBlocks } from "./site.ts";

const MOVE = "Move a database in";
const NIGHTLY_DUMP = "Dump PostgreSQL every night";

interface Passwords {
  readonly app: string;
  readonly admin: string;
}

/** The app's are in a URL. The others have what shells, SQL, YAML and password files act on. */
const FIRST: Passwords = { app: "Marker1app", admin: `Marker1 $$ it's: "é€" \\ #` };
const SECOND: Passwords = { app: "Marker2app", admin: "Marker2\\'; --$(id) `id` %s:*🔑 " };
const THIRD: Passwords = { ...SECOND, app: "Marker3app" };

function formatVariable(name: string, value: string): string {
  return `${name}="${value.replace(/[\\"$]/g, "\\$&")}"\n`;
}

describe("the shop, by the guide to PostgreSQL with automatic failover", function () {
  this.timeout(8 * DEADLINE_MS);
  // Each test needs the cluster as the previous one has left it.
  this.bail(true);
  const site = useDebianSite();
  const shop = new ShopApp(site);
  const clients = new Clients(shop);
  const members = new Members(site);
  let closeArchive = () => {};
  after(async () => {
    closeArchive();
    await clients.stop();
  });

  const [start, stop, copy = "", switchOver, removeOld, giveUp] = readGuide(MOVE);
  const [rotate, closeSessions] = readGuide("Change the passwords");
  const [scheduleBackups, backUp] = readGuide("Back up");
  let lost: Server;
  let backup = { beganMs: 0, endedAt: "" };
  /** All that the page's commands have printed. */
  let printed = "";

  const listLive = () => ALL.filter((at) => site.server(at).isOn);

  async function follow(block = ""): Promise<string> {
    const beganMs = performance.now();
    const output = await site.laptop(block);
    const seconds = Math.round((performance.now() - beganMs) / 1000);
    console.log(`      ${seconds} s: ${block.trim().replaceAll("\n", "; ")}`);
    if (process.env["SKEIN_TEST_VERBOSE"] === "1") console.log(output);
    printed += output;
    return output;
  }

  function editCompose(change: (text: string) => string): void {
    const path = join(site.app, "compose.yml");
    writeFileSync(path, change(readFileSync(path, "utf8")));
  }

  function deleteFromCompose(section: string, name: string): void {
    editCompose((text) => {
      const document = parseDocument(text);
      expect(document.deleteIn([section, name]), name).to.equal(true);
      return document.toString({ lineWidth: 0 });
    });
  }

  function writePasswords({ app, admin }: Passwords): void {
    const text = formatVariable("DB_PASSWORD", app) + formatVariable("DB_ADMIN_PASSWORD", admin);
    writeFiles(site.app, { ".env": text });
  }

  async function listAcceptingRoles({ app, admin }: Passwords): Promise<readonly string[]> {
    const accepting: string[] = [];
    for (const [role, password] of Object.entries({ app, postgres: admin, replicator: admin })) {
      writeFiles(site.home, { password });
      const psql = `PGPASSWORD=$(cat) psql -h pg-primary -U ${role} -Atc "SELECT user" postgres`;
      const output = await site.laptop(`skein exec -i shop_pg sh -c '${psql}' <~/password || :`);
      // The CLI first names each server that it cannot reach.
      if (output.split("\n").at(-2) === role) accepting.push(role);
      else expect(output).to.include(`password authentication failed for user "${role}"`);
    }
    return accepting;
  }

  async function queryOld(sql: string, database: string): Promise<string> {
    return (
      await site.laptop(`skein exec shop_db psql -U postgres -Atc "${sql}" ${database}`)
    ).trim();
  }

  /** Waits for new orders through each live server, and until the worker has shipped them. */
  async function expectShopToWork(): Promise<void> {
    await clients.waitForWrites(listLive());
    const last = Math.max(...(await poll("the orders", () => shop.listRows())));
    await poll("the worker ships", async () => {
      return (await shop.listOrders(`NOT shipped AND id <= ${last}`)).length === 0;
    });
    console.log(`      ${await clients.expectAllRows()} orders kept`);
  }

  /** They are too long for the output of a command. */
  async function readLogs(name: string): Promise<string> {
    await site.laptop(`skein logs ${name} >~/logs 2>&1`);
    return readFileSync(join(site.home, "logs"), "utf8");
  }

  /** If a write of the worker is lost, it ships that order again. */
  async function expectNoOrderShippedTwice(): Promise<void> {
    const shipped = (await readLogs("shop_worker")).match(/Order \d+ is shipped/g);
    expect(shipped).to.have.length.above(0);
    expect(shipped?.filter((line, at) => shipped.indexOf(line) !== at)).to.deep.equal([]);
  }

  /** A file that is neither the shop's nor the example's could be a dump. */
  async function expectNoDumpInProject(): Promise<void> {
    const list = (path: string) => readdirSync(path, { recursive: true }).map(String);
    const listExample = (name: string) => list(join(findPackageRoot(), "examples", name));
    const own = [
      ...[".env", "postgres-ha", ...listExample("shop")],
      ...listExample("postgres-ha").map((path) => `postgres-ha/${path}`),
    ];
    expect(list(site.app)).to.have.members(own);

    const find = "find . -path ./node_modules -prune -o -type f -print";
    const inImage = (await site.laptop(`skein exec shop_web ${find}`)).match(/(?<=^\.\/).*/gm);
    expect(inImage).to.include("server.js");
    expect(own).to.include.members(inImage ?? []);
  }

  it("runs with a worker, a report and a nightly dump", async () => {
    await site.createCluster();
    await site.selectPebble();
    await site.startBucket();
    await importImages(site.server(1), site.home);
    closeArchive = await importBaseImage(site);

    const [jobs, database] = [openPage("guides/jobs.md"), openPage("guides/database.md")];
    const additions = [
      ...jobs("Add a worker", "yaml"),
      ...jobs("Run a job every night", "yaml"),
      ...database(NIGHTLY_DUMP, "yaml"),
    ];
    cpSync(join(findPackageRoot(), "examples/shop"), site.app, { recursive: true });
    writeFiles(site.app, {
      "compose.yml": additions.reduce(addKeys, PRODUCTION_COMPOSE),
      ".env": formatVariable("DB_PASSWORD", FIRST.app),
    });
    await follow(database(NIGHTLY_DUMP).join("").replace("NODE", "server-3"));
    await follow(readBlocks("Deploy")[0]);
    await follow(scheduleBackups);

    clients.start();
    await expectShopToWork();
  });

  it("starts the new database while the app serves from the old one", async () => {
    const failuresBefore = clients.failures.length;
    copyExample(site);
    appendFileSync(join(site.app, ".env"), formatVariable("DB_ADMIN_PASSWORD", FIRST.admin));
    editCompose((text) => addKeys(text, readGuide(MOVE, "yaml").join("")));
    await follow(start);

    await members.waitForAll();
    await expectShopToWork();
    expect(clients.failures.slice(failuresBefore)).to.deep.equal([]);
    expect(await listAcceptingRoles(FIRST)).to.deep.equal(["app", "postgres", "replicator"]);
  });

  it("notices a writer that still runs, and can resume on the old database", async () => {
    const withoutWorker = stop?.replace("shop_worker=0", "");
    expect(await follow(withoutWorker).catch(String)).to.include("being accessed by other users");

    await follow(stop);
    await follow(giveUp);
    await expectShopToWork();
  });

  it("stops all writers, and takes no dump that failed or was cut short", async () => {
    await follow(stop);
    expect(await site.laptop("! skein service run shop_report")).to.include("does not exist");

    const broken = [
      copy.replace("shop_moved", "missing"),
      copy.replace("|", "| head -c 500 |"),
      copy.replace("|", "| head -c -20 |"),
    ];
    for (const command of broken) {
      const output = await follow(`! { ${command} }`);
      expect(output).to.include("pg_restore: error").and.not.to.include("Restored");
    }
    const psql = "psql -Atc \"SELECT datname FROM pg_database WHERE datname LIKE 'app%'\"";
    expect(await site.laptop(`skein exec shop_pg ${psql}`)).to.equal("app\n");
  });

  it("copies the data and switches, with every order and every write of the worker", async () => {
    const countOld = () => queryOld("SELECT count(*) FROM orders", "shop_moved");
    const before = await countOld();
    expect(await follow(copy)).to.include("Restored");

    deleteFromCompose("services", "dump");
    for (const diff of readGuide(MOVE, "diff")) editCompose((text) => applyDiff(text, diff));
    expect(await follow(switchOver)).to.include("shop_migrate complete");

    await expectShopToWork();
    await expectNoOrderShippedTwice();
    expect(await site.laptop("skein service run shop_report")).to.match(/so far: [1-9]/);
    expect(await countOld()).to.equal(before);
    await expectNoDumpInProject();
  });

  it("removes the old database", async () => {
    deleteFromCompose("services", "db");
    for (const volume of ["data", "dumps"]) deleteFromCompose("volumes", volume);
    await follow(removeOld);
    await expectShopToWork();
  });

  it("loses the server that has the primary and the dump", async () => {
    lost = await members.waitForAll();
    const hasDump = async () =>
      new RegExp(`^shop_dump +${lost.name} `, "m").test(await site.laptop("skein backup --status"));
    if (!(await hasDump())) await follow(`skein volume move --replace shop_dump ${lost.name}`);
    await poll("the dump is on the primary's server", hasDump);
    const primary = await members.find("Leader");
    const lostFirst = [lost, ...site.servers.filter((server) => server !== lost)];
    const urls = lostFirst.map(({ at }) => `ssh://root@10.0.0.${at}`);
    await site.laptop(`skein context add shop ${urls.join(" ")} --use`);

    const sinceMs = performance.now();
    await lost.cutPower();
    await expectShopToWork();
    console.log(`      all work again after ${Math.round((performance.now() - sinceMs) / 1000)} s`);

    // The command has one attempt, so it must pick a member that can answer.
    const [, listMembers] = readGuide("Deploy").join("").split("\n");
    const table = await follow(listMembers);
    const leader = must(/(pg-\d) +\| Leader/.exec(table)?.[1], table);
    expect(leader).not.to.equal(primary.Member);
  });

  it("dumps and backs up while that server is down", async () => {
    const beganMs = performance.now();
    await follow(backUp);
    backup = { beganMs, endedAt: new Date().toISOString() };

    const status = await site.laptop("skein backup --status");
    const saved = [...status.matchAll(/^(shop_\w+) +(\S+) +ok /gm)];
    expect(
      saved.map(([, volume]) => volume),
      status,
    ).to.deep.equal(["shop_dump"]);
    expect(saved[0]?.[2]).not.to.equal(lost.name);
    expect(status.match(/ uncovered +never +never\b/g), status).to.have.length(6);
  });

  it("changes both passwords while it is down, and restarts no member", async () => {
    const before = await members.listTaskIds();
    writePasswords(SECOND);
    await follow(rotate);

    expect(await listAcceptingRoles(FIRST)).to.deep.equal([]);
    expect(await listAcceptingRoles(SECOND)).to.deep.equal(["app", "postgres", "replicator"]);
    await follow(closeSessions);
    await expectShopToWork();
    expect(await follow(backUp)).to.include("Dumped");
    expect(await members.listTaskIds()).to.have.members(before);
  });

  it("takes the server back, whose member has only known the old password", async () => {
    await lost.boot();
    await members.waitForAll();
    await expectShopToWork();
  });

  it("refuses an outdated .env", async () => {
    writePasswords(FIRST);
    expect(await follow(`! ${rotate}`)).to.include("was replaced earlier");
    expect(await listAcceptingRoles(FIRST)).to.deep.equal([]);
    await expectShopToWork();
  });

  it("completes a change of the app's password whose command was interrupted", async () => {
    const before = await members.listTaskIds();
    writePasswords(THIRD);
    await follow(`${rotate?.trim()} --detach`);
    await follow(rotate);

    expect(await listAcceptingRoles(SECOND)).to.deep.equal(["postgres", "replicator"]);
    await expectShopToWork();
    expect(await members.listTaskIds()).to.have.members(before);
  });

  it("fails over with the new password, which no member has restarted for", async () => {
    const { Member: standby } = await members.find("Sync Standby");
    await follow(`skein exec shop_pg patronictl switchover --force --candidate ${standby}`);
    await members.waitForAll();
    expect((await members.find("Leader")).Member).to.equal(standby);
    await expectShopToWork();
    await expectNoOrderShippedTwice();
  });

  it("restores the backup from the outage, with every order before its dump", async () => {
    // New orders would take the numbers of those that the restore lacks.
    await clients.stop();
    const { Member: primary } = await members.find("Leader");
    await follow(`skein exec ${primary.replace("pg-", "shop_pg.")} psql -c "TRUNCATE orders" app`);
    expect(await shop.listRows()).to.deep.equal([]);

    const [restore = ""] = readGuide("Restore");
    await follow(restore.replace("2h", `${backup.endedAt} --yes`));
    clients.forgetRowsAfter(backup.beganMs);
    await clients.expectAllRows();

    clients.start();
    await expectShopToWork();
    expect(await listAcceptingRoles(THIRD)).to.deep.equal(["app", "postgres", "replicator"]);
  });

  it("has put no dump into the project, and no password into a log", async () => {
    await expectNoDumpInProject();
    const logs = [printed, await readLogs("shop"), ...site.servers.map(({ log }) => log)];
    expect(logs.join("\n").match(/.*Marker\d.*/g)).to.equal(null);
  });
});
