/** Servers that crash, lose power and reboot while their cluster has no majority. */
import { once } from "node:events";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { BUSYBOX, needContainerNetworks } from "../images/busybox.ts";
import { Server } from "../support/server.ts";
import { IS_LONG, selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const PASSWORD = "sesame-7391";
/** `/db` serves its secret and the first line of its volume. `/app` passes on what `db` serves. */
const IMAGE = `
mkdir -p /run/i/bin /run/i/www/cgi-bin; cd /run/i; cp ${BUSYBOX} bin/busybox
for name in sh cat echo wget httpd hostname; do ln -s busybox bin/$name; done
cgi() { printf '#!/bin/sh\\necho; %s\\n' "$2" >www/cgi-bin/$1; chmod +x www/cgi-bin/$1; }
cgi db '[ -e /data/row ] || echo row $$ >/data/row; cat /run/secrets/* /data/row'
cgi app 'wget -qO- http://db/cgi-bin/db'
cgi config 'cat /motd'
tar -c . | docker import - box`;
const FILES = `
printf '${PASSWORD} ' | docker secret create password -
printf hello | docker config create motd -
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.example \\
  -keyout /run/key -out /run/crt
cat /run/crt /run/key | docker secret create tls -
docker network create -d overlay back`;

function poll<T>(what: string, check: Parameters<typeof until<T>>[2]): Promise<T> {
  return until<T>(DEADLINE_MS, what, async () => {
    await pause(250);
    return check();
  });
}

/** Three managers, and `workers` further servers. Create it in a `describe`. */
class Servers {
  readonly hosts: BridgedHosts;
  readonly #all: Server[] = [];

  constructor(plane: string, workers: number) {
    this.hosts = new BridgedHosts(3 + workers);
    const all = this.#all;
    const start = () => this.#start(plane, 3 + workers);
    before(function () {
      needContainerNetworks(this);
      return start();
    });
    afterEach(function () {
      if (this.currentTest?.state !== "failed") return;
      for (const { name, log } of all) process.stdout.write(`${name}:\n${log.slice(-4000)}\n`);
    });
    after(async () => {
      for (const one of all) await one.remove();
      await this.hosts.remove();
    });
  }

  readonly server = (at: number): Server => this.#all[at - 1] ?? expect.fail(`no server ${at}`);
  readonly cutPower = (...ats: number[]) =>
    Promise.all(ats.map((at) => this.server(at).cutPower()));
  readonly boot = (...ats: number[]) => Promise.all(ats.map((at) => this.server(at).boot()));

  /** Boots the servers that are off, and waits for a leader and for every node. */
  readonly bootAll = async (): Promise<void> => {
    await Promise.all(this.#all.filter(({ isOn }) => !isOn).map((one) => one.boot()));
    await poll("all nodes are ready", async () => {
      const list = await this.server(1).sh("docker node ls");
      const count = (pattern: RegExp) => list.match(pattern)?.length;
      return count(/Ready/g) === this.#all.length && count(/Leader|Reachable/g) === 3;
    });
  };

  /** The process's last argument has its service's name, by which `pid` finds it. */
  readonly create = async (name: string, at: number, flags: string): Promise<void> => {
    const options = `--network back --stop-grace-period 0s --constraint node.hostname==s${at}`;
    const command = `box httpd -f -h /www -r service-${name}`;
    const first = this.server(1);
    await first.sh(`docker service create -q -d --name ${name} ${options} ${flags} ${command}`);
    await poll(`${name} runs`, () => first.sh(`docker service ls -f name=${name} | grep 1/1`));
  };

  /** The oldest such process, because the server forks for each request. Empty if there is none. */
  readonly pid = async (at: number, name: string): Promise<string> =>
    (await this.server(at).sh(`pgrep -o -f '^httpd .*service-${name}$' || true`)).trim();

  readonly waitForStatus = (at: number, pattern: RegExp) =>
    poll<string>(`the status matches ${pattern}`, async () => {
      const status = await this.server(at).sh("skein status");
      if (!pattern.test(status)) throw new Error(status);
      return status;
    });

  readonly getPage = (at: number, port: number, path: string) =>
    poll<string>(`s${at} serves ${path}`, async () => {
      const url = `http://${this.hosts.address(at)}:${port}/cgi-bin/${path}`;
      const response = await fetch(url, { signal: AbortSignal.timeout(3000) });
      const body = await response.text();
      return response.ok && body;
    });

  readonly getShop = (at: number) =>
    poll<string>(`s${at} serves the app`, async () => {
      const target = { host: this.hosts.address(at), port: 8443, path: "/cgi-bin/app" };
      const signal = AbortSignal.timeout(3000);
      const sent = request({ ...target, rejectUnauthorized: false, agent: false, signal });
      const [response] = await once(sent.end(), "response");
      const body = await text(response);
      return body.startsWith(PASSWORD) && body;
    });

  async #start(plane: string, count: number): Promise<void> {
    await this.hosts.make();
    for (let at = 1; at <= count; at += 1) this.#all.push(new Server(`s${at}`, this.hosts, at));
    const install = `${findPackageRoot()}/packages/cli/bin/skein install -- --plane ${plane}`;
    await Promise.all(this.#all.map((one) => one.sh(install)));
    const first = this.server(1);
    await first.sh(`docker swarm init --advertise-addr ${first.address}\n${IMAGE}\n${FILES}`);
    for (const one of this.#all.slice(1)) {
      const role = one.at > 3 ? "worker" : "manager";
      const token = (await first.sh(`docker swarm join-token -q ${role}`)).trim();
      await one.sh(`docker swarm join --token ${token} ${first.address}:2377`);
    }
    await this.bootAll();
  }
}

const DB = "--secret password --mount src=data,dst=/data";
const APP = "-p 8443:80 --label skein.tls=tls";

for (const plane of selectRows({ full: ["loopback"], long: ["kernel"] })) {
  describe(`the last of three servers, on the ${plane} plane`, function () {
    this.timeout(2 * DEADLINE_MS);
    const { server, create, cutPower, boot, bootAll, pid, getShop, waitForStatus } = new Servers(
      plane,
      0,
    );
    let page = "";

    it("starts a crashed database again", async () => {
      await Promise.all([create("db", 1, DB), create("app", 1, APP)]);
      page = await getShop(1);
      await cutPower(2, 3);
      await waitForStatus(1, /without a leader/);
      await server(1).sh(`kill -9 ${await pid(1, "db")}`);
      expect(await getShop(1)).to.equal(page);
    });

    it("serves HTTPS from its app, database, secret and volume after a power cut", async () => {
      await cutPower(1);
      await boot(1);
      expect(await getShop(1)).to.equal(page);
      const table =
        /s1 runs its last assignments without a leader:\n.*\napp\.1 +running *\ndb\.1 +running/;
      await waitForStatus(1, table);
      expect(await server(1).sh("skein doctor || true")).to.match(table);
      expect(await server(1).sh(`grep -rl ${PASSWORD} /var/lib /var/cache || true`)).to.equal("");
    });

    it("keeps its processes when a leader returns", async () => {
      const before = [await pid(1, "db"), await pid(1, "app")];
      await bootAll();
      expect(await getShop(2)).to.equal(page);
      expect(await waitForStatus(1, /app +1\/1.*\ndb +1\/1/)).not.to.include("without a leader");
      expect([await pid(1, "db"), await pid(1, "app")]).to.deep.equal(before);
    });
  });
}

if (IS_LONG) {
  describe("servers that boot without a majority", function () {
    this.timeout(3 * DEADLINE_MS);
    const rig = new Servers("loopback", 2);
    const { hosts, server, create, cutPower, boot, bootAll, pid, waitForStatus } = rig;

    afterEach(async function () {
      if (this.currentTest?.state === "failed") return;
      await hosts.heal();
      await bootAll();
      await server(1).sh("docker service ls -q | xargs -r docker service rm");
    });

    /** Removes `name` while s4 is off, and waits until `witness` no longer publishes its port. */
    async function removeBehindItsBack(name: string, witness: number): Promise<void> {
      await create(name, 4, "-p 8081:80");
      await create("kept", 4, "-p 8082:80 --config motd");
      await cutPower(4);
      await server(1).sh(`docker service rm ${name}`);
      await poll("the port closes", () => server(witness).sh("! ss -ltn | grep -q :8081"));
    }

    it("start a worker's task that has a config, and hold back one with a secret", async () => {
      await create("vault", 4, "--secret password");
      await server(1).sh("printf old | docker config create news -");
      await create("site", 4, "-p 8080:80 --config src=news,target=/motd");
      await server(1).sh("printf new | skein config update news -");
      await poll("the update ends", () => server(1).sh("skein status | grep 'site.*completed'"));
      await cutPower(1, 2, 3, 4);
      await boot(4);
      expect(await rig.getPage(4, 8080, "config")).to.equal("new");
      await waitForStatus(4, /vault\.1 +waiting +.*secret password.*\nsite\.1 +running/);
      expect(await server(4).sh(`grep -rl ${PASSWORD} /var/lib /var/cache || true`)).to.equal("");
      await bootAll();
      await poll("the task runs", async () => (await pid(4, "vault")) !== "");
    });

    for (const [peer, off, witness] of [
      ["a manager without a leader", [2, 3, 5], 1],
      ["another worker", [1, 2, 3], 5],
    ] as const) {
      it(`do not start what ${peer} knows was removed`, async () => {
        const name = `gone${witness}`;
        await removeBehindItsBack(name, witness);
        await cutPower(...off);
        const logged = server(4).log.length;
        await boot(4);
        expect(await rig.getPage(4, 8082, "config")).to.equal("hello");
        await waitForStatus(4, new RegExp(`${name}\\.1 +withdrawn +its service was removed`));
        expect(server(4).log.slice(logged)).not.to.match(new RegExp(`restarting a task.*${name}`));
        expect(await server(4).sh("ss -ltn")).not.to.include(":8081");
      });
    }

    it("stop an outdated task when they meet a peer, and for good", async () => {
      await removeBehindItsBack("stale", 1);
      await cutPower(2, 3, 5);
      await hosts.partition([4], [1]);
      await boot(4);
      await poll("the isolated node runs it", async () => (await pid(4, "stale")) !== "");
      await hosts.heal();
      await poll("it stops", async () => (await pid(4, "stale")) === "");
      await cutPower(1, 4);
      await boot(4);
      expect(await waitForStatus(4, /kept\.1 +running/)).not.to.match(/stale\.1 +running/);
      expect(await pid(4, "stale")).to.equal("");
    });

    it("serve an app and its database on two nodes after an orderly shutdown", async () => {
      await create("db", 1, DB);
      await create("app", 4, APP);
      const page = await rig.getShop(1);
      for (const at of [4, 1]) await server(at).shutDown();
      await cutPower(2, 3, 5);
      await boot(1, 4);
      expect(await rig.getShop(1)).to.equal(page);
      await bootAll();
      expect(await rig.getShop(2)).to.equal(page);
    });

    it("start nothing while they are locked", async () => {
      await create("db", 1, DB);
      await create("app", 1, APP);
      const page = await rig.getShop(1);
      await server(1).sh("docker swarm update --autolock");
      const key = (await server(1).sh("docker swarm unlock-key -q")).trim();
      const unlock = (at: number) =>
        poll("the node unlocks", () => server(at).sh(`echo ${key} | docker swarm unlock; echo ok`));
      await cutPower(1, 2, 3);
      await boot(1);
      await poll("it is locked", () => server(1).sh("docker info | grep locked"));
      await pause(15_000);
      expect([await pid(1, "db"), await pid(1, "app")]).to.deep.equal(["", ""]);
      await unlock(1);
      expect(await rig.getShop(1)).to.equal(page);
      await boot(2, 3);
      for (const at of [2, 3]) {
        await server(at).waitForNode();
        if ((await server(at).sh("docker info")).includes("locked")) await unlock(at);
      }
    });
  });
}
