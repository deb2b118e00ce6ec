/** Waits for a project's service, and publishes the port that its app opens. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiService } from "@skein/common/api/objects";
import { formatEndpoint } from "@skein/common/proc-net";
import type { ApiClient } from "../../api/client.ts";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { updateSpec } from "../shared/requests.ts";
import { CommandError, findLocalCluster, type GlobalFlags, printNotice } from "../shared/target.ts";
import { type PortFinding, PortSearch, type TentativePort } from "./port-search.ts";
import { keepObservedPort, publishOnly, readTaskPort } from "./project-port.ts";
import type { SpecJson } from "./spec.ts";
import { canSeeListeners, fetchServiceListeners, type Listener } from "./task-listeners.ts";
import {
  type ConvergeOptions,
  type ConvergeResult,
  fetchService,
  type PortReview,
  waitForService,
} from "./wait.ts";

/** The pause between two looks. Each reads the status of all processes of the machine. */
const LOOK_INTERVAL_MS = 500;
/** How long the search outlasts the rollout of a service without a port. */
const PORTLESS_MS_MAX = 10_000;
const SEARCH_HINT = "If it opens an unexpected port or none, this command adapts the service.";

const REMARKS: Readonly<Record<Listener["kind"], string>> = {
  server: "",
  inspector: " (inspector)",
  ephemeral: " (ephemeral)",
  private: " (not on $HOST)",
};

export interface ProjectRun {
  readonly cluster: ClusterFile;
  readonly tentative: TentativePort;
  /** The service is new, or none of its tasks served before. */
  readonly isFresh: boolean;
}

interface UpdateFlags extends GlobalFlags {
  readonly detach?: boolean;
  readonly tentativePort?: TentativePort | undefined;
}

export type PortAction =
  | { readonly kind: "keep" }
  | { readonly kind: "fail"; readonly message: string }
  /** Without a `target`, the port is removed. */
  | { readonly kind: "publish"; readonly target?: number; readonly notice: string };

export interface PortSituation {
  readonly name: string;
  /** The target port in the service's spec. */
  readonly target: number | undefined;
  readonly isGuessed: boolean;
  readonly isFresh: boolean;
}

export function decidePortAction(finding: PortFinding, situation: PortSituation): PortAction {
  const { name, target, isGuessed, isFresh } = situation;
  if (finding.kind === "undecided") return { kind: "keep" };
  if (finding.kind === "found") {
    if (finding.port === target) return { kind: "keep" };
    const notice = `${name} listens on port ${finding.port}. Its tasks restart to publish it.`;
    return { kind: "publish", target: finding.port, notice };
  }
  // A version that closes the port of a working service is a failed update.
  if (target === undefined || !isFresh) return { kind: "keep" };

  const isPrivate = finding.listeners.some(({ kind }) => kind === "private");
  const cause = describeListeners(name, finding.listeners);
  const remedy =
    finding.kind === "several"
      ? "Choose one with --update -p 127.0.0.1::PORT, or listen on $PORT."
      : isPrivate
        ? "To publish a port, listen on $HOST and $PORT."
        : "If it opens one later, run this command again with --update, or name it with -p.";
  if (isGuessed && (finding.kind === "several" || isPrivate))
    return { kind: "fail", message: `Cannot choose a port: ${cause}\n${remedy}` };
  return {
    kind: "publish",
    notice: `${cause}, so no port is published.\n${remedy}`,
  };
}

function describeListeners(name: string, listeners: readonly Listener[]): string {
  const listed = listeners
    .toSorted((a, b) => a.port - b.port)
    .map(({ address, port, kind }) =>
      kind === "private"
        ? formatEndpoint(address, port) + REMARKS[kind]
        : `port ${port}${REMARKS[kind]}`,
    );
  if (listed.length === 0) return `${name} has not opened a port`;
  return `${name} listens on ${[...new Set(listed)].join(" and ")}`;
}

