/** Which tasks get a network namespace of their own, and what follows for their addresses. */
import { parsePinnedImage } from "@skein/common/image/reference";
import type { ProcessSpec } from "@skein/common/model/service";
import { TASK_NETWORK_LABEL } from "@skein/common/model/task-network";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { getGatewayAddress } from "./address.ts";
import type { TaskDefaults } from "./run-spec.ts";

/**
 * The node's defaults as they apply to one task. On the loopback plane, tasks normally share the
 * host's network. A task that wants its own runs as on the rootless plane, in a network namespace.
 * A task on the network `host` shares the host's network on every plane.
 */
export function resolveTaskDefaults(
  { address, spec }: Assignment,
  defaults: TaskDefaults,
): TaskDefaults {
  if (spec.hostNetwork === true) return { ...defaults, plane: "loopback" };
  const { plane, dns } = defaults;
  if (plane !== "loopback" || dns === undefined || address === undefined) return defaults;
  if (defaults.hasOneAddress || !wantsOwnNetwork(spec.process)) return defaults;
  const gateway = defaults.gateway ?? getGatewayAddress(dns.replace(/:\d+$/, ""));
  return { ...defaults, plane: "rootless", dns: `${gateway}:53` };
}

function wantsOwnNetwork({ image, labels }: ProcessSpec): boolean {
  const label = labels[TASK_NETWORK_LABEL];
  if (label === "own" || label === "host") return label === "own";
  return parsePinnedImage(image) !== undefined;
}
