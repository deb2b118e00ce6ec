/** Finds the published port that a command uses, by trying it on each service's replicas. */
import type { ApiService } from "@skein/common/api/objects";
import { formatPortHost } from "@skein/common/model/port-address";
import { fail, ok, type Result } from "@skein/common/result";
import { fetchLocalReplicas, type LocalReplica } from "../../local/replica-addresses.ts";
import { getServiceName } from "../shared/requests.ts";
import type { DataRun } from "./data-client.ts";
import { pollCluster } from "./inject.ts";
import type { Entry, Route } from "./routes.ts";
import { type ChaosCluster, fetchChaosView } from "./view.ts";

/** The launcher learns of a task a moment after the managers. */
const ADDRESS_TIMEOUT_MS = 3000;
/** Another client can make one run uncertain. If all are, the command itself leaves its replica. */
const UNCERTAIN_TRIES = 3;

type Attempt = (route: Route) => Promise<DataRun>;

/** Has every published TCP port, in the order of the services and of their ports. */
export function listEntries(
  services: readonly ApiService[],
  local: readonly LocalReplica[] = [],
): readonly Entry[] {
  return services.flatMap((found) => {
    const service = getServiceName(found);
    const own = local.filter((replica) => replica.service === service);
    return (found.Endpoint.Ports ?? [])
      .filter(({ Protocol, PublishedPort }) => Protocol !== "udp" && PublishedPort)
      .map(({ HostIP = "127.0.0.1", PublishedPort }) => ({
        service,
        balanced: { replica: undefined, address: `${formatPortHost(HostIP)}:${PublishedPort}` },
        isOnOneNode: new Set(own.map(({ node }) => node)).size === 1,
        replicas: own.flatMap(({ name, addresses }) =>
          addresses
            .filter(({ publishedPort }) => publishedPort === PublishedPort)
            .map(({ address }) => ({ replica: name, address })),
        ),
      }));
  });
}

export async function fetchEntries(
  cluster: ChaosCluster,
  services: readonly ApiService[],
): Promise<readonly Entry[]> {
  const published = listEntries(services).map(({ service }) => service);
  const { tasks, nodes } = await fetchChaosView(cluster);
  const expected = tasks.filter(
    ({ service, node, isStopping }) =>
      published.includes(service) &&
      !isStopping &&
      nodes.some(({ name, isLocal }) => name === node && isLocal),
  );

  let local: readonly LocalReplica[] = [];
  const hasAll = async (): Promise<boolean> => {
    local = await fetchLocalReplicas(cluster.stateDir, published);
    return expected.every((task) => local.some(({ name }) => name === task.name));
  };
  await pollCluster(cluster, hasAll, ADDRESS_TIMEOUT_MS);
  return listEntries(services, local);
}

/**
 * Returns the first entry on one of whose replicas the command works, or undefined if it works but
 * reaches none. Fails with its first error if it never works.
 */
export async function findEntry(
  entries: readonly Entry[],
  attempt: Attempt,
): Promise<Result<Entry | undefined, string>> {
  const runs: DataRun[] = [];
  for (const entry of entries) {
    // Most commands work on any replica, so one run is enough.
    for (const routes of [entry.replicas.slice(0, 1), entry.replicas.slice(1)]) {
      const own = await Promise.all(routes.map(attempt));
      if (own.some((run) => run.output.ok && (run.isOnRoute || run.isUncertain))) return ok(entry);
      runs.push(...own);
      if (own.some(({ output }) => output.ok)) break;
    }
  }

  if (runs.some(({ output }) => output.ok)) return ok(undefined);
  // The command may need a port whose replicas have no address.
  const rest = entries.find(({ replicas }) => replicas.length === 0)?.balanced;
  const { output } = runs[0] && !rest ? runs[0] : await attempt(rest ?? NO_ROUTE);
  return output.ok ? ok(undefined) : fail(output.error);
}

export const NO_ROUTE: Route = { replica: undefined, address: undefined };

/**
 * True if the command connects to the printed URL. One that gets another replica's address than
 * the one it is steered to can stay on its route only if it ignores the address.
 */
export async function usesPrintedUrl({ replicas }: Entry, attempt: Attempt): Promise<boolean> {
  const [first, second] = replicas;
  if (!first || !second) return true;
  for (let tries = 0; tries < UNCERTAIN_TRIES; tries += 1) {
    const run = await attempt({ replica: first.replica, address: second.address });
    if (!run.isUncertain) return run.isOnRoute;
  }
  return false;
}
