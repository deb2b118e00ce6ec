/** `npm run test:systemd`: Skein on a real kernel with cgroup v2, and systemd as process 1. */
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { buildSync } from "esbuild";
import { buildTarball, CRASHES } from "../support/builds.ts";
import { testBackgroundWork } from "./background.ts";
import { MAKE_IMAGE, testContainers } from "./containers.ts";
import { Guest } from "./guest.ts";

const LIMITS = "--limit-cpu 0.5 --limit-memory 32M --limit-pids 9";
const LIMITED = "50000 100000 33554432 33554432 9";
const PROBE = "/usr/bin/env node /srv/limit.mjs";
const INSTALL = "/srv/package/packages/cli/bin/skein install";
const API = "curl -fsS --unix-socket /run/skein/skein.sock http://skein";
const WEB = "curl -fsS -m 30 -X POST http://127.0.0.2:8080";
const SERVER = 'require("http").createServer((q, s) => s.end(process.pid + "\\n")).listen(3000)';
/** SIGTERM from systemd would end it without the last note. */
const SLOW_TO_STOP = `trap "sleep 3; echo stopped >>/data/notes; exit" USR1
  echo started >>/data/notes; while sleep 1; do :; done`;
const NOTES = "cat $(find /var/lib/skein/volumes -name notes) </dev/null";

const guest = new Guest();

/** Runs the command in a login session of the ordinary user. The session ends with it. */
function asAda(command: string): Promise<string> {
  return guest.run(`runuser -l ada -c '${command}'`);
}

/** Returns the cgroup limits of the process with this command line. */
function readLimits(line: string): Promise<string> {
  const folder = `/sys/fs/cgroup$(cut -d: -f3 /proc/$pid/cgroup)`;
  const files = "cpu.max memory.max memory.swap.max pids.max";
  return guest.eventually(`pid=$(pgrep -fx '\\S*${line}') && cd ${folder} && cat ${files} | xargs`);
}

/** Returns the distinct responses of the published port while the script ran. */
function responsesDuring(script: string): Promise<string> {
  const load = `while [ -e /run/load ]; do ${WEB} || true; sleep 0.5; done >/run/answers 2>&1`;
  const end = "rm /run/load; wait; sort -u /run/answers";
  return guest.run(
    `touch /run/load; ${load} & (${script}) >/run/said 2>&1 || cat /run/said; ${end}`,
  );
}

before(async () => {
  const entryPoints = [fileURLToPath(new URL("limit-program.ts", import.meta.url))];
  const built = buildSync({
    entryPoints,
    bundle: true,
    platform: "node",
    format: "esm",
    write: false,
  });
  await guest.boot({
    "limit.mjs": Buffer.from(built.outputFiles[0]?.text ?? ""),
    "first.tgz": await buildTarball("1.0.0"),
    "next.tgz": await buildTarball("2.0.0"),
    "crash.tgz": await buildTarball("3.0.0", CRASHES),
  });
  await guest.run(`tar xzf /srv/first.tgz -C /srv; ${MAKE_IMAGE}`);
});
guest.explainFailures();
after(() => guest.switchOff());

