/** Decides how the tasks of a service on the network `host` run. */
import { type Checked, invalidArgument } from "@skein/common/api/api-error";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { Cluster } from "@skein/common/model/cluster";
import type { PortSpec, ServiceSpec } from "@skein/common/model/service";
import { ok } from "@skein/common/result";

/**
 * Sets `hostNetwork`, so that the tasks listen on the node's addresses themselves. On the loopback
 * plane, a task can also share the node's network at a loopback address of its own, to which ports
 * are forwarded. That serves plain processes, and services whose ports need forwarding.
 */
export function applyHostNetwork(
  spec: ServiceSpec,
  cluster: Pick<Cluster, "plane">,
): Checked<ServiceSpec> {
  const forwarded = spec.ports.find(needsForwarding);
  const isImage = parsePinnedImage(spec.task.process.image) !== undefined;
  if (cluster.plane === "loopback" && (forwarded !== undefined || !isImage)) return ok(spec);
  if (forwarded !== undefined) {
    const port = forwarded.targetPort;
    return invalidArgument(
      `port ${port} cannot be forwarded to a service on network host, whose tasks listen on ` +
        `the node's own ports\nOmit it, or use mode=host,published=${port},target=${port}.`,
    );
  }
  return ok({ ...spec, task: { ...spec.task, hostNetwork: true } });
}

function needsForwarding({ mode, publishedPort, targetPort, hostAddress }: PortSpec): boolean {
  return mode !== "host" || hostAddress !== undefined || publishedPort !== targetPort;
}
