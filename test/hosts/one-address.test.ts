/** A local cluster on a machine like a Mac: only 127.0.0.1/32, and no /proc. */
import { expect } from "chai";
import { EmulatedHost, HOST_CHECKOUT } from "../support/hosts.ts";

const VISIT = `
import { execSync } from "node:child_process";
import { startCluster } from "skein";
const cluster = await startCluster({ managers: 3, workers: 2 });
const command = ["node", "examples/hello/server.js"];
const { url, nodeUrls } = await cluster.run({ name: "web", command, replicas: 3, port: 3000 });
const curl = (at = url) => String(execSync("curl -sSf " + at)).match(/web\\.\\d/)[0];
const allAnswer = () => new Set([curl(), curl(), curl()]).size === 3;
await cluster.until(allAnswer);
const answers = (at) => fetch(at).then((response) => response.ok, () => false);
for (const each of Object.values(nodeUrls)) await cluster.until(() => answers(each));
const replicas = await cluster.replicas("web");
const reached = replicas.flatMap(({ address }) => [curl(address), curl(address)]).join();
const printed = await cluster.skein("run", "--name=own", "-p", "127.0.0.1::3000", "--", ...command);
await cluster.until(() => answers(printed.match(/http:\\S+/)[0]));
await cluster.removeService("own");
const inTerminal = "stty rows 33 cols 99; skein --host " + cluster.host + " exec -t web stty size";
const size = String(execSync("true | script -q /dev/null /bin/sh -c '" + inTerminal + "'"));
const lesson = await cluster.skein("learn", "partition", "--yes");
await cluster.until(allAnswer);
await cluster.kill(await cluster.leader());
for (let count = 0; count < 30; count += 1) curl();
await cluster.leader();
const pids = (await cluster.tasks()).map((task) => task.Status.ContainerStatus.PID);
const killed = await cluster.skein("kill", "worker-1");
await cluster.until(allAnswer);
const byNode = [await answers(nodeUrls["worker-1"]), await answers(nodeUrls["worker-2"])];
await cluster.start("worker-1");
await cluster.until(() => answers(nodeUrls["worker-1"]));
const addresses = [...new Set((await cluster.nodes()).map((node) => node.Status.Addr))];
await cluster.stop();
const left = String(execSync("ps -o state= -p " + pids.join() + " | tr -d 'Z\\n'"));
console.log(JSON.stringify({ addresses, byNode, killed, lesson, reached, size, left }));`;

describe("a machine with one loopback address and no /proc", () => {
  it("runs three replicas, survives a partition and two lost nodes, and stops", async () => {
    const host = await EmulatedHost.start("mac");
    try {
      const options = { cwd: HOST_CHECKOUT, env: { VISIT } };
      const seen = JSON.parse(await host.ok('node --input-type=module -e "$VISIT"', options));
      expect(seen).to.deep.include({ addresses: ["127.0.0.1"], byNode: [false, true], left: "" });
      expect(seen.reached).to.equal("web.1,web.1,web.2,web.2,web.3,web.3");
      expect(seen.killed).to.match(/1 process, [1-9] processes of its tasks/);
      expect(seen.size).to.include("33 99");
      expect(seen.lesson).to.include("The old leader stepped down");
    } finally {
      await host.stop();
    }
  });
});
