/** Finds the node for `swarm init` and `swarm join`, which make no sense on a local cluster. */
import { existsSync } from "node:fs";
import type { ApiClient } from "../../api/client.ts";
import { findClusterOfApi } from "../../local/published-host.ts";
import { findInstallation } from "../../server/paths.ts";
import { suggestInstalledNode, suggestNodeStart } from "../../server/remedies.ts";
import {
  CommandError,
  findLocalCluster,
  type GlobalFlags,
  getSelectedContextName,
  orFail,
  tryConnectApi,
} from "../shared/target.ts";
import { suggestAdvertise } from "./join-line.ts";

/** `joinLine` is the `skein join` that does the same, and needs no running node. */
export async function connectOwnNode(
  flags: GlobalFlags,
  what: string,
  joinLine?: string,
): Promise<ApiClient> {
  const api = await tryConnectApi(flags, { needsManager: false });
  const local = api.ok ? findClusterOfApi(api.value) : findLocalCluster(flags);
  if (local === undefined && (api.ok || namesOtherNode(flags))) return orFail(api, what);
  const installation = findInstallation();
  const settings = installation.settings();
  const isRunning = installation.worker() !== undefined;
  if (local === undefined && isRunning) return orFail(api, what);
  const cause =
    local === undefined
      ? "no node runs on this machine"
      : `commands go to the local cluster ${local.file.name}`;
  const refuse = (remedy: string): Error => new CommandError(`Cannot ${what}: ${cause}\n${remedy}`);
  if (joinLine !== undefined) throw refuse(`Run: ${joinLine}`);
  if (settings !== undefined) {
    throw refuse(isRunning ? suggestInstalledNode(settings) : suggestNodeStart(installation));
  }
  const open = `To let other machines join a local cluster, run: ${suggestAdvertise(flags)}`;
  throw refuse(`${open}\nTo make this machine a server, run: skein install`);
}

/** A variable that names a missing socket is left over, as from a deleted local cluster. */
function namesOtherNode(flags: GlobalFlags): boolean {
  if ((flags.host ?? getSelectedContextName(flags)) !== undefined) return true;
  const host = process.env["SKEIN_HOST"] || process.env["DOCKER_HOST"] || "";
  return host.startsWith("unix://") ? existsSync(host.slice("unix://".length)) : host !== "";
}
