/**
 * Runs docs/operations/production.md on three servers, with sshd, PostgreSQL, Pebble and S3.
 *
 * Two clients send requests that query the database, and none may fail. Meanwhile the leader is
 * killed during a renewal, a migration fails, a server is lost and returns, and the database is
 * restored from a dump and from the bucket. Then the database's server is lost, and then all
 * servers. Each time, every row that was acknowledged before the snapshot that the command names
 * must be there. The containers mount the machine's shared libraries, which keeps the image small.
 */

import { once } from "node:events";
import { statSync } from "node:fs";
import { createServer } from "node:http";
import { request } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { expect } from "chai";
import { parse } from "yaml";
import { pause } from "../support/wait.ts";
import { runSql } from "./drill/probes.ts";
import { Ledger } from "./ledger.ts";
import * as materials from "./materials.ts";
import { DATABASE_AT, DEADLINE_MS, DOMAIN, poll, readBlocks, useSite } from "./site.ts";

/** A certificate is renewed after two thirds of this. */
const CERTIFICATE_SECONDS = 30;

/** A request that reaches a lost server hangs, and is repeated after this. */
const LEDGER_TIMEOUT_MS = 5000;

/** Each request costs a TLS handshake, a `psql` and a process of PostgreSQL. */
const REQUEST_PAUSE_MS = 300;

interface Alert {
  readonly status: string;
  readonly problems: readonly { readonly kind: string; readonly subject: string }[];
}

