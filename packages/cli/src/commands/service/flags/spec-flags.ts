/**
 * The table of flags for `service create|update` and `run`, with Docker's names. Each flag defines
 * how it writes into the Engine API's spec. Flags that are not given leave the spec unchanged.
 */

import { type Command, InvalidArgumentError, Option } from "commander";
import {
  parseCountFlag,
  parseCpusFlag,
  parsePortFlag,
  parseSizeFlag,
  splitKeyValue,
} from "../../shared/flag-parsers.ts";
import { ensureObjectAt, type SpecJson } from "../spec.ts";
import {
  addToSpecList,
  choiceFlag,
  durationFlag,
  fieldFlag,
  getVariableName,
  mapFlags,
  numberFlag,
  objectListFlags,
  publishFlag,
  readEnvFileFlag,
  repeatableFlag,
  replacePorts,
  type SpecFlag,
  type SpecFlagScope,
  stringListFlags,
  valueFlag,
  withValueFromEnv,
} from "./builders.ts";
import { CONTAINER_FLAGS } from "./container.ts";
import { HEALTH_FLAGS } from "./health.ts";
import { MOUNT_FLAGS } from "./mount.ts";
import { NETWORK_FLAGS } from "./network.ts";
import { UPDATE_CONFIG_FLAGS } from "./update.ts";

const TASK = ["TaskTemplate"];
const CONTAINER = [...TASK, "ContainerSpec"];
const PLACEMENT = [...TASK, "Placement"];
const RESTART = [...TASK, "RestartPolicy"];
const RESOURCES = [...TASK, "Resources"];
const ENV = { path: CONTAINER, key: "Env", getKey: getVariableName };

const COUNTS: readonly SpecFlag[] = [
  valueFlag(
    { use: "both", flags: "--replicas <n>", help: "Number of tasks" },
    parseCountFlag,
    (spec, count) => {
      const job = ensureObjectAt(spec, "Mode")["ReplicatedJob"];
      if (job === undefined) spec["Mode"] = { Replicated: { Replicas: count } };
      else ensureObjectAt(spec, "Mode", "ReplicatedJob")["TotalCompletions"] = count;
    },
  ),
  numberFlag("--replicas-max-per-node <n>", "Maximum number of tasks per node", [
    ...PLACEMENT,
    "MaxReplicas",
  ]),
];

const PORTS: readonly SpecFlag[] = [
  publishFlag({
    use: "create",
    flags: "-p, --publish <port>",
    help: "Publish a port on every node, such as 8080:3000 or 127.0.0.1:8080:3000",
  }),
  publishFlag({
    use: "update",
    flags: "--publish-add <port>",
    help: "Add or update a published port",
  }),
  repeatableFlag(
    {
      use: "update",
      flags: "--publish-rm <port>",
      help: "Remove a published port by its target port",
    },
    (spec, args) => {
      const targets = args.map((arg) => parsePortFlag(arg.split("/")[0] ?? ""));
      replacePorts(spec, targets, []);
    },
  ),
];

/** An update replaces all domains. An empty value removes them. */
const DOMAIN = repeatableFlag(
  {
    use: "both",
    flags: "--domain <host[:port]>",
    help: "Serve a domain by HTTPS with an automatic certificate. The port is the tasks' own",
  },
  (spec, args) => {
    const labels = ensureObjectAt(spec, "Labels");
    const text = args.filter((arg) => arg !== "").join(",");
    if (text === "") delete labels["skein.domain"];
    else labels["skein.domain"] = text;
  },
);

