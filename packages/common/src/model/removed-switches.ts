/**
 * The switches that 0.16.0 had. A node that was stopped may still have one when it starts with this
 * version. None is dropped silently: the node refuses to start, or says what it ignores.
 */
import type { Labels } from "./labels/row.ts";

/** The configuration of a node. Absent parts are unknown to the caller. */
export interface NodeSwitches {
  /** The worker's options. */
  readonly options?: readonly string[];
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly clusterLabels?: Labels;
}

export interface RemovedSwitch {
  /** As the user wrote it. */
  readonly name: string;
  readonly isUsed: (switches: NodeSwitches) => boolean;
  /** The nodes that would send traffic another way without it. They do not start with it. */
  readonly stops: "all" | "root" | "none";
  /** `removeOptions` says how to remove a worker option. */
  readonly step: (removeOptions: string) => string;
}

/** A setting of the cluster. Only the value `fixed` had an effect. */
export const REMOVED_RENEWAL_LABEL = "skein.acme.renewal";

const REMOVED_OPTIONS: readonly RemovedSwitch[] = [
  removedOption(
    "--bypass-host-firewall",
    "root",
    "Let this machine's firewall and programs accept containers on veth-sk* from 169.254.128.0/20.",
  ),
  removedOption(
    "--bind-all-virtual-addresses",
    "none",
    "Publish the ports that this machine's own programs reach at 127.x.y.z.",
  ),
  removedOption(
    "--ignore-system-shutdown",
    "none",
    "Expect a shutdown of this machine to wait for its tasks' grace periods.",
  ),
];

const REMOVED_SWITCHES: readonly RemovedSwitch[] = [
  ...REMOVED_OPTIONS,
  {
    name: "SKEIN_PROXY=off",
    isUsed: ({ env = {} }) => env["SKEIN_PROXY"] === "off" && namesProxy(env),
    stops: "all",
    step: () =>
      "In the node's environment, unset HTTPS_PROXY and HTTP_PROXY, or list the hosts that need " +
      "no proxy in NO_PROXY. Then unset SKEIN_PROXY, and restart the node.",
  },
  {
    name: "--acme-renewal fixed",
    isUsed: ({ clusterLabels = {} }) => clusterLabels[REMOVED_RENEWAL_LABEL] === "fixed",
    stops: "none",
    step: () =>
      "To renew certificates when the authority suggests, run: skein swarm update --acme-renewal auto",
  },
];

function removedOption(name: string, stops: RemovedSwitch["stops"], first: string): RemovedSwitch {
  return {
    name,
    isUsed: ({ options = [] }) => options.includes(name),
    stops,
    step: (removeOptions) => `${first} Then ${removeOptions}`,
  };
}

function namesProxy(env: NonNullable<NodeSwitches["env"]>): boolean {
  const names = ["https_proxy", "HTTPS_PROXY", "http_proxy", "HTTP_PROXY"];
  return names.some((name) => (env[name] ?? "").trim() !== "");
}

export function listRemovedSwitches(switches: NodeSwitches): readonly RemovedSwitch[] {
  return REMOVED_SWITCHES.filter(({ isUsed }) => isUsed(switches));
}

export function stopsNodeStart({ stops }: RemovedSwitch, isRoot: boolean): boolean {
  return stops === "all" || (stops === "root" && isRoot);
}

export function omitRemovedOptions(options: readonly string[]): readonly string[] {
  return options.filter((option) => !REMOVED_OPTIONS.some(({ name }) => name === option));
}

/**
 * The words after `skein install --` that remove those options. Without any word, that command
 * keeps the stored options. Every installed worker has `--keep-tasks` anyway.
 */
export function listReinstallOptions(options: readonly string[]): readonly string[] {
  const kept = omitRemovedOptions(options);
  return kept.length > 0 ? kept : ["--keep-tasks"];
}

export function explainRemovedSwitch({ name, step }: RemovedSwitch, removeOptions: string): string {
  return `${name} was removed in 0.17.0. ${step(removeOptions)}`;
}
