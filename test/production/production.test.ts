/** Runs docs/operations/production.md on three servers, with sshd, PostgreSQL and Pebble. */
import { once } from "node:events";
import { statSync } from "node:fs";
import { createServer } from "node:http";
import { request } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { expect } from "chai";
import { pause } from "../support/wait.ts";
import { Drill } from "./drill/drill.ts";
import { DRILL_SEED } from "./drill/plan.ts";
import * as materials from "./materials.ts";
import { DEADLINE_MS, DOMAIN, poll, readBlocks, useSite } from "./site.ts";

/** A certificate is renewed after two thirds of this. */
const CERTIFICATE_SECONDS = 30;

interface Alert {
  readonly status: string;
  readonly problems: readonly { readonly kind: string; readonly subject: string }[];
}

describe("running an app in production", function () {
  this.timeout(3 * DEADLINE_MS);
  const site = useSite(CERTIFICATE_SECONDS);
  const { hosts, outside, servers } = site;
  const laptop = (script?: string) => site.laptop(script);

  const alerts: Alert[] = [];
  const webhook = createServer((incoming, response) => {
    void json(incoming).then((alert) => response.end(String(alerts.push(alert as Alert))));
  });

  /** Without `ca`, the certificate is not checked. */
  async function get(at: number, ca?: string): Promise<{ body: string; serial: string }> {
    const target = { host: hosts.address(at), servername: DOMAIN, path: "/cgi-bin/orders" };
    const tls = ca === undefined ? { rejectUnauthorized: false } : { ca };
    const signal = AbortSignal.timeout(60_000);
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
      for (let isLast = false; !isLast; await pause(100)) {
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
      const { leader } = JSON.parse(await laptop("skein status --json"));
      return servers[Number(leader?.name.at(-1)) - 1];
    });
    let killed: Promise<unknown> | undefined;
    site.onValidation = () => (killed ??= leader.sh("kill -9 $(pgrep -f 'skein-[m]anager')"));
    return () => poll("an order", () => killed?.then(() => true));
  }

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
    await laptop(readBlocks("Deploy")[0]);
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

  it("keeps the old version after a failed migration, and releases the fix", async () => {
    const [deploy, rollback] = readBlocks("Release a new version");
    materials.writeApp(site.app, 2, "ALTER TABLE odrers ADD note text");
    const before = await responsesDuring(async () => {
      expect(await laptop(`! ${deploy}`)).to.include('relation "odrers" does not exist');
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
    await laptop(readBlocks("Add alerts and backups")[0]?.replace(/https:\S+/, url));
    const lost = site.server(1);
    const backups = await lost.sh("ls /var/lib/skein/backups");
    expect(backups).to.match(/\.bak$/m);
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
    const sql = (statement: string) => laptop(`skein service run shop_web ./sql '${statement}'`);
    const [list, restore = ""] = readBlocks("Restore the database");
    const listDumps = async () => (await laptop(list)).match(/\S+\.dump$/gm) ?? [];
    await laptop(readBlocks("Dump the database now")[0]);
    expect(statSync(join(site.app, "dumps.tar.gz")).size).to.be.above(0);
    await sql("DROP TABLE orders");
    expect(await laptop("! skein service run shop_dump")).to.include("has no tables");
    const dumps = await listDumps();
    expect(dumps).to.have.length(1);
    await sql("CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE l (o int REFERENCES orders)");
    expect((await get(2)).body).to.equal("200 version 3, 0 orders");
    await laptop(restore.replace("FILE", String(dumps[0])));
    await poll("the rows", async () => (await get(2)).body === "200 version 3, 1 orders");
  });

  it(`survives each step of the drill once, with seed ${DRILL_SEED}`, async function () {
    this.timeout(10 * DEADLINE_MS);
    await new Drill(site).run({ seconds: 0, startsOnLastRelease: false });
  });
});
