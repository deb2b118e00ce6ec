/** The URLs of a local cluster act as a load balancer, for public ports and loopback ports. */
import { isPidAlive } from "@skein/cli/local/processes";
import { killProcess } from "@skein/common/system/process/kill";
import { findPortListeners } from "@skein/common/system/process/socket-owner";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { pause, until } from "../support/wait.ts";

const SERVER = `require("http").createServer((_, to) => to.end("ok")).listen(3000)`;
const NOBODY = 65_534;

async function request(port: number): Promise<string> {
  const options = { method: "POST", signal: AbortSignal.timeout(15_000) };
  return (await fetch(`http://127.0.0.1:${port}/`, options)).text();
}

for (const plane of selectRows({ full: ["loopback"], long: ["kernel", "rootless"] })) {
  describe(`the printed URL on the ${plane} plane`, function () {
    this.bail(true);
    let cluster: LocalCluster;
    let ports: readonly number[];

    const run = (name: string, ...flags: readonly string[]) =>
      cluster.skein(
        "run",
        `--name=${name}`,
        "--constraint=node.hostname==worker-1",
        "--workdir=/",
        ...flags,
        "--",
        "node",
        "-e",
        SERVER,
      );
    /** Waits until this many processes, the launcher included, have each socket. */
    const heldBy = async (count: number): Promise<void> => {
      for (const port of ports) {
        await until(
          30_000,
          `${count} processes have port ${port}`,
          async () => (await findPortListeners("127.0.0.1", port)).length === count,
        );
      }
    };
    /** Opens enough kept-alive connections to reach every node that accepts. */
    const expectAnswers = async (): Promise<void> => {
      const all = ports.flatMap((port) => Array.from({ length: 20 }, () => request(port)));
      expect([...new Set(await Promise.all(all))]).to.deep.equal(["ok"]);
    };
    const underLoad = async (...args: readonly string[]): Promise<void> => {
      let isDone = false;
      const load = async (): Promise<void> => {
        await expectAnswers();
        return isDone ? expectAnswers() : pause(50).then(load);
      };
      await Promise.all([load(), cluster.skein(...args).finally(() => (isDone = true))]);
    };

    before(async function () {
      // The other planes need root: for namespaces, or to become another user.
      if (plane !== "loopback") needRoot(this);
      cluster = new LocalCluster("url", plane === "rootless" ? NOBODY : undefined);
      await cluster.skein("up", "--detach", "--managers=1", "--workers=2", `--plane=${plane}`);
      ports = [await findFreePort(), await findFreePort()];
      await run("web", "-p", `${ports[0]}:3000`, "-p", `127.0.0.1:${ports[1]}:3000`);
      await heldBy(4);
    });
    after(() => cluster?.down());

    it("loses no request of kept-alive clients when a node is frozen or cut off", async () => {
      await underLoad("pause", "worker-2");
      await underLoad("resume", "worker-2");
      await heldBy(4);
      await underLoad("partition", "worker-2", "/", "rest", "--one-way");
      await heldBy(3);
    });

    it("leaves out a node that starts in the minority, until the partition heals", async () => {
      await cluster.skein("kill", "worker-2");
      await underLoad("start", "worker-2");
      await heldBy(3);
      await underLoad("heal");
      await heldBy(4);
      await expectAnswers();
    });

    it("uses the minority while the majority is frozen", async () => {
      await cluster.skein("partition", "worker-1,worker-2", "/", "rest");
      await heldBy(2);
      await cluster.skein("pause", "manager-1");
      await expectAnswers();
      await cluster.skein("resume", "manager-1");
      await heldBy(2);
      await cluster.skein("heal");
    });

    it("refuses clients while all nodes are dead", async () => {
      await cluster.skein("kill", "manager-1", "worker-1", "worker-2");
      await heldBy(0);
      await cluster.skein("start", "--all");
      await heldBy(4);
      await until(60_000, "the task serves", () =>
        expectAnswers().then(
          () => true,
          () => false,
        ),
      );
    });

    it("survives the launcher's death in a partition, and then a node's", async () => {
      await cluster.skein("partition", "worker-2", "/", "rest");
      const launcher = cluster.launcherPid();
      killProcess(launcher, "SIGKILL");
      await until(20_000, "the launcher is gone", () => !isPidAlive(launcher));
      await expectAnswers();

      const late = await findFreePort();
      await run("late", "-p", `127.0.0.1:${late}:3000`);
      expect(await request(late)).to.equal("ok");

      await cluster.skein("kill", "manager-1");
      await expectAnswers();
    });
  });
}