/** Gives the `next` spec of a project's service the port that its app has opened. */
export async function carryPortOver(
  api: ApiClient,
  current: ApiService,
  next: SpecJson,
  flags: UpdateFlags,
): Promise<void> {
  const { tentativePort: tentative } = flags;
  const cluster = tentative && findLocalCluster(flags)?.file;
  if (tentative === undefined || cluster === undefined) return;

  // The app may have opened its port after an earlier run had stopped looking.
  const { tasks = [] } = (await fetchServiceListeners({ api, id: current.ID }, cluster)) ?? {};
  const port = readTaskPort(current.Spec) ?? tentative.port;
  const target = current.Spec.EndpointSpec?.Ports?.[0]?.TargetPort;
  const finding = new PortSearch({ ...tentative, port, target }).conclude(tasks);

  const willObserve = flags.detach !== true && canSeeListeners(cluster);
  const guess = tentative.isGuessed && !willObserve ? tentative.port : undefined;
  const opened = finding.kind === "found" ? finding.port : (target ?? guess);
  keepObservedPort(current, next, tentative, opened);
}

/** Like `waitForService`. It changes the port at most once. */
export async function waitAndPublish(
  options: ConvergeOptions,
  run: ProjectRun,
): Promise<ConvergeResult> {
  const { api, id, name } = options;
  const { result, action } = await searchPort(options, run);
  if (action.kind === "keep") return result;
  if (action.kind === "fail") throw new CommandError(action.message);

  printNotice(action.notice);
  const edit = (current: ApiService): SpecJson => {
    const spec = structuredClone({ ...current.Spec });
    const tentative = { ...run.tentative, port: readTaskPort(spec) ?? run.tentative.port };
    publishOnly(spec, action.target, { current, tentative });
    return spec;
  };
  const what = `change the port of ${name}`;
  const { version } = await updateSpec({ api, kind: "services", name: id, what, edit });
  return waitForService({ ...options, requested: { after: version } });
}

/** Ends with the rollout, or as soon as its port turns out wrong. */
async function searchPort(
  options: ConvergeOptions,
  { cluster, tentative, isFresh }: ProjectRun,
): Promise<{ readonly result: ConvergeResult; readonly action: PortAction }> {
  const { name, timeoutMs } = options;
  const { Spec: spec } = await fetchService(options);
  const { isGuessed } = tentative;
  const target = spec.EndpointSpec?.Ports?.[0]?.TargetPort;
  const situation = { name, target, isGuessed, isFresh };
  const port = readTaskPort(spec) ?? tentative.port;
  const search = new PortSearch({ port, isGuessed, target, timeoutMs });
  const look = async () => (await fetchServiceListeners(options, cluster))?.tasks ?? [];

  let finding: PortFinding = { kind: "undecided" };
  let lookedAt = 0;
  const reviewPort = async (now: number, isPaused: boolean): Promise<PortReview> => {
    if (finding.kind === "undecided" && (isPaused || now - lookedAt >= LOOK_INTERVAL_MS)) {
      lookedAt = now;
      finding = search.check(now, await look(), isPaused);
    }
    if (finding.kind === "undecided") return "tentative";
    return decidePortAction(finding, situation).kind === "keep" ? "final" : "wrong";
  };
  const portHint = options.portHint ?? (isFresh ? SEARCH_HINT : undefined);
  let result = await waitForService({ ...options, ...(portHint && { portHint }), reviewPort });

  // Tasks without a published port are ready at once, before a new version can open one.
  const deadline = performance.now() + PORTLESS_MS_MAX;
  while (target === undefined && finding.kind === "undecided" && performance.now() < deadline) {
    await sleep(LOOK_INTERVAL_MS);
    finding = search.check(performance.now(), await look());
  }
  const action = decidePortAction(finding, situation);
  // A task may have crashed meanwhile.
  if (target === undefined && action.kind === "keep") result = await waitForService(options);
  return { result, action };
}
