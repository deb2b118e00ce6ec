/** Changes settings that are labels of the cluster's spec. */
import { hasMessageCode } from "@skein/common/model/message-codes";
import type { ApiClient } from "../../api/client.ts";
import { callRoute, toCommandError } from "./requests.ts";

/** The most attempts at an update that conflicts with concurrent changes. */
const ATTEMPTS_MAX = 5;

/** Sets the labels whose value is not undefined, and keeps all other settings. */
export async function updateClusterLabels(
  api: ApiClient,
  what: string,
  changes: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  const given = Object.entries(changes).filter(([, value]) => value !== undefined);
  for (let attempt = 1; ; attempt += 1) {
    const { Spec, Version } = await callRoute(api, "GET /swarm", what);
    const body = { Labels: { ...Object(Spec["Labels"]), ...Object.fromEntries(given) } };
    const query = { version: String(Version.Index) };
    const written = await api.call({ method: "POST", path: "/swarm/update", query, body });
    if (written.ok) return;
    const isStale = hasMessageCode(written.error, "version-conflict");
    if (!isStale || attempt === ATTEMPTS_MAX) throw toCommandError(written.error, what);
  }
}
