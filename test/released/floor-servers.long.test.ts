/** Three servers below the version floor upgrade by the steps in docs/operations/versions.md. */
import { OLD_CLUSTER_STEPS } from "@skein/common/model/version-floor";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { IMPORT_BOX } from "../production/boot/late-server.ts";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_9,
  RELEASE_0_16,
} from "../support/last-release.ts";
import { Server } from "../support/server.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 180_000;
const CLI = "packages/cli/bin/skein";
const CHECKOUT = findPackageRoot();
const PORT = 8080;
const OLD_RELEASES = { "0.16.0": RELEASE_0_16, "0.9.0": RELEASE_0_9 };

for (const [name, release] of Object.entries(OLD_RELEASES)) {
  describe(`three servers of ${name}`, function stopped() {
    this.timeout(5 * DEADLINE_MS);
    const hosts = new BridgedHosts(3);
    let built: BuiltRelease | undefined;
    let servers: readonly Server[] = [];
    let first: Server;

    async function expectApp(): Promise<void> {
      await until(DEADLINE_MS, "three voters, and no problem", async () => {
        const { nodes, problems } = await first.readStatus();
        if (problems.length > 0) throw new Error(JSON.stringify(problems));
        return nodes.filter(({ state }) => state === "ready").length === 3;
      });
      for (const { address } of servers) {
        const visit = () => first.sh(`curl -fsm 10 --noproxy '*' http://${address}:${PORT}/word`);
        expect(await until(DEADLINE_MS, `web answers at ${address}`, visit)).to.equal("hush");
      }
      const read = () => first.sh("skein exec db.1 sh -c 'busybox cat /data/* 2>&1 || true'");
      expect(await until(DEADLINE_MS, "db runs", read)).to.equal("a row\n");
    }

    before("a cluster (needs root and the repository's history)", async function create() {
      needContainerNetworks(this);
      needRelease(this, release);
      built = buildRelease(release);
      const install = `${built.root}/${CLI} install -- --plane kernel`;
      await hosts.make();
      servers = [1, 2, 3].map((at) => new Server(`server-${at}`, hosts, at));
      [first] = servers as [Server];
      await Promise.all(servers.map((server) => server.sh(install)));
      await first.sh(`docker swarm init --advertise-addr ${first.address}`);
      const token = (await first.sh("docker swarm join-token -q manager")).trim();
      for (const server of servers.slice(1)) {
        await server.sh(`docker swarm join --token ${token} ${first.address}:2377`);
      }

      const place = "node.hostname==server-3";
      const create = "skein service create --stop-grace-period 100ms";
      const web = `--replicas 3 --secret word -p ${PORT}:80 box busybox httpd -f -h /run/secrets`;
      const db = `--constraint ${place} --mount source=data,target=/data box sleep 9999`;
      await first.sh(`${IMPORT_BOX}; printf hush | docker secret create word -
        ${create} --name web ${web}
        ${create} --name db ${db}
        skein exec db.1 sh -c 'echo a row >/data/row'
        skein service update --detach --constraint-rm ${place} db`);
      await expectApp();
    });
    afterEach(function showLogs() {
      if (this.currentTest?.state !== "failed") return;
      for (const server of servers) console.log(`--- ${server.name}\n${server.log.slice(-6000)}`);
    });
    after(async () => {
      if (built === undefined) return;
      await Promise.all(servers.map((server) => server.remove()));
      await hosts.remove();
      built.remove();
    });

    it("are not upgraded node by node, and keep their tasks", async () => {
      const listProcesses = () => Promise.all(servers.map((server) => server.sh("docker ps -q")));
      const before = await listProcesses();
      expect(await first.sh(`! skein upgrade ${CHECKOUT}`)).to.include(OLD_CLUSTER_STEPS);
      await expectApp();
      expect(await listProcesses()).to.deep.equal(before);
    });

    it("are upgraded after all have stopped, and keep their data and options", async () => {
      await first.sh("SKEIN_BACKUP_PASSPHRASE='a passphrase' skein backup /srv/before-upgrade.bak");
      for (const server of servers) {
        await server.sh("systemctl disable skein");
        await server.reboot();
      }
      for (const server of servers) await server.sh(`${CHECKOUT}/${CLI} install`);

      await expectApp();
      const machines = await first.sh("skein machine ls");
      const version = (await first.sh(`${CHECKOUT}/${CLI} --version`)).match(/\d+\.\d+\.\d+/)?.[0];
      for (const server of servers) {
        expect(machines).to.match(new RegExp(`^${server.name} .* ${version}.* kernel`, "m"));
        expect(await server.sh("systemctl is-enabled skein")).to.equal("enabled\n");
      }
      await first.sh("skein service update --force --update-monitor 100ms db");
      await expectApp();
    });
  });
}