describe("a server", () => {
  let reply = "";

  it("is installed, and runs four services with limits", async () => {
    await guest.run(`${INSTALL}; skein swarm init --advertise-addr 127.0.0.2
      create="skein service create --detach --name"
      $create web --limit-memory 200M -p 8080:3000 host node -e '${SERVER}'
      $create db ${LIMITS} --mount source=db,target=/data host \\
        sh -c 'echo started >>/data/log; exec sleep 99999'
      $create leak ${LIMITS} --restart-condition none host tail /dev/zero
      ${API}/images/create?fromSrc=-\\&repo=box --data-binary @/srv/box.tar
      $create boxed ${LIMITS} box sleep 77777`);
    reply = await guest.eventually(WEB);
    expect(await readLimits("sleep 99999")).to.equal(LIMITED);
    expect(await readLimits("sleep 77777")).to.equal(LIMITED);
    await guest.eventually(`${API}/tasks | grep 'exit (137): killed for lack of memory'`);
    expect(await guest.run("systemctl is-active skein-tasks.scope")).to.equal("active");
  });

  testBackgroundWork(guest, (script) => guest.run(script), "systemctl");

  it("keeps serving while its agent restarts", async () => {
    const back = `until ${API}/skein/v1/machines/self | grep -q connected.:true; do sleep 1; done`;
    const restart = `systemctl daemon-reload; systemctl restart skein; timeout 60 sh -c '${back}'`;
    expect(await responsesDuring(restart)).to.equal(reply);
  });

  it("keeps serving and accepts writes when its clock jumps an hour either way", async () => {
    const jumps = `for jump in +1 -2 +1; do date -s "$jump hours"; sleep 2
      echo x | skein config create "at-$(date +%s)" - || exit; done`;
    expect(await responsesDuring(jumps)).to.equal(reply);
  });

  it("keeps serving during an upgrade", async () => {
    expect(await responsesDuring("skein upgrade /srv/next.tgz")).to.equal(reply);
    expect(await readLimits("sleep 99999")).to.equal(LIMITED);
    expect(await readLimits("sleep 77777")).to.equal(LIMITED);
  });

  it("has its tasks, data and last good version after a reboot amid a bad upgrade", async () => {
    await guest.run(`${API}/skein/v1/machines/self/upgrade --data-binary @/srv/crash.tgz`);
    await guest.eventually("ls -d /usr/local/lib/skein/trial-*");
    await guest.reboot();
    await guest.eventually(WEB);
    expect(await readLimits("sleep 99999")).to.equal(LIMITED);
    expect(await readLimits("sleep 77777")).to.equal(LIMITED);
    const log = await guest.run("cat $(find /var/lib/skein/volumes -name log)");
    expect(log).to.equal("started\nstarted");
    expect(await guest.run("skein machine ls")).to.match(/2\.0\.0-.*cpu,memory,pids.*interrupted/s);
  });

  it("stops a task with its own signal and grace period at a reboot, and only then", async () => {
    await guest.run(`skein service create --detach --name slow --mount source=slow,target=/data \\
      --stop-signal SIGUSR1 --stop-grace-period 30s host sh -c '${SLOW_TO_STOP}'`);
    await guest.eventually(`${NOTES} | grep started`);
    await guest.run("systemctl stop skein; systemctl start skein");
    await guest.eventually(`${API}/skein/v1/machines/self | grep connected.:true`);
    await guest.reboot();
    await guest.eventually(`${NOTES} | grep -c started | grep -x 2`);
    expect(await guest.run(NOTES)).to.equal("started\nstopped\nstarted");
    expect(await guest.run("skein service ps slow")).not.to.match(/failed/i);
  });

  it("does so too if its agent was stopped before the reboot", async () => {
    await guest.reboot("systemctl stop skein; systemctl reboot");
    await guest.eventually(`${NOTES} | grep -c started | grep -x 3`);
    expect(await guest.run(NOTES)).to.equal("started\nstopped\nstarted\nstopped\nstarted");
  });

  it("leaves no unit and no process when it is uninstalled", async () => {
    await guest.run("skein swarm leave --force; skein uninstall");
    await guest.eventually("! systemctl list-units --all | grep 'skei[n]' && ! pgrep -x node");
  });
});

describe("limits", () => {
  const plain = `printf '%s\\n' '[Service]' Type=oneshot KillMode=process 'ExecStart=${PROBE}' \\
    StandardOutput=truncate:/run/said >/run/systemd/system/plain.service
    systemctl daemon-reload; systemctl restart plain; cat /run/said`;
  const withoutSystemd = (group: string): string =>
    `mkdir -p /sys/fs/cgroup/${group}; echo $$ >/sys/fs/cgroup/${group}/cgroup.procs
     unshare --mount --cgroup sh -ec 'mount -t tmpfs none /run/systemd; umount /sys/fs/cgroup
       mount -t cgroup2 none /sys/fs/cgroup; ${PROBE}'`;
  const directories = {
    "in a unit without delegation": plain,
    "when that unit starts again beside its task": plain,
    "in a delegated unit with User=": `systemd-run -qP -p User=ada -p Delegate=yes ${PROBE}`,
    "in the root group": withoutSystemd(""),
    "in a container's group": withoutSystemd("container"),
  };
  for (const [directory, script] of Object.entries(directories)) {
    it(`hold ${directory}`, async () => expect(await guest.run(script)).to.equal(LIMITED));
  }

  it("hold in a user's login once that user lingers", async () => {
    expect(await asAda(PROBE)).to.include("loginctl enable-linger");
    await guest.run("loginctl enable-linger ada");
    expect(await asAda(`${PROBE}; ${PROBE}`)).to.equal(`${LIMITED}\n${LIMITED}`);
  });
});

for (const isRoot of [true, false]) {
  describe(`containers of ${isRoot ? "root" : "a user"}`, () => {
    const run = isRoot ? (script: string) => guest.run(script) : asAda;
    const systemctl = isRoot ? "systemctl" : "systemctl --user";
    before(async () => {
      if (!isRoot) await guest.run("loginctl enable-linger ada");
      await run(INSTALL);
    });
    testContainers(guest, {
      isRoot,
      socket: isRoot ? "/run/skein/skein.sock" : "/home/ada/.local/state/skein-node/skein.sock",
      restart: () => run(`${systemctl} daemon-reload; ${systemctl} restart skein`),
    });
    after(() => run("skein uninstall"));
  });
}

describe("a user's node", () => {
  it("keeps running after logout, with limits and secrets", async () => {
    await guest.run("loginctl enable-linger ada");
    await asAda(INSTALL);
    await asAda(`skein swarm init --advertise-addr 127.0.0.3; echo hush | skein secret create s -
      skein service create --detach --name own ${LIMITS} --secret s host sleep 88888`);
    expect(await readLimits("sleep 88888")).to.equal(LIMITED);
    const secret = "cat /proc/$(pgrep -fx '\\S*sleep 88888')/root/run/secrets/s";
    expect(await guest.run(secret)).to.equal("hush");
  });

  testBackgroundWork(guest, asAda, "systemctl --user");
});
