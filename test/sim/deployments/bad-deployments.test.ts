/** Every kind of bad release on a whole simulated cluster, with visitors, elections and reboots. */
import { must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { isSupervised } from "@skein/common/model/stack";
import { getRollout } from "@skein/manager/leader/orchestrator/rollout";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { expect } from "chai";
import {
  BAD_RELEASES,
  getLoad,
  type ProgramFault,
  type Release,
} from "../../support/bad-releases.ts";
import { IS_LONG } from "../../support/tier.ts";
import type { SimRandom } from "../sim-random.ts";
import { nodesReady } from "../world/run-seed.ts";
import type { SimNode } from "../world/sim-node.ts";
import { World } from "../world/world.ts";
import { repeat, type SimApp, SimIngress } from "./ingress.ts";
import { SimPoller } from "./poller.ts";
import { describeProgram, describeWeb, planDeploy } from "./stack.ts";

const SEEDS = IS_LONG ? 6 : 1;
const BOOT_MS = 300;
const RELEASE_MS_MAX = 900_000;

interface Settings {
  readonly replicas: number;
  readonly hasHealthCheck: boolean;
  readonly monitor?: string;
}
const PRODUCTION: Settings = { replicas: 3, hasHealthCheck: true };

/** Runs version 1, which is good. Version 2 has the faults of `release`. */
class SimShop {
  readonly world: World;
  readonly random: SimRandom;
  lost = 0;
  readonly #settings: Settings;
  readonly #poller: SimPoller;
  readonly #programs = new Map<TaskId, { node: SimNode; fault: ProgramFault }>();
  /** By data plane, so that a reboot clears the counters. */
  readonly #ingresses = new Map<object, SimIngress>();

  constructor(seed: number, release: Release, settings: Settings) {
    this.world = new World({ seed, managers: 3, workers: 3 });
    this.random = this.world.random.fork("shop");
    this.#settings = settings;
    const { world } = this;
    for (const node of world.workers) this.#runPrograms(node, release);
    world.start();
    world.until(
      "a cluster",
      20_000,
      () => this.view?.cluster?.clusterVersion === COMMAND_VERSION && nodesReady(world),
    );
    this.#poller = this.#startPoller();
    expect(this.deploy(1)).to.equal("succeeded");

    repeat(
      world.clock,
      () => getLoad(release).pauseMs,
      () => {
        const entry = this.#getIngress(this.random.pick(world.workers));
        if (entry?.send({ client: "visitor", target: "/" }) === false) this.lost += 1;
      },
    );
  }

  get view() {
    return this.world.leader()?.liveManager?.view;
  }

  /** Returns the revision's outcome, once the stack is at rest. */
  deploy(version: number): string | undefined {
    const { replicas, hasHealthCheck, monitor } = this.#settings;
    const after = { depends_on: { migrate: { condition: "service_completed_successfully" } } };
    const healthcheck = { test: "check", interval: "10s", start_period: "30s" };
    const services = {
      web: {
        ...describeWeb(version, replicas, { monitor }),
        ...after,
        ...(hasHealthCheck && { healthcheck }),
      },
      worker: {
        ...describeProgram("worker", version),
        ...after,
        deploy: { update_config: { ...(monitor && { monitor }) } },
      },
      migrate: {
        ...describeProgram("migrate", version),
        deploy: { mode: "replicated-job", restart_policy: { condition: "none" } },
      },
    };
    const view = must(this.view, "a leader");
    const entries = this.#poller.measureSite(view);
    this.world.write(planDeploy(view, () => this.random.id(), { services }, entries));

    const getOutcome = () => this.view?.stacks.list()[0]?.revisions[version - 1]?.outcome;
    this.#waitFor("an outcome", () => ["succeeded", "failed"].includes(getOutcome() ?? ""));
    this.waitForRest();
    return getOutcome();
  }

  waitForRest(): void {
    this.#waitFor("rest", () => {
      const manager = this.world.leader()?.liveManager;
      if (manager === undefined || !nodesReady(this.world)) return false;
      if (manager.view.stacks.list().some(isSupervised)) return false;
      const rollouts = manager.view.services
        .list()
        .map((service) => getRollout(manager.view, service, manager.storeNow()));
      const isComplete = rollouts.every(
        (rollout) => (rollout.current ?? rollout).state === "complete",
      );
      return isComplete && this.listVersions().length === this.#settings.replicas + 1;
    });
  }

  /** The role and version of each process that the machines run: "web 1". */
  listVersions(): readonly string[] {
    return this.world.workers.flatMap(({ machine }) =>
      machine.running().map(({ spec: { env } }) => `${env["ROLE"]} ${env["V"]}`),
    );
  }

  /** Kills the leader, and cuts a worker's power, each at a random point of the next release. */
  scheduleFaults(): void {
    const { world, random } = this;
    world.clock.after(random.between(500, 10_000), () => this.reboot(world.leader()));
    world.clock.after(random.between(500, 10_000), () => this.reboot(random.pick(world.workers)));
  }

  reboot(node: SimNode | undefined): void {
    node?.lose();
    this.world.clock.after(this.random.between(500, 8000), () => node?.startAll());
  }

  #waitFor(what: string, isDone: () => boolean): void {
    const deadline = this.world.clock.now() + RELEASE_MS_MAX;
    for (; !isDone(); this.world.run(100))
      expect(this.world.clock.now(), what).to.be.below(deadline);
  }

  #runPrograms(node: SimNode, release: Release): void {
    const { machine } = node;
    const { clock } = this.world;
    machine.began = ({ taskId, env }) => {
      const role = env["ROLE"] as keyof Release;
      const fault = (env["V"] === "2" && release[role]) || {};
      this.#programs.set(taskId, { node, fault });

      const process = must(machine.processes.get(taskId), "a process");
      process.isClosed = role === "web";
      process.isSick = fault.failsHealthCheck === true;
      clock.after(fault.listensAfterMs ?? BOOT_MS, () => {
        process.isClosed = fault.hasWrongPort === true;
      });

      const { crashesAfterMs, leaks } = fault;
      if (crashesAfterMs) clock.after(crashesAfterMs, () => machine.end(taskId, leaks ? 137 : 1));
      else if (role === "migrate") clock.after(BOOT_MS, () => machine.end(taskId, 0));
    };
  }

  readonly #respond: SimApp = (task) => {
    const { node, fault = {} } = this.#programs.get(task) ?? {};
    const process = node?.machine.processes.get(task);
    if (process?.state !== "running" || process.isClosed) return undefined;

    const effect = this.random.below(100) < (fault.percent ?? 100) ? fault.onRequest : undefined;
    if (effect === "crash") node?.machine.end(task, 1);
    return { status: effect ? 500 : 200, afterMs: effect === "hang" ? Infinity : 5 };
  };

  /** Visitors do not reach a machine that is off or has no routes yet. */
  #getIngress({ dataPlane, config }: SimNode): SimIngress | undefined {
    if (dataPlane === undefined || dataPlane.routes.length === 0) return undefined;
    const ingress =
      this.#ingresses.get(dataPlane) ??
      new SimIngress(this.world.clock, config.nodeId, this.#respond);
    this.#ingresses.set(dataPlane, ingress);
    ingress.setRoutes(dataPlane.routes);
    return ingress;
  }

  #startPoller(): SimPoller {
    const { world } = this;
    return new SimPoller({
      clock: world.clock,
      respond: this.#respond,
      getContext: () => {
        const manager = world.leader()?.liveManager;
        return manager && { view: manager.view, now: manager.storeNow() };
      },
      listIngresses: () =>
        new Map(
          world.workers.flatMap((node) => {
            const ingress = this.#getIngress(node);
            return ingress ? [[node.config.nodeId, ingress] as const] : [];
          }),
        ),
      mayProbe: (task) =>
        this.#programs.get(task)?.node.machine.processes.get(task)?.state === "running",
      hasWritten: () => false,
      propose: (command) => world.propose(command, () => undefined),
    });
  }
}

