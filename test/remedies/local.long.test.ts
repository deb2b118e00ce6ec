/** The remedies that `skein status` prints on a local cluster. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { clusterId, nodeId } from "@skein/common/ids";
import type { ProblemKind } from "@skein/common/model/problem-kinds";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { wallTime } from "@skein/common/time";
import { expect } from "chai";
import { EmulatedHost } from "../support/hosts.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { HAS_PEBBLE, Pebble } from "../support/pebble.ts";
import { until } from "../support/wait.ts";
import { followAdvice, readCommand, type Shell } from "./follow.ts";

const DEADLINE_MS = 90_000;
const DAY_MS = 86_400_000;
const SERVE = "-p 8443:3000 --update-monitor 1s -- python3 -m http.server 3000";

function useCluster(managers: number, workers: number): { sh: Shell; home(): string } {
  let host: EmulatedHost | undefined;
  const sh: Shell = (line) => host?.ok(line) ?? expect.fail("no host");

  before(async function () {
    needRoot(this);
    host = await EmulatedHost.start("linux");
  });
  beforeEach(async () => {
    await sh(`skein up --detach --no-dashboard --managers ${managers} --workers ${workers}`);
    await until(DEADLINE_MS, "no problem", async () => {
      const status = await sh("skein status");
      if (/^!/m.test(status)) throw new Error(status);
      return true;
    });
  });
  after(() => host?.stop());
  return { sh, home: () => host?.home ?? "" };
}

describe("the remedies for the managers of a local cluster", function () {
  this.timeout(300_000);
  const { sh } = useCluster(3, 0);

  it("manager-unreachable: starts the manager", async () => {
    await sh("skein kill manager-3");
    await followAdvice(sh, { kind: "manager-unreachable" });
  });

  it("no-majority: starts the managers", async () => {
    await sh("skein kill manager-2 manager-3");
    await followAdvice(sh, { kind: "no-majority", choice: /start/ });
  });

  it("no-majority: resumes paused managers", async () => {
    await sh("skein pause manager-2 manager-3");
    await followAdvice(sh, { kind: "no-majority", choice: /resume/ });
  });

  it("node-down: removes a manager", async () => {
    await sh("skein kill manager-3");
    await followAdvice(sh, { kind: "node-down", choice: /node rm/ });
  });

  it("no-majority: forces a new cluster", async () => {
    await sh("skein kill $(skein status | grep -o '^manager-[2-9]')");
    await followAdvice(sh, { kind: "no-majority", choice: /force-new-cluster/ });
  });
});

describe("the remedies for the workers of a local cluster", function () {
  this.timeout(300_000);
  const { sh } = useCluster(1, 3);

  it("node-down: starts the node", async () => {
    await sh("skein kill worker-1");
    await followAdvice(sh, { kind: "node-down" });
  });

  it("node-down: heals a partition", async () => {
    await sh("skein partition worker-1 / rest");
    await followAdvice(sh, { kind: "node-down" });
  });

  it("root-rotation-blocked: starts the node", async () => {
    await sh("skein kill worker-1 && skein swarm ca --rotate --detach");
    await followAdvice(sh, { kind: "root-rotation-blocked" });
  });

  it("drain-waiting: stops the migration", async () => {
    // The command waits for the next run, which ends at once.
    const job = `--mode replicated-job -- sh -c "! mkdir $HOME/ran || sleep 9999"`;
    const waits = "--label skein.depends_on=migrate=service_completed_successfully";
    await sh(`skein run -d --name migrate ${job}; skein run -d --name web ${waits} -- sleep 9999`);
    await until(DEADLINE_MS, "it runs", () => sh("test -d ran"));
    const node = (await sh("skein ps migrate | grep -o 'worker-.'")).trim();
    await sh(`skein node update --availability drain ${node}`);
    await followAdvice(sh, { kind: "drain-waiting" });
    await sh(`skein rm web migrate && skein node update --availability active ${node}`);
  });

  it("outage: replaces the tasks of the silent nodes", async () => {
    await sh("skein pause worker-1 worker-2 worker-3");
    // It names one node at a time, and the last one is no outage.
    await sh(await readCommand(sh, { kind: "outage" }));
    await followAdvice(sh, { kind: "outage" });
    await sh(`skein resume worker-1 worker-2 worker-3
      for at in 1 2 3; do skein node update --availability active worker-$at; done`);
  });

  it("root-rotation-blocked: removes the node", async () => {
    await sh("skein kill worker-2 && skein swarm ca --rotate --detach");
    const values = { NODE: "worker-2" };
    await followAdvice(sh, { kind: "root-rotation-blocked", choice: /node rm/, values });
  });

  it("node-down: removes a node that has a volume", async () => {
    const placed = "--constraint node.hostname==worker-3 --mount type=volume,src=data,dst=/data";
    await sh(`skein run --name db ${placed} --update-monitor 1s -- sleep 9999`);
    await sh("skein kill worker-3");
    await followAdvice(sh, { kind: "node-down", choice: /node rm/ });
  });
});

describe("the remedies for certificates", function () {
  this.timeout(300_000);
  const { sh, home } = useCluster(1, 0);

  /** Writes a certificate for 90 days, of which some have passed. */
  async function writeCertificate(name: string, ageDays: number): Promise<string> {
    const about = { clusterId: clusterId("users"), now: wallTime(Date.now() - ageDays * DAY_MS) };
    const node = { ...about, nodeId: nodeId("-"), role: "worker", addresses: ["shop"] } as const;
    const { certificatePem, privateKeyPem } = await issueNodeCertificate(
      await createRootCa(about),
      node,
    );
    writeFileSync(join(home(), `${name}.crt`), certificatePem, { mode: 0o644 });
    writeFileSync(join(home(), `${name}.key`), privateKeyPem, { mode: 0o644 });
    await sh(`cat ${name}.crt ${name}.key >${name}`);
    return name;
  }

  async function renew(kind: ProblemKind, ageDays: number): Promise<void> {
    await sh(`skein secret create ${kind} ${await writeCertificate("old", ageDays)}
      skein run --name shop --label skein.tls=${kind} ${SERVE}`);
    await followAdvice(sh, { kind, values: { FILE: await writeCertificate("new", 0) } });
    await sh("skein rm shop");
  }

  it("certificate-expiring: updates the secret", () => renew("certificate-expiring", 85));

  it("certificate-expired: updates the secret", () => renew("certificate-expired", 95));

  it("certificate-unusable: creates the secret", async () => {
    const file = await writeCertificate("new", 0);
    await sh(`set -e; skein secret create first ${file}; skein secret create second ${file}
      skein run --name shop --label skein.tls=first --update-failure-action rollback ${SERVE}
      skein service update -d --label-add skein.tls=second --update-monitor 5m --force shop
      skein secret rm first`);
    // Only an automatic rollback returns to a secret that is gone.
    await until(DEADLINE_MS, "the rollback", () =>
      sh("skein kill shop.1; skein inspect shop | grep rollback_"),
    );
    const values = { CERTIFICATE: `${file}.crt`, KEY: `${file}.key` };
    await followAdvice(sh, { kind: "certificate-unusable", values });
    await sh("skein rm shop");
  });
});

