/** Good and crashing updates of every service mode, with and without faults (R1, R2). */
import { must } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import type { ServiceMode, ServiceSpec, UpdateConfig } from "@skein/common/model/service";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { expect } from "chai";
import { IS_LONG } from "../support/tier.ts";
import type { SimRandom } from "./sim-random.ts";
import { injectFaults } from "./world/faults.ts";
import { serviceSpec } from "./world/operator.ts";
import { NOT_FIRST_WORKER, RolloutChecks } from "./world/rollout-checks.ts";
import { nodesReady } from "./world/run-seed.ts";
import { World } from "./world/world.ts";

const SEEDS = Number(process.env["SKEIN_ROLLOUT_SEEDS"] ?? (IS_LONG ? 20 : 3));
const ROUNDS = 6;
const MODES = ["replicated", "blue-green", "global", "replicated-job", "global-job"] as const;
/** Longer than any monitor period, restart delay or job. */
const REST_MS = 7000;

function drawMode(name: (typeof MODES)[number], random: SimRandom): ServiceMode {
  if (name === "global" || name === "global-job") return { kind: name };
  if (name !== "replicated-job") return { kind: "replicated", replicas: random.below(4) };
  return { kind: name, completions: random.between(1, 3), concurrent: random.between(1, 2) };
}

/** One update in four keeps the program, and changes only the other settings. */
function drawSpec(
  name: (typeof MODES)[number],
  { round, before }: { readonly round: number; readonly before: ServiceSpec | undefined },
  random: SimRandom,
): ServiceSpec {
  const base = serviceSpec(name, 0, 0);
  const env = [`V=${round}`, `CRASH=${random.once(2)}`, `JOB=${name.endsWith("job")}`];
  const restart = { condition: random.pick(["any", "none"] as const), maxAttempts: 1 };
  const fresh = { ...base.task, process: { ...base.task.process, env }, restart };
  const kept = random.once(4) ? before?.task : undefined;
  // A task that is never restarted would not be moved either.
  const mayMove = (kept ?? fresh).restart?.condition === "any";
  const constraints = mayMove && random.once(2) ? [NOT_FIRST_WORKER] : [];
  const spec = { ...base, mode: drawMode(name, random), task: { ...(kept ?? fresh), constraints } };
  if (name.endsWith("job")) return spec;
  const update: UpdateConfig = {
    parallelism: random.below(3),
    delayMs: random.below(1000),
    failureAction: random.pick(["pause", "continue", "rollback"] as const),
    monitorMs: random.between(500, 1500),
    maxFailureRatioMilli: 0,
    order: name === "blue-green" ? name : random.pick(["stop-first", "start-first"] as const),
  };
  return { ...spec, update, standbyMs: 1000 };
}

function runPrograms(world: World, checks: RolloutChecks, random: SimRandom): void {
  for (const node of world.nodes) {
    node.machine.began = ({ taskId, env }) => {
      checks.recordStart(node, taskId);
      const isCrash = env["CRASH"] === "true";
      if (!isCrash && env["JOB"] !== "true") return;
      world.clock.after(random.between(20, 400), () => node.machine.end(taskId, isCrash ? 1 : 0));
    };
  }
}

function waitForRest(world: World): void {
  let index: number | undefined;
  let since = 0;
  world.until("rest", 600_000, () => {
    const now = world.leader()?.manager?.view.index;
    if (now === undefined || now !== index) since = world.clock.now();
    index = now;
    return world.clock.now() - since >= REST_MS && nodesReady(world);
  });
}

function runRollouts(seed: number): ReadonlySet<string> {
  const world = new World({ seed, managers: 1 + 2 * (seed % 2), workers: 3 });
  const random = world.random.fork("releases");
  const getView = () => world.leader()?.manager?.view;
  const checks = new RolloutChecks(world);
  runPrograms(world, checks, random);
  world.start();
  world.until("a cluster", 20_000, () => getView()?.cluster?.clusterVersion === COMMAND_VERSION);
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const name of MODES) {
      const found = must(getView(), "a leader").serviceByName(name);
      const spec = drawSpec(name, { round, before: found?.spec }, random);
      const write = { serviceId: serviceId(name), spec };
      checks.request(spec, () =>
        world.write(
          found === undefined
            ? { kind: "create-service", ...write }
            : { kind: "update-service", ...write, version: found.version, rollback: false },
        ),
      );
    }
    if (round % 3 === 2) injectFaults(world, 6000);
    waitForRest(world);
    checks.checkAtRest();
  }
  return checks.results;
}

describe("rollouts in the simulator", function rollouts() {
  this.timeout(this.timeout() + SEEDS * 30_000);

  it(`are complete only if the new spec runs, and failed if given up, in ${SEEDS} seeds`, () => {
    const seen = new Set<string>();
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      try {
        for (const result of runRollouts(seed)) seen.add(result);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause}`, { cause });
      }
    }
    const ends = MODES.flatMap((mode) => [`${mode} complete`, `${mode} failed`]);
    expect([...seen]).to.include.members([...ends, "paused", "rollback_completed"]);
  });
});
