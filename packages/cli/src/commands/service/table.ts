/** Services as `service ls` and `stack services` print them. */

import type { JobSummary } from "@skein/common/api/job-summary";
import type { ApiPublishedPort, ApiService } from "@skein/common/api/objects";
import { isNonManagerStatus, type ManagerStatusResponse } from "@skein/common/api/status-response";
import { parsePinnedImage } from "@skein/common/image/reference";
import { formatHostPrefix } from "@skein/common/model/port-address";
import { PUBLISH_ADVERTISED, PUBLISH_ALL } from "@skein/common/model/publish-addresses";
import type { ApiClient } from "../../api/client.ts";
import { findFallbackHost } from "../../local/published-host.ts";
import { formatJob } from "../../output/job.ts";
import { compareNames } from "../../output/order.ts";
import { callRoute, getServiceName } from "../shared/requests.ts";
import { printNotice, printTable } from "../shared/target.ts";

const HEADINGS = ["ID", "NAME", "REPLICAS", "COMMAND", "PORTS"];
const COMMAND_LETTERS_MAX = 40;

export function sortServicesByName(services: readonly ApiService[]): readonly ApiService[] {
  return [...services].sort((a, b) => compareNames(getServiceName(a), getServiceName(b)));
}

export async function printServiceTable(
  api: ApiClient,
  services: readonly ApiService[],
): Promise<void> {
  const needsStatus = services.some((row) => row.JobStatus ?? row.Endpoint.Ports?.length);
  const status = needsStatus ? await fetchStatus(api) : undefined;
  const fallback = await findFallbackHost(api, services);
  const formatHost = ({ Addresses }: ApiPublishedPort): string => {
    const addresses = Addresses ?? status?.cluster.publishAddresses ?? [PUBLISH_ADVERTISED];
    return formatPublishHost(fallback?.host ? addresses.with(0, fallback.host) : addresses);
  };
  const jobs = new Map(status?.services.map(({ id, job }) => [id, job]));
  const rows = sortServicesByName(services).map((service) => [
    service.ID.slice(0, 12),
    getServiceName(service),
    formatReplicas(service, jobs.get(service.ID)),
    formatCommand(service),
    (service.Endpoint.Ports ?? [])
      .map(
        (port) => `${formatHostPrefix(port.HostIP) || `${formatHost(port)}:`}${formatPort(port)}`,
      )
      .join(", "),
  ]);
  printTable(HEADINGS, rows);
  if (fallback !== undefined) printNotice(fallback.notice);
}

async function fetchStatus(api: ApiClient): Promise<ManagerStatusResponse | undefined> {
  const status = await callRoute(api, "GET /skein/v1/status", "list services");
  return isNonManagerStatus(status) ? undefined : status;
}

/** "*", "advertised", "127.0.0.1" or "{10.0.0.0/8,[::1]}". */
export function formatPublishHost(addresses: readonly string[]): string {
  if (addresses.includes(PUBLISH_ALL)) return "*";
  const list = addresses.map((entry) => (entry.includes(":") ? `[${entry}]` : entry)).join();
  return addresses.length > 1 ? `{${list}}` : list;
}

/** "2/3". A job without a `summary` shows Docker's counts. */
export function formatReplicas(service: ApiService, summary?: JobSummary): string {
  if (summary !== undefined) return formatJob(summary, Date.now());
  const {
    RunningTasks: running = 0,
    DesiredTasks: desired = 0,
    CompletedTasks: completed = 0,
  } = service.ServiceStatus ?? {};
  const text = `${running}/${desired}`;
  const mode = service.Spec.Mode ?? {};
  const job = mode.ReplicatedJob;
  if (job === undefined && mode.GlobalJob === undefined) {
    return service.HeldChange === undefined ? text : `${text} (change held)`;
  }
  const total = job === undefined ? desired + completed : (job.TotalCompletions ?? 0);
  return `${text} (${completed}/${total} completed)`;
}

function formatCommand(service: ApiService): string {
  const { Command = [], Args = [], Image = "" } = service.Spec.TaskTemplate?.ContainerSpec ?? {};
  const args = [...Command, ...Args];
  const image = parsePinnedImage(Image);
  if (image !== undefined) args.unshift(image.name);
  const text = args.join(" ").replaceAll(/\s+/g, " ").trim();
  return text.length > COMMAND_LETTERS_MAX ? `${text.slice(0, COMMAND_LETTERS_MAX - 1)}…` : text;
}

function formatPort({
  PublishedPort = 0,
  TargetPort = 0,
  Protocol = "",
}: ApiPublishedPort): string {
  return `${PublishedPort}->${TargetPort}/${Protocol}`;
}
