/** Clients that stop reading a long log, as a pager does, and later read on. */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import http from "node:http";
import { textAt } from "@skein/cli/api/json-path";
import { readLogLineBatches } from "@skein/cli/api/log-frames";
import { LOG_OPEN_TIMEOUT_MS } from "@skein/manager/api/shell/logs/worker-logs";
import { expect } from "chai";
import { LocalCluster, type LocalClusterNode } from "../support/local-cluster.ts";
import { pause, until } from "../support/wait.ts";

const LINES = 60_000;
/** 30 MB in all. */
const PROGRAM = `seq -f '%0499.0f' 1 ${LINES}; sleep 600`;
const GROWTH_MEGABYTES_MAX = 40;

describe("paused readers of logs", function () {
  this.timeout(180_000);
  const cluster = new LocalCluster("paused");
  after(() => cluster.down());

  it("cost the managers little memory, and get every line when they resume", async () => {
    await cluster.up(2, 0);
    await cluster.skein("run", "--name", "chatty", "--", "sh", "-c", PROGRAM);
    await until(60_000, "the last line", async () => {
      const { bytes } = await cluster.request("GET /services/chatty/logs?stdout=1&tail=1");
      return bytes.includes(`0${LINES}\n`);
    });
    const [task] = await cluster.running("chatty");
    const container = textAt(task, "Status", "ContainerStatus", "ContainerID");
    const managers = cluster.managers();
    const before = managers.map(residentMegabytes);

    // One of the two managers forwards to the other.
    const readers = await Promise.all(
      managers.flatMap((node) => [
        open(node, "/services/chatty/logs?stdout=1&follow=1"),
        open(node, `/tasks/${textAt(task, "ID")}/logs?stdout=1`),
        open(node, `/containers/${container}/logs?stdout=1`),
      ]),
    );
    // The pause must not be taken for a node that does not respond.
    await pause(LOG_OPEN_TIMEOUT_MS + 500);
    for (const [at, node] of managers.entries()) {
      const growth = residentMegabytes(node) - (before[at] ?? 0);
      expect(growth, `megabytes more in ${node.name}`).to.be.below(GROWTH_MEGABYTES_MAX);
    }
    expect(await Promise.all(readers.map(linesInOrder))).to.deep.equal(readers.map(() => LINES));
  });
});

function open(node: LocalClusterNode, path: string): Promise<IncomingMessage> {
  const socketPath = node.api.replace("unix://", "");
  return new Promise((resolve, reject) => {
    http.get({ socketPath, path, agent: false }, resolve).on("error", reject);
  });
}

/** Counts the lines up to the first that is missing. */
async function linesInOrder(response: IncomingMessage): Promise<number> {
  let count = 0;
  for await (const lines of readLogLineBatches(response)) {
    for (const { text } of lines) {
      if (Number(text) !== count + 1) return count;
      count += 1;
    }
    if (count === LINES) break;
  }
  return count;
}

function residentMegabytes({ pids }: LocalClusterNode): number {
  const status = readFileSync(`/proc/${pids.manager}/status`, "utf8");
  return Number(/^VmRSS:\s*(\d+)/m.exec(status)?.[1]) / 1024;
}