const GENERAL: readonly SpecFlag[] = [
  // --env-file comes first, so that --env overrides it.
  repeatableFlag(
    { use: "create", flags: "--env-file <file>", help: "Read environment variables from a file" },
    (spec, files) => addToSpecList(spec, ENV, files.flatMap(readEnvFileFlag)),
  ),
  repeatableFlag(
    { use: "create", flags: "-e, --env <NAME=value>", help: "Set an environment variable" },
    (spec, args) => addToSpecList(spec, ENV, args.map(withValueFromEnv)),
  ),
  ...stringListFlags(
    { flags: "--env", value: "NAME=value", help: "an environment variable" },
    ENV,
  ).filter((flag) => flag.use === "update"),
  fieldFlag("-w, --workdir <dir>", "Working directory of the tasks", [...CONTAINER, "Dir"]),
  fieldFlag("-u, --user <user>", "User name or UID, optionally with :GROUP", [
    ...CONTAINER,
    "User",
  ]),
  fieldFlag(
    "--entrypoint <program>",
    "Override the image's ENTRYPOINT",
    [...CONTAINER, "Command"],
    (value) => value.split(/\s+/).filter((arg) => arg !== ""),
  ),
  ...stringListFlags(
    {
      flags: "--constraint",
      value: "rule",
      help: "a placement constraint",
      example: "node.labels.zone==a",
    },
    { path: PLACEMENT, key: "Constraints", getKey: (rule) => rule.replaceAll(" ", "") },
  ),
  ...objectListFlags(
    {
      flags: "--placement-pref",
      value: "spread=label",
      help: "a placement preference",
      example: "spread=node.labels.zone",
    },
    {
      path: PLACEMENT,
      key: "Preferences",
      name: ["Spread", "SpreadDescriptor"],
      read: (arg) => ({ Spread: { SpreadDescriptor: splitKeyValue(arg)[1] } }),
    },
  ),
  ...mapFlags({ flags: "-l, --label", help: "a service label" }, ["Labels"]),
  ...mapFlags({ flags: "--container-label", help: "a container label" }, [...CONTAINER, "Labels"]),
];

const LIFECYCLE: readonly SpecFlag[] = [
  fieldFlag("--stop-signal <signal>", "Signal that stops a task", [...CONTAINER, "StopSignal"]),
  durationFlag(
    "--stop-grace-period <duration>",
    "Time to wait before killing a task that does not stop",
    [...CONTAINER, "StopGracePeriod"],
  ),
  choiceFlag(
    "--restart-condition <when>",
    "When to restart a task",
    ["none", "on-failure", "any"],
    [...RESTART, "Condition"],
  ),
  durationFlag("--restart-delay <duration>", "Fixed delay between restart attempts", [
    ...RESTART,
    "Delay",
  ]),
  numberFlag("--restart-max-attempts <n>", "Maximum number of restart attempts", [
    ...RESTART,
    "MaxAttempts",
  ]),
  durationFlag("--restart-window <duration>", "Time window in which restart attempts are counted", [
    ...RESTART,
    "Window",
  ]),
];

const LIMITS: readonly SpecFlag[] = [
  numberFlag("--limit-pids <n>", "Limit the number of processes and threads", [
    ...RESOURCES,
    "Limits",
    "Pids",
  ]),
  ...objectListFlags(
    {
      flags: "--generic-resource",
      value: "kind=n",
      help: "a generic resource reservation",
      example: "gpu=1",
    },
    {
      path: [...RESOURCES, "Reservations"],
      key: "GenericResources",
      name: ["DiscreteResourceSpec", "Kind"],
      read: (arg) => {
        const [Kind, value] = splitKeyValue(arg);
        return { DiscreteResourceSpec: { Kind, Value: parseCountFlag(value) } };
      },
    },
  ),
  ...objectListFlags(
    { flags: "--ulimit", value: "name=soft:hard", help: "a ulimit", example: "nofile=1024:4096" },
    { path: CONTAINER, key: "Ulimits", name: ["Name"], read: parseUlimit },
  ),
  fieldFlag(
    "--oom-score-adj <n>",
    "Adjust the out-of-memory (OOM) score, from -1000 to 1000",
    [...CONTAINER, "OomScoreAdj"],
    parseOomScore,
  ),
  ...resourceFlags("limit", "Limits", "Limit"),
  ...resourceFlags("reserve", "Reservations", "Reserve"),
];

