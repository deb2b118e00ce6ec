/** Keeps Skein's address ranges off the networks that a machine has routes to. */
import { formatSubnet, parseSubnet, type Subnet, subnetsOverlap } from "./ipv4.ts";

/**
 * The first candidate that overlaps no route. If a summary such as 10.0.0.0/8 covers them all, it
 * is the first that overlaps nothing more specific.
 */
export function chooseUnroutedSubnet(
  candidates: readonly Subnet[],
  routes: readonly Subnet[],
): Subnet | undefined {
  const costs = candidates.map((subnet) =>
    routes.reduce(
      (cost, route) => (subnetsOverlap(subnet, route) ? Math.max(cost, route.bits) : cost),
      0,
    ),
  );
  return candidates[costs.indexOf(Math.min(...costs))];
}

/** Returns a warning if `range` overlaps a route. `what` is such as "The address pool". */
export function describeHiddenRoute(
  what: string,
  range: string,
  routes: readonly Subnet[],
): string | undefined {
  const subnet = parseSubnet(range);
  const hidden = subnet && routes.find((route) => subnetsOverlap(subnet, route));
  return (
    hidden &&
    `${what} ${range} overlaps ${formatSubnet(hidden)}, to which this machine has a route. ` +
      "Its containers cannot reach hosts that are in both ranges."
  );
}
