/** Machines that boot with other addresses, as when a DHCP server has forgotten its leases. */
import { must } from "@skein/common/assert";
import { withManagerPort } from "@skein/common/host-port";
import { parseNodeHost } from "@skein/common/relay/node-address";
import type { GossipHost } from "@skein/worker/discovery/gossip-host";
import type { SimRandom } from "../sim-random.ts";
import type { SimNode } from "./sim-node.ts";
import type { World } from "./world.ts";

/** All faults of a run have ended by then. */
const HINT_AFTER_MS = 35_000;

/** Cuts the machines' power. Each takes its new host as `follow-address.ts` does at the boot. */
export function loseAndRenumber(nodes: readonly SimNode[], hosts: readonly string[]): void {
  nodes.forEach((node, at) => {
    node.lose();
    node.setAddress(must(hosts[at], "a host"));
  });
}

/** Whether the store and Raft's configuration have the present addresses, on every manager. */
export function addressesAreRecorded(world: World): boolean {
  return world.managers.every(({ manager }) =>
    world.nodes.every(({ config, raftId }) => {
      const row = manager?.view.nodes.get(config.nodeId);
      if (row?.description.address !== config.address) return false;
      if (raftId === undefined) return true;
      const address = `${config.address}:${config.managerPort}`;
      const member = manager?.status().raft.configuration.addresses[raftId];
      return member?.address === address && row.manager?.address === address;
    }),
  );
}

/**
 * All managers and some workers exchange their addresses. It waits until the last change is
 * recorded, because an address that no manager has stored needs a hint from the user.
 */
export function exchangeAddresses(world: World, random: SimRandom): (() => void) | undefined {
  if (!addressesAreRecorded(world)) return undefined;

  const unpicked = [...world.managers, ...world.workers.filter(() => random.once(2))];
  const nodes: SimNode[] = [];
  while (unpicked.length > 0) nodes.push(...unpicked.splice(random.below(unpicked.length), 1));
  const hosts = nodes.map(({ config }) => config.address);
  loseAndRenumber(nodes, [...hosts.slice(1), ...hosts.slice(0, 1)]);
  world.note(`addresses: ${nodes.map(({ name, config }) => `${name} ${config.address}`).join()}`);

  return () => {
    for (const node of nodes) node.startAll();
    world.clock.after(HINT_AFTER_MS, () => hintStrandedWorkers(world));
  };
}

/**
 * A power cut can take a worker's saved members table. If the worker then knows no address that a
 * manager has, the user gives it one, as its status advises.
 */
function hintStrandedWorkers(world: World): void {
  const hosts = world.managers.map(({ config }) => config.address);
  for (const { name, liveWorker: worker, hasSession } of world.workers) {
    if (worker === undefined || hasSession) continue;
    const members = [...(worker.pathDirectory as GossipHost).members.values()].map(
      ({ address }) => address,
    );
    const known = [...worker.info().managers, ...members].map(parseNodeHost);
    if (hosts.some((host) => known.includes(host))) continue;
    world.note(`hint for ${name}`);
    worker.finder.hint(hosts.slice(0, 1).map(withManagerPort));
  }
}
