/** `skein network …` manages overlay networks with Docker's commands and flags, plus `doctor`. */
import { parseAssignments } from "@skein/common/image/config";
import { Option } from "commander";
import { compareNames } from "../../output/order.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import { createPathBuilder, removeObjects } from "../shared/remove.ts";
import { buildFilterQuery, callRoute, connectApi, inspectObjects } from "../shared/requests.ts";
import { CommandError, type GlobalFlags, print, printJson, printTable } from "../shared/target.ts";
import { addListFlags, type ListFlags } from "../shared/tasks.ts";

type CreateFlags = GlobalFlags & {
  readonly driver: string;
  readonly subnet?: readonly string[];
  readonly gateway?: string;
  readonly ipRange?: string;
  readonly auxAddress?: readonly string[];
  readonly opt?: readonly string[];
  readonly label?: readonly string[];
  readonly attachable?: boolean;
  readonly internal?: boolean;
  readonly ipv6?: boolean;
};

export function addNetworkCommands(program: SkeinCommand): void {
  const network = program.subcommand("network", "Manage overlay networks");
  addCreate(network);
  addListFlags(network.subcommand("ls", "List networks"))
    .examples("skein network ls")
    .run(listNetworks);
  network
    .subcommand("inspect <network...>", "Show details of networks as JSON")
    .option("-v, --verbose", "Include the attached services and tasks")
    .examples("skein network inspect --verbose backend")
    .run((names: string[], flags: GlobalFlags) => inspectObjects("network", names, flags));
  network
    .subcommand("rm <network...>", "Remove unused networks")
    .examples("skein network rm backend")
    .run(remove);
  network
    .subcommand("doctor", "Check IP address allocations for problems")
    .examples("skein network doctor")
    .run(doctor);
}

function addCreate(network: SkeinCommand): void {
  network
    .subcommand("create <network>", "Create an overlay network")
    .addOption(new Option("-d, --driver <name>", "Network driver").default("overlay"))
    .option(
      "--subnet <cidr>",
      "Subnet in CIDR format, one per IP version (default: automatic)",
      collectValues,
    )
    .option("--gateway <address>", "Gateway of the subnet")
    .option("--ip-range <cidr>", "Allocate addresses only from this range of the subnet")
    .option(
      "--aux-address <name=address>",
      "Reserve an address so that it is never allocated",
      collectValues,
    )
    .option("-o, --opt <key=value>", "Set a driver option, such as encrypted", collectValues)
    .option("-l, --label <key=value>", "Set a label", collectValues)
    .option("--attachable", "Allow standalone containers to attach")
    .option("--internal", "Block external access from the network")
    .option("--ipv6", "Enable IPv6")
    .examples("skein network create backend")
    .run(create);
}

async function create(name: string, flags: CreateFlags): Promise<void> {
  const what = `create network ${name}`;
  const { subnet: subnets = [], gateway } = flags;
  const matchesGateway = (subnet: string) => gateway?.includes(":") === subnet.includes(":");
  if (gateway !== undefined && !subnets.some(matchesGateway)) {
    throw new CommandError(`Cannot ${what}: --gateway requires a matching --subnet`);
  }
  const { ipRange: IPRange, auxAddress: reserved } = flags;
  if ((IPRange ?? reserved) !== undefined && subnets.every((subnet) => subnet.includes(":"))) {
    const reason = "--ip-range and --aux-address require an IPv4 --subnet";
    throw new CommandError(`Cannot ${what}: ${reason}`);
  }
  const AuxiliaryAddresses = reserved && parseAssignments(reserved);
  const api = await connectApi(flags, what);
  const pools = subnets.map((Subnet) => ({
    Subnet,
    ...(matchesGateway(Subnet) ? { Gateway: gateway } : {}),
    ...(Subnet.includes(":") ? {} : { IPRange, AuxiliaryAddresses }),
  }));
  const body = {
    Name: name,
    Driver: flags.driver,
    Attachable: flags.attachable ?? false,
    Internal: flags.internal ?? false,
    EnableIPv6: flags.ipv6 ?? false,
    Options: parseAssignments(flags.opt ?? []),
    Labels: parseAssignments(flags.label ?? []),
    IPAM: { Driver: "default", Config: pools },
  };
  const created = await callRoute(api, "POST /networks/create", what, { body });
  if (flags.json === true) printJson({ id: created.Id, name });
  else print(created.Id);
}

async function listNetworks(flags: ListFlags): Promise<void> {
  const what = "list networks";
  const api = await connectApi(flags, what);
  const query = buildFilterQuery(flags.filter ?? [], what);
  const found = await callRoute(api, "GET /networks", what, { query });
  const networks = [...found].sort((a, b) => compareNames(a.Name, b.Name));
  if (flags.json === true) return printJson(networks);
  if (flags.quiet === true) return networks.forEach((network) => print(network.Id));
  const rows = networks.map((network) => [
    network.Id.slice(0, 12),
    network.Name,
    network.Driver,
    network.Scope,
    network.IPAM.Config.map((pool) => pool.Subnet).join(", "),
  ]);
  printTable(["NETWORK ID", "NAME", "DRIVER", "SCOPE", "SUBNET"], rows);
}

function remove(names: readonly string[], flags: GlobalFlags): Promise<void> {
  return removeObjects({ noun: "network", path: createPathBuilder("/networks") }, names, flags);
}

/** Exits with 1 if it finds a problem, for use in scripts. */
async function doctor(flags: GlobalFlags): Promise<void> {
  const what = "audit the networks";
  const api = await connectApi(flags, what);
  const audit = await callRoute(api, "GET /skein/v1/networks/audit", what);
  const { findings } = audit;
  if (findings.length > 0) process.exitCode = 1;
  if (flags.json === true) return printJson(audit);
  const rows = audit.networks.map((network) => [
    network.removed ? `${network.name} (removed)` : network.name,
    [network.subnet, network.subnet6].filter(Boolean).join(", "),
    ...[network.tasks, network.services, network.resting, network.free].map(String),
    String(network.containers ?? 0),
  ]);
  const header = ["NETWORK", "SUBNET", "TASKS", "SERVICES", "COOLDOWN", "FREE", "CONTAINERS"];
  printTable(header, rows);
  for (const finding of findings) print(finding);
  if (findings.length === 0) print("No problems found.");
}
