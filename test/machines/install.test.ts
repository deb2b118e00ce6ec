/** Takes two installed machines from join to uninstall. test/systemd also covers systemd. */
import { once } from "node:events";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { CLI_SCRIPT_PATH, findPackageRoot } from "@skein/common/system/install/program-package";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { buildTarball, CRASHES } from "../support/builds.ts";
import { InstalledMachine } from "../support/installed-machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { pause, until } from "../support/wait.ts";

const PORT = 18_431;
/** Delays each answer, so that a request is always in flight. */
const SERVER =
  'require("http").createServer((q, s) => setTimeout(() => s.end("pid " + process.pid), 150))' +
  ".listen(3000)";

describe("installed machines", function () {
  this.timeout(240_000);
  let manager: InstalledMachine;
  let worker: InstalledMachine;
  let response = "";

  before(() => {
    manager = new InstalledMachine(1);
    worker = new InstalledMachine(2);
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") console.log(manager.log, worker.log);
  });
  after(async () => {
    await worker.remove();
    await manager.remove();
  });

  /** Sends a POST, because a proxy must not retry it. */
  async function post({ address }: InstalledMachine, agent: Agent | false): Promise<string> {
    const sent = request({ host: address, port: PORT, method: "POST", agent }).end();
    const [response] = await once(sent, "response");
    return text(response);
  }

  /** Returns the distinct answers of both nodes during `work`, on new and kept connections. */
  async function responsesDuring(work: () => Promise<unknown>): Promise<readonly string[]> {
    const responses = new Set<string>();
    const over = new AbortController();
    const kept = new Agent({ keepAlive: true });
    const load = async (machine: InstalledMachine, agent: Agent | false): Promise<void> => {
      while (!over.signal.aborted) {
        responses.add(await post(machine, agent).catch(String));
        await pause(5);
      }
    };
    const loads = [manager, worker].flatMap((one) => [load(one, false), load(one, kept)]);
    await work().finally(() => over.abort());
    await Promise.all(loads);
    kept.destroy();
    return [...responses];
  }

  it("get Skein from the manager by the join line, which checks the digest", async () => {
    const command = join(findPackageRoot(), CLI_SCRIPT_PATH);
    const install = `${command} install ${manager.flags}`;
    expect(await manager.shFails(`${install} --plain`)).to.include("--plain");
    expect(await manager.sh(install)).to.include(`init system run ${manager.installation.runFile}`);
    await manager.start();
    const output = await manager.sh(`skein swarm init --advertise-addr ${manager.address}`);
    expect(output.includes("skein install -- --plane kernel")).to.equal(process.getuid?.() === 0);
    const line = `${/\(cd .*(?=\))/.exec(output)?.[0]} ${worker.flags})`;
    expect(await worker.shFails(line.replace(/"\w{64}/, `"${"0".repeat(64)}`))).to.include(
      "FAILED",
    );
    for (const missing of ["node", "curl", "tar"]) {
      const path = join(worker.prefix, `without-${missing}`);
      mkdirSync(path, { recursive: true });
      for (const name of ["mktemp", "node", "curl", "tar"].filter((other) => other !== missing))
        symlinkSync(findHostTool(name), join(path, name));
      expect(await worker.shFails(`(PATH=${path}; ${line})`)).to.include(
        `Cannot join: ${missing} is missing. Install nodejs >=20.19, curl and tar.`,
      );
    }
    expect(worker.installation.settings()).to.equal(undefined);
    const next = /then run: (.*)/.exec(await worker.shFails(line))?.[1];
    await worker.start();
    await worker.sh(`${next} --advertise-addr ${worker.address}`);
    const build = manager.installation.linked("current");
    expect(await manager.sh("skein machine ls")).to.match(
      new RegExp(`host-1 +leader +${build} .* loopback\nhost-2 +worker +${build} `),
    );
  });

  it("reject a version that does not load", async () => {
    const tarball = await buildTarball("7.0.0", 'throw new Error("no good");');
    writeFileSync(join(manager.prefix, "bad.tgz"), tarball);
    const pid = worker.installation.worker();
    expect(await manager.shFails("skein upgrade bad.tgz")).to.include("load: Error: no good");
    expect(worker.installation.worker()).to.equal(pid);
  });

  it("roll back from a version that does not become ready, and drop no request", async () => {
    const service = `--name web --constraint node.role==worker -p ${PORT}:3000`;
    await manager.sh(`skein run ${service} -- node -e '${SERVER}'`);
    await waitForRoutes([manager, worker], { port: PORT, limitMs: 60_000 });
    response = await post(worker, false);
    expect(response).to.match(/^pid \d+$/);
    writeFileSync(join(manager.prefix, "crash.tgz"), await buildTarball("8.0.0", CRASHES));
    const build = worker.installation.linked("current");
    const responses = await responsesDuring(async () => {
      expect(await manager.shFails("skein upgrade crash.tgz --timeout 1s")).to.include(
        `Cannot upgrade host-2: after 1 s its worker had not started; it runs ${build}`,
      );
    });
    expect(responses).to.deep.equal([response]);
    expect(manager.installation.upgrade()).to.equal(undefined);
  });

  it("are upgraded one by one, and drop no request", async () => {
    writeFileSync(join(manager.prefix, "next.tgz"), await buildTarball("9.0.0"));
    const responses = await responsesDuring(async () => {
      expect(await manager.sh("skein upgrade next.tgz")).to.include(
        "Upgraded 2 machines to 9.0.0-",
      );
      for (const machine of [manager, worker]) {
        await until(90_000, "the former data plane ends", () => machine.log.includes("drained"));
      }
    });
    expect(responses).to.deep.equal([response]);
    expect(await manager.sh("skein upgrade")).to.include("Nothing to do");
  });

  it("roll back, a worker by itself, and the list shows that they differ", async () => {
    const build = worker.installation.linked("previous");
    expect(await worker.sh("skein upgrade --rollback")).to.include(
      `Upgraded 1 machine to ${build}`,
    );
    expect(await manager.sh("skein machine ls")).to.include(
      `${build} on host-2); run skein upgrade`,
    );
  });

  it("are uninstalled only after they left, and keep their data", async () => {
    expect(await worker.shFails("skein uninstall")).to.include("Run: skein swarm leave");
    await worker.sh("skein swarm leave");
    await worker.stop();
    await worker.sh("skein uninstall");
    expect(await worker.sh("find bin lib -mindepth 1")).to.equal("");
    expect(existsSync(join(worker.prefix, "data"))).to.equal(true);
    await manager.sh("skein swarm leave --force");
    expect(await manager.shFails("skein uninstall")).to.include("Stop it in your init system");
  });
});
