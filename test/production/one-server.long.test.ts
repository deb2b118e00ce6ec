/** One installed server with a taken DNS port, a replaced Node.js, a restart, and an upgrade. */
import { writeFileSync } from "node:fs";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { buildTarball } from "../support/builds.ts";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { Server } from "../support/server.ts";
import { eventually, until } from "../support/wait.ts";
import * as late from "./boot/late-server.ts";

const DEADLINE_MS = 120_000;
const CLI = "packages/cli/bin/skein";
const UNIT = "/etc/systemd/system/skein.service";
const STAMP = "/usr/local/lib/skein/units.json";
/** The next version then writes its units, also if they are those of the last release. */
const OUTDATE_UNITS = `echo older >${STAMP}`;
/** A worker that starts completely, but is never steady. */
const EXITS_WHEN_READY = `setInterval(() => {
  const fs = process.getBuiltinModule("fs");
  const ready = process.env.SKEIN_INSTALLATION + "/worker.ready";
  if (!fs.existsSync(ready) || Number(fs.readFileSync(ready)) !== process.pid) return;
  fs.writeFileSync("/run/tried", "");
  process.exit(3);
}, 200).unref();`;

describe("one server", function () {
  this.timeout(5 * DEADLINE_MS);
  const hosts = new BridgedHosts(2);
  let server: Server;
  let manager: Server | undefined;
  let release: BuiltRelease | undefined;

  const init = () => server.sh(`docker swarm init --advertise-addr ${server.address}`);
  const upgrade = async () => {
    await server.sh(`${OUTDATE_UNITS}; skein upgrade ${findPackageRoot()}`);
    await until(DEADLINE_MS, "the new units", () => server.sh(`grep -q Unit ${STAMP}`));
  };
  const waitForDegraded = () =>
    until(DEADLINE_MS, "a problem", async () =>
      (await server.readStatus()).problems.find(({ kind }) => kind === "node-degraded"),
    );
  const waitForHealth = () =>
    until(DEADLINE_MS, "no problem", async () => {
      const { problems, nodes } = await server.readStatus();
      if (problems.length > 0) throw new Error(JSON.stringify(problems));
      return nodes[0]?.state === "ready";
    });

  before(function () {
    needContainerNetworks(this);
  });
  beforeEach(async () => {
    await hosts.make();
    server = new Server("server", hosts, 1);
  });
  afterEach(async function () {
    if (this.currentTest?.state === "failed") console.log(server.log.slice(-6000));
    await server.remove();
    await manager?.remove();
    manager = undefined;
    await hosts.remove();
    release?.remove();
  });

  it("reports that its DNS port is taken on the kernel plane, and keeps its task", async () => {
    const { cause = "", end } = late.lackPort(53);
    await server.sh(`${cause}; ${findPackageRoot()}/${CLI} install -- --plane kernel`);
    await init();
    await server.sh(`${late.IMPORT_BOX}; docker network create -d overlay back
      docker service create -qd --name db --network back box sleep 9999`);
    const task = await until(DEADLINE_MS, "a task", () => server.sh("docker ps -q | grep ."));
    expect((await waitForDegraded()).problem).to.include("DNS");
    expect(await server.sh("skein status || true")).to.match(/^server .*\bready\b[^]*^! .*DNS/m);
    await server.sh(`${end}; systemctl restart skein`);
    await waitForHealth();
    await until(DEADLINE_MS, "a lookup", () => server.sh("skein exec db nslookup -type=a db."));
    expect(await server.sh("docker ps -q")).to.equal(task);
  });

  it("replaces its data plane at a restart only if Node.js was replaced", async () => {
    const node = "/usr/local/bin/node";
    const replaceNode = `cp ${process.execPath} ${node}.new; mv ${node}.new ${node}`;
    await server.sh(`${replaceNode}; ${findPackageRoot()}/${CLI} install`);
    await init();
    await server.sh("docker service create -qd --name web -p 8080:80 host sleep 9999");
    const findPlane = () => server.sh("pgrep --newest --full 'data-?[p]lane'");
    const restart = () => server.sh("systemctl restart skein").then(waitForHealth);
    const first = await until(DEADLINE_MS, "a data plane", findPlane);
    await restart();
    expect(await findPlane()).to.equal(first);
    await server.sh(replaceNode);
    await restart();
    await until(DEADLINE_MS, "another data plane", async () => (await findPlane()) !== first);
    expect(await server.sh(`readlink /proc/${(await findPlane()).trim()}/exe`)).to.equal(
      `${node}\n`,
    );
  });

  it("starts tasks in their scope also after a restart", async () => {
    await server.sh(`${findPackageRoot()}/${CLI} install`);
    await init();
    await server.sh("docker service create -qd --name before host sleep 7771");
    await until(DEADLINE_MS, "a task", () => server.sh("pgrep -f '^[^ ]*sleep 7771'"));
    await server.sh("systemctl restart skein");
    await waitForHealth();
    await server.sh("docker service create -qd --name after host sleep 7772");
    for (const seconds of [7771, 7772]) {
      const groups = await until(DEADLINE_MS, "a task", () =>
        server.sh(`cat /proc/$(pgrep -f '^[^ ]*sleep ${seconds}' || echo none)/cgroup`),
      );
      expect(groups).to.match(/^0::\/system\.slice\/skein-tasks\.scope\//m);
    }
  });

  it("has the old unit after a failed or cut upgrade, and a rollback", async function () {
    needRelease(this, LAST_RELEASE);
    release = buildRelease(LAST_RELEASE);
    const unsteady = `${release.root}/unsteady.tgz`;
    writeFileSync(unsteady, await buildTarball("9.0.0", EXITS_WHEN_READY));
    await server.sh(
      `${release.root}/${CLI} install; echo '# edited' >>${UNIT}
      sync ${UNIT}; systemctl daemon-reload`,
    );
    // A manager on the old release keeps the cluster's formats old, so the node can go back.
    manager = new Server("manager", hosts, 2);
    await manager.sh(`${release.root}/${CLI} install
      docker swarm init --advertise-addr ${manager.address}`);
    const token = (await manager.sh("docker swarm join-token -q worker")).trim();
    await server.sh(`docker swarm join --token ${token} ${manager.address}:2377`);
    const readUnits = () =>
      server.sh(`cat /etc/systemd/system/skein*.service; systemctl show skein -p NeedDaemonReload`);
    const waitForTrial = () =>
      until(DEADLINE_MS, "a trial", () => server.sh("rm /run/tried && echo yes"));
    const old = await readUnits();

    server.sh(`skein upgrade ${unsteady} --timeout 10m`).catch(() => undefined);
    await waitForTrial();
    await server.cutPower();
    await server.boot();
    await server.waitForNode();
    expect(await readUnits()).to.equal(old);

    await server.sh(`! skein upgrade ${unsteady} --timeout 20s`);
    await waitForTrial();
    expect(await readUnits()).to.equal(old);

    await upgrade();
    const current = await readUnits();
    // The old release cannot start within this time.
    expect(await server.sh("! skein upgrade --rollback --timeout 1ms 2>&1")).to.include(
      "had not started",
    );
    expect(await readUnits()).to.equal(current);

    await server.sh("skein upgrade --rollback");
    await eventually(DEADLINE_MS, "the release writes its own units", async () => {
      expect(await readUnits()).to.equal(old.replace("# edited\n", ""));
    });
  });

  it("gets a new unit by an upgrade, and keeps a drop-in", async function () {
    needRelease(this, LAST_RELEASE);
    release = buildRelease(LAST_RELEASE);
    await server.sh(`${release.root}/${CLI} install; mkdir ${UNIT}.d
      sed -i 's/ remote-fs.target//' ${UNIT}
      printf '[Service]\\nEnvironment=OPERATOR=kept\\n' >${UNIT}.d/override.conf
      systemctl daemon-reload`);
    await init();

    const show = "systemctl show skein -p After -p Environment -p NeedDaemonReload";
    expect(await server.sh(show)).not.to.include("remote-fs.target");
    await upgrade();
    const shown = await server.sh(show);
    for (const part of ["remote-fs.target", "OPERATOR=kept", "NeedDaemonReload=no"]) {
      expect(shown).to.include(part);
    }
  });
});
