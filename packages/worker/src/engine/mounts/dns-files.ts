/** Builds /etc/hosts, /etc/resolv.conf and /etc/hostname for a task with a mount namespace. */
import { containerId } from "@skein/common/api/container";
import { HOST_GATEWAY } from "@skein/common/api/container-mounts";
import { deriveIpv6Address } from "@skein/common/ipv6";
import { CONTAINER_DNS_ADDRESS } from "../../dns/clients.ts";
import type { RunSpec, TaskDnsConfig, TaskMount } from "../engine.ts";

/** `host-gateway` in an inner network. The egress proxy replaces it with the machine's address. */
export const INNER_HOST_GATEWAY = "169.254.254.254";

/** The contents of the node's own files. */
export interface NodeDnsFiles {
  readonly hosts: string;
  readonly resolvConf: string;
}

/** A plain process gets only the files that would differ from the node's. */
export function planDnsFiles(
  spec: RunSpec,
  node: NodeDnsFiles,
): readonly Extract<TaskMount, { readonly kind: "text" }>[] {
  const { image, hosts, names, nameServer } = spec;
  const isContainer = image !== undefined;
  const hasResolvConf = isContainer || names !== undefined || nameServer !== undefined;
  const texts = {
    "/etc/hosts": isContainer || hosts !== undefined ? buildHostsFile(spec, node.hosts) : undefined,
    "/etc/resolv.conf": hasResolvConf
      ? buildResolvConf(node.resolvConf, chooseDnsConfig(spec, node.resolvConf), nameServer)
      : undefined,
    "/etc/hostname": isContainer ? `${getContainerHostname(spec)}\n` : undefined,
  };
  const lock = isContainer && spec.readOnly && { readOnly: spec.readOnly };
  return Object.entries(texts).flatMap(([target, text]) =>
    text === undefined ? [] : { kind: "text", target, text, ...lock },
  );
}

export function getContainerHostname({ image, taskId }: RunSpec): string {
  return image?.hostname ?? containerId(taskId).slice(0, 12);
}

const STANDARD_HOSTS = [
  "127.0.0.1\tlocalhost",
  "::1\tlocalhost ip6-localhost ip6-loopback",
  "fe00::0\tip6-localnet",
  "ff00::0\tip6-mcastprefix",
  "ff02::1\tip6-allnodes",
  "ff02::2\tip6-allrouters",
];

/**
 * A container with its own network gets none of the node's lines: they would hide the names of
 * services. In the node's network the task's lines come first, so that they take precedence.
 */
function buildHostsFile(spec: RunSpec, node: string): string {
  const { image, networkNamespace, hostGateway = INNER_HOST_GATEWAY } = spec;
  const machine = networkNamespace === undefined ? "127.0.0.1" : hostGateway;
  const hosts = (spec.hosts ?? []).map((line) =>
    line.replace(/^\S+/, (address) => (address === HOST_GATEWAY ? machine : address)),
  );
  if (image === undefined) return `${joinLines(hosts)}${node}`;
  const lines = [...hosts.map((line) => line.replace(/\s+/, "\t")), ...listOwnHosts(spec)];
  return networkNamespace === undefined
    ? `${joinLines(lines)}${node}`
    : joinLines([...STANDARD_HOSTS, ...lines]);
}

/** Programs look up their own name to tell others where they are. */
function listOwnHosts(spec: RunSpec): readonly string[] {
  const { hostAddress = [], networkNamespace } = spec;
  const networks = networkNamespace === undefined ? [] : (spec.networks ?? []);
  const hostname = getContainerHostname(spec);
  const names = [...new Set([hostname, hostname.replace(/\..*/s, "")])].join(" ");
  const attached = networks.flatMap((network) => [
    network.address,
    deriveIpv6Address(network, network.address) ?? [],
  ]);
  const addresses = attached.length === 0 ? [hostAddress] : attached;
  return addresses.flat().map((address) => `${address}\t${names}`);
}

/**
 * A container with its own network uses only its node's DNS server, because musl asks all servers
 * at once and takes the first answer. So does a process there that names servers: the node forwards
 * to them. `ndots:0` tries a service's name before the search domains.
 */
function chooseDnsConfig(spec: RunSpec, node: string): TaskDnsConfig {
  const { image, networkNamespace, names = DEFAULTS } = spec;
  const { servers, search, options } = names;
  if (networkNamespace === undefined || (image === undefined && servers.length === 0)) return names;
  const isNdots = (option: string): boolean => option.startsWith("ndots:");
  const inherited = [...node.matchAll(/^options\s+(.*\S)/gm)]
    .flatMap(([, line = ""]) => line.split(/\s+/))
    .filter((option) => !isNdots(option));
  const chosen = options.length === 0 ? inherited : options;
  const ndots = chosen.some(isNdots) ? [] : ["ndots:0"];
  return { servers: [CONTAINER_DNS_ADDRESS], search, options: [...chosen, ...ndots] };
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}

const DEFAULTS: TaskDnsConfig = { servers: [], search: [], options: [] };

/**
 * `server` is the node's DNS server, which resolves the cluster's names and forwards the rest. The
 * machine's servers follow it as a fallback while the worker restarts. A task that names servers
 * gets only those.
 */
export function buildResolvConf(
  node: string,
  { servers, search, options }: TaskDnsConfig = DEFAULTS,
  server?: string,
): string {
  const inherited = (key: string): readonly string[] =>
    node.split("\n").filter((line) => line.split(/\s/, 1)[0] === key);
  const first = server === undefined ? [] : [`nameserver ${server}`];
  const requested = servers.map((address) => `nameserver ${address}`);
  // In Docker, "." means "no search domains".
  const domains = search.filter((domain) => domain !== ".");
  const lines = [
    ...(requested.length > 0 ? requested : [...first, ...inherited("nameserver")]),
    ...(search.length === 0 ? inherited("search") : []),
    ...(domains.length === 0 ? [] : [`search ${domains.join(" ")}`]),
    ...(options.length === 0 ? inherited("options") : [`options ${options.join(" ")}`]),
  ];
  return joinLines(lines);
}
