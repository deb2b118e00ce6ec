/**
 * Gives a build the network of a standalone container. The build is alone in its subnet, and its
 * steps use that network in turn.
 */
import { lookup } from "node:dns/promises";
import { closeSync, openSync } from "node:fs";
import { deriveHexId } from "@skein/common/api/container";
import { must } from "@skein/common/assert";
import { errorMessage } from "@skein/common/error-message";
import { taskId as asTaskId } from "@skein/common/ids";
import { PUBLIC_ADDRESS, parsePortAddress } from "@skein/common/model/port-address";
import { probeNamespaces, probeNetwork } from "@skein/common/system/preflight/probes";
import { systemRandom } from "@skein/common/system/system-random";
import type { BuildNetwork } from "../../builder/build-network.ts";
import type { BuildOptions } from "../../builder/protocol.ts";
import { listProxyEndpoints } from "../../builder/proxy-endpoints.ts";
import { chooseBuildAddress } from "../../standalone/bridge-network.ts";
import { checkInnerNetworkTools } from "../rootless/probe.ts";
import type { BridgeNetworks } from "./bridges.ts";
import { type LoopbackRelay, openLoopbackRelays, type RelayDeps } from "./loopback-relay.ts";

interface Deps extends RelayDeps {
  readonly bridges: Pick<BridgeNetworks, "attach" | "detach">;
}

/** Global, like the queue of builds. */
const ADDRESSES = new Set<string>();
const ABSENT: BuildNetwork = { state: { kind: "absent" } };

export async function openBuildNetwork(deps: Deps, options: BuildOptions): Promise<BuildNetwork> {
  if (options.network !== "default") return ABSENT;
  if ((await checkInnerNetworkTools()) !== undefined) return ABSENT;
  try {
    return await attachBuild(deps, options);
  } catch (error) {
    // Only a machine that cannot give any container a network lets steps use its own.
    const fault = probeNamespaces() ?? (await probeNetwork());
    return fault ? ABSENT : { state: { kind: "failed", reason: errorMessage(error) } };
  }
}

async function attachBuild(deps: Deps, options: BuildOptions): Promise<BuildNetwork> {
  const taskId = asTaskId(systemRandom().id());
  const address = chooseBuildAddress(ADDRESSES);
  ADDRESSES.add(address);
  let closeRelays: (() => void) | undefined;
  const release = async (): Promise<void> => {
    closeRelays?.();
    await deps.bridges.detach(taskId).finally(() => ADDRESSES.delete(address));
  };
  try {
    const subnet = `${address}/32`;
    const networks = [{ id: deriveHexId(subnet), subnet, address, internal: false, names: [] }];
    const attached = await deps.bridges.attach({ taskId, networks, isBuild: true });
    const path = must(attached.networkNamespace, "the network of a build");
    const user = attached.userNamespace;
    const relays = await listProxyRelays(options);
    if (relays.length > 0) closeRelays = await openLoopbackRelays(deps, { path, user }, relays);
    const network = openSync(path, "r");
    const close = (): Promise<void> => {
      closeSync(network);
      return release();
    };
    return { state: { kind: "own" }, namespaces: { network, user }, close };
  } catch (error) {
    await release();
    throw error;
  }
}

/** A step finds a proxy's name in `--add-host`, or else where the node does. */
async function listProxyRelays({ args, hosts }: BuildOptions): Promise<LoopbackRelay[]> {
  const relays = new Map<string, LoopbackRelay>();
  for (const { host, port } of listProxyEndpoints(args)) {
    const target = hosts.find(({ name }) => name.toLowerCase() === host)?.address ?? host;
    for (const found of await lookup(target, { all: true }).catch(() => [])) {
      const loopback = parsePortAddress(found.address);
      // A connection to 0.0.0.0 arrives at 127.0.0.1.
      const address = loopback === PUBLIC_ADDRESS ? "127.0.0.1" : loopback;
      if (address !== undefined) relays.set(`${address} ${port}`, { address, port, target });
    }
  }
  return [...relays.values()];
}
