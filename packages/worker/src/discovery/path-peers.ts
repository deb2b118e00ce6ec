/** In the key `paths`, a started node gossips how others can check their paths to it. */

import type { NodeId } from "@skein/common/ids";
import { parseAddress } from "@skein/common/ipv4";
import type { ServiceRoute } from "@skein/common/model/routes";
import { count, type Decoded, decodeJson } from "@skein/common/schema";
import type { Gossip } from "@skein/gossip/gossip";
import * as v from "valibot";

export const PATHS_KEY = "paths";

/** Such an address becomes part of `ip` and `nft` commands. */
export const ipv4Schema = v.pipe(
  v.string(),
  v.check((text) => parseAddress(text) !== undefined),
);

const schema = v.object({
  dataPort: v.pipe(count, v.maxValue(65_535)),
  /** Present once its VXLAN device answers probes. `host` is the address on its interface. */
  tunnel: v.optional(v.object({ host: ipv4Schema, mtu: count })),
});
export type PathEndpoints = Decoded<typeof schema>;

export interface PathPeer {
  readonly id: NodeId;
  readonly name: string;
  /** Its control port, with its relay. */
  readonly address: string;
  readonly isAlive: boolean;
  readonly isLinked: boolean;
  /** False until its first keys have arrived. */
  readonly isKnown: boolean;
  /** Undefined for a node that is starting. */
  readonly endpoints: PathEndpoints | undefined;
}

export interface PathDirectory {
  listPathPeers(): readonly PathPeer[];
  publishPaths(endpoints: PathEndpoints): void;
  newestRoutes(): { readonly routes: readonly ServiceRoute[] };
}

export function listPathPeers(gossip: Gossip): readonly PathPeer[] {
  const { self, members, links, spaces } = gossip.inspect();
  return members
    .list()
    .filter(({ id, facts }) => id !== self && facts.address !== "")
    .map(({ id, facts: { name, address }, state }) => ({
      id,
      name,
      address,
      isAlive: state === "alive",
      isLinked: links.to(id) !== undefined,
      isKnown: spaces.value(id, "node") !== undefined,
      endpoints: decodeJson(schema, spaces.value(id, PATHS_KEY) ?? "null"),
    }));
}
