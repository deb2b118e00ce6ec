/** Checks that the cluster and a service's ports can do what its newer `skein.http` labels ask. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { Cluster } from "@skein/common/model/cluster";
import { BASIC_AUTH_LABEL, findHttpLabel } from "@skein/common/model/http-labels";
import { REDIRECT_LABEL } from "@skein/common/model/redirect";
import type { ServiceSpec } from "@skein/common/model/service";
import { requireFeature } from "../require-feature.ts";

export function validateHttpLabels(
  { name, labels, ports, task }: ServiceSpec,
  { verb, cluster }: { readonly verb: string; readonly cluster?: Cluster | undefined },
): Checked<never> | undefined {
  const what = `Cannot ${verb} service ${name}`;
  // It would have no effect there, and the service would be open.
  const misplaced = findHttpLabel(task.process.labels);
  if (misplaced !== undefined) {
    const place = "a label of the service (--label, deploy.labels), not of its containers";
    return badRequest(`${what}: ${misplaced} is ${place}`);
  }
  const label = findHttpLabel(labels);
  if (label === undefined) return undefined;
  const supported = requireFeature(cluster, "httpLabels", `${verb} service ${name} with ${label}`);
  if (cluster !== undefined && !supported.ok) return supported;
  const { [REDIRECT_LABEL]: _redirect, ...enforced } = labels;
  return validatePorts({ labels: enforced, ports, task }, what);
}

/** A redirect may leave some ports alone. The other labels must hold for all of them. */
function validatePorts(
  { labels, ports, task }: Pick<ServiceSpec, "labels" | "ports" | "task">,
  what: string,
): Checked<never> | undefined {
  const label = findHttpLabel(labels);
  if (label === undefined) return undefined;
  // Clients would reach these tasks past the ingress.
  if (task.hostNetwork === true) {
    return badRequest(`${what}: label ${label} cannot apply to a task on network host`);
  }
  if (ports.some(({ mode }) => mode === "host")) {
    return badRequest(`${what}: label ${label} needs ports in ingress mode, not in host mode`);
  }
  const open = ports.find(({ protocol }) => protocol !== "tcp");
  if (open === undefined || labels[BASIC_AUTH_LABEL] === undefined) return undefined;
  return badRequest(
    `${what}: label ${BASIC_AUTH_LABEL} cannot protect port ${open.targetPort}/${open.protocol}\n` +
      "Publish only TCP ports that speak HTTP.",
  );
}
