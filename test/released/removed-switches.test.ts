/** A server of the last release uses switches that this checkout lacks, and is upgraded. */
import { readFileSync, writeFileSync } from "node:fs";
import { must } from "@skein/common/assert";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { InstalledMachine } from "../support/installed-machine.ts";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_16,
} from "../support/last-release.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const CHECKOUT = findPackageRoot();
/** Derived from the pid, so that parallel runs do not find each other's task. */
const SLEEP = `sleep ${1_000_000 + process.pid}`;
const OPTION = "--bind-all-virtual-addresses";

describe("an upgrade of a server that uses a removed switch", function () {
  this.timeout(180_000);
  this.bail(true);
  let built: BuiltRelease;
  let machine: InstalledMachine;
  let skein: string;
  let task: string;

  const readTask = (): Promise<string> => machine.sh(`${skein} exec sleeper pgrep -f '${SLEEP}$'`);
  const upgrade = (flags = ""): string => `${skein} upgrade ${flags} ${CHECKOUT}`;

  async function restartWorker(): Promise<void> {
    const { installation } = machine;
    const before = must(installation.readyWorker(), "a worker");
    killProcess(before, "SIGTERM");
    await until(DEADLINE_MS, "the next worker", () => {
      const pid = installation.readyWorker();
      return pid !== undefined && pid !== before;
    });
    await waitForLeader();
  }

  function waitForLeader(): Promise<unknown> {
    return until(DEADLINE_MS, "the task answers", () => readTask().catch(() => undefined));
  }

  function editStartScript(edit: (text: string) => string): void {
    const { runFile } = machine.installation;
    writeFileSync(runFile, edit(readFileSync(runFile, "utf8")));
  }

  /** Returns the message. */
  async function expectRefusalWithoutRestart(): Promise<string> {
    const worker = machine.installation.readyWorker();
    const text = await machine.shFails(upgrade());
    expect(machine.installation.readyWorker()).to.equal(worker);
    return text;
  }

  before("the release (needs the repository's history)", async function start() {
    needRelease(this, RELEASE_0_16);
    built = buildRelease(RELEASE_0_16);
    machine = new InstalledMachine(1);
    skein = `${machine.prefix}/bin/skein`;
    await machine.sh(`${built.root}/packages/cli/bin/skein install ${machine.flags} ${OPTION}`);
    await machine.start();
    const { address } = machine;
    await machine.sh(`${skein} swarm init --advertise-addr ${address} --listen-addr ${address}`);
    await machine.sh(`${skein} swarm update --acme-renewal fixed`);
    await machine.sh(`${skein} service create --name sleeper --workdir / host ${SLEEP}`);
    task = await readTask();
  });
  afterEach(function showLog() {
    if (this.currentTest?.state === "failed") console.log(machine.log.split("\n").slice(-40));
  });
  after(async () => {
    await machine?.remove();
    built?.remove();
  });

  it("stops for a worker option, with a command that removes it", async () => {
    const text = await expectRefusalWithoutRestart();
    expect(text).to.include(`${OPTION} was removed`);

    await machine.sh(must(/run this on the node: (.*)/.exec(text)?.[1], text));
    expect(machine.installation.settings()?.options).to.deep.equal(["--name", "host-1"]);
  });

  it("stops for a setting of the cluster, with a command that removes it", async () => {
    const text = await expectRefusalWithoutRestart();
    expect(text).to.include("--acme-renewal fixed was removed");

    await machine.sh(must(/run: (skein .*)/.exec(text)?.[1], text));
  });

  it("stops for a variable of the node", async () => {
    const variables = "export SKEIN_PROXY=off HTTPS_PROXY=proxy.invalid:3128\n";
    editStartScript((text) => text.replace(/^exec /m, `${variables}exec `));
    await restartWorker();
    expect(await expectRefusalWithoutRestart()).to.include("SKEIN_PROXY=off was removed");

    editStartScript((text) => text.replace(variables, ""));
    await restartWorker();
  });

  it("fails its trial for an option that only the start script has, and goes back", async () => {
    editStartScript((text) => `${text.trimEnd()} ${OPTION}\n`);
    expect(await machine.shFails(upgrade("--timeout 5s"))).to.include("it runs 0.16.0");
    expect(machine.log).to.include(`Cannot start worker: ${OPTION} was removed`);

    editStartScript((text) => text.replace(` ${OPTION}`, ""));
    await waitForLeader();
  });

  it("succeeds after these steps, and the task has run all along", async () => {
    expect(await machine.sh(upgrade())).to.include("Upgraded 1 machine");
    await waitForLeader();
    expect(await readTask()).to.equal(task);
    expect(readFileSync(`${machine.prefix}/data/repaired`, "utf8")).to.equal("1\n");
  });

  it("ignores a harmless option outside a trial, and says so", async () => {
    editStartScript((text) => `${text.trimEnd()} ${OPTION}\n`);
    await restartWorker();
    expect(machine.log).to.match(new RegExp(`an option is ignored.*${OPTION} was removed`));
  });

  it("installs over a stopped node without such an option, or names the step", async () => {
    const stopped = new InstalledMachine(2);
    const [places] = stopped.flags.split(" -- ");
    const install = (root: string) => `${root}/packages/cli/bin/skein install ${places}`;
    try {
      await stopped.sh(`${install(built.root)} -- ${OPTION} --name a`);
      expect(await stopped.sh(install(CHECKOUT))).to.include(`Dropped the worker option ${OPTION}`);
      expect(stopped.installation.settings()?.options).to.deep.equal(["--name", "a"]);

      await stopped.sh(`${install(built.root)} -- --bypass-host-firewall`);
      // Only for root did it have an effect.
      const isRoot = process.getuid?.() === 0;
      if (isRoot) expect(await stopped.shFails(install(CHECKOUT))).to.include(": -- --keep-tasks");
      await stopped.sh(`${install(CHECKOUT)} ${isRoot ? "-- --keep-tasks" : ""}`);
      expect(stopped.installation.settings()?.options).to.not.include("--bypass-host-firewall");
    } finally {
      await stopped.remove();
    }
  });
});
