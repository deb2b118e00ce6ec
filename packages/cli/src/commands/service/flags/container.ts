/**
 * The table of flags for a task's environment and privileges: name servers, hosts, groups,
 * capabilities, kernel settings and logging.
 */
import { parseAssignments } from "@skein/common/image/config";
import { ensureObjectAt, type SpecJson, stringsAt } from "../spec.ts";
import {
  addToSpecList,
  booleanFlags,
  fieldFlag,
  mapFlags,
  repeatableFlag,
  type SpecFlag,
  type SpecFlagHelp,
  stringListFlags,
  valueFlag,
} from "./builders.ts";

const TASK = ["TaskTemplate"];
const CONTAINER = [...TASK, "ContainerSpec"];
const LABELS = [...CONTAINER, "Labels"];
const DNS = [...CONTAINER, "DNSConfig"];
const HOSTS = { path: CONTAINER, key: "Hosts", getKey: asWritten };
const ADDED = { path: CONTAINER, key: "CapabilityAdd", getKey: capability };
const DROPPED = { ...ADDED, key: "CapabilityDrop" };

export const CONTAINER_FLAGS: readonly SpecFlag[] = [
  ...stringListFlags(
    { flags: "--dns", value: "address", help: "a DNS server" },
    { path: DNS, key: "Nameservers", getKey: asWritten },
  ),
  ...stringListFlags(
    { flags: "--dns-search", value: "domain", help: "a DNS search domain" },
    { path: DNS, key: "Search", getKey: asWritten },
  ),
  ...stringListFlags(
    { flags: "--dns-option", value: "option", help: "a DNS resolver option" },
    { path: DNS, key: "Options", getKey: asWritten },
  ),
  // Docker's `service create` calls this --host. Here --host selects the API, as `docker --host`.
  hostFlag({ use: "create", flags: "--add-host <name:address>", help: "Add a host-to-IP mapping" }),
  hostFlag({ use: "update", flags: "--host-add <name:address>", help: "Add a host-to-IP mapping" }),
  repeatableFlag(
    { use: "update", flags: "--host-rm <name>", help: "Remove a host-to-IP mapping" },
    (spec, names) => {
      const remaining = stringsAt(spec, CONTAINER, "Hosts").filter(
        (line) => !names.includes(line.split(/\s+/)[1] ?? ""),
      );
      ensureObjectAt(spec, ...CONTAINER)["Hosts"] = remaining;
    },
  ),
  fieldFlag("--hostname <name>", "Hostname of the tasks", [...CONTAINER, "Hostname"]),
  ...stringListFlags(
    { flags: "--group", value: "group", help: "a supplementary user group" },
    { path: CONTAINER, key: "Groups", getKey: asWritten },
  ),
  repeatableFlag(
    {
      use: "both",
      flags: "--cap-add <capability>",
      help: "Add a Linux capability, such as NET_ADMIN",
    },
    (spec, names) => move(spec, { names, from: DROPPED, to: ADDED }),
  ),
  repeatableFlag(
    { use: "both", flags: "--cap-drop <capability>", help: "Drop a Linux capability" },
    (spec, names) => move(spec, { names, from: ADDED, to: DROPPED }),
  ),
  ...mapFlags({ flags: "--sysctl", help: "a kernel parameter (sysctl)" }, [
    ...CONTAINER,
    "Sysctls",
  ]),
  ...booleanFlags("--read-only", "Mount the root filesystem read-only", [...CONTAINER, "ReadOnly"]),
  ...booleanFlags("-t, --tty", "Allocate a pseudo-TTY", [...CONTAINER, "TTY"]),
  ...booleanFlags("--init", "Run an init process that forwards signals and reaps children", [
    ...CONTAINER,
    "Init",
  ]),
  ...booleanFlags("--own-network", "Give each task its own network namespace", [
    ...LABELS,
    "skein.network",
  ]).map(asNetworkLabel),
  // --log-driver comes first because it resets the options that --log-opt sets.
  valueFlag(
    {
      use: "both",
      flags: "--log-driver <driver>",
      help: "Logging driver: local, json-file, syslog or none",
    },
    String,
    (spec, Name) => {
      ensureObjectAt(spec, ...TASK)["LogDriver"] = { Name };
    },
  ),
  repeatableFlag(
    { use: "both", flags: "--log-opt <key=value>", help: "Set a logging driver option" },
    (spec, args) => {
      Object.assign(ensureObjectAt(spec, ...TASK, "LogDriver", "Options"), parseAssignments(args));
    },
  ),
];

function asNetworkLabel(flag: SpecFlag): SpecFlag {
  return { ...flag, write: (spec, isOn) => flag.write(spec, isOn === true ? "own" : "host") };
}

function asWritten(text: string): string {
  return text;
}

/** Converts "db:10.0.0.9" to the hosts line "10.0.0.9 db". */
function hostFlag(text: SpecFlagHelp): SpecFlag {
  return repeatableFlag(text, (spec, args) => {
    const lines = args.map((arg) => arg.replace(/^([^:=]*)[:=](.*)$/, "$2 $1"));
    addToSpecList(spec, HOSTS, lines);
  });
}

/** Normalizes a name, so that "cap_net_admin" equals "NET_ADMIN". */
function capability(name: string): string {
  return name.toUpperCase().replace(/^CAP_/, "");
}

interface Move {
  readonly names: readonly string[];
  readonly from: typeof ADDED;
  readonly to: typeof ADDED;
}

/** Moves capabilities from one list to the other, so that none is both added and dropped. */
function move(spec: SpecJson, { names, from, to }: Move): void {
  const moved = names.map(capability);
  const remaining = stringsAt(spec, from.path, from.key).filter(
    (name) => !moved.includes(capability(name)),
  );
  ensureObjectAt(spec, ...from.path)[from.key] = remaining;
  addToSpecList(spec, to, names);
}
