/**
 * Every kind of bad deployment, with the production page's file and a worker, on three servers.
 * Skein's last release creates the cluster, the stack, its standby and a backup.
 */
import { once } from "node:events";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import type { ApiTask } from "@skein/common/api/objects";
import type { VolumeSetList } from "@skein/common/api/volume-set-responses";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BAD_RELEASES, FAULTY_APP, getLoad, type Release } from "../support/bad-releases.ts";
import {
  type BuiltRelease,
  buildRelease,
  hasRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { pause } from "../support/wait.ts";
import * as materials from "./materials.ts";
import { ALL, DEADLINE_MS, DOMAIN, poll, readProductionCompose, useSite } from "./site.ts";

const CERTIFICATE_SECONDS = 86_400;
const CLIENT_TIMEOUT_MS = 8000;

describe("a deployment in production", function () {
  this.timeout(3 * DEADLINE_MS);
  const site = useSite(CERTIFICATE_SECONDS);
  let old: BuiltRelease | undefined;
  after(() => old?.remove());

  function deploy(version: number, faults: Release, skein = "skein"): Promise<string> {
    materials.writeFiles(site.app, { "release.json": JSON.stringify({ version, ...faults }) });
    return site.laptop(`${skein} stack deploy shop && echo exit 0 || echo exit $?`);
  }

  async function visit(turn: number): Promise<string> {
    const host = site.hosts.address(1 + (turn % ALL.length));
    const target = { host, servername: DOMAIN, path: "/cart", headers: { host: DOMAIN } };
    const signal = AbortSignal.timeout(CLIENT_TIMEOUT_MS);
    const sent = request({ ...target, ca: site.authority, signal });
    const [response] = await once(sent.end(), "response");
    return `${response.statusCode} ${await text(response)}`;
  }

  async function withVisitors(action: () => Promise<string>, faults: Release = {}) {
    const visits: Promise<string>[] = [];
    const timer = setInterval(
      () => visits.push(visit(visits.length).catch(String)),
      getLoad(faults).pauseMs,
    );
    const output = await action()
      .finally(() => pause(1000))
      .finally(() => clearInterval(timer));
    const lost = (await Promise.all(visits)).filter((response) => !response.startsWith("200 "));
    console.log(`      ${lost.length} of ${visits.length} requests failed`);
    return { output, lost };
  }

  async function expectVersion(version: number): Promise<void> {
    const files = await site.laptop(
      "for task in web.1 web.2 web.3 worker.1; do skein exec shop_$task cat release.json; done",
    );
    expect(files).to.equal(JSON.stringify({ version }).repeat(4));
  }

  function query(sql: string): Promise<string> {
    return site.laptop(`skein exec shop_web.1 ./sql '${sql}'`);
  }

  async function listProcesses(): Promise<readonly string[]> {
    const tasks = await site.server(1).get<readonly ApiTask[]>("/tasks");
    return tasks
      .filter(({ Status }) => Status.State === "running")
      .map(({ ID, Status }) => `${ID} ${Status.ContainerStatus?.PID}`);
  }

  before("version 1", async () => {
    if (hasRelease(LAST_RELEASE)) old = buildRelease(LAST_RELEASE);
    const skein = old ? `${old.root}/packages/cli/bin/skein` : "skein";
    await site.createCluster(old?.root);
    await site.importPostgres();
    await site.selectPebble();
    materials.writeApp(site.app, 1, "");
    const start = (role: string) => `#!/bin/sh\nexec node app.cjs ${role}\n`;
    materials.writeFiles(site.app, {
      "compose.yml": readProductionCompose(old?.root),
      "app.cjs": FAULTY_APP,
      serve: start("web"),
      migrate: start("migrate"),
      work: start("worker"),
    });

    const volumes = [`${process.execPath}:/bin/node:ro`];
    const web = { volumes, environment: { NODE_OPTIONS: "--max-old-space-size=64" } };
    const depends_on = { migrate: { condition: "service_completed_successfully" } };
    const worker = { build: ".", image: "shop", command: "./work", depends_on, volumes };
    materials.writeOverride(site.app, { services: { web, worker, migrate: { volumes } } });
    const output = await deploy(1, {}, skein);
    expect(output, output).to.match(/exit 0\n$/);
    for (const at of ALL) await poll("a certificate", () => visit(at));

    await query("CREATE TABLE orders AS SELECT 7 AS n");
    await site.laptop(`${skein} backup --to ${site.home}/bucket`);
    await poll("a standby", () => site.laptop(`${skein} volume snapshot shop_data`));
  });

  it("follows an upgrade of Skein that restarts no task and costs no request", async function () {
    needRelease(this, LAST_RELEASE);
    const before = await listProcesses();
    expect(before).to.have.length(5);

    for (const at of ALL) {
      const upgrade = `skein upgrade --node server-${at} ${findPackageRoot()}`;
      const { output, lost } = await withVisitors(() => site.server(1).sh(upgrade));
      expect(output).to.include("Upgraded 1 machine");
      expect(lost).to.deep.equal([]);
      await poll("a snapshot", () => site.laptop("skein volume snapshot shop_data"));
    }
    expect(await listProcesses()).to.have.members(before);
  });

  for (const [kind, faults] of Object.entries(BAD_RELEASES)) {
    it(`that ${kind} is undone, and costs few requests`, async () => {
      const { output, lost } = await withVisitors(() => deploy(2, faults), faults);
      expect(output, output).to.match(/exit 1\n$/);
      expect(lost, `${lost}\n${output}`).to.have.length.of.at.most(getLoad(faults).lostMax);
      await expectVersion(1);
    });
  }

  it("that is good succeeds after them, and costs no request", async () => {
    const { output, lost } = await withVisitors(() => deploy(3, {}));
    expect(output, output).to.match(/shop_web: the trial has ended: 0 of \d+ requests.*exit 0\n$/s);
    expect(lost).to.deep.equal([]);
    await expectVersion(3);
  });

  it("moves the password into a secret, as this version's file has it", async () => {
    materials.writeFiles(site.app, { "compose.yml": readProductionCompose() });
    const { output, lost } = await withVisitors(() => deploy(4, {}));
    expect(output, output).to.match(/exit 0\n$/);
    expect(lost).to.deep.equal([]);
    expect(await site.laptop("skein exec shop_db cat /run/secrets/db_password")).to.equal("sesame");
    await expectVersion(4);
  });

  it("leaves the data, the standby and the backups intact", async () => {
    expect(await query("SELECT n FROM orders")).to.equal("7\n");
    await site.laptop("skein backup --now; skein backup --verify");
    const { sets } = await site.server(1).get<VolumeSetList>("/skein/v1/volume-sets");
    expect(sets.map(({ standby }) => standby?.node)).to.match(/^server-\d$/);
    expect(sets.flatMap(({ retired }) => retired)).to.deep.equal([]);
  });
});
