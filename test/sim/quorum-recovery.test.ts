/** Every recovery of world/quorum-recovery.ts. A seed of the cluster simulator tries only one. */
import {
  RECOVERIES,
  returnBesideSlowSurvivor,
  tryQuorumRecovery,
} from "./world/quorum-recovery.ts";

describe("after force-new-cluster, simulated", () => {
  for (const [name, recover] of Object.entries(RECOVERIES)) {
    it(name, () => {
      for (const seed of [1, 4]) tryQuorumRecovery(seed, recover);
    });
  }

  it("old managers elect no leader while their first dial to the survivor is under way", () => {
    for (const seed of [1, 2, 3, 5, 6]) tryQuorumRecovery(seed, returnBesideSlowSurvivor);
  });
});
