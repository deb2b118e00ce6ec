/**
 * Which services and stacks need which version of a bundle. A service's history counts, because a
 * rollback must find what it had. So do the revisions of a stack.
 */

import { listProcessBundles } from "@skein/common/bundle/reference";
import { type BundleId, bundleId, type ServiceId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { ok, type Result } from "@skein/common/result";
import type { CommandError } from "./command.ts";
import { bundleNotFound, bundleVersionNotFound } from "./errors.ts";
import type { ClusterView } from "./view.ts";

/** The users of one bundle, sorted as the store lists them: "service web", "stack shop". */
export function listBundleUsers(
  view: ClusterView,
  id: BundleId,
  besides?: ServiceId,
): readonly string[] {
  const services = listLiveServices(view).filter((service) => {
    return service.id !== besides && listDigests(service, id).length > 0;
  });
  const image = `bundle:${id}@`;
  const stacks = view.stacks
    .list()
    .filter(({ revisions }) => revisions.some(({ compose }) => compose.includes(image)));
  return [
    ...services.map(({ spec }) => `service ${spec.name}`),
    ...stacks.map(({ name }) => `stack ${name}`),
  ];
}

export function isBundleVersionUsed(view: ClusterView, id: BundleId, digest: string): boolean {
  const image = `bundle:${id}@${digest}`;
  return (
    listLiveServices(view).some((service) => listDigests(service, id).includes(digest)) ||
    view.stacks
      .list()
      .some(({ revisions }) => revisions.some(({ compose }) => compose.includes(image)))
  );
}

/** Names of the bundles that a service uses now or could be rolled back to. */
export function listServiceBundles(service: Service): readonly BundleId[] {
  const names = listServiceSpecs(service).flatMap(({ task }) =>
    listProcessBundles(task.process).map(({ name }) => name),
  );
  return [...new Set(names)].sort().map(bundleId);
}

/** Rejects a spec that refers to a bundle version that the store does not have. */
export function checkBundleExists(
  view: ClusterView,
  spec: ServiceSpec,
): Result<undefined, CommandError> {
  for (const named of listProcessBundles(spec.task.process)) {
    const bundle = view.bundles.get(bundleId(named.name));
    if (bundle === undefined) return bundleNotFound(named.name);
    if (bundle.versions.some(({ digest }) => digest === named.digest)) continue;
    return bundleVersionNotFound(named.name, named.digest ?? "");
  }
  return ok(undefined);
}

function listLiveServices(view: ClusterView): readonly Service[] {
  return view.services.list().filter(({ removed }) => removed !== true);
}

function listDigests(service: Service, id: BundleId): readonly string[] {
  return listServiceSpecs(service)
    .flatMap(({ task }) => listProcessBundles(task.process))
    .flatMap(({ name, digest }) => (name === id && digest !== undefined ? [digest] : []));
}

/** The service's current spec, a held one, and all specs that it can be rolled back to. */
export function listServiceSpecs({
  spec,
  previousSpec,
  history = [],
  held,
}: Service): readonly ServiceSpec[] {
  const previous = [...history, ...(held ? [held] : [])].flatMap((entry) => entry.spec ?? []);
  return previousSpec === undefined ? [spec, ...previous] : [spec, previousSpec, ...previous];
}
