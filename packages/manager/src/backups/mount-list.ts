/** The places that are written, but that no snapshot can have. */

import { getMountPath, isLossAccepted } from "@skein/common/model/anonymous-copy";
import { isBindName } from "@skein/common/model/bind-label";
import { hasCapability } from "@skein/common/model/capabilities";
import { isWritableBind, type Mount } from "@skein/common/model/mount";
import type { OffsiteVolume } from "@skein/common/model/offsite";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { coversAll } from "../leader/volumes/sets/coverage.ts";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";
import { listCapturedSources } from "../store/volumes/mounts.ts";

export interface DataPlace {
  readonly item: OffsiteVolume;
  /** The set that backs it up. */
  readonly set?: VolumeSet | undefined;
  /** It has data that backups leave out, and no label accepts that. */
  readonly isAtRisk?: boolean;
  /** The value of `skein.backup.uncovered` that would. Absent if it has no service. */
  readonly accept?: string | undefined;
  /** It is a named volume with data, and backups leave it out. */
  readonly isLeftOut?: boolean;
  /** The service whose next task starts without it. */
  readonly lostWith?: string | undefined;
  /** Its node then keeps a retired copy. */
  readonly isKept?: boolean | undefined;
}

const REMEDY = "keep the data in a named volume";

/** The writable mounts whose files outlive a task, but are in no set. */
export function listUncapturedMounts(spec: ServiceSpec): readonly Mount[] {
  return (spec.task.process.mounts ?? []).filter((mount) => {
    const { kind, source, readOnly, storage } = mount;
    if (kind !== "volume") return isWritableBind(mount);
    if (readOnly || source === "" || storage === "memory") return false;
    return !listCapturedSources(spec).includes(source);
  });
}

export function acceptsLoss(spec: ServiceSpec, name: string): boolean {
  return isLossAccepted(spec.labels["skein.backup.uncovered"], name);
}

/** The mounts in which nodes have found data. */
export function listReportedMounts(view: ClusterView): readonly DataPlace[] {
  return view.nodes.list().flatMap((node) =>
    (node.description.mounts ?? []).flatMap(({ name, serviceId }) => {
      const spec = serviceId && view.services.get(serviceId)?.spec;
      if (serviceId && (spec === undefined || isOneOffJob(spec))) return [];
      const path = getMountPath(name);
      const lostWith = isBindName(name) ? undefined : spec?.name;
      const reason = lostWith
        ? `the data in ${path} is in an anonymous volume, and the next task starts ` +
          `without it; save it (skein exec ${lostWith} tar -cC ${path} . >data.tar), ` +
          "and then mount a named volume there"
        : `it is ${isBindName(name) ? "a bind mount" : "an anonymous volume"}; ${REMEDY}`;
      const isWanted = lostWith !== undefined || coversAll(view);
      return {
        item: { name, node: nodeName(node), nodeId: node.id, state: "uncovered", reason },
        isAtRisk: isWanted && spec !== undefined && !acceptsLoss(spec, name),
        accept: path,
        lostWith,
        isKept: hasCapability(node, "anonymous-copies"),
      };
    }),
  );
}

/** What the specs tell, also while no task runs. */
export function listDeclaredMounts(view: ClusterView): readonly DataPlace[] {
  const services = view.services.list().filter((one) => !one.removed && !isOneOffJob(one.spec));
  return services.flatMap(({ spec }) =>
    listUncapturedMounts(spec).flatMap((mount) => {
      const reason = explainMount(spec, mount);
      return reason ? { item: { name: mount.source, node: "", state: "uncovered", reason } } : [];
    }),
  );
}

function explainMount({ name }: ServiceSpec, { kind, source, storage }: Mount): string | undefined {
  if (kind === "bind") return `it is a bind mount of ${name}; ${REMEDY}`;
  if (storage === "network") return "it is on a file server; back it up there";
  // These are in the table of volumes, under their expanded names.
  if (storage !== undefined || source.includes(".Node.")) return undefined;
  return `each task of ${name} gets a new one; ${REMEDY}`;
}
