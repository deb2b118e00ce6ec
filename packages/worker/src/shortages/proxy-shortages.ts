/** Describes a proxy's exhausted pools, and its restart. */
import type { PoolName, PoolShortage } from "../pools/pool-monitor.ts";
import type { ShortageFault } from "./usage.ts";

const POOLS: Readonly<Record<PoolName, { readonly what: string; readonly remedy: string }>> = {
  buffers: {
    what: "buffer memory",
    remedy: "Buffers follow the node's memory: add memory or nodes, or put a CDN before SERVICE",
  },
  streams: {
    what: "streams between nodes",
    remedy:
      "Run a task on each node that clients reach, and: " +
      "skein service update --label-add skein.lb.policy=prefer-local SERVICE",
  },
  requests: {
    what: "CPU for requests",
    remedy: "Give the node more CPU, or point the clients of SERVICE at more nodes",
  },
  outbound: {
    what: "outbound connections",
    remedy: "The limit is per node. Check that the hosts that SERVICE calls respond, or add nodes",
  },
  dns: {
    what: "DNS lookups",
    remedy: "The limit is per node. Check the name servers of the names that SERVICE looks up",
  },
};

/** One fault for all pools, because a kind and a node identify a problem. */
export function describePoolShortages(
  shortages: readonly PoolShortage[],
): readonly ShortageFault[] {
  if (shortages.length === 0) return [];

  const remedies = shortages.map(({ pool, service }) =>
    POOLS[pool].remedy.replace("SERVICE", () => service),
  );
  return [
    {
      check: "pool-exhausted",
      problem: `its proxy delays or refuses work for lack of ${formatShortages(shortages)}`,
      remedy: remedies.join(". "),
    },
  ];
}

/** `shortages` are the last that the proxy reported. */
export function describeProxyRestart(
  reason: string,
  shortages: readonly PoolShortage[],
): ShortageFault {
  const before = shortages.length === 0 ? "" : `. It was short of ${formatShortages(shortages)}`;
  return {
    check: "proxy-restarted",
    problem: `its proxy exited (${reason}) and was restarted, which cut its connections${before}`,
    remedy:
      "If the node ran out of memory, add memory or set --limit-memory on its services. " +
      "If nothing killed the proxy, report a bug with the node's log",
  };
}

function formatShortages(shortages: readonly PoolShortage[]): string {
  return shortages
    .map(({ pool, service }) => `${POOLS[pool].what} (largest user: ${service})`)
    .join(", ");
}
