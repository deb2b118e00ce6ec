/**
 * Says which protections a change of a service's spec ends. It compares only the two specs, so the
 * result is the same for every client, and for the changes that the cluster makes by itself.
 */

import { containsIpRange } from "@skein/common/ip-ranges";
import { toIpRanges } from "@skein/common/model/allow-list";
import { findLabelRow, isLabelOn, readLabel } from "@skein/common/model/labels/read";
import type { ProtectionLabel } from "@skein/common/model/labels/table";
import { formatAddressedPort, listOpenedPorts } from "@skein/common/model/port-address";
import type { ServiceSpec } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import { readSnapshotKeep } from "@skein/common/model/snapshot-labels";
import { listServiceBinds } from "../store/volumes/binds.ts";
import {
  hasNamedVolume,
  listCapturedSources,
  listWritableSources,
} from "../store/volumes/mounts.ts";
import { isPinnedToVolumes } from "../store/volumes/policy.ts";
import { isOptedOut } from "./volumes/sets/coverage.ts";

/** Returns what no longer holds, if anything. */
type FindEnd = (
  before: ServiceSpec,
  after: ServiceSpec,
  isCovered?: boolean,
) => string | false | undefined;

/** `partOf` labels are checked only while their protection stays. */
const ENDS: Readonly<Record<ProtectionLabel, FindEnd>> = {
  "skein.http.basic-auth": onRemoval("skein.http.basic-auth", "requests need no password"),
  "skein.http.basic-auth.paths": findOpenedPaths,
  "skein.lb.allow": findWidenedAllowList,
  "skein.tls": onRemoval("skein.tls", "its certificates are not used, and only domains have TLS"),
  "skein.domain": onLoss(({ domain }) => domain?.hosts ?? [], "it serves no HTTPS for"),
  "skein.placement.ports": (before, after) => {
    const opened = listOpenedPorts(before.ports, after.ports);
    return describeLoss(
      "other machines can reach what was only at",
      opened.map(({ old }) => formatAddressedPort(old)),
    );
  },
  "skein.singleton": (before, after) =>
    isSingleton(before.task) && !isSingleton(after.task) && "two tasks can run at once",
  "skein.singleton.lease": onRemoval("skein.singleton.lease", "the default lease applies"),
  "skein.snapshot.schedule": (before, after, isCovered) =>
    onLoss(
      (spec) =>
        readLabel(spec.labels, "skein.snapshot.schedule") ? listCapturedSources(spec) : [],
      isCovered && !isOptedOut(after)
        ? "it has no schedule of its own for snapshots of volume"
        : "it asks for no more snapshots or off-site backups of volume",
    )(before, after),
  "skein.snapshot.max-pause": onRemoval("skein.snapshot.max-pause", "the default limit applies"),
  "skein.snapshot.keep": (before, after) => {
    const old = readLabel(before.labels, "skein.snapshot.keep");
    const { hourly, daily, weekly } = readLabel(after.labels, "skein.snapshot.keep");
    const isShorter = hourly < old.hourly || daily < old.daily || weekly < old.weekly;
    return isShorter && `off-site snapshots beyond ${readSnapshotKeep(after.labels)} are deleted`;
  },
  "skein.placement.volumes": (before, after) =>
    isPinnedToVolumes(before) &&
    hasNamedVolume(after.task) &&
    !isPinnedToVolumes(after) &&
    "a task can start on a node without the data of its volumes",
  "skein.placement.binds": (before, after) =>
    onLoss(
      (spec) => listServiceBinds(spec, after.task),
      "a task can start on a node without the data in",
    )(before, after),
};

/** `isCovered` is false if the cluster is known to give no volume an automatic standby. */
export function listEndedProtections(
  before: ServiceSpec | undefined,
  after: ServiceSpec,
  isCovered = true,
): readonly string[] {
  if (before === undefined || before === after) return [];
  const ends = Object.entries(ENDS).flatMap(([label, findEnd]) => {
    const { partOf } = findLabelRow(label) ?? {};
    if (partOf && !(isLabelOn(before.labels, partOf) && isLabelOn(after.labels, partOf))) return [];
    const end = findEnd(before, after, isCovered);
    return end ? `protection ${label} ends: ${end}` : [];
  });
  const optsOut =
    isOptedOut(after) && !isOptedOut(before) && !("skein.snapshot.schedule" in after.labels);
  const effect = "skein.backup.uncovered=ignore ends any automatic off-site backups of volume";
  return ends.concat(
    describeLoss(effect, isCovered && optsOut ? listWritableSources(after.task) : []) ?? [],
  );
}

function onRemoval(label: ProtectionLabel, effect: string): FindEnd {
  return (before, after) => label in before.labels && !(label in after.labels) && effect;
}

function onLoss(listCovered: (spec: ServiceSpec) => readonly string[], effect: string): FindEnd {
  return (before, after) => {
    const covered = listCovered(after);
    return describeLoss(
      effect,
      listCovered(before).filter((item) => !covered.includes(item)),
    );
  };
}

function describeLoss(effect: string, lost: readonly string[]): string | undefined {
  return lost.length === 0 ? undefined : `${effect} ${[...new Set(lost)].join(", ")}`;
}

function findOpenedPaths(before: ServiceSpec, after: ServiceSpec): string | false {
  const [old = ["/"], paths = ["/"]] = [before, after].map(({ labels }) =>
    readLabel(labels, "skein.http.basic-auth.paths"),
  );
  const isOpened = !coversPaths(paths, old);
  return isOpened && `a password is needed only for ${paths.join()}, instead of ${old.join()}`;
}

function findWidenedAllowList(before: ServiceSpec, after: ServiceSpec): string | undefined {
  const [old, list] = [before, after].map(({ labels }) => readLabel(labels, "skein.lb.allow"));
  if (old === undefined) return undefined;
  if (list === undefined) return "every address is admitted";

  const [oldPaths = ["/"], paths = ["/"]] = [old.paths, list.paths];
  if (!coversPaths(paths, oldPaths)) {
    return `the list applies only to ${paths.join()}, instead of ${oldPaths.join()}`;
  }
  const admitted = toIpRanges(old.addresses);
  const added = list.addresses.filter((entry) =>
    toIpRanges([entry]).some((range) => !admitted.some((outer) => containsIpRange(outer, range))),
  );
  return describeLoss("the list also admits", added);
}

function coversPaths(paths: readonly string[], others: readonly string[]): boolean {
  // `/admin*` covers `/admin`, but `/admin` does not cover `/admin*`.
  const stems = paths.map((path) => (/[*/]$/.test(path) ? path.replace("*", "") : `${path}/`));
  return others.every((path) => stems.some((stem) => `${path}/`.startsWith(stem)));
}
