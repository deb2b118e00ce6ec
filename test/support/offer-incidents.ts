/** A Mocha root hook: when a test fails, every local cluster that still runs saves an incident. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { LocalCluster } from "./local-cluster.ts";

export const mochaHooks: Mocha.RootHookObject = {
  async afterEach(this: Mocha.Context) {
    if (this.currentTest?.state !== "failed") return;
    this.timeout(120_000);
    for (const cluster of LocalCluster.open) {
      const hasRun = existsSync(join(cluster.stateDir, "cluster.json"));
      if (hasRun) console.log(await cluster.keepIncident());
    }
  },
};
