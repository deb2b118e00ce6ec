/** For tests only: random commands about bundles and images, and services that run in them. */
import { bundleId, serviceId } from "@skein/common/ids";
import { hasFeature } from "@skein/common/model/features";
import type { Command } from "./command.ts";
import { listUnneeded } from "./evictable.ts";
import type { Draw } from "./random-draw.testing.ts";
import { TRUST_MAKERS } from "./random-trust.testing.ts";
import { serviceSpec } from "./testing.ts";
import type { ClusterView } from "./view.ts";

const name = (n: number): string => `b${n % 2}`;
const digest = (n: number): string => `sha256:${String(n % 5).repeat(64)}`;

/** Generators of random commands. Includes those for trust, so the caller needs only one list. */
export const MORE_MAKERS: readonly ((view: ClusterView, draw: Draw) => Command)[] = [
  ...TRUST_MAKERS,
  changeImages,
  putBundle,
  putBundle,
  (_view, { a }) => ({ kind: "remove-bundle", bundleId: bundleId(name(a)) }),
  runIn,
  (_view, { a }) => ({ kind: "raise-version", version: a % 5 }),
  runIn,
];

function putBundle(_view: ClusterView, { a, b, flag }: Draw): Command {
  return {
    kind: "put-bundle",
    bundleId: bundleId(name(a)),
    digest: digest(b),
    by: "",
    bytes: b === 22 ? 2 ** 40 : b,
    ...(flag ? { isTransient: true } : {}),
  };
}

function changeImages(view: ClusterView, { a, b, flag }: Draw): Command {
  const kind = "change-images";
  const id = digest(b);
  const names = [`app:v${a % 2}`];
  const mayEvict = hasFeature(view.cluster, "eviction");
  const unneeded = listUnneeded(view).at(flag ? 0 : -1);
  if (mayEvict && unneeded && b % 2 === 0) {
    return { kind, change: { action: "evict", ...unneeded, node: "m1" } };
  }
  if (a % 8 === 7)
    return {
      kind,
      change: {
        action: "configure",
        registries: { mirrors: [], insecure: [name(b)], authorities: [] },
      },
    };
  if (a % 3 === 0) return { kind, change: { action: "remove", id, names, keep: flag } };
  const variants = [
    { platform: flag ? "linux/arm64" : "linux/amd64", manifest: id, config: id, bytes: b },
  ];
  const blobs = [{ mediaType: "", digest: digest(a), size: b === 22 ? 2 ** 40 : b }];
  const image = { id, names, origins: [], variants, blobs };
  return {
    kind,
    change: { action: "put", image, ...(mayEvict && a % 5 > 0 && { isTransient: true }) },
  };
}

/** Creates or updates a service that runs a bundle version, usually an existing version. */
function runIn(view: ClusterView, { a, b, off }: Draw): Command {
  const versions = view.bundles.get(bundleId(name(a)))?.versions ?? [];
  const found = versions[b % Math.max(1, versions.length)]?.digest ?? digest(b);
  const id = serviceId(`s${b % 4}`);
  const service = view.services.get(id);
  const base = service?.spec ?? serviceSpec(`in-${name(a)}`);
  const image = a % 4 === 3 ? `app:v0@${digest(b)}` : `bundle:${name(a)}@${found}`;
  const process = { ...base.task.process, image };
  const spec = { ...base, task: { ...base.task, process } };
  if (service === undefined) return { kind: "create-service", serviceId: id, spec };
  const version = Math.max(0, service.version + Math.min(off, 2));
  return { kind: "update-service", serviceId: id, version, spec, rollback: false, historyMax: 3 };
}
