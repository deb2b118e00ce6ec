/** A service's configuration, versions and ended tasks. None of them has a variable's value. */

import type { ApiLabels, ApiResources, ApiService, ApiTask } from "@skein/common/api/objects";
import type { SpecChange } from "@skein/common/api/skein-responses";
import { hideChangedValues } from "@skein/common/api/spec-changes";
import { describeSchedule } from "@skein/common/cron-zone";
import { hasPublicValue } from "@skein/common/model/labels/public-values";
import { formatHostPrefix } from "@skein/common/model/port-address";
import type { DashboardAccess } from "@skein/dashboard/calls";
import type {
  ChangeReport,
  EndedTask,
  EndedTasks,
  ServiceConfig,
  ServiceVersion,
} from "@skein/dashboard/details";
import { formatBytes } from "@skein/dashboard/model/usage";
import type { ApiClient } from "../api/client.ts";
import { fieldAt, textAt } from "../api/json-path.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { fetchPublishedHost, formatServiceUrls } from "../commands/service/urls.ts";
import { callRoute, getTaskSlot, listTasks } from "../commands/shared/requests.ts";
import { listFileNames } from "./resources.ts";
import type { ClusterWatch } from "./watch.ts";

/** The newest ended tasks of a service that a page gets. */
const ENDED_TASKS_MAX = 2000;
const ENDED_STATES = ["complete", "failed", "rejected", "shutdown", "orphaned"];

export function fetchService(api: ApiClient, id: string): Promise<ApiService> {
  return callRoute(api, "GET /services/{id}", `inspect service ${id}`, { id });
}

