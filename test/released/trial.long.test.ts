/**
 * A deployment is on trial while the leadership passes between the last release and this checkout.
 * A leader that stops hands over to a follower, so the followers' version decides who is next.
 * The bad version fails only after that, so its verdict is the new leader's.
 */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ApiNode, ApiTask } from "@skein/common/api/objects";
import type { StackResponse } from "@skein/common/api/skein-responses";
import { must } from "@skein/common/assert";
import { readBackup } from "@skein/common/system/backup/backup-file";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { expect } from "chai";
import { failures, Load, send } from "../failures/support/load.ts";
import { findFreePort } from "../support/free-port.ts";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { Machine } from "../support/machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 120_000;
const CHECKOUT = findPackageRoot();
const PASSPHRASE = "a passphrase for a test";
const REPLICAS = 2;
/** It must outlast the restart of a manager, which takes 30 s on an overloaded machine. */
const GOOD_TRIAL = "75s";
/** It answers with its version, and with status 500 once the file `$FAULT` exists. */
const SERVER = `const { FAULT, VERSION, HOST } = process.env;
require("http").createServer((request, response) => {
  response.writeHead(require("fs").existsSync(FAULT) ? 500 : 200).end("(" + VERSION + ")");
}).listen(3000, HOST)`;

type Quality = "good" | "bad";

interface Handover {
  readonly quality: Quality;
  /** The programs with which the leader starts again. */
  readonly returnsAs: string;
  /** The node on which the deployment's command waits. */
  readonly commandOn: "leader" | "follower";
  /** The cluster's command version afterwards. */
  readonly commandVersion: number;
}

describe("a deployment on trial during an upgrade", function () {
  this.timeout(300_000);
  let built: BuiltRelease;

  before("the release (needs the repository's history)", function build() {
    needRelease(this, LAST_RELEASE);
    built = buildRelease(LAST_RELEASE);
  });
  after(() => built?.remove());

  for (const quality of ["good", "bad"] as const) {
    describe(quality === "good" ? "goes live" : "is rolled back", function () {
      this.bail(true);
      const mixed = { quality, commandVersion: LAST_RELEASE.commandVersion };
      let cluster: TrialCluster;

      before(async () => {
        cluster = new TrialCluster(built.root);
        await cluster.start();
      });
      afterEach(function showLogs() {
        if (this.currentTest?.state === "failed") cluster.printLogs();
      });
      after(() => cluster?.remove());

      it("if a new manager takes over from an old leader", async () => {
        await cluster.arrange({ leader: built.root, followers: CHECKOUT });
        await cluster.deployAcross({ ...mixed, returnsAs: built.root, commandOn: "follower" });
      });

      it("if an old manager takes over from a new leader", async () => {
        await cluster.arrange({ leader: CHECKOUT, followers: built.root });
        await cluster.deployAcross({ ...mixed, returnsAs: CHECKOUT, commandOn: "follower" });
      });

      it("if the last old manager, which runs the command, is upgraded", async () => {
        await cluster.arrange({ leader: built.root, followers: CHECKOUT });
        const upgraded = { quality, commandVersion: COMMAND_VERSION };
        await cluster.deployAcross({ ...upgraded, returnsAs: CHECKOUT, commandOn: "leader" });
      });
    });
  }
});

/** Three managers, and a stack with one published service. */
class TrialCluster {
  readonly #first = new Machine(1);
  readonly #machines = [this.#first, new Machine(2), new Machine(3)];
  readonly #scratch = mkdtempSync(join(tmpdir(), "skein-trial-"));
  #port = 0;
  #lastVersion = 0;
  #liveVersion = 1;

