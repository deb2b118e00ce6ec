/** Commands that write the cluster's row: its creation, version, trust and API clients. */

import type { SwarmSettings } from "@skein/common/api/swarm-spec";
import { compareIds, nodeId } from "@skein/common/ids";
import {
  type Cluster,
  getHeartbeatMs,
  SNAPSHOT_SETTINGS_DEFAULT,
} from "@skein/common/model/cluster";
import { FEATURES } from "@skein/common/model/features";
import type { Node } from "@skein/common/model/node";
import type { CommandOf } from "../command.ts";
import type { NewerSettings } from "../command-version.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import {
  clientsExhausted,
  clusterExistsError,
  noClusterError,
  objectNameTaken,
  objectNotFound,
  versionConflict,
} from "../errors.ts";
import { withIngressAddress } from "../ingress-address.ts";
import { CLIENTS_MAX } from "../limits.ts";
import { listNodesWithOtherIssuer } from "../root-rotation.ts";
import { hasVolumeTable } from "../volumes/copies.ts";
import { migrateVolumeLabels } from "../volumes/writes.ts";
import { createNodeRow } from "./nodes.ts";

/**
 * The first command of a cluster. Creates the cluster row and a node row per initial manager, which
 * its join completes.
 */
export const applyInitCluster: CommandHandler<"init-cluster"> = (draft, command) => {
  if (draft.view.cluster !== undefined) return clusterExistsError();
  draft.putCluster({
    ...draft.newRowMeta(),
    ...command.cluster,
    // Every initial manager supports at least the version of this command.
    clusterVersion: draft.ctx.commandVersion,
  });
  for (const manager of command.managers) draft.nodes.put(managerNode(draft, manager));
  return draft.accept(command.cluster.id);
};

type InitialManager = CommandOf<"init-cluster">["managers"][number];

function managerNode(draft: StoreDraft, manager: InitialManager): Node {
  const { name, address } = manager;
  const node = createNodeRow(draft, {
    nodeId: nodeId(manager.nodeId),
    role: "manager",
    name,
    address: address.replace(/:\d+$/, ""),
    // Drained until it joins and states its availability, so no task is placed there earlier.
    availability: "drain",
  });
  return { ...node, manager: { raftId: manager.raftId, address } };
}

/**
 * Raises the cluster's command version, once every manager supports the new version. The version is
 * never lowered, because entries of the new version may follow immediately.
 */
export const applyRaiseCommandVersion: CommandHandler<"raise-version"> = (draft, { version }) => {
  const { cluster } = draft.view;
  if (cluster === undefined) return noClusterError();
  if (version > cluster.clusterVersion) {
    draft.updateCluster({ ...cluster, clusterVersion: version });
    // Services that were stored under an earlier version have no address on `ingress` yet.
    for (const service of draft.view.services.list()) {
      const addressed = withIngressAddress(draft, service, version);
      if (addressed !== service) draft.services.put(addressed);
    }
    if (version >= FEATURES.volumes && !hasVolumeTable(draft.view)) migrateVolumeLabels(draft);
  }
  return draft.accept(cluster.id);
};

/**
 * Changes the cluster's certificate authority, join tokens and settings. Rejected unless the
 * command was decided on the current `specIndex`. If two leaders both create an authority, or two
 * token rotations race, one succeeds and the other gets a conflict.
 */
export const applySetTrust: CommandHandler<"set-trust"> = (draft, command) => {
  const { cluster } = draft.view;
  if (cluster === undefined) return noClusterError();
  if ((cluster.specIndex ?? 0) !== command.specIndex) return versionConflict();
  const { trust, labels, taskHistoryLimit, heartbeatMs, publishAddresses, subnetBits, snapshots } =
    command;
  // A command without one of these settings leaves it as it is.
  const newer = {
    ...(heartbeatMs !== undefined && { heartbeatMs }),
    ...(publishAddresses !== undefined && { publishAddresses }),
    ...(subnetBits !== undefined && { subnetBits }),
    ...(snapshots !== undefined && { snapshots }),
  };
  const specIndex = draft.ctx.index;
  draft.updateCluster({ ...cluster, specIndex, labels, taskHistoryLimit, trust, ...newer });
  return draft.accept(cluster.id);
};

/** Names these settings only if they change, so that the others need no newer command version. */
export function diffNewerSettings(
  cluster: Cluster | undefined,
  { heartbeatMs, publishAddresses, subnetBits, snapshots }: Partial<SwarmSettings>,
): NewerSettings {
  const isNewPeriod = heartbeatMs !== undefined && heartbeatMs !== getHeartbeatMs(cluster);
  const isNewAddresses =
    publishAddresses !== undefined && publishAddresses.join() !== cluster?.publishAddresses?.join();
  const { interval, trailingEntries } = cluster?.snapshots ?? SNAPSHOT_SETTINGS_DEFAULT;
  const isNewTuning =
    snapshots !== undefined &&
    (snapshots.interval !== interval || snapshots.trailingEntries !== trailingEntries);
  return {
    ...(isNewPeriod && { heartbeatMs }),
    ...(isNewAddresses && { publishAddresses }),
    ...(isNewTuning && { snapshots }),
    ...(subnetBits !== undefined && { subnetBits }),
  };
}

/**
 * Finishes a root CA rotation: the new root becomes the cluster's only root. Advances `specIndex`
 * so that a `set-trust` decided during the rotation is rejected. Such a command would bring the old
 * root back.
 */
export const applyEndRootRotation: CommandHandler<"end-root-rotation"> = (draft, { issuer }) => {
  const { cluster } = draft.view;
  if (cluster === undefined) return noClusterError();
  const { trust } = cluster;
  if (trust?.next === undefined || trust.next.digest !== issuer) {
    draft.skip(cluster.id, "no rotation to that root is under way");
  } else if (listNodesWithOtherIssuer(draft.view, issuer).length > 0) {
    draft.skip(cluster.id, "a node shows a certificate of another root");
  } else {
    const { next, ...rest } = trust;
    const { rootPem, rootKey } = next;
    const specIndex = draft.ctx.index;
    draft.updateCluster({ ...cluster, specIndex, trust: { ...rest, rootPem, rootKey } });
  }
  return draft.accept(cluster.id);
};

/** Adds a client of the API over TCP. Also drops expired clients, which frees their names. */
export const applyAddClient: CommandHandler<"add-client"> = (draft, { client }) => {
  const { cluster } = draft.view;
  if (cluster === undefined) return noClusterError();
  const others = (cluster.clients ?? []).filter(
    ({ id, until }) => id !== client.id && until > draft.ctx.wall,
  );
  if (others.some(({ name }) => name === client.name))
    return objectNameTaken("client", client.name);
  if (others.length >= CLIENTS_MAX) return clientsExhausted(others.length);
  const clients = [...others, { ...client, createdAt: draft.ctx.wall }];
  writeClients(draft, cluster, clients);
  return draft.accept(client.id);
};

export const applyRemoveClient: CommandHandler<"remove-client"> = (draft, { clientId }) => {
  const { cluster } = draft.view;
  if (cluster === undefined) return noClusterError();
  const clients = cluster.clients ?? [];
  const others = clients.filter(({ id }) => id !== clientId);
  if (others.length === clients.length) return objectNotFound("client", clientId);
  writeClients(draft, cluster, others);
  return draft.accept(clientId);
};

function writeClients(
  draft: StoreDraft,
  cluster: Cluster,
  clients: NonNullable<Cluster["clients"]>,
): void {
  draft.updateCluster({ ...cluster, clients: clients.toSorted((a, b) => compareIds(a.id, b.id)) });
}
