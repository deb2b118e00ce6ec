/** For tests only: random commands that write the table of volumes. */

import { nodeId, sessionId } from "@skein/common/ids";
import { FEATURES, hasFeature } from "@skein/common/model/features";
import { STACK_LABEL } from "@skein/common/model/stack";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { Command } from "./command.ts";
import { createService, port, serviceSpec } from "./testing.ts";
import type { ClusterView } from "./view.ts";
import { createCopy } from "./volumes/copies.ts";

interface Numbers {
  readonly a: number;
  readonly b: number;
}

export const VOLUME_NAMES = ["data", "constructor", "data1", "x/y"];

function pick<Row>(rows: readonly Row[], n: number): Row | undefined {
  return rows[n % Math.max(1, rows.length)];
}

function report(view: ClusterView, { a, b }: Numbers): Command {
  const joined = view.nodes.list().filter(({ status }) => status.session !== undefined);
  const node = pick(joined, a);
  // The version is raised late, so that there are labels and tasks to migrate.
  if (node !== undefined && !hasFeature(view.cluster, "volumes")) {
    if (b % 2 === 0) return label(view, { a, b });
    return { kind: "raise-version", version: FEATURES.volumes };
  }
  const found = VOLUME_NAMES.slice(b % 3).map((name) => ({
    name,
    identity: `i${a % 2}`,
    ...(a % 3 > 0 && { hasData: true as const }),
  }));
  const removed = b % 5 === 0 ? VOLUME_NAMES.slice(0, 2) : [];
  const session = node?.status.session ?? sessionId("none");
  const from = { nodeId: node?.id ?? nodeId("n0"), session };
  return { kind: "report-volumes", ...from, report: { found, removed } };
}

function retire(view: ClusterView, { a, b }: Numbers): Command {
  const copy = pick(view.volumes.list(), a);
  if (copy === undefined) return report(view, { a, b });
  const to = b % 2 === 0 ? {} : { to: nodeId(`n${b % 3}`), version: b % 7 ? copy.version : 0 };
  return { kind: "retire-volume", name: copy.name, nodeId: copy.nodeId, ...to };
}

function label(view: ClusterView, { a, b }: Numbers): Command {
  const node = pick(view.nodes.list(), a);
  if (node === undefined) return report(view, { a, b });
  const slots = pick(["web.1", "web.2,web.1,web.2", "", "(restored)", "odd"], b) ?? "";
  const labels = { ...node.spec.labels, [`skein.volume.${pick(VOLUME_NAMES, a + b)}`]: slots };
  const { id, version, spec } = node;
  return { kind: "update-node", nodeId: id, version, spec: { ...spec, labels } };
}

/** Writes a stack's service with a bind source, a subpath and a loopback port. */
function bind(view: ClusterView, { a, b }: Numbers): Command {
  const clusterVersion = view.cluster?.clusterVersion ?? 0;
  if (clusterVersion < FEATURES.volumes) return report(view, { a, b });
  if (clusterVersion < FEATURES.mountSources) {
    return { kind: "raise-version", version: FEATURES.mountSources };
  }
  const found = b % 3 === 0 ? undefined : pick(view.services.list(), a);
  const base = found?.spec ?? serviceSpec(`shop_${a}`);
  const mounts = [
    { kind: "bind", source: `/srv/${a % 2}/data`, target: "/data" },
    { kind: "volume", source: "data", subpath: "a/b", target: "/part" },
  ] as const;
  const spec = {
    ...base,
    labels: {
      [STACK_LABEL]: "shop",
      ...(b % 4 > 0 && { "skein.placement.binds": "/srv/0,/srv/1" }),
    },
    task: { ...base.task, process: { ...base.task.process, mounts: mounts.slice(0, 1 + (b % 2)) } },
    ports: [{ ...port(30_000 + (a % 3), 2), hostAddress: "127.0.0.1" }],
  };
  if (found === undefined) return createService(spec.name, spec);
  return {
    kind: "update-service",
    serviceId: found.id,
    version: found.version,
    spec,
    rollback: false,
  };
}

/** Creates, switches or removes a set, sometimes from an outdated version. */
function writeSet(view: ClusterView, { a, b }: Numbers): Command {
  const clusterVersion = view.cluster?.clusterVersion ?? 0;
  if (clusterVersion < FEATURES.mountSources) return bind(view, { a, b });
  const node = pick(view.nodes.list(), b);
  if (node === undefined || clusterVersion < FEATURES.volumeSets) {
    return { kind: "raise-version", version: FEATURES.volumeSets };
  }
  const id = `set${a % 3}`;
  const before = view.volumeSets.get(id);
  const version = b % 7 === 0 ? 1 : (before?.version ?? 0);
  if (b % 5 === 0) return { kind: "write-volume-sets", sets: [{ id, version }], copies: [] };
  const directory = { name: a % 2 === 0 ? "data" : "data1", identity: `i${b}` };
  const row: VolumeSet = {
    ...{ id, version, createdAt: 0, updatedAt: 0, epoch: (before?.epoch ?? 0) + 1, retired: [] },
    ...{ volumes: [directory.name], directories: [directory], slots: ["web.1"] },
    owner: { nodeId: node.id, nodeName: "owner" },
    ...(b % 4 > 0 && hasFeature(view.cluster, "backupChecks") && makeBackupChecks({ a, b })),
    ...(b % 2 > 0 &&
      hasFeature(view.cluster, "releasedStandbys") && { isAutomatic: true, released: [`i${a}`] }),
  };
  const key = volumeCopyKey(directory.name, node.id);
  const copy = { ...createCopy(directory.name, node, 0), ...directory, slots: row.slots };
  const others = view.copiesOfVolume(directory.name).filter((other) => other.id !== key);
  const copies = [
    ...others.map((other) => ({ id: other.id, version: other.version })),
    { id: key, version: b % 3 === 0 ? 0 : (view.volumes.get(key)?.version ?? 0), row: copy },
  ];
  return { kind: "write-volume-sets", sets: [{ id, version, row }], copies: before ? copies : [] };
}

/** What nodes have found out about a set's standbys and repository. */
function makeBackupChecks({ a, b }: Numbers): Partial<VolumeSet> {
  const place = { nodeId: nodeId(`standby${a % 2}`), nodeName: "standby" };
  const snapshot = { takenAt: a, pauseMs: 1, bytes: b, sequences: { [`i${b}`]: a } };
  const stored = { location: "l", repositoryId: `r${a % 2}`, volumes: ["data"], bytes: b };
  return {
    retired: [
      { id: `old${a}`, ...place, retiredAt: b, volumes: [], standby: { snapshot }, isNewer: true },
    ],
    standbyFailures: { [place.nodeId]: { at: a, count: b } },
    backups: { basis: "", startedAt: a, failures: 0, verifiedAt: b, checksOnly: true, takenAt: a },
    offsite: { repository: "r", takenAt: a, savedAt: b, stored },
    offsiteLoss: { at: a, error: "gone" },
    writer: "a container",
  };
}

export const VOLUME_MAKERS = [report, report, retire, label, bind, writeSet, writeSet];
