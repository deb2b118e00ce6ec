/** Fault commands on hosts that hide the environment and the open files of a task. */
import { expect } from "chai";
import { EmulatedHost } from "../support/hosts.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";

/** One process is an orphan in the task's session, one has a session of its own, one is neither. */
const TASK = `(sleep 7001 &); perl -MPOSIX -e "setsid; exec qw(sleep 7002)" & exec sleep 7003`;

// In the full tier, one-address.test.ts kills nodes and their tasks on a Mac.
for (const kind of selectRows({ full: ["container"], long: ["mac"] })) {
  describe(`fault commands on an emulated ${kind}`, () => {
    let host: EmulatedHost;
    const ps = () => host.ok("ps -A -ww -o pid= -o state= -o command=");
    /** Each is a pid and a state. */
    const listSleepers = async (): Promise<readonly string[]> =>
      (await ps()).match(/\d+ +\w(?= +\S*sleep 700\d$)/gm) ?? [];
    const waitForSleepers = (count: number, state = "S") =>
      until(60_000, `${count} processes are in state ${state}`, async () => {
        const found = (await listSleepers()).filter((row) => row.endsWith(state));
        return found.length === count && found;
      });
    const canExec = async () => (await host.run("skein exec web true")).code === 0;
    const waitForTask = () => until(60_000, "the task runs", canExec);
    const startExec = async () => {
      await waitForTask();
      await host.ok("skein exec web sleep 7004 >/dev/null 2>&1 &");
      await waitForSleepers(4);
    };

    before(async () => {
      host = await EmulatedHost.start(kind);
      await host.ok("skein up --managers 1 --workers 1 --detach --no-dashboard");
      await host.ok(`skein run --name web --restart-delay 0s -- sh -c '${TASK}'`);
    });
    after(() => host.stop());

    it("kills a task, as kill advises for its service", async () => {
      const old = await waitForSleepers(3);
      const advice = /^Run: (.*)/m.exec((await host.run("skein kill web")).err)?.[1];
      expect(await host.ok(`${advice}`)).to.equal("killed web.1 on worker-1 (4 processes)\n");
      expect((await listSleepers()).filter((row) => old.includes(row))).to.deep.equal([]);
      await waitForSleepers(3);
      expect((await host.run("skein kill web.2")).err).to.include("Run: skein ps web");
    });

    it("pauses and resumes all processes of a task", async () => {
      await host.ok("skein pause worker-1");
      await waitForSleepers(3, "T");
      await host.ok("skein resume worker-1");
      await waitForSleepers(3);
    });

    it("kills a node with its tasks and exec commands, and starts it again", async () => {
      await startExec();
      await host.ok("skein kill worker-1");
      expect(await listSleepers()).to.deep.equal([]);
      expect(await host.ok("skein start --all")).to.include("started worker-1");
      await waitForSleepers(3);
    });

    it("leaves nothing running after down", async () => {
      await startExec();
      await host.ok("skein down --purge");
      expect(await listSleepers()).to.deep.equal([]);
      expect(await ps()).not.to.match(/skein-task|(worker|manager)\/dist/);
    });
  });
}
