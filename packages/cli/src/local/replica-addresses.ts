/** Asks a local cluster's launcher for the replicas that have addresses of their own. */
import { count, type Decoded, decodeJson, text } from "@skein/common/schema";
import * as v from "valibot";
import type { ApiClient } from "../api/client.ts";
import { askLauncher } from "./control.ts";
import { findClusterOfApi } from "./published-host.ts";

/** A launcher answers in milliseconds, unless the machine is overloaded. */
const LAUNCHER_TIMEOUT_MS = 10_000;

const localReplicaSchema = v.object({
  /** "web.1" */
  name: text,
  service: text,
  /** The name of the node whose task the addresses lead to now. */
  node: text,
  taskId: text,
  /** One for each published TCP port, such as "127.1.0.1:8080". */
  addresses: v.array(v.object({ publishedPort: count, address: text })),
});
export type LocalReplica = Decoded<typeof localReplicaSchema>;

/** Lists the replicas with a running task on this machine, by name. Empty without a launcher. */
export async function fetchLocalReplicas(
  stateDir: string,
  services?: readonly string[],
): Promise<readonly LocalReplica[]> {
  const response = await askLauncher(stateDir, { do: "replicas" }, LAUNCHER_TIMEOUT_MS);
  if (response?.ok !== true) return [];
  const replicas = decodeJson(v.array(localReplicaSchema), response.message) ?? [];
  return replicas.filter(({ service }) => services?.includes(service) ?? true);
}

/** Empty if `api` is not a local cluster's. */
export async function fetchReplicasOfApi(
  api: ApiClient,
  services?: readonly string[],
): Promise<readonly LocalReplica[]> {
  const local = findClusterOfApi(api);
  return local === undefined ? [] : fetchLocalReplicas(local.stateDir, services);
}
