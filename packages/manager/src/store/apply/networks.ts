/** Commands that create and remove overlay networks. */
import { validateIpamRules } from "@skein/common/address-range";
import { formatSubnet } from "@skein/common/ipv4";
import { listInnermostSubnets } from "@skein/common/ipv6";
import { FEATURES } from "@skein/common/model/features";
import { taskName } from "@skein/common/model/task";
import { ok } from "@skein/common/result";
import type { CommandHandler } from "../draft.ts";
import {
  invalidNetworkError,
  networkHasContainer,
  networkInUse,
  networkNameTaken,
  networksExhausted,
  objectNotFound,
} from "../errors.ts";
import { ADDRESS_COOLDOWN_MS, NETWORKS_MAX } from "../limits.ts";
import { findTaskOnNetworks } from "../network-addresses.ts";
import { nodeName } from "../node-name.ts";
import { chooseGateway, chooseSubnet } from "../subnets.ts";
import { chooseSubnet6 } from "../subnets6.ts";
import { resolveStopGraceMs } from "../task-version.ts";
import type { ClusterView } from "../view.ts";

/** First VXLAN network identifier (the same as Swarm's). */
const NETWORK_VNI_FIRST = 4097;

/** Creates an overlay network and chooses its subnet, gateway and VNI. */
export const applyCreateNetwork: CommandHandler<"create-network"> = (draft, command) => {
  const { view } = draft;
  const { networkId, spec } = command;
  const networks = view.networks.list();
  if (view.networkByName(spec.name) !== undefined) return networkNameTaken(spec.name);
  if (view.networks.get(networkId) !== undefined) return networkNameTaken(networkId);
  if (networks.length >= NETWORKS_MAX) return networksExhausted(NETWORKS_MAX);
  const { taskPool: pool = "", plane = "loopback", subnetBits } = view.cluster ?? {};
  // A subnet avoids removed networks if it can, and otherwise inherits from them (N5).
  const inherits = draft.ctx.commandVersion >= FEATURES.inheritedSubnets;
  const current = inherits ? networks.filter((row) => row.removedAt === undefined) : networks;
  const apart = chooseSubnet({ pool, plane, networks, subnetBits }, spec.subnet);
  const subnet = apart.ok
    ? apart
    : chooseSubnet({ pool, plane, networks: current, subnetBits }, spec.subnet);
  if (!subnet.ok) return invalidNetworkError(spec.name, subnet.error);
  const gateway = chooseGateway(subnet.value, spec.gateway);
  if (!gateway.ok) return invalidNetworkError(spec.name, gateway.error);
  const chosen = { subnet: formatSubnet(subnet.value), gateway: gateway.value };
  const error = validateIpamRules({ ...spec, ...chosen });
  if (error !== undefined) return invalidNetworkError(spec.name, error);
  const clusterId = view.cluster?.id ?? "";
  const subnet6 =
    spec.ipv6 === true
      ? chooseSubnet6(clusterId, spec.subnet6 ? current : networks, spec.subnet6)
      : ok("");
  if (!subnet6.ok) return invalidNetworkError(spec.name, subnet6.error);
  const busy = explainResizeWait(view, chosen.subnet, subnet6.value);
  if (busy !== undefined) return invalidNetworkError(spec.name, busy);

  draft.networks.put({
    id: networkId,
    ...draft.newRowMeta(),
    spec,
    ...chosen,
    ...(subnet6.value === "" ? {} : { subnet6: subnet6.value }),
    vni: findFreeVni(networks.map(({ vni }) => vni)),
    cursor: 0,
    resting: [],
  });
  return draft.accept(networkId);
};

/** A node cannot serve a subnet and a part of it at once, so such old tasks must end first. */
function explainResizeWait(view: ClusterView, subnet: string, subnet6: string): string | undefined {
  const isNested = (own: string, other = "") =>
    own && other && own !== other && listInnermostSubnets([own, other]).length === 1;
  const resized = view.networks
    .list()
    .filter((old) => isNested(subnet, old.subnet) || isNested(subnet6, old.subnet6));

  for (const node of view.nodes.list()) {
    const task = node.status.state !== "down" && findTaskOnNetworks(view, node.id, resized);
    if (!task) continue;
    const seconds = Math.ceil(resolveStopGraceMs(view, task) / 1000);
    return (
      `a removed network of another size overlaps it, and ${taskName(task)} is still stopping ` +
      `on node ${nodeName(node)}: try again in ${seconds} s`
    );
  }
  return undefined;
}

/** The lowest unused VNI. Removed networks count too, so two networks' frames never mix. */
function findFreeVni(taken: readonly number[]): number {
  const used = new Set(taken);
  let vni = NETWORK_VNI_FIRST;
  while (used.has(vni)) vni += 1;
  return vni;
}

/**
 * The name is freed at once. As in Docker, a network can be removed right
 * after its services, whose tasks may still be stopping. The row therefore stays until the
 * allocator finds the network empty.
 */
export const applyRemoveNetwork: CommandHandler<"remove-network"> = (draft, command) => {
  const { networkId } = command;
  const network = draft.view.networks.get(networkId);
  if (network === undefined || network.removedAt !== undefined)
    return objectNotFound("network", networkId);
  const user = draft.view.services.list().find(({ spec, held, removed }) => {
    const attachments = [...(spec.task.networks ?? []), ...(held?.spec?.task.networks ?? [])];
    return removed !== true && attachments.some((attachment) => attachment.networkId === networkId);
  });
  if (user !== undefined) return networkInUse(networkId, user);
  for (const { description, attachments } of draft.view.nodes.list()) {
    const held = attachments?.find((attachment) => attachment.networkId === networkId);
    if (held !== undefined) return networkHasContainer(networkId, held.name, description.hostname);
  }
  draft.networks.put({ ...network, removedAt: draft.ctx.time });
  return draft.accept(networkId);
};

/** The last step of removing a network. It deletes the row, which frees the subnet. */
export const applyPurgeNetwork: CommandHandler<"forget-network"> = (draft, command) => {
  const { networkId } = command;
  const network = draft.view.networks.get(networkId);
  const removedAt = network?.removedAt;
  if (network === undefined) draft.skip(networkId, "network is gone");
  else if (removedAt === undefined) draft.skip(networkId, "network is not removed");
  else if (draft.view.networkAddresses(networkId).size > 0)
    draft.skip(networkId, "addresses are held");
  else if (subnetReusableAt(network.resting, removedAt) > draft.ctx.time) {
    draft.skip(networkId, "addresses rest");
  } else draft.networks.remove(networkId);
  return draft.accept(networkId);
};

/** The earliest time at which a removed network's subnet and addresses may be reused. */
export function subnetReusableAt(
  resting: readonly { readonly since: number }[],
  removedAt: number,
): number {
  const latest = resting.reduce((most, { since }) => Math.max(most, since), removedAt);
  return latest + ADDRESS_COOLDOWN_MS;
}
