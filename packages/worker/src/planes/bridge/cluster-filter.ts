/**
 * On the kernel plane the machine has routes to tasks and their aliases, and other nodes trust its
 * tunnel packets. The egress proxy of the bridge networks dials from the machine, so it must refuse
 * all of these.
 */
import { listAddressedTasks, type ServiceRoute, type Transport } from "@skein/common/model/routes";
import { isInSubnet } from "../../agent/address.ts";
import { toTaskAlias } from "../../dataplane/task-alias.ts";
import { TUNNEL_PORT } from "../kernel/rules.ts";
import type { SocketAddress } from "../rootless/packet.ts";

export class ClusterFilter {
  readonly #pool: string;
  #routes: readonly ServiceRoute[] = [];
  /** A network's `--subnet` may lie outside the pool. Built at the first use after a change. */
  #addresses: ReadonlySet<string> | undefined;

  constructor(pool: string) {
    this.#pool = pool;
  }

  setRoutes(routes: readonly ServiceRoute[]): void {
    this.#routes = routes;
    this.#addresses = undefined;
  }

  readonly isPrivate = ({ address, port }: SocketAddress, transport: Transport): boolean => {
    if (transport === "udp" && port === TUNNEL_PORT) return true;
    if (isInSubnet(address, toTaskAlias(this.#pool))) return true;
    this.#addresses ??= new Set(
      this.#routes
        .flatMap(listAddressedTasks)
        .flatMap(({ networks = [] }) => networks.map((network) => network.address)),
    );
    return isInSubnet(address, this.#pool) || this.#addresses.has(address);
  };
}
