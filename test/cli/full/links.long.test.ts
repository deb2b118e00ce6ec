/** The faults of links reach open and new connections, on every path that they take. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { listDependencies } from "@skein/cli/commands/local/dependencies";
import { loadCluster } from "@skein/cli/commands/local/target-cluster";
import { startCluster } from "@skein/cli/library";
import type { LinkPeer, TestCluster } from "@skein/cli/library/declarations";
import { isPidAlive, listProcessTrees } from "@skein/cli/local/processes";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessArguments } from "@skein/common/system/process/process-stat";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { findFreePort } from "../../support/free-port.ts";
import { REPOSITORY } from "../../support/local-cluster.ts";

const DELAY_MS = 400;
const NODE = [process.execPath, "probe.mjs"];
const PYTHON = ["python3", "probe.py"];
/** Node.js runs in the machine's network, and Python in its own. */
const SERVICES = {
  web: [NODE, "worker-1"],
  near: [NODE, "worker-1"],
  far: [NODE, "worker-2"],
  py: [PYTHON, "worker-1"],
  pynear: [PYTHON, "worker-1"],
  pyfar: [PYTHON, "worker-2"],
} as const;
const ECHO = `process.umask(0);
for (const at of process.argv.slice(1))
  net.createServer((peer) => peer.on("error", () => {}).pipe(peer))
    .listen(...(at > 0 ? [+at, "127.0.0.1"] : [at]))`;

