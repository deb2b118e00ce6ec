/** Fault commands on hosts that hide the environment and the open files of a task. */
import { expect } from "chai";
import { EmulatedHost, HOST_CHECKOUT, type HostKind } from "../support/hosts.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { ALONE, JOINED, type Layout, Pi } from "./pi.ts";

/** One process is an orphan in the task's session, one has a session of its own, one is neither. */
const TASK = `(sleep 7001 &); perl -MPOSIX -e "setsid; exec qw(sleep 7002)" & exec sleep 7003`;

// In the full tier, one-address.test.ts kills nodes and their tasks on a Mac.
const ROWS: readonly (readonly [HostKind, Layout])[] = selectRows({
  full: [["container", ALONE]],
  long: [["mac", ALONE], ...JOINED.map((each) => ["linux", each] as const)],
});

for (const [kind, layout] of ROWS) {
  describe(`fault commands on an emulated ${kind}, ${layout.title}`, function () {
    this.timeout(300_000);
    let host: EmulatedHost;
    let pi: Pi;
    const ps = (on = host) => on.ok("ps -A -ww -o pid= -o state= -o command=");
    /** Each is a pid and a state. */
    const listSleepers = async (on = host): Promise<readonly string[]> =>
      (await ps(on)).match(/\d+ +\w(?= +\S*sleep 700\d$)/gm) ?? [];
    const waitForSleepers = (count: number, state = "S", on = host) =>
      until(60_000, `${count} processes are in state ${state}`, async () => {
        const found = (await listSleepers(on)).filter((row) => row.endsWith(state));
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
      const managers = layout.role === "manager" ? 3 : 1;
      await host.ok(`skein up --managers ${managers} --workers 1 --detach --no-dashboard`);
      if (layout !== ALONE) {
        pi = await Pi.start(host);
        await pi.join(layout);
      }
      await host.ok(`skein run --name web --restart-delay 0s -- sh -c '${TASK}'`);
    });
    after(() => Promise.all([host.stop(), pi?.stop()]));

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

    if (layout !== ALONE) {
      /** A joined manager is named as the leader. */
      const findName = async (): Promise<string> => {
        if (layout.role === "worker") return "pi";
        await pi.lead();
        return "leader";
      };

      it("prints the command that kills a task on pi", async () => {
        const there = `--constraint node.hostname==pi --bundle ${HOST_CHECKOUT}/examples/hello`;
        await host.ok(`skein run --name far --restart-delay 0s ${there} -- sleep 7005`);
        const [old] = await waitForSleepers(1, "S", pi.reader.host);
        await pi.relay("skein kill far.1");
        await until(60_000, "the task is replaced", async () => {
          const [now] = await waitForSleepers(1, "S", pi.reader.host);
          return now !== old;
        });
      });

      it("prints the commands that pause and resume pi", async () => {
        await pi.relay(`skein pause ${await findName()}`);
        await pi.waitUntil("down");
        await pi.relay("skein resume pi");
        await pi.waitUntil("ready");
      });

      it("prints the commands that kill pi with its task, and start it", async () => {
        await waitForSleepers(1, "S", pi.reader.host);
        await pi.relay(`skein kill ${await findName()}`);
        expect(await listSleepers(pi.reader.host)).to.deep.equal([]);
        await pi.waitUntil("down");
        await pi.relay("skein start pi");
        await waitForSleepers(1, "S", pi.reader.host);
        await waitForSleepers(3);
      });
    }

    it("leaves nothing running after down", async () => {
      await startExec();
      await host.ok("skein down --purge");
      expect(await listSleepers()).to.deep.equal([]);
      expect(await ps()).not.to.match(/skein-task|(worker|manager)\/dist/);
    });
  });
}