/** With `mayKeepWeb`, a sound web server may have lost its old task, and so stay new. */
function expectUndone(shop: SimShop, mayKeepWeb = false): void {
  const versions = [...new Set(shop.listVersions())].sort();
  const web = mayKeepWeb && versions.includes("web 2") ? "web 2" : "web 1";
  expect(versions).to.deep.equal([web, "worker 1"]);
}

function forEachSeed(row: number, run: (seed: number) => void): void {
  for (let round = 0; round < SEEDS; round += 1) {
    const seed = 101 * round + row + 1;
    try {
      run(seed);
    } catch (cause) {
      throw new Error(`seed ${seed}: ${cause}`, { cause });
    }
  }
}

describe("a deployment on a simulated cluster", function () {
  this.timeout(this.timeout() + SEEDS * 30_000);

  Object.entries(BAD_RELEASES).forEach(([kind, release], row) => {
    it(`that ${kind} is undone, and costs few requests`, () => {
      forEachSeed(row, (seed) => {
        const shop = new SimShop(seed, release, { ...PRODUCTION, replicas: seed % 2 ? 1 : 3 });
        expect(shop.deploy(2)).to.equal("failed");
        expectUndone(shop);
        expect(shop.lost).to.be.at.most(getLoad(release).lostMax);
      });
    });

    if (!IS_LONG && row % 5 !== 1) return;
    it(`that ${kind} stays undone through elections and reboots`, () => {
      forEachSeed(row, (seed) => {
        const shop = new SimShop(seed, release, { ...PRODUCTION, hasHealthCheck: seed % 2 === 0 });
        shop.scheduleFaults();
        expect(shop.deploy(2)).to.equal("failed");

        for (const node of shop.world.nodes) shop.reboot(node);
        shop.waitForRest();
        expectUndone(shop, release.worker !== undefined);
      });
    });
  });

  it("that is good succeeds through elections and reboots", () => {
    for (const row of IS_LONG ? [0, 1, 2, 3] : [0]) {
      forEachSeed(row, (seed) => {
        const shop = new SimShop(seed, {}, PRODUCTION);
        shop.scheduleFaults();
        expect(shop.deploy(2)).to.equal("succeeded");
        expect(new Set(shop.listVersions())).to.deep.equal(new Set(["web 2", "worker 2"]));
      });
    }
  });

  it("that is good takes one trial longer for two services, and costs no request", () => {
    const [tried = 0, untried = 0] = [{}, { monitor: "0s" }].map((settings) => {
      const shop = new SimShop(1, {}, { ...PRODUCTION, ...settings });
      const now = () => must(shop.world.leader()?.manager, "a leader").storeNow();
      const since = now();
      expect([shop.deploy(2), shop.lost]).to.deep.equal(["succeeded", 0]);
      return now() - since;
    });
    // Without a trial, the deployment waits up to a second for requests to the site.
    expect(tried - untried).to.be.within(19_000, 20_500);
  });
});
