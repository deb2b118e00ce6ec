/** Chooses the network of a RUN step, and builds the files and the hint that depend on it. */
import { HOST_GATEWAY } from "@skein/common/api/container-mounts";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { INNER_HOST_GATEWAY } from "../engine/mounts/dns-files.ts";
import type { BuildNetworkState, BuildOptions } from "./protocol.ts";
import type { RunStepPlan } from "./run-plan.ts";

/** `own` is the build's network, and `host` is the node's. */
export type StepNetwork = "none" | "host" | "own";

const USE_HOST_NETWORK = "use skein build --network host, or build.network: host in a Compose file";

export const LOOPBACK_HINT =
  "A connection to localhost was refused. RUN has its own network. " +
  `To reach this machine's localhost, ${USE_HOST_NETWORK}.`;

export function chooseStepNetwork(plan: RunStepPlan, build: BuildNetworkState): StepNetwork {
  if (plan.isOffline) return "none";
  if (build.kind === "absent") return "host";
  // As in BuildKit, the user who starts the build decides that, and not the Dockerfile's author.
  if (plan.usesHostNetwork)
    throw new BuildError(`RUN --network=host is not allowed\nTo allow it, ${USE_HOST_NETWORK}.`);
  if (build.kind === "failed") {
    const remedy = `Build again. To use the node's network, ${USE_HOST_NETWORK}.`;
    throw new BuildError(`cannot set up the step's network: ${build.reason}\n${remedy}`);
  }
  return "own";
}

/** The lines of `--add-host`. */
export function formatExtraHosts(hosts: BuildOptions["hosts"], network: StepNetwork): string[] {
  const machine = network === "own" ? INNER_HOST_GATEWAY : "127.0.0.1";
  return hosts.map(
    ({ name, address }) => `${address === HOST_GATEWAY ? machine : address} ${name}`,
  );
}

/**
 * Reads a network's /proc/net/snmp. If that network has both sent a reset and failed to connect, it
 * has probably refused its own connection.
 */
export function hasRefusedItself(snmp: string): boolean {
  const rows = snmp.split("\n").filter((line) => line.startsWith("Tcp: "));
  const [names = [], values = []] = rows.map((row) => row.split(" "));
  return ["AttemptFails", "OutRsts"].every((name) => Number(values[names.indexOf(name)]) > 0);
}