export async function fetchServiceConfig(
  api: ApiClient,
  name: string,
  access: DashboardAccess,
): Promise<ServiceConfig> {
  const [service, host, networks] = await Promise.all([
    fetchService(api, name),
    fetchPublishedHost(api),
    callRoute(api, "GET /networks", `inspect service ${name}`),
  ]);
  const { Spec: spec, Endpoint: endpoint } = service;
  const { ContainerSpec: container = {}, Resources, Placement, Networks } = spec.TaskTemplate ?? {};
  const { Ports: ports = [] } = endpoint;
  const Ports = ports.filter(({ Protocol = "tcp" }) => Protocol === "tcp");
  const urls = host && formatServiceUrls({ ...service, Endpoint: { ...endpoint, Ports } }, host);
  const schedule = spec.Labels?.["skein.schedule"];
  return {
    image: container.Image ?? "",
    command: access === "full" ? [...(container.Command ?? []), ...(container.Args ?? [])] : [],
    schedule: schedule && describeSchedule(schedule),
    urls: urls?.split(", ").filter((url) => /^https?:\/\//.test(url)) ?? [],
    ports: ports.map(
      ({ HostIP, PublishedPort, TargetPort, Protocol = "tcp", PublishMode }) =>
        `${formatHostPrefix(HostIP)}${PublishedPort}:${TargetPort}/${Protocol}` +
        (PublishMode === "host" ? " (host mode)" : ""),
    ),
    mounts: (container.Mounts ?? []).map(formatMount),
    networks: (Networks ?? []).map(
      ({ Target = "" }) => networks.find(({ Id }) => Id === Target)?.Name ?? Target,
    ),
    constraints: Placement?.Constraints ?? [],
    limits: formatResources(Resources?.Limits),
    reservations: formatResources(Resources?.Reservations),
    secrets: access === "full" ? listFileNames(spec, "Secret") : [],
    configs: access === "full" ? listFileNames(spec, "Config") : [],
    labels: [...new Set([spec.Labels, container.Labels].flatMap(formatLabels))].sort(),
    variableCount: container.Env?.length ?? 0,
  };
}

/** A variable may have been filled into a label, so no link gets all values. */
function formatLabels(labels: ApiLabels | undefined): readonly string[] {
  return Object.entries(labels ?? {}).map(([name, value]) =>
    hasPublicValue(name) ? `${name}=${value}` : name,
  );
}

/** The driver's options are left out, because they may hold a password. */
function formatMount(mount: object): string {
  const source = [textAt(mount, "Type"), textAt(mount, "Source")].join(" ").trim();
  const mode = fieldAt(mount, "ReadOnly") === true ? ", read-only" : "";
  return `${textAt(mount, "Target")} (${source}${mode})`;
}

function formatResources({ NanoCPUs, MemoryBytes }: ApiResources = {}): readonly string[] {
  return [
    ...(NanoCPUs ? [`${NanoCPUs / 1e9} CPU`] : []),
    ...(MemoryBytes ? [`${formatBytes(MemoryBytes)} of memory`] : []),
  ];
}

export async function fetchServiceVersions(
  api: ApiClient,
  id: string,
  access: DashboardAccess,
): Promise<readonly ServiceVersion[]> {
  const [found, { CreatedAt }] = await Promise.all([fetchHistory(api, id), fetchService(api, id)]);
  return found.map(({ until: _until, changes, ...version }, at) => {
    const since = version.number === 1 ? CreatedAt : found[at + 1]?.until;
    return {
      ...version,
      ...(since !== undefined && { since: Date.parse(since) }),
      changes: changes.map((change) => redactChange(change, access)),
    };
  });
}

function fetchHistory(api: ApiClient, id: string) {
  return callRoute(api, "GET /skein/v1/history/{id}", `show the history of service ${id}`, { id });
}

/** The target of a rollback, by default the previous version, and what going there changes. */
export async function fetchRollbackChanges(
  api: ApiClient,
  id: string,
  to: number | undefined,
): Promise<Pick<ChangeReport, "lines" | "changes">> {
  const found = await fetchHistory(api, id);
  const at = to === undefined ? 1 : found.findIndex(({ version }) => version === to);
  const target = found[at];
  if (target === undefined) return { lines: [] };
  const undone = found.slice(0, at).flatMap(({ changes }) => changes);
  return {
    lines: [`To version ${target.number} (ID ${target.version}${target.failed ? ", failed" : ""})`],
    changes: reverseChanges(undone).map(hideChangedValues),
  };
}

/** The net effect of undoing these changes, which are listed newest first. */
function reverseChanges(changes: readonly SpecChange[]): readonly SpecChange[] {
  return [...new Set(changes.map(({ path }) => path))].sort().flatMap((path) => {
    const own = changes.filter((change) => change.path === path);
    const [before, after] = [own[0]?.after, own.at(-1)?.before];
    // A change between equal values is one of a masked password.
    if (before === after && own.every((change) => change.before !== change.after)) return [];
    return [{ path, ...(before && { before }), ...(after && { after }) }];
  });
}

/** A read-only link gets the values of these fields only, and no names of variables or secrets. */
const PUBLIC_FIELDS =
  /^(Mode|EndpointSpec|UpdateConfig|TaskTemplate\.(Resources|ContainerSpec\.Image))\b/;

function redactChange(
  change: SpecChange,
  access: DashboardAccess,
): ServiceVersion["changes"][number] {
  const { path } = change;
  return access === "full" || PUBLIC_FIELDS.test(path) ? hideChangedValues(change) : { path };
}

/** Newest first. Includes deleted tasks, such as those of a job's earlier runs. */
export async function fetchEndedTasks(
  watch: Pick<ClusterWatch, "api" | "state">,
  service: string,
): Promise<EndedTasks> {
  // In this order, a task that is deleted meanwhile is in at least one of the lists.
  const stored = await listTasks(
    watch.api(),
    [`service=${service}`],
    `list the tasks of ${service}`,
  );
  const deleted = await tryCallRoute(watch.api(), "GET /skein/v1/services/{id}/deleted-tasks", {
    id: service,
  });
  const { nodes } = watch.state();
  const toRow = (task: ApiTask): EndedTask => ({
    id: task.ID,
    name: `${service}.${getTaskSlot(task)}`,
    node: nodes[task.NodeID ?? ""]?.name ?? "",
    state: task.Status.State,
    error: task.Status.Err,
    createdAt: Date.parse(task.CreatedAt),
    endedAt: Date.parse(task.Status.Timestamp),
  });
  const ended = stored.filter(({ Status }) => ENDED_STATES.includes(Status.State)).map(toRow);
  const byId = new Map(
    [...(deleted.ok ? deleted.value : []), ...ended].map((row) => [row.id, row]),
  );
  const tasks = [...byId.values()].sort((a, b) => b.endedAt - a.endedAt).slice(0, ENDED_TASKS_MAX);
  if (deleted.ok) return { tasks, notes: [] };
  return { tasks, notes: [`Deleted tasks are not listed: ${deleted.error.message}`] };
}
