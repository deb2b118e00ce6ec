/**
 * Follows docs/operations/full-disk.md on the only server, whose ext4 disk has no free block or no
 * free inode. A container of root takes whatever is freed, the Raft log is down to its reserve, and
 * the node has restarted in that state. At the end the server boots on a full disk.
 */
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { requestApi } from "../support/api-client.ts";
import { Server } from "../support/server.ts";
import { canUseLoopDisks, LoopDisk } from "../support/server-disk.ts";
import { until } from "../support/wait.ts";
import { IMPORT_BOX } from "./boot/late-server.ts";

const DEADLINE_MS = 60_000;
const STATE = "/var/lib/skein";
const SCHEDULE = "skein backup --schedule '0 3 1 1 *' --passphrase-file /srv/passphrase";

/** `fill` takes most of the disk quickly. The container repeats `take`. */
const SHORTAGES = [
  {
    name: "block",
    fill: "fallocate -l 2G /srv/filler",
    take: "busybox dd if=/dev/zero bs=4k >>/taken",
  },
  { name: "inode", fill: "true", take: "while true >/taken-$n; do n=$((n+1)); done" },
];

const SET_UP = `${IMPORT_BOX}
  mkdir /srv/app; cd /srv/app
  printf 'FROM box\\nRUN echo 1 >/version\\n' >Dockerfile
  echo '{ volumes: { data: {} }, services: { db: { image: box, command: sleep 9999,
    stop_signal: KILL, volumes: ["data:/data"] } } }' >compose.yml
  skein stack deploy app
  docker service update -d --label-add 'skein.snapshot.schedule=0 3 * * *' app_db
  skein build -t old .
  tar -c Dockerfile | docker import -
  skein bundle push site .
  docker service create -qd --name web --stop-signal KILL box sh -c 'echo >/more >/junk; sleep 9999'
  docker run -d --name idle box sleep 9999
  docker volume create spare
  echo 'a passphrase for this test only' >/srv/passphrase
  ${SCHEDULE} --keep 5`;

describe("the only server", function () {
  this.timeout(10 * DEADLINE_MS);
  const hosts = new BridgedHosts(1);
  let server: Server;

  const waitFor = (line: string) => until(DEADLINE_MS, line, () => server.sh(`${line} && echo ok`));
  const waitForEmpty = (line: string) => waitFor(`out=$(${line}); echo "$out"; [ -z "$out" ]`);
  const waitUntilFull = () => waitFor("rm -f /srv/probe; ! (echo >/srv/probe)");
  const listDaemons = () =>
    server.sh(`for at in . manager; do stat -c '%i %Y' ${STATE}/$at/lock; done`);

  async function exhaustLog(): Promise<void> {
    const Data = Buffer.alloc(100_000, 1).toString("base64");
    for (let at = 0; at < 200; at += 1) {
      const request = { body: { Name: `c${at}`, Data }, timeoutMs: DEADLINE_MS };
      const { status, message } = await requestApi(server.socket, "POST /configs/create", request);
      if (status !== 201) return void expect(message).to.include("the leader's disk is full");
    }
    expect.fail("the log still has room");
  }

  async function free(command: string, remains: string): Promise<void> {
    await waitUntilFull();
    await server.sh(command);
    await waitForEmpty(remains);
  }

  before(function () {
    needContainerNetworks(this);
    // A container may have no loop devices.
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
  });
  beforeEach(async () => {
    await hosts.make();
    const disk = await LoopDisk.create({ flushes: false, size: "1G", inodes: 8192 });
    server = new Server("server", hosts, 1, disk);
  });
  afterEach(async function () {
    if (this.currentTest?.state === "failed") console.log(server.log.slice(-8000));
    await server.remove();
    await hosts.remove();
  });

  for (const { name, fill, take } of SHORTAGES) {
    it(`frees space without a free ${name}, and recovers`, async () => {
      await server.addStartupCommand("mount --bind /var/tmp /tmp");
      await server.sh(`${findPackageRoot()}/packages/cli/bin/skein install
        docker swarm init --advertise-addr ${server.address}; ${SET_UP}`);
      await waitFor(`ls ${STATE}/backups/*.bak`);
      await waitFor("skein volume snapshot app_data");
      await server.sh("docker service update -d --label-rm skein.snapshot.schedule app_db");
      await waitFor("skein exec web busybox ls /junk");
      const writer = `until [ -e /go ]; do sleep 0.1; done; while :; do ${take}; sleep 0.02; done`;
      await server.sh(`cd ${STATE}/backups; file=$(ls)
        for year in 2001 2002; do cp $file $(echo $file | sed -E "s/[0-9]{4}/$year/"); done
        docker run -d --name writer box sh -c 'exec 2>/dev/null; ${writer}'
        docker exec writer busybox touch /taken /go; ${fill} || true`);
      await waitUntilFull();
      await exhaustLog();

      await server.sh("systemctl restart skein");
      await waitFor("docker node ls | grep 'Ready.*Leader'");
      await waitFor("skein exec web busybox true");
      const daemons = await listDaemons();

      expect(await server.sh("skein system df")).to.match(/^server .*\d ?Mi?B/m);
      await free("skein build --prune", `ls ${STATE}/build/layers`);
      await free("skein image prune", "docker images -qf dangling=true");
      await free("skein image rm old", "docker images -q old");
      const archive = `grep -rl stop_signal --exclude-dir=raft ${STATE}/manager`;
      await server.sh(archive);
      await free("skein bundle rm site", `${archive} || true`);
      await free("skein exec web busybox rm /junk", `find ${STATE}/tasks -name junk`);
      await free("docker rm -f idle", "docker ps -aqf name=idle");
      await free("skein service rm web", `find ${STATE}/tasks -name more`);
      const standbys = `find ${STATE}/volumes -path '*/.*/_data'`;
      const [, copy] = /\/\.standby\/([^/]+)/.exec(await server.sh(standbys)) ?? [];
      await free(`skein volume discard app_data --copy ${copy} --yes`, standbys);
      await free("skein stack rm app", "docker ps -aqf name=app_db");
      await free("skein volume rm spare", `find ${STATE}/volumes -name spare`);
      await free("skein volume prune --all --yes", "skein volume ls | sed -n /app_data/p");
      await free(`${SCHEDULE} --keep 1 || true`, `find ${STATE}/backups -name '*-2001*'`);

      await server.sh("docker rm -f writer; rm -f /srv/filler");
      await waitFor("echo 1 | docker config create after -");
      await server.sh("cd /srv/app; skein build -t new .; skein stack deploy app");
      await waitFor(`[ -s ${STATE}/ballast/0 ]`);
      expect(await listDaemons(), "the same processes").to.equal(daemons);

      // The server itself needs space to boot, so the disk fills just before the node starts.
      const script = `systemd-run sh /srv/writer; ${fill}; while echo >/probe; do rm /probe; done`;
      await server.sh(`touch /go /taken; echo 'exec 2>/dev/null; ${writer}' >/srv/writer`);
      await server.addStartupCommand(`if [ -e /armed ]; then set +e; ${script}; fi; true`);
      await server.sh("touch /armed");
      await server.reboot();
      await waitFor("docker node ls | grep 'Ready.*Leader'");
      await free("skein stack rm app", "docker ps -aqf name=app_db");
      await free("skein volume prune --all --yes", `find ${STATE}/volumes -name app_data`);
    });
  }
});
