/** Digests of specs. By them a client tells whether its own change is still the requested one. */
import type { SpecDigests } from "@skein/common/api/rollout";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { StateHash } from "../store/digest.ts";
import type { ClusterView } from "../store/view.ts";
import type { StackDeployment } from "./stack/deploy.ts";

/** A spec can be a megabyte long, and a client that waits asks ten times a second. */
const digests = new WeakMap<ServiceSpec, string>();

function getSpecDigest(spec: ServiceSpec): string {
  const known = digests.get(spec);
  if (known !== undefined) return known;
  const hash = new StateHash();
  hash.add("spec", spec);
  const digest = hash.hex();
  digests.set(spec, digest);
  return digest;
}

export function listSpecDigests(service: Service): SpecDigests {
  const { history = [], held } = service;
  return {
    versions: [service, ...history].map(({ specIndex: version, spec }) => {
      return { version, digest: getSpecDigest(spec) };
    }),
    ...(held?.spec && { held: getSpecDigest(held.spec) }),
  };
}

/**
 * The spec that a deployment asks for, by service name. `view` must be the state that it was
 * planned on, in which a service without a step has that spec or waits for it.
 */
export function listDeployedDigests(
  view: ClusterView,
  { changes, command }: Pick<StackDeployment, "changes" | "command">,
): Readonly<Record<string, string | null>> {
  const written = new Map<string, ServiceSpec>();
  for (const step of command?.steps ?? []) {
    if (step.kind === "create-service" || step.kind === "update-service") {
      written.set(step.spec.name, step.spec);
    } else if (step.kind === "hold-service") {
      const spec = step.change?.spec ?? view.services.get(step.serviceId)?.spec;
      if (spec !== undefined) written.set(spec.name, spec);
    }
  }
  const services = changes.filter(({ kind }) => kind === "service");
  return Object.fromEntries(
    services.map(({ name, action }) => {
      const found = view.serviceByName(name);
      const spec = written.get(name) ?? found?.held?.spec ?? found?.spec;
      return [name, action === "remove" || spec === undefined ? null : getSpecDigest(spec)];
    }),
  );
}
