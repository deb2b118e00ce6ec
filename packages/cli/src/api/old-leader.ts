/**
 * A leader of the previous release only warns of `skein.secret-env.*`, and starts the task without
 * its variable. It refuses the other new labels itself.
 */
import type { TypedEndpoint } from "@skein/common/api/responses";
import { SECRET_ENV_PREFIX } from "@skein/common/model/secret-env";
import { PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import type { ApiCallError, ApiClient } from "./client.ts";
import { fieldAt, listAt, textAt } from "./json-path.ts";

const SPEC_ROUTES: readonly TypedEndpoint[] = [
  "POST /services/create",
  "POST /services/{id}/update",
  "POST /skein/v1/stacks/{id}",
];
const NOT_IMPLEMENTED = 501;

/** Why the request must not be sent, if the leader would ignore a part of it. */
export async function findOldLeaderError(
  api: ApiClient,
  route: TypedEndpoint,
  body: unknown,
): Promise<ApiCallError | undefined> {
  if (!SPEC_ROUTES.includes(route) || !hasSecretEnvLabel(body)) return undefined;

  const query = { filters: JSON.stringify({ role: ["manager"] }) };
  const managers = await api.call({ method: "GET", path: "/nodes", query });
  if (!managers.ok) return managers.error;

  const leader = listAt(managers.value).find((node) => fieldAt(node, "ManagerStatus", "Leader"));
  const release = textAt(leader, "Description", "Engine", "EngineVersion");
  if (release !== PREVIOUS_RELEASE) return undefined;

  const reason = `the leader runs Skein ${release}, which ignores ${SECRET_ENV_PREFIX}*`;
  return {
    status: NOT_IMPLEMENTED,
    code: "newer-version",
    message: `${reason}\nRun: skein upgrade`,
  };
}

/** A spec has its labels in a map. A Compose file may also have them in a list. */
function hasSecretEnvLabel(value: unknown): boolean {
  if (typeof value === "string") return value.startsWith(SECRET_ENV_PREFIX);
  if (typeof value !== "object" || value === null) return false;
  return Object.entries(value).flat().some(hasSecretEnvLabel);
}