describe("the faults of links", function () {
  this.timeout(120_000);
  let cluster: TestCluster;
  let database: ChildProcess | undefined;
  let port: number;
  const directory = mkdtempSync(join(tmpdir(), "skein-links-"));
  const socket = join(directory, "db.sock");
  const urls = new Map<string, string>();
  const warnings: string[] = [];
  const onWarning = ({ message }: Error): void => void warnings.push(message);
  const recorder = createServer((peer) => peer.on("error", () => undefined).pipe(peer));
  const load = () => loadCluster({ stateDir: dirname(cluster.host.slice(7)) }, "test");

  async function run(name: string, command: readonly string[], node: string): Promise<void> {
    const flags = ["--network=back", `--constraint=node.hostname==${node}`];
    const cwd = join(REPOSITORY, "test/fixtures/links");
    const env = { SOCKET: socket };
    const { nodeUrls } = await cluster.run({ name, command, port: 3000, cwd, env, flags });
    urls.set(name, nodeUrls[node] ?? "");
  }

  async function ask(service: string, path: string): Promise<string> {
    const headers = { connection: "close" };
    return (await fetch(`${urls.get(service)}${path}`, { headers })).text();
  }

  /** The results on a kept connection and on a new one, for each "HOST/PORT". */
  function probe(service: string, targets: readonly string[]): Promise<string[]> {
    const paths = targets.flatMap((target) => [`open/${target}`, `new/${target}`]);
    return Promise.all(paths.map((path) => ask(service, path)));
  }

  async function awaitWorking(service: string, targets: readonly string[]): Promise<void> {
    await cluster.until(async () => {
      const results = await probe(service, targets);
      if (results.every((result) => Number(result) < DELAY_MS)) return true;
      throw new Error(results.join());
    });
  }

  /** A round trip on an open connection takes the delay once. A busy machine may add more. */
  async function expectDelay(service: string, targets: readonly string[]): Promise<void> {
    for (const result of await probe(service, targets)) {
      expect(Number(result), result).to.be.at.least(DELAY_MS - 1);
    }
    for (const target of targets) {
      await cluster.until(async () => Number(await ask(service, `open/${target}`)) < 2 * DELAY_MS);
    }
  }

  async function expectFaults(service: string, peer: LinkPeer, targets: readonly string[]) {
    const toEach = (kept: string, fresh: string) => targets.flatMap(() => [kept, fresh]);
    await awaitWorking(service, targets);
    await cluster.slowLink(service, peer, DELAY_MS);
    await expectDelay(service, targets);

    await cluster.cutLink(service, peer);
    expect(await probe(service, targets)).to.deep.equal(toEach("hang", "hang"));
    await cluster.heal();
    await awaitWorking(service, targets);

    await cluster.cutLink(service, peer, { reset: true });
    expect(await probe(service, targets)).to.deep.equal(toEach("ECONNRESET", "ECONNREFUSED"));
    await cluster.heal();
    await awaitWorking(service, targets);
    expect(warnings).to.deep.equal([]);
  }

  before(async function () {
    const missing = ["python3", "nft", "ss"].filter((name) => !findHostTool(name));
    if (missing.length > 0) skip(this, `not installed: ${missing.join(", ")}`);
    // Root's tasks run as other users.
    chmodSync(directory, 0o755);
    port = await findFreePort();
    database = spawn(process.execPath, ["-e", ECHO, String(port), socket], { stdio: "ignore" });
    await once(recorder.listen(0, "127.0.0.1"), "listening");
    cluster = await startCluster({ workers: 2 });
    await cluster.skein("network", "create", "back");
    await Promise.all(Object.entries(SERVICES).map(([name, [how, at]]) => run(name, how, at)));
    process.on("warning", onWarning);
  });
  afterEach(async () => {
    await cluster.heal();
    warnings.length = 0;
  });
  after(async () => {
    process.off("warning", onWarning);
    await cluster?.stop();
    database?.kill();
    recorder.close();
    rmSync(directory, { recursive: true });
  });

  for (const service of ["web", "py"]) {
    it(`reach ${service} / a port of the machine`, () =>
      expectFaults(service, port, [`127.0.0.1/${port}`]));

    for (const peer of ["near", "far", "pynear", "pyfar"]) {
      it(`reach ${service} / ${peer}, by its name and by its task's address`, () =>
        expectFaults(service, peer, [`${peer}/7000`, `tasks.${peer}/7000`]));
    }

    it(`of a node reach ${service} / the machine, but not the test's process`, async () => {
      const toDatabase = [`127.0.0.1/${port}`];
      const toTest = [`127.0.0.1/${(recorder.address() as AddressInfo).port}`];
      await awaitWorking(service, [...toDatabase, ...toTest]);
      await cluster.slow("worker-1", { linkMs: DELAY_MS });
      await expectDelay(service, toDatabase);

      await cluster.cut("worker-1");
      expect(await probe(service, toDatabase)).to.deep.equal(["hang", "hang"]);
      await awaitWorking(service, toTest);
      await awaitWorking("far", toDatabase);
      await cluster.heal();
      await awaitWorking(service, toDatabase);
    });
  }

  it("leave other links alone, hold in both directions, and appear in the status", async () => {
    await cluster.cutLink("near", "web");
    expect(await ask("web", "new/near/7000")).to.equal("hang");
    await awaitWorking("web", ["far/7000", `localhost/${port}`]);
    await awaitWorking("far", ["near/7000"]);
    const status = await cluster.skein("status").catch((error: Error) => error.message);
    expect(status).to.contain("the link near / web hangs: skein heal");
  });

  it("reach a service whose task listens at the machine's localhost", async () => {
    const at = await findFreePort();
    const command = [process.execPath, "-e", ECHO, String(at)];
    const flags = ["--constraint=node.hostname==worker-2"];
    await cluster.run({ name: "single", command, env: { SKEIN_HOST: "" }, flags });
    await expectFaults("web", "single", [`127.0.0.1/${at}`]);
    await expectFaults("py", "single", [`127.0.0.1/${at}`]);

    await cluster.cut("worker-2");
    expect(await probe("web", [`127.0.0.1/${at}`])).to.deep.equal(["hang", "hang"]);
    await awaitWorking("far", [`127.0.0.1/${at}`]);
    await cluster.heal();
    await cluster.removeService("single");
  });

  it("are listed for each service, with those that no fault reaches", async () => {
    await awaitWorking("near", ["pyfar/7000", `localhost/${port}`, "unix/0"]);
    await awaitWorking("pynear", ["pyfar/7000", `localhost/${port}`]);
    await ask("near", `new/127.0.0.1/${(recorder.address() as AddressInfo).port}`);

    const { stateDir, file } = load();
    const found = (await listDependencies(stateDir, file))
      .filter(({ service }) => service.endsWith("near"))
      .map(({ service, peer, unreachable }) => `${service} ${peer}${unreachable ? "?" : ""}`);
    expect(found).to.have.members([
      `near :${port}`,
      "near pyfar",
      `near the Unix socket ${socket}?`,
      `pynear :${port}`,
      "pynear pyfar",
    ]);
    await cluster.cutLink("near", port);
    await cluster.until(() => warnings.some((text) => text.includes(`Unix socket ${socket} are`)));
  });

  it("still reach a Node.js task's connection, which outlives its worker", async () => {
    const path = `open/localhost/${port}`;
    await awaitWorking("far", [`localhost/${port}`]);
    const worker = load().file.nodes.find(({ name }) => name === "worker-2")?.pids.worker ?? 0;
    const keeper = listProcessTrees([worker]).find(({ pid }) =>
      readProcessArguments(pid).some((word) => word.endsWith("keeper.mjs")),
    );
    killProcess(worker, "SIGKILL");
    await cluster.until(() => !isPidAlive(worker));
    await cluster.start("worker-2");
    await cluster.until(async () => (await ask("far", "")) === "worker-2");
    expect(await ask("far", path)).to.match(/^\d+$/);

    await cluster.cutLink("far", port);
    expect(await ask("far", path)).to.equal("hang");
    await cluster.cutLink("far", port, { reset: true });
    await cluster.until(() => !isPidAlive(keeper?.pid ?? process.pid));
  });

  it("hold for the tasks that start after a node's restart", async () => {
    await cluster.cutLink("far", port);
    await cluster.cutLink("pyfar", "pynear");
    await cluster.kill("worker-2");
    await cluster.start("worker-2");
    await awaitWorking("far", ["near/7000"]);
    await awaitWorking("pyfar", ["near/7000"]);
    expect(await ask("far", `new/127.0.0.1/${port}`)).to.equal("hang");
    expect(await ask("pyfar", "new/pynear/7000")).to.equal("hang");
  });
});