describe("the remedies for a domain", function () {
  this.timeout(300_000);
  let pebble: Pebble | undefined;
  let cluster: LocalCluster;
  const sh: Shell = (line) => cluster.skein(...line.split(" ").slice(1));

  before(async function () {
    needRoot(this);
    if (!HAS_PEBBLE) skip(this, "it needs pebble");
    pebble = new Pebble();
    cluster = new LocalCluster("remedies", undefined, pebble.inside);
    await Promise.all([pebble.start(30), cluster.up(1, 0)]);
    pebble.setHosts({ "shop.example": cluster.node("manager-1").address });
    await cluster.skein("swarm", "update", ...pebble.flags);
  });
  after(async () => {
    if (pebble === undefined) return;
    await cluster.down();
    pebble.stop();
  });

  const isIssued = async () => (await sh("skein explain shop")).includes("valid until");

  it("certificate-not-issued: removes a secret that has the certificate's name", async () => {
    await sh("skein secret create skein.cert.shop.example LICENSE");
    await sh("skein run -d --name shop --domain shop.example -- node examples/hello/server.js");
    await followAdvice(sh, { kind: "certificate-not-issued" });
    await until(DEADLINE_MS, "the certificate", isIssued);
  });

  it("certificate-not-renewed: removes a secret that has the order's name", async () => {
    await until(DEADLINE_MS, "no order", () =>
      sh("skein secret create skein.acme.order.shop.example LICENSE"),
    );
    await followAdvice(sh, { kind: "certificate-not-renewed" });
  });
});
