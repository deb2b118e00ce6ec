/** The parts of a manager's process that lie outside `Manager`, and that a recovery needs. */
import { assert } from "@skein/common/assert";
import type { NodeConfig } from "@skein/common/model/node-config";
import { ok } from "@skein/common/result";
import type { Manager } from "@skein/manager/manager";
import type { RestoredSnapshot } from "@skein/manager/replication/shell/restored-state";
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

/** Converts a backup for the manager of a new cluster, at that manager's wall time. */
export type Restore = (config: NodeConfig, wall: number) => RestoredSnapshot;

/** The first start saves the backup as the log's initial snapshot. */
export function openRestoredStorage(restore: Restore, config: NodeConfig): typeof openRaftStorage {
  return (options, done) =>
    openRaftStorage(options, (opened) => {
      if (!opened.ok || opened.value.recovered.snapshot.index > 0) return done(opened);
      const { storage } = opened.value;
      const { meta, state } = restore(config, options.clock.wall());
      storage.saveSnapshot(meta, state, (error) => {
        assert(error === undefined, () => `cannot save the restored state: ${error}`);
        storage.close(() => openRaftStorage(options, done));
      });
    });
}

export function followDenyList(manager: Manager, endpoint: SimEndpoint): void {
  const update = (): void =>
    endpoint.setRemoved((manager.view.cluster?.removed ?? []).map(({ nodeId }) => nodeId));
  manager.store.onChange(update);
  update();
  endpoint.isSplit = () => manager.rivals.length > 0;
}
