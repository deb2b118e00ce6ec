/** Background work under systemd and cgroup v2: it ranks below tasks, and ends with its node. */
import { expect } from "chai";
import type { Guest } from "./guest.ts";

/** The task fills its volume, and then uses all the CPU that it gets while `busy` exists. */
const HOG = `skein service create --detach --name hog --mount source=big,target=/data \\
  --label "skein.snapshot.schedule=0 0 29 2 *" host sh -c "yes | head -c 100M >/data/big
    while :; do [ -e /data/busy ] || sleep 1; done" hog-task`;
const FIND_TASK = "pgrep -of '^[^ ]*sh -c yes.* hog-tas[k]$'";
const FIND_COPY = "pgrep -f '^[^ ]*node .*volume-cop[y].*capture'";
const FIND_TAR = "pgrep -x tar";

const groupOf = (pid: string): string => `/sys/fs/cgroup$(cut -d: -f3 /proc/${pid}/cgroup)`;

/** Adds the tests to the current suite. `run` runs a script as the user of a one-node cluster. */
export function testBackgroundWork(
  guest: Guest,
  run: (script: string) => Promise<string>,
  systemctl: string,
): void {
  let task = "";

  /** Stops the work, so that it can neither finish nor notice by itself that its node is gone. */
  async function catchWork(command: string, find: string): Promise<string> {
    const watch = `until ${find} >/run/work; do sleep 0.05; done; kill -STOP $(cat /run/work)`;
    await guest.run(`rm -f /run/caught; (${watch}; cp /run/work /run/caught) >/dev/null 2>&1 &`);
    await run(`${command} >/dev/null 2>&1 &`);
    const pid = await guest.eventually("grep . /run/caught");
    const taskGroup = await guest.run(`echo ${groupOf(task)}`);
    expect(taskGroup).to.include("/skein-tasks.scope/");
    const rank = `cd /proc; echo ${groupOf(pid)} $(cat ${pid}/oom_score_adj ${task}/oom_score_adj)`;
    const [group, score, taskScore] = (await guest.run(rank)).split(" ");
    expect(group).to.equal(taskGroup.replace(/[^/]+$/, "background"));
    expect(Number(score)).to.be.above(Number(taskScore)).and.equal(1000);
    return pid;
  }

  it("gives a snapshot's copy a quarter of a task's CPU, and ends it with the node", async () => {
    await run(HOG);
    task = await guest.eventually(FIND_TASK);
    // An earlier node of the guest may have left a volume of the same name.
    const volume = `/proc/${task}/root/data`;
    const busy = `${volume}/busy`;
    await guest.eventually(`find ${volume}/big -size 100M | grep .`);
    const copy = await catchWork("skein volume snapshot big", FIND_COPY);
    const usage = `cat ${groupOf(copy)}/cpu.stat ${groupOf(task)}/cpu.stat | grep usage_usec`;
    const shown = await guest.run(`touch ${busy}; sleep 1.5; kill -CONT ${copy}
      ${usage}; sleep 3; ${usage}; kill -STOP ${copy}; rm ${busy}`);
    const [copyBefore = 0, taskBefore = 0, copyAfter = 0, taskAfter = 0] =
      shown.match(/\d+/g)?.map(Number) ?? [];
    expect((copyAfter - copyBefore) / (taskAfter - taskBefore)).to.be.within(0.15, 0.3);
    await run(`${systemctl} stop skein`);
    await guest.eventually(`test ! -e /proc/${copy}`);
    expect(await guest.run(FIND_TASK)).to.equal(task);
  });

  it("ranks a backup below tasks after a restart, and ends it with a killed node", async () => {
    await run(`${systemctl} start skein
      for i in $(seq 30); do skein volume ls | grep -q big && break; sleep 2; done`);
    const tar = await catchWork("skein volume backup --live big ~/big.tgz", FIND_TAR);
    await run(`kill -KILL $(${systemctl} show --value -p MainPID skein)`);
    await guest.eventually(`test ! -e /proc/${tar}`);
    expect(await guest.run(FIND_TASK)).to.equal(task);
    await run("for i in $(seq 30); do skein service rm hog && exit; sleep 2; done; false");
  });
}
