/** Programs of this checkout meet those of a release below the version floor. */
import { join } from "node:path";
import type { ApiNode } from "@skein/common/api/objects";
import { must } from "@skein/common/assert";
import { OLD_CLUSTER_STEPS, PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { CLI_SCRIPT_PATH } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { InstalledMachine } from "../support/installed-machine.ts";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_16,
} from "../support/last-release.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";
import { DEADLINE_MS, joinAsWorker, printLog, skein } from "./stored-cluster.ts";

describe("the version floor", function floor() {
  this.timeout(300_000);
  let built: BuiltRelease;

  before("0.16.0 (needs the repository's history)", function build() {
    needRelease(this, RELEASE_0_16);
    built = buildRelease(RELEASE_0_16);
  });
  after(() => built?.remove());

  describe("on an installed server of 0.16.0", () => {
    const command = join(REPOSITORY, CLI_SCRIPT_PATH);
    let machine: InstalledMachine;
    let worker: number;

    before(async () => {
      machine = new InstalledMachine(1);
      await machine.sh(`${join(built.root, CLI_SCRIPT_PATH)} install ${machine.flags}`);
      await machine.start();
      const { address } = machine;
      await machine.sh(`skein swarm init --advertise-addr ${address} --listen-addr ${address}`);
      worker = must(machine.installation.readyWorker(), "a worker");
    });
    after(() => machine?.remove());

    function expectOldWorker(): void {
      expect(machine.installation.linked("current")).to.match(/^0\.16\.0/);
      expect(machine.installation.readyWorker()).to.equal(worker);
    }

    it("stops skein upgrade before anything restarts, and names the step", async () => {
      expect(await machine.shFails(`skein upgrade ${REPOSITORY}`)).to.include(OLD_CLUSTER_STEPS);
      expectOldWorker();
    });

    it("stops skein install over the running node, and names the step", async () => {
      const text = await machine.shFails(`${command} install ${machine.flags}`);
      expect(text).to.include(OLD_CLUSTER_STEPS);
      expectOldWorker();
    });

    it("stops this command line, which still shows both versions", async () => {
      const { socket } = must(machine.installation.settings(), "settings");
      const current = `${command} --host unix://${socket}`;
      expect(await machine.shFails(`${current} network create back`))
        .to.include(`the server runs Skein 0.16.0, and this command needs ${PREVIOUS_RELEASE}`)
        .and.include(OLD_CLUSTER_STEPS);
      expect(await machine.sh("skein network ls")).to.not.include("back");
      expect(await machine.sh(`${current} version`)).to.include("0.16.0");
    });
  });
  describe("in a cluster of 0.16.0", function cluster() {
    this.bail(true);
    let first: Machine;
    let second: Machine;
    let third: Machine;
    let worker: Machine;
    const written: string[] = [];

    before("three managers and a worker", async () => {
      [first, second, third, worker] = [
        new Machine(1),
        new Machine(2),
        new Machine(3),
        new Machine(4),
      ];
      await Promise.all([first, second, third, worker].map((one) => startAs(one, built.root)));
      await first.init();
      const { Manager } = await until(DEADLINE_MS, "tokens", () => first.tokens());
      for (const machine of [second, third]) {
        expect((await machine.join(first, Manager)).status).to.equal(200);
      }
      await joinAsWorker(worker, first);
      await waitForReadyNodes(first);
    });
    afterEach(function showLogs() {
      if (this.currentTest?.state === "failed") [first, second, third, worker].forEach(printLog);
    });
    after(() => Promise.all([first, second, third, worker].map((machine) => machine?.remove())));

    /** Writes through this manager, and checks that it has all earlier writes. */
    async function expectWrites(manager: Machine): Promise<void> {
      const body = { Name: `write-${written.length}-made`, Data: "aHVzaA==" };
      await until(DEADLINE_MS, `${manager.name} accepts a write`, async () => {
        const { status } = await manager.request("POST /configs/create", { body });
        return [201, 409].includes(status);
      });
      written.push(body.Name);
      const listed = (await manager.request("GET /configs")).bytes.toString();
      for (const name of written) expect(listed).to.include(name);
    }

    it("cuts off one new manager, and ends neither of the old ones", async () => {
      const processes = [first, second].map(findManagerProcess);
      await startAs(third, REPOSITORY);
      const refusal = await waitForLine(third, "manager refused");
      expect(refusal).to.include(OLD_CLUSTER_STEPS);

      for (const manager of [first, second]) await expectWrites(manager);
      await until(DEADLINE_MS, "the new manager is unreachable", async () => {
        const { ManagerStatus } = await readNode(first, third);
        return ManagerStatus?.Reachability === "unreachable";
      });
      expect([first, second].map(findManagerProcess)).to.deep.equal(processes);
    });

    it("lets that manager go back", async () => {
      await startAs(third, built.root);
      await waitForReadyNodes(third);
      await expectWrites(third);
    });

    it("lets two new managers lead, with every write", async () => {
      await Promise.all([second, third].map((manager) => startAs(manager, REPOSITORY)));
      for (const manager of [second, third]) await expectWrites(manager);
    });

    // The old worker itself logs the reason only at the level debug.
    it("refuses the old worker, and says why in skein status", async () => {
      const reason = `it runs Skein 0.16.0, not ${PREVIOUS_RELEASE} or later`;
      await until(DEADLINE_MS, "the node's status has the reason", async () => {
        return (await readNode(second, worker)).Status.Message?.includes(reason);
      });
      const { text } = await second.skein("status");
      expect(text.replaceAll(/\s+/g, " "))
        .to.include(reason)
        .and.include("install the new version");
    });

    it("ends the last old manager, and tells it why", async () => {
      expect(await waitForLine(first, "Cannot take part")).to.include("install the version");
    });

    it("admits the other nodes once they are upgraded", async () => {
      await Promise.all([first, worker].map((machine) => startAs(machine, REPOSITORY)));
      await waitForReadyNodes(first);
      await expectWrites(first);
      await skein(
        first,
        `run --name after --workdir / --constraint node.role==worker -- sleep 999`,
      );
    });
  });
});

async function startAs(machine: Machine, root: string): Promise<void> {
  await machine.stop();
  machine.root = root;
  await machine.start();
}

function findManagerProcess({ directory }: Machine): number {
  return must(findLockHolder(join(directory, "manager")), "a manager's process");
}

function waitForLine(machine: Machine, text: string): Promise<string> {
  return until(DEADLINE_MS, `${machine.name} logs "${text}"`, () => {
    const lines = machine.output().split("\n");
    return lines.find((line) => line.includes(text));
  });
}

async function readNode(manager: Machine, { name }: Machine): Promise<ApiNode> {
  return (await manager.request(`GET /nodes/${name}`)).body as ApiNode;
}

async function waitForReadyNodes(manager: Machine): Promise<void> {
  await until(DEADLINE_MS, `${manager.name} sees all nodes`, async () => {
    const nodes = (await manager.request("GET /nodes")).body as readonly ApiNode[];
    const ready = nodes.filter(({ Status }) => Status.State === "ready");
    const voters = nodes.filter((node) => node.ManagerStatus?.Reachability === "reachable");
    return ready.length === 4 && voters.length === 3;
  });
}
