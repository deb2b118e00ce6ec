/** A Mocha root hook: when a test fails, every local cluster that still runs saves an incident. */
import { LocalCluster } from "./local-cluster.ts";

export const mochaHooks: Mocha.RootHookObject = {
  async afterEach(this: Mocha.Context) {
    if (this.currentTest?.state !== "failed") return;
    this.timeout(120_000);
    for (const cluster of LocalCluster.open) console.log(await cluster.keepIncident());
  },
};
