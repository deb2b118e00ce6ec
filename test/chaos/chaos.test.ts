/**
 * Five real manager processes are killed, frozen and partitioned at random, while clients read and
 * write through all their APIs. The clients' history must be linearizable. Each commit draws other
 * faults. `SKEIN_CHAOS_SEED` selects them, and `SKEIN_CHAOS_SECONDS` sets the duration.
 */
import { fieldAt, numberAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { recordMeasurement, useCluster } from "../failures/support/suite.ts";
import { checkLinearizable } from "../linearizability/explain.ts";
import { SimRandom } from "../sim/sim-random.ts";
import { readCommitSeed } from "../support/commit-seed.ts";
import { timeUntil } from "../support/wait.ts";
import { ApiClients } from "./api-clients.ts";
import { FaultInjector } from "./fault-injector.ts";

const MANAGERS = 5;
const CLIENTS = 5;
const SEED = Number(process.env["SKEIN_CHAOS_SEED"] ?? readCommitSeed());
const SECONDS = Number(process.env["SKEIN_CHAOS_SECONDS"] ?? 12);
/** A run this long must include every kind of fault and every kind of answer. */
const SECONDS_FOR_COUNTS = 600;
const RECOVERY_MS = 60_000;

describe("chaos", function chaos() {
  this.timeout(SECONDS * 1000 + 240_000);
  const cluster = useCluster(MANAGERS, 0);

  it(`seed ${SEED}, ${SECONDS} s: client histories are linearizable`, async () => {
    console.log(
      `      again: SKEIN_CHAOS_SEED=${SEED} SKEIN_CHAOS_SECONDS=${SECONDS} ` +
        `npm run test:full -- chaos`,
    );
    const since = performance.now();
    const random = new SimRandom(SEED);
    const turmoil = new FaultInjector(cluster(), random.fork("turmoil"));
    const clients = new ApiClients(cluster(), random.fork("clients"), CLIENTS);
    let failure: unknown;
    try {
      while (performance.now() - since < SECONDS * 1000) await turmoil.next();
      await timeUntil(RECOVERY_MS, "every manager hears a leader of five", isHealthy);
      await clients.stop();
      checkLinearizable(clients.histories());
    } catch (error) {
      failure = error;
      console.log(turmoil.course.join("\n"));
    }
    const counts = { ...turmoil.counts, ...clients.counts };
    recordMeasurement(`chaos, seed ${SEED}`, JSON.stringify(counts));
    if (failure !== undefined) throw failure;
    expect(clients.counts.acknowledged, "writes acknowledged").to.be.above(SECONDS);
    if (SECONDS < SECONDS_FOR_COUNTS) return;
    for (const [kind, count] of Object.entries(counts)) expect(count, kind).to.be.above(0);
  });

  async function isHealthy(): Promise<boolean> {
    const all = await Promise.all(
      cluster()
        .managers()
        .map((node) => cluster().request("GET /skein/v1/status", { node })),
    );
    const amiss = all.filter(({ body }) => {
      return fieldAt(body, "leader") === null || numberAt(body, "quorum", "voters") !== MANAGERS;
    });
    if (amiss.length > 0) throw new Error(JSON.stringify(amiss.map(({ body }) => body)));
    return true;
  }
});
