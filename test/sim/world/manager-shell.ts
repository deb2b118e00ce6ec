/** The parts of a manager's process that lie outside `Manager`, and that a recovery needs. */
import { assert } from "@skein/common/assert";
import { ok } from "@skein/common/result";
import type { Manager } from "@skein/manager/manager";
import { listDroppedMembers, type Suspect } from "@skein/manager/replication/suspects";
import { forceNewCluster } from "@skein/raft/force-new-cluster";
import { openRaftStorage } from "@skein/raft/wal/open-storage";
import type { SimEndpoint } from "../sim-network.ts";

/** Adds the members that it drops to `dropped`, which stands for the file beside the log. */
export const forceStorage =
  (dropped: Suspect[]): typeof openRaftStorage =>
  (options, done) =>
    openRaftStorage(options, (opened) => {
      if (!opened.ok) return done(opened);
      const forced = forceNewCluster(opened.value.recovered, options.raftId);
      const { hardState, entries, recovered } = forced;
      dropped.push(...listDroppedMembers(forced));
      opened.value.storage.persist([{ kind: "persist", hardState, entries }], (error) => {
        assert(error === undefined, () => `cannot force a new cluster: ${error}`);
        done(ok({ ...opened.value, recovered }));
      });
    });

export function followDenyList(manager: Manager, endpoint: SimEndpoint): void {
  const update = (): void =>
    endpoint.setRemoved((manager.view.cluster?.removed ?? []).map(({ nodeId }) => nodeId));
  manager.store.onChange(update);
  update();
  endpoint.isSplit = () => manager.rivals.length > 0;
}