describe("running an app in production", function () {
  this.timeout(3 * DEADLINE_MS);
  const site = useSite(CERTIFICATE_SECONDS);
  const { hosts, outside, servers } = site;
  const laptop = (script?: string) => site.laptop(script);

  const sql = (statement: string) => runSql(site, statement);

  let backedUpBy = "";

  const alerts: Alert[] = [];
  const webhook = createServer((incoming, response) => {
    void json(incoming).then((alert) => response.end(String(alerts.push(alert as Alert))));
  });

  /** Without `ca`, the certificate is not checked. */
  async function get(at: number, ca?: string, script = "orders", timeoutMs = 60_000) {
    const target = { host: hosts.address(at), servername: DOMAIN, path: `/cgi-bin/${script}` };
    const tls = ca === undefined ? { rejectUnauthorized: false } : { ca };
    const signal = AbortSignal.timeout(timeoutMs);
    const sent = request({ ...target, ...tls, headers: { host: DOMAIN }, agent: false, signal });
    const [response] = await once(sent.end(), "response");
    const serial = (response.socket as TLSSocket).getPeerCertificate().serialNumber;
    return { serial, body: `${response.statusCode} ${(await text(response)).trim()}` };
  }

  /** Returns the distinct responses of the second and third server during `work`. */
  async function responsesDuring(work: () => Promise<unknown>): Promise<readonly string[]> {
    const responses = new Set<string>();
    const over = new AbortController();
    const loads = [2, 3].map(async (at) => {
      for (let isLast = false; !isLast; await pause(REQUEST_PAUSE_MS)) {
        isLast = over.signal.aborted;
        responses.add(await get(at).then(({ body }) => body, String));
      }
    });
    try {
      await work();
    } finally {
      over.abort();
      await Promise.all(loads);
    }
    return [...responses];
  }

  /** Kills the leader at the next order's validation. Returns a function that waits for that. */
  async function armLeaderKill(): Promise<() => Promise<unknown>> {
    const leader = await poll("a leader", async () => {
      const { leader } = await site.server(1).readStatus();
      return servers[Number(leader?.name.at(-1)) - 1];
    });
    let killed: Promise<unknown> | undefined;
    site.onValidation = () => (killed ??= leader.sh("kill -9 $(pgrep -f 'skein-[m]anager')"));
    return () => poll("an order", () => killed?.then(() => true));
  }

  /** The page leaves the database's server to Skein, and the tests need to know it. */
  async function placeDatabase(): Promise<void> {
    const name = `server-${DATABASE_AT}`;
    const isThere = (await laptop("skein service ps shop_db"))
      .split("\n")
      .some((line) => line.includes(name) && /running/i.test(line));
    if (!isThere) await laptop(`skein volume move shop_data ${name}`);
  }

  const ledger = new Ledger(
    async (query) => (await get(1, undefined, `ledger?${query}`, LEDGER_TIMEOUT_MS)).body,
  );

  before("a webhook", () => once(webhook.listen(0, outside), "listening"));
  after(() => void webhook.close());

  it("takes ten commands", () => {
    const sections = ["Create the cluster", "Connect", "Deploy", "Add alerts and backups"];
    const lines = sections
      .flatMap((heading) => readBlocks(heading))
      .join("")
      .trim()
      .split("\n");
    const joins = 2;
    expect(lines.length + joins).to.equal(10);
  });

  it("creates the cluster, and connects over SSH", async () => {
    await site.createCluster();
    expect(await laptop("skein status")).to.match(/^Cluster shop\b/);
  });

  it("deploys, and gets a certificate although the leader is killed during the order", async () => {
    await site.importPostgres();
    materials.writeApp(site.app, 1, "CREATE TABLE orders AS SELECT 1 AS id");
    const [dumps = ""] = readBlocks("Dump PostgreSQL every night", "yaml");
    materials.writeOverride(site.app, parse(dumps));
    await laptop(readBlocks("Deploy")[0]);
    await placeDatabase();
    const waitForKill = await armLeaderKill();
    await site.selectPebble();
    await waitForKill();
    for (const at of [1, 2, 3]) {
      const { body } = await poll("a certificate", () => get(at, site.authority));
      expect(body).to.equal("200 version 1, 1 orders");
    }
  });

  it("renews it although the leader is killed again, and drops no request", async () => {
    const responses = await responsesDuring(async () => {
      await site.waitForManagers();
      const waitForKill = await armLeaderKill();
      await waitForKill();
      const { serial } = await get(2);
      await poll("a new certificate", async () => (await get(2, site.authority)).serial !== serial);
      await site.waitForManagers();
    });
    expect(responses).to.deep.equal(["200 version 1, 1 orders"]);
  });

  it("keeps the old version after a failed migration, and deploys the fix", async () => {
    const [deploy, rollback] = readBlocks("Deploy a new version");
    materials.writeApp(site.app, 2, "ALTER TABLE odrers ADD note text");
    const before = await responsesDuring(async () => {
      const failure = await laptop(`! ${deploy}`);
      expect(failure).to.include('relation "odrers" does not exist');
      expect(failure).to.include("Stack shop was rolled back");
      await laptop(rollback);
    });
    expect(before).to.deep.equal(["200 version 1, 1 orders"]);
    materials.writeApp(site.app, 3, "ALTER TABLE orders ADD note text");
    const after = await responsesDuring(() => laptop(deploy));
    expect(after).to.have.members(["200 version 1, 1 orders", "200 version 3, 1 orders"]);
    const shown = await laptop(readBlocks("Look around")[0]);
    expect(shown).to.match(/shop_migrate.*odrers.*\nshop\n$/s);
  });

  it("loses a server, and sends one alert and one resolution", async () => {
    const url = `http://${outside}:${(webhook.address() as AddressInfo).port}/ --delay 2s`;
    await site.startBucket();
    const commands = readBlocks("Add alerts and backups")[0]?.replace(/https:\S+/, url);
    expect(await laptop(commands)).to.include("shop_data");
    backedUpBy = new Date().toISOString();
    const lost = site.server(1);
    const listAlerts = () =>
      alerts.flatMap(({ status, problems }) =>
        problems.flatMap(({ kind, subject }) =>
          kind === "node-down" ? `${status} ${subject}` : [],
        ),
      );
    // A request that the server is handling dies with it, so the load starts just afterwards.
    await lost.crash();
    const responses = await responsesDuring(async () => {
      await poll("an alert", () => listAlerts().length > 0);
      expect(await laptop("skein status")).to.match(/server-1 .* down/);
      await lost.startNode();
      await poll("its resolution", () => listAlerts().length > 1);
    });
    expect(listAlerts()).to.deep.equal(["firing server-1", "resolved server-1"]);
    expect(responses).to.deep.equal(["200 version 3, 1 orders"]);
  });

  it("restores a dump after a schema change, and after the database was emptied", async () => {
    const [list, restore = ""] = readBlocks("Restore a dump");
    const listDumps = async () => (await laptop(list)).match(/\S+\.dump$/gm) ?? [];
    await laptop(
      readBlocks("Dump PostgreSQL every night")
        .join("")
        .replace("NODE", "server-3")
        .replace("skein stack deploy shop\n", ""),
    );
    expect(statSync(join(site.home, "dumps.tar.gz")).size).to.be.above(0);
    await sql("DROP TABLE orders");
    expect(await laptop("! skein service run shop_dump")).to.include("has no tables");
    const dumps = await listDumps();
    expect(dumps).to.have.length(1);
    await sql("CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE l (o int REFERENCES orders)");
    expect((await get(2)).body).to.equal("200 version 3, 0 orders");
    await laptop(restore.replace("FILE", String(dumps[0])));
    await poll("the rows", async () => (await get(2)).body === "200 version 3, 1 orders");
  });

  it("restores the database as of an earlier time", async () => {
    await sql("DROP TABLE orders");
    const [restore = ""] = readBlocks("Restore the database");
    await laptop(restore.replace("2h", `${backedUpBy} --yes`));
    await poll("the rows", async () => (await get(2)).body === "200 version 3, 1 orders");
  });

  it("loses the database's server, and keeps every row up to the snapshot", async () => {
    await sql("CREATE TABLE ledger (n integer)");
    const since = await ledger.writeAround(() =>
      laptop("skein volume snapshot --standby-only shop_data"),
    );
    await site.server(DATABASE_AT).cutPower();
    await poll("it is down", async () => {
      const { nodes } = await site.server(1).readStatus();
      return nodes.some(({ name, state }) => name === "server-2" && state === "down");
    });
    await poll("it is listed", async () => /server-2 .* down/.test(await laptop("skein node ls")));
    const [promote = ""] = readBlocks("Replace the database's server");
    await ledger.expectRows(await laptop(`${promote.trim()} --yes`), since);
    await laptop(`skein node rm --force server-${DATABASE_AT}`);
  });

  it("loses all servers, and keeps every row up to the backup", async () => {
    const backUp = () => laptop("skein backup --now");
    const since = await ledger.writeAround(backUp);
    await site.replaceServers();
    const output = await site.rebuild();
    await ledger.expectRows(/shop_data .*/.exec(output)?.[0] ?? output, since);
    expect(await laptop(readBlocks("Restore a dump")[0])).to.match(/\.dump$/m);
    await poll("no problem is left", async () => {
      const { problems, nodes } = await site.server(1).readStatus();
      const left = problems.filter(({ kind }) => !kind?.includes("certificate"));
      if (left.length > 0) throw new Error(JSON.stringify(left));
      return nodes.length === 3;
    });
    // The migration would fail, because its column exists.
    expect(await laptop("skein service ps shop_migrate")).not.to.match(/running|pending/i);
  });
});
