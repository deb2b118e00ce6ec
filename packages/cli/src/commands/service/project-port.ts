/**
 * Chooses the port that `skein run DIRECTORY` starts with. Most servers listen on `PORT`, so it is
 * published at once, and they need no restart. `observed-port.ts` corrects it for the others.
 */
import type { ApiService, ApiServiceSpec } from "@skein/common/api/objects";
import { parsePortAddressLabel } from "@skein/common/model/port-address";
import { parsePublishFlag } from "../shared/flag-parsers.ts";
import { replacePorts } from "./flags/builders.ts";
import type { TentativePort } from "./port-search.ts";
import type { RunAddition, RunLine } from "./run-line.ts";
import { getContainerSpec, type SpecJson, stringsAt } from "./spec.ts";
import { isOnAllAddresses, readTcpTable } from "./task-listeners.ts";

/** With one of these, the user has decided how the service is reached. */
const REACH_FLAGS = ["publish", "domain", "schedule", "endpointMode"];
/** The `PORT` of a project that names none. */
const DEFAULT_PORT = 3000;
const LOOPBACK = "127.0.0.1";
const DETACHED_NOTE =
  "\nNo port is published for a new service. " +
  "To reach a server, leave out --detach, or add -p 8080:PORT.";

interface PortFlags {
  readonly mode?: string;
  readonly detach?: boolean;
  readonly restartCondition?: string;
}

export interface PortPlan extends RunAddition {
  readonly tentative?: TentativePort;
}

/** Only the user opens a port to a network: on a remote cluster, or on a machine that joins. */
export function planPort(
  line: RunLine,
  flags: PortFlags,
  { port, kind, isLocal }: { port: string | undefined; kind: string; isLocal: boolean },
): PortPlan {
  if (REACH_FLAGS.some((flag) => flag in flags) || flags.mode?.endsWith("Job"))
    return { options: [], note: "" };

  const { tentative, variable, note } = guessPort(line, flags, { port, kind });
  const { port: target, isGuessed } = tentative;
  if (!isLocal) return { options: isGuessed ? variable : [], note };
  // The command is only suggested, and would run without a correction.
  if (kind === "guess" && !isGuessed) return { options: [], note };

  const published = { options: ["-p", `${LOOPBACK}::${target}`], note: "" };
  const isKnown = kind === "static" || kind === "vite" || (kind === "dockerfile" && !!port);
  if (isKnown) return published;

  // A correction restarts the tasks, and a program that may end must not run twice.
  const mayEnd = (flags.restartCondition ?? "any") !== "any";
  if (mayEnd) return isGuessed ? published : { options: variable, note };

  // Without a correction, a worker would never count as running.
  if (flags.detach && !isGuessed) return { options: variable, note: DETACHED_NOTE, tentative };
  return { ...published, tentative };
}

interface PortGuess {
  readonly tentative: TentativePort;
  /** The options that set `PORT`. None if the image or an env file may set it. */
  readonly variable: readonly string[];
  /** For a service that publishes no port. */
  readonly note: string;
}

/** A `PORT` in the user's options wins over the project's port, and that over the default. */
function guessPort(
  line: RunLine,
  flags: PortFlags,
  { port, kind }: { port: string | undefined; kind: string },
): PortGuess {
  const guess = /\bPORT=(\d+)/.exec(line.options.join(" "))?.[1] ?? port;
  const target = Number(guess ?? findDefaultPort());
  const isGuessed = guess !== undefined;
  const maySetVariable = kind !== "dockerfile";
  const mayBeInFile = !isGuessed && "envFile" in flags;
  return {
    tentative: { port: target, isGuessed, maySetVariable },
    variable: maySetVariable && !mayBeInFile ? ["-e", `PORT=${target}`] : [],
    note: `\nNo port is published. To reach a server, add -p 8080:${guess ?? "PORT"}.`,
  };
}

/** No task can bind a port that a program has on all addresses, as a development server may. */
function findDefaultPort(): number {
  const taken = new Set(
    readTcpTable("self", "listening")
      .filter(isOnAllAddresses)
      .map(({ port }) => port),
  );
  let port = DEFAULT_PORT;
  while (taken.has(port)) port += 1;
  return port;
}

/** Gives `next` the port that the app has `opened`, or none, unless the project names a new one. */
export function keepObservedPort(
  current: ApiService,
  next: SpecJson,
  tentative: TentativePort,
  opened: number | undefined,
): void {
  const ports = current.Spec.EndpointSpec?.Ports ?? [];
  const listed = parsePortAddressLabel(current.Spec.Labels?.["skein.placement.ports"]);
  const [own] = listed.ok ? listed.value : [];
  const isAutomatic =
    ports.length === 0 ||
    (ports.length === 1 && own?.hostAddress === LOOPBACK && own.protocol === "tcp");
  if (!isAutomatic) return;

  if (tentative.isGuessed) {
    const isSameGuess = readPortVariable(current.Spec) === tentative.port;
    return publishOnly(next, isSameGuess ? opened : tentative.port, { current, tentative });
  }

  // The default depends on the machine's other programs, so the service keeps its first one.
  editVariables(next, (lines) => lines.filter((line) => line !== `PORT=${tentative.port}`));
  const port = readTaskPort(current.Spec) ?? tentative.port;
  publishOnly(next, opened, { current, tentative: { ...tentative, port } });
}

/** Makes `target` the only published port of `spec`, at the URL that `current` has. */
export function publishOnly(
  spec: SpecJson,
  target: number | undefined,
  { current, tentative }: { readonly current: ApiService; readonly tentative: TentativePort },
): void {
  // The cluster keeps an assigned port only for the same target.
  const [asked] = current.Spec.EndpointSpec?.Ports ?? [];
  const [assigned] = current.Endpoint.Ports ?? [];
  const published = (asked?.TargetPort === target ? asked : assigned)?.PublishedPort || "";
  const given = target === undefined ? [] : parsePublishFlag(`${LOOPBACK}:${published}:${target}`);
  const { EndpointSpec }: ApiServiceSpec = spec;
  replacePorts(spec, EndpointSpec?.Ports?.map(({ TargetPort = 0 }) => TargetPort) ?? [], given);

  // Without the variable, `PORT` follows the target. An app that derives its port would move again.
  const { port, maySetVariable } = tentative;
  const isNeeded = target !== port || readPortVariable(current.Spec) === port;
  if (isNeeded && maySetVariable && readPortVariable(spec) === undefined)
    editVariables(spec, (lines) => [...lines, `PORT=${port}`]);
}

/** The value of `PORT` in the service's tasks. */
export function readTaskPort(spec: ApiServiceSpec): number | undefined {
  return readPortVariable(spec) ?? spec.EndpointSpec?.Ports?.[0]?.TargetPort;
}

function editVariables(spec: SpecJson, edit: (lines: readonly string[]) => string[]): void {
  getContainerSpec(spec)["Env"] = edit(stringsAt(spec, ["TaskTemplate", "ContainerSpec"], "Env"));
}

function readPortVariable({ TaskTemplate }: ApiServiceSpec): number | undefined {
  const line = TaskTemplate?.ContainerSpec?.Env?.findLast((each) => each.startsWith("PORT="));
  return line === undefined ? undefined : Number(line.slice("PORT=".length));
}
