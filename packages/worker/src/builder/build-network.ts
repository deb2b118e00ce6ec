/** What the builder needs of a build's network. planes/bridge/build-network.ts implements it. */
import type { BuildNetworkState, BuildOptions } from "./protocol.ts";

/** The namespaces that the builder process is started with. */
export interface BuildNamespaces {
  /** A descriptor, because the builder has its own /proc, in which the path does not exist. */
  readonly network: number;
  /** The user namespace that owns the network, if the worker is not root. */
  readonly user: string | undefined;
}

export interface BuildNetwork {
  readonly state: BuildNetworkState;
  readonly namespaces?: BuildNamespaces;
  close?(): Promise<void>;
}

/** Does not throw: a build whose steps need no network must not fail for the lack of one. */
export type BuildNetworkOpener = (options: BuildOptions) => Promise<BuildNetwork>;

/** The builder is process 1, and gets the descriptor after its streams and its channel. */
export const BUILD_NETWORK_PATH = "/proc/1/fd/4";