  constructor(root: string) {
    for (const machine of this.#machines) machine.root = root;
    chmodSync(this.#scratch, 0o755);
    writeFileSync(join(this.#scratch, "passphrase"), PASSPHRASE);
  }

  async start(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.start()));
    await this.#first.init();
    const tokens = await until(DEADLINE_MS, "tokens", () => this.#first.tokens());
    for (const machine of this.#machines.slice(1)) {
      expect((await machine.join(this.#first, tokens.Manager)).status).to.equal(200);
    }

    this.#port = await findFreePort();
    const { code, text } = await this.#deploy(this.#first, "0s");
    expect(code, text).to.equal(0);
    await this.#waitForNodes();
  }

  async remove(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.remove()));
    rmSync(this.#scratch, { recursive: true });
  }

  printLogs(): void {
    for (const machine of this.#machines) {
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-30).join("\n")}`);
    }
  }

  /** A busy machine may have caused an election since the last handover. */
  async arrange(roots: { readonly leader: string; readonly followers: string }): Promise<void> {
    const leader = await this.#findLeader();
    if (leader.root !== roots.leader) {
      await this.#restartFollowers(roots.leader);
      await this.#restart(leader, roots.followers);
    }
    await this.#restartFollowers(roots.followers);
  }

  async #restartFollowers(root: string): Promise<void> {
    const leader = await this.#findLeader();
    for (const machine of this.#machines) {
      if (machine !== leader && machine.root !== root) await this.#restart(machine, root);
    }
  }

  /** Deploys the next version under load, and restarts the leader during its trial. */
  async deployAcross(handover: Handover): Promise<void> {
    const leader = await this.#findLeader();
    const followers = this.#machines.filter((machine) => machine !== leader);
    const follower = must(followers[0], "a follower");
    expect(followers.map(({ root }) => root)).to.not.include(leader.root);

    const isGood = handover.quality === "good";
    const addresses = (): string[] => followers.map(({ address }) => address);
    const load = new Load({ port: this.#port, perSecond: 20, addresses });
    const client = handover.commandOn === "leader" ? leader : follower;
    const command = this.#deploy(client, isGood ? GOOD_TRIAL : "1h");
    const version = this.#lastVersion;
    try {
      await this.#handOverOnTrial(leader, follower, handover);
      if (!isGood) writeFileSync(this.#getFaultPath(version), "");
      await command;
    } finally {
      await load.atLeast(0);
    }

    const { code, text } = await command;
    expect(code, text).to.equal(isGood ? 0 : 1);
    if (isGood) expect(failures(await load.atLeast(0))).to.deep.equal([]);
    else expect(text).to.match(/in its trial, \d+ of \d+ requests failed/);

    if (isGood) this.#liveVersion = version;
    await this.#expectEnd(isGood ? ["succeeded"] : ["failed", "returned"]);
  }

  async #handOverOnTrial(leader: Machine, follower: Machine, handover: Handover): Promise<void> {
    await until(DEADLINE_MS, "the new version serves", async () => {
      const { taskId: answer } = await send(follower.address, this.#port);
      return answer === String(this.#lastVersion);
    });

    await this.#restart(leader, handover.returnsAs);
    expect(await this.#findLeader()).to.not.equal(leader);
    await until(DEADLINE_MS, `command version ${handover.commandVersion}`, async () => {
      return (await this.#readCommandVersion()) === handover.commandVersion;
    });

    // The trial is still open: the new version has one task, beside all the old ones.
    const old = Array(REPLICAS).fill(this.#liveVersion);
    expect(await this.#listRunningVersions()).to.have.members([...old, this.#lastVersion]);
    expect((await this.#listOutcomes()).at(-1)).to.equal("deploying");
  }

  async #expectEnd(outcomes: readonly string[]): Promise<void> {
    const ended = await until(DEADLINE_MS, "the deployment has ended", async () => {
      const all = await this.#listOutcomes();
      return all.at(-1) !== "deploying" && all;
    });
    expect(ended.slice(-outcomes.length)).to.deep.equal(outcomes);

    const running = await until(DEADLINE_MS, "the surplus task has ended", async () => {
      const versions = await this.#listRunningVersions();
      return versions.length === REPLICAS && versions;
    });
    expect(running).to.deep.equal(Array(REPLICAS).fill(this.#liveVersion));
    for (const { address } of this.#machines) {
      expect(await send(address, this.#port)).to.include({ taskId: String(this.#liveVersion) });
    }
  }

  #deploy(client: Machine, monitor: string): ReturnType<Machine["skein"]> {
    this.#lastVersion += 1;
    const web = {
      image: "host",
      command: [process.execPath, "-e", SERVER],
      working_dir: "/",
      ...(process.getuid?.() === 0 && { user: "root" }),
      environment: { VERSION: this.#lastVersion, FAULT: this.#getFaultPath(this.#lastVersion) },
      ports: [`${this.#port}:3000`],
      deploy: { replicas: REPLICAS, update_config: { order: "start-first", monitor } },
    };
    const file = join(this.#scratch, "compose.yml");
    writeFileSync(file, JSON.stringify({ services: { web } }));
    return client.skein("stack", "deploy", "-c", file, "shop");
  }

  #getFaultPath(version: number): string {
    return join(this.#scratch, `fault-${version}`);
  }

  async #restart(machine: Machine, root: string): Promise<void> {
    await machine.stopWorker();
    machine.root = root;
    await machine.start();
    await this.#waitForNodes();
  }

  async #waitForNodes(): Promise<void> {
    const isUp = ({ Status, ManagerStatus }: ApiNode): boolean =>
      Status.State === "ready" && ManagerStatus?.Reachability === "reachable";
    for (const machine of this.#machines) {
      await until(DEADLINE_MS, `${machine.name} sees all nodes`, async () => {
        const nodes = (await machine.request("GET /nodes")).body as readonly ApiNode[];
        return nodes.filter(isUp).length === this.#machines.length;
      });
    }
    await waitForRoutes(this.#machines, { port: this.#port, limitMs: DEADLINE_MS });
  }

  #findLeader(): Promise<Machine> {
    return until(DEADLINE_MS, "a leader", async () => {
      const nodes = (await this.#first.request("GET /nodes")).body as readonly ApiNode[];
      const leader = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader);
      return this.#machines.find(({ name }) => name === leader?.Description.Hostname);
    });
  }

  /** Only a backup shows it. */
  async #readCommandVersion(): Promise<number> {
    const path = join(this.#scratch, "backup");
    const flags = ["--force", "--passphrase-file", join(this.#scratch, "passphrase")];
    const { code, text } = await (await this.#findLeader()).skein("backup", path, ...flags);
    expect(code, text).to.equal(0);

    const backup = await readBackup(path, () => Promise.resolve(PASSPHRASE));
    return backup.ok ? backup.value.head.clusterVersion : expect.fail(backup.error);
  }

  async #listOutcomes(): Promise<readonly (string | undefined)[]> {
    const { body } = await this.#first.request("GET /skein/v1/stacks/shop");
    return (body as StackResponse).Revisions.map(({ Outcome }) => Outcome);
  }

  async #listRunningVersions(): Promise<readonly number[]> {
    const tasks = (await this.#first.request("GET /tasks")).body as readonly ApiTask[];
    return tasks
      .filter(({ Status }) => Status.State === "running")
      .map(({ Spec }) => Number(/"VERSION=(\d+)"/.exec(JSON.stringify(Spec))?.[1]));
  }
}