function parseOomScore(text: string): number {
  if (/^-?\d{1,4}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("it must be a number from -1000 to 1000.");
}

function parseUlimit(arg: string): SpecJson {
  const [Name, range] = splitKeyValue(arg);
  const [soft = "", hard = soft] = range.split(":");
  return { Name, Soft: parseCountFlag(soft), Hard: parseCountFlag(hard) };
}

function resourceFlags(prefix: string, key: string, help: string): readonly SpecFlag[] {
  const path = [...RESOURCES, key];
  return [
    numberFlag(
      `--${prefix}-cpu <cpus>`,
      `${help} CPUs, such as 0.5`,
      [...path, "NanoCPUs"],
      parseCpusFlag,
    ),
    numberFlag(
      `--${prefix}-memory <size>`,
      `${help} memory, such as 512m`,
      [...path, "MemoryBytes"],
      parseSizeFlag,
    ),
  ];
}

function writeSingleton(spec: SpecJson, isOn: unknown): void {
  ensureObjectAt(spec, "Labels")["skein.singleton"] = String(isOn);
}

const SINGLETON: readonly SpecFlag[] = [
  {
    use: "both",
    option: new Option(
      "--singleton",
      "Run one task at a time, also in a partition, unless its node's worker and guard are both frozen",
    ),
    write: writeSingleton,
  },
  {
    use: "update",
    option: new Option("--no-singleton", "Turn off --singleton"),
    write: writeSingleton,
  },
];

const MODES: readonly SpecFlag[] = [
  valueFlag(
    {
      use: "create",
      flags: "--mode <mode>",
      help: "Service mode: replicated, global, replicated-job or global-job",
    },
    readMode,
    (spec, mode) => {
      const replicas = ensureObjectAt(spec, "Mode", "Replicated")["Replicas"] ?? 1;
      if (mode === "ReplicatedJob") {
        spec["Mode"] = { [mode]: { MaxConcurrent: replicas, TotalCompletions: replicas } };
      } else if (mode !== "Replicated") spec["Mode"] = { [mode]: {} };
    },
  ),
  fieldFlag(
    "--max-concurrent <n>",
    "Maximum number of job tasks that run concurrently",
    ["Mode", "ReplicatedJob", "MaxConcurrent"],
    parseCountFlag,
  ),
  fieldFlag(
    "--schedule <cron>",
    'Run as a job on a cron schedule: "0 3 * * *" in UTC, or "CRON_TZ=Europe/Berlin 0 3 * * *"',
    ["Labels", "skein.schedule"],
  ),
  fieldFlag("--endpoint-mode <mode>", "Endpoint mode: vip or dnsrr", ["EndpointSpec", "Mode"]),
];

function readMode(mode: string): string {
  const key = {
    replicated: "Replicated",
    global: "Global",
    "replicated-job": "ReplicatedJob",
    "global-job": "GlobalJob",
  }[mode];
  if (key !== undefined) return key;
  throw new InvalidArgumentError("it must be replicated, global, replicated-job or global-job.");
}

const FLAGS: readonly SpecFlag[] = [
  ...COUNTS,
  ...PORTS,
  ...GENERAL,
  DOMAIN,
  ...LIFECYCLE,
  ...LIMITS,
  ...UPDATE_CONFIG_FLAGS,
  ...MODES,
  ...SINGLETON,
  ...HEALTH_FLAGS,
  ...NETWORK_FLAGS,
  ...MOUNT_FLAGS,
  ...CONTAINER_FLAGS,
];

export function addSpecFlags<T extends Command>(
  command: T,
  use: Exclude<SpecFlagScope, "both">,
): T {
  for (const flag of FLAGS) {
    if (flag.use === use || flag.use === "both") command.addOption(flag.option);
  }
  return command;
}

/** Writes the given flags into a spec. */
export function applySpecFlags(spec: SpecJson, given: object): void {
  for (const { option, write } of FLAGS) {
    const value: unknown = Reflect.get(given, option.attributeName());
    if (value !== undefined) write(spec, value);
  }
  // Docker's CLI fills in these defaults as soon as one flag of the group is given.
  for (const key of ["UpdateConfig", "RollbackConfig"]) {
    if (spec[key] !== undefined) ensureObjectAt(spec, key)["Parallelism"] ??= 1;
  }
  if (ensureObjectAt(spec, ...TASK)["RestartPolicy"] !== undefined) {
    ensureObjectAt(spec, ...RESTART)["Condition"] ??= "any";
  }
}

/** `applySpecFlags` for a new service. Only jobs have a schedule, so `--schedule` implies a job. */
export function applyCreateFlags(spec: SpecJson, given: object): void {
  applySpecFlags(spec, "schedule" in given ? { mode: "ReplicatedJob", ...given } : given);
}
