/** Caches what is derived from a service's rows, so that a status visits only changed services. */
import type { Service } from "@skein/common/model/service";
import type { ClusterView } from "./view.ts";

type Derive<Result> = (view: ClusterView, service: Service) => Result;

/**
 * `derive` may read the service, its slots and tasks, the nodes and the cluster's row. The store
 * returns the same row and list objects until they change.
 */
export function cacheByService<Result>(derive: Derive<Result>): Derive<Result> {
  const cache = new WeakMap<Service, { inputs: readonly unknown[]; result: Result }>();
  return (view, service) => {
    const { id } = service;
    const inputs = [
      view.slotsOfService(id),
      view.tasksOfService(id),
      view.nodes.list(),
      view.cluster,
    ];
    const known = cache.get(service);
    if (known?.inputs.every((input, at) => input === inputs[at])) return known.result;
    const result = derive(view, service);
    cache.set(service, { inputs, result });
    return result;
  };
}
