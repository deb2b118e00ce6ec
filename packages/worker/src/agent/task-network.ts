/** Which tasks get a network namespace of their own, and what follows for their addresses. */

import { parsePinnedImage } from "@skein/common/image/reference";
import { wantsOwnNetwork } from "@skein/common/model/task-network";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { getGatewayAddress } from "./address.ts";
import type { TaskDefaults } from "./task-defaults.ts";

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
  const isImage = parsePinnedImage(spec.process.image) !== undefined;
  if (defaults.hasOneAddress || !wantsOwnNetwork(spec.process.labels, isImage)) return defaults;
  const gateway = defaults.gateway ?? getGatewayAddress(dns.replace(/:\d+$/, ""));
  return { ...defaults, plane: "rootless", dns: `${gateway}:53` };
}
