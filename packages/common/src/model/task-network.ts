/**
 * The container label that chooses a task's network when the cluster's data plane is `loopback`,
 * where tasks can share their node's network.
 */

/** Why a task is refused that is only on internal networks, but has no network of its own. */
export const NOT_ISOLATED_TEXT =
  "a task in its node's network cannot be kept on internal networks. " +
  "Use --own-network, or add a network that is not internal.";

export function wantsOwnNetwork(
  labels: Readonly<Record<string, string>>,
  isImage: boolean,
): boolean {
  const label = labels["skein.network"];
  if (label === "own" || label === "host") return label === "own";
  return isImage;
}

/** A task that is only on internal networks must reach nothing outside them. */
export function isInternalOnly(networks: readonly { readonly internal?: boolean }[]): boolean {
  return networks.length > 0 && networks.every(({ internal }) => internal === true);
}
