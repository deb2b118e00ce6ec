/** Every kind of bad release on a whole simulated cluster, with visitors, elections and reboots. */
import { must } from "@skein/common/assert";
import { isSupervised } from "@skein/common/model/stack";
import { getRollout } from "@skein/manager/leader/orchestrator/rollout";
import { expect } from "chai";
import { BAD_RELEASES, getLoad, type Release } from "../../support/bad-releases.ts";
import { IS_LONG } from "../../support/tier.ts";
import { nodesReady } from "../world/run-seed.ts";
import { SimShop } from "./sim-shop.ts";
import { describeProgram, describeWeb, planDeploy } from "./stack.ts";

const SEEDS = IS_LONG ? 6 : 1;

interface Settings {
  readonly replicas: number;
  readonly hasHealthCheck: boolean;
  readonly monitor?: string;
}
const PRODUCTION: Settings = { replicas: 3, hasHealthCheck: true };

/** Runs version 1, which is good. Version 2 has the faults of `release`. */
class TwoVersionShop extends SimShop {
  readonly #settings: Settings;

  constructor(seed: number, release: Release, settings: Settings) {
    super(seed, { getProgram: (role, version) => (version === 2 && release[role]) || {} });
    this.#settings = settings;
    expect(this.deploy(1)).to.equal("succeeded");
    this.startVisitors(getLoad(release).pauseMs);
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
    const entries = this.poller.measureSite(view);
    this.world.write(planDeploy(view, () => this.random.id(), { services }, entries));

    const getOutcome = () => this.view?.stacks.list()[0]?.revisions[version - 1]?.outcome;
    this.waitFor("an outcome", () => ["succeeded", "failed"].includes(getOutcome() ?? ""));
    this.waitForRest();
    return getOutcome();
  }

  waitForRest(): void {
    this.waitFor("rest", () => {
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

  /** Kills the leader, and cuts a worker's power, each at a random point of the next release. */
  scheduleFaults(): void {
    const { world, random } = this;
    world.clock.after(random.between(500, 10_000), () => this.reboot(world.leader()));
    world.clock.after(random.between(500, 10_000), () => this.reboot(random.pick(world.workers)));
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
        const shop = new TwoVersionShop(seed, release, {
          ...PRODUCTION,
          replicas: seed % 2 ? 1 : 3,
        });
        expect(shop.deploy(2)).to.equal("failed");
        expectUndone(shop);
        expect(shop.lost).to.be.at.most(getLoad(release).lostMax);
      });
    });

    if (!IS_LONG && row % 5 !== 1) return;
    it(`that ${kind} stays undone through elections and reboots`, () => {
      forEachSeed(row, (seed) => {
        const shop = new TwoVersionShop(seed, release, {
          ...PRODUCTION,
          hasHealthCheck: seed % 2 === 0,
        });
        shop.scheduleFaults();
        expect(shop.deploy(2)).to.equal("failed");

        for (const node of shop.world.nodes) shop.reboot(node);
        shop.waitForRest();
        expectUndone(shop, release.worker !== undefined);
      });
    });
  });

  it("that answers everything with 404 is undone", () => {
    forEachSeed(0, (seed) => {
      const shop = new TwoVersionShop(seed, { web: { refusesWith: 404 } }, PRODUCTION);
      expect(shop.deploy(2)).to.equal("failed");
      expectUndone(shop);
    });
  });

  it("that is good succeeds through elections and reboots", () => {
    for (const row of IS_LONG ? [0, 1, 2, 3] : [0]) {
      forEachSeed(row, (seed) => {
        const shop = new TwoVersionShop(seed, {}, PRODUCTION);
        shop.scheduleFaults();
        expect(shop.deploy(2)).to.equal("succeeded");
        expect(new Set(shop.listVersions())).to.deep.equal(new Set(["web 2", "worker 2"]));
      });
    }
  });

  it("that is good takes one trial longer for two services, and costs no request", () => {
    const [tried = 0, untried = 0] = [{}, { monitor: "0s" }].map((settings) => {
      const shop = new TwoVersionShop(1, {}, { ...PRODUCTION, ...settings });
      const now = () => must(shop.world.leader()?.manager, "a leader").storeNow();
      const since = now();
      expect([shop.deploy(2), shop.lost]).to.deep.equal(["succeeded", 0]);
      return now() - since;
    });
    // Without a trial, the deployment waits up to a second for requests to the site.
    expect(tried - untried).to.be.within(19_000, 20_500);
  });
});
