/** Failures of the data plane when it runs as a separate process that outlives the agent. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { listTaskPids } from "@skein/cli/local/processes";
import { clusterId, nodeId } from "@skein/common/ids";
import type { NodeConfig } from "@skein/common/model/node-config";
import { startDataPlane } from "@skein/worker/planes/data-plane-runner";
import { expect } from "chai";
import { REPOSITORY } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";

/** Reports ready and then exits, like a data plane that crashes on its routing table. */
const PROGRAM = `
import { appendFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { serialize } from "node:v8";
const directory = dirname(JSON.parse(process.argv[2]).identityDirectory);
const path = join(directory, "data-plane.sock");
rmSync(path, { force: true });
appendFileSync(join(directory, "starts"), "x");
createServer((socket) => {
  const body = serialize({ kind: "ready" });
  const length = Buffer.alloc(4);
  length.writeUInt32BE(body.length);
  socket.end(Buffer.concat([length, body]), () => process.exit(1));
}).listen(path);
`;

const CONFIG: NodeConfig = {
  schema: 1,
  clusterId: clusterId("c"),
  clusterName: "c",
  nodeId: nodeId("n"),
  name: "n",
  role: "worker",
  availability: "active",
  address: "127.0.0.1",
  managerPort: 2377,
  controlPort: 7946,
  dataPort: 4789,
  apiSocket: "/none",
  plane: "kernel",
  taskPool: "10.65.0.0/16",
  managers: [],
  local: false,
};

describe("a data plane that cannot start", () => {
  it("gives its reason to an agent that was busy until the process had ended", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
    const id = nodeId(`busy${process.pid}`);
    const dataPlane = startDataPlane({
      entry: pathToFileURL(join(REPOSITORY, "packages/worker/dist/skein-worker.mjs")).href,
      config: { ...CONFIG, nodeId: id },
      identityDirectory: join(directory, "identity"),
      onCrash: () => undefined,
      onRestart: () => undefined,
    });
    try {
      const pid = await until(
        60_000,
        "the process starts",
        () => listTaskPids(directory, [{ id, name: "" }])[0],
      );
      // This blocks the event loop, so the process stays a zombie after it exits.
      const waitForEnd = `until grep -q zombie /proc/${pid}/status; do sleep 0.05; done`;
      execFileSync("sh", ["-c", waitForEnd], { timeout: 60_000 });
      expect(await dataPlane.ready).to.include(join(directory, "identity"));
    } finally {
      await dataPlane.close(false);
      rmSync(directory, { recursive: true, force: true });
    }
  });
});

describe("a data plane that exits after every start", () => {
  it("is restarted with backoff, and each restart is reported", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-data-plane-"));
    mkdirSync(join(directory, "identity"));
    writeFileSync(join(directory, "dataplane-process.mjs"), PROGRAM);
    const events: string[] = [];
    const dataPlane = startDataPlane({
      entry: pathToFileURL(join(directory, "worker.mjs")).href,
      config: CONFIG,
      identityDirectory: join(directory, "identity"),
      onCrash: () => undefined,
      onRestart: (reason) => events.push(reason),
    });
    try {
      expect(await dataPlane.ready).to.equal(undefined);
      const since = performance.now();
      await until(60_000, "six more starts", () => events.length >= 7);
      // The last four delays are 100, 200, 400 and 800 ms. A slow machine only adds to them.
      expect(performance.now() - since).to.be.above(1500);
      const starts = readFileSync(join(directory, "starts"), "utf8").length;
      expect(starts).to.be.within(events.length - 1, events.length + 1);
      expect(new Set(events)).to.deep.equal(new Set(["exit 1"]));
    } finally {
      await dataPlane.close(false);
      rmSync(directory, { recursive: true, force: true });
    }
  });
});
