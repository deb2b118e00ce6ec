/** Validates a service's labels by the table, and checks that its ports can do what they ask. */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import { parseIngressOptions } from "@skein/common/model/ingress-options";
import { findLabelError } from "@skein/common/model/labels/check";
import { findLabelRow, listLabelFeatures, toStoredLabels } from "@skein/common/model/labels/read";
import type { ServiceSpec } from "@skein/common/model/service";
import type { EngineServiceSpec } from "./service-shape.ts";

export function validateServiceLabels(
  { Labels, TaskTemplate }: EngineServiceSpec,
  what: string,
): Checked<never> | undefined {
  const labels = toStoredLabels(Labels, "service");
  const ingress = parseIngressOptions(labels);
  // `validateProcessSettings` checks this one, with Swarm's error code.
  const { "skein.listen-env": _mode, ...container } = TaskTemplate?.ContainerSpec?.Labels ?? {};
  const error =
    findLabelError(labels, "service") ??
    findLabelError(container, "container") ??
    (ingress.ok ? undefined : ingress.error);
  return error === undefined ? undefined : badRequest(`${what}: ${error}`);
}

/** Finds a way for clients to reach the tasks past the ingress, which applies the labels. */
export function findIngressBypass({ labels, ports, task }: ServiceSpec): string | undefined {
  const restricting = Object.keys(labels).find((name) => findLabelRow(name)?.restricts);
  // A redirect may leave some ports alone. The other labels must hold for all of them.
  const http =
    listLabelFeatures(labels, "service").find(
      ({ name, feature }) =>
        (feature === "httpLabels" || feature === "errorPage") && name !== "skein.http.redirect",
    )?.name ?? restricting;
  if (http && task.hostNetwork === true)
    return `label ${http} cannot apply to a task on network host`;
  const label = "skein.tls" in labels ? "skein.tls" : http;
  if (label && ports.some(({ mode }) => mode === "host")) {
    return `label ${label} needs ports in ingress mode, not in host mode`;
  }
  const open = ports.find(({ protocol }) => protocol !== "tcp");
  if (open === undefined || restricting === undefined) return undefined;
  const fit = restricting === "skein.lb.allow" ? "TCP ports" : "TCP ports that speak HTTP";
  return (
    `label ${restricting} cannot protect port ${open.targetPort}/${open.protocol}\n` +
    `Publish only ${fit}.`
  );
}
