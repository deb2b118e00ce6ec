/** `skein version` prints the version of this command and, if it responds, of the cluster. */
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { textAt } from "../../api/json-path.ts";
import { OPTIONAL_REQUEST_MS } from "../../limits.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { type GlobalFlags, print, printJson, tryConnectAnyRelease } from "../shared/target.ts";

export function addVersionCommand(program: SkeinCommand): void {
  program
    .subcommand("version", "Show the client and server versions")
    .examples("skein version")
    .run(printVersions);
}

/** Every release names itself in the platform, such as "Skein 0.2.0". `Version` is Docker's. */
export function readServerVersion(response: unknown): string {
  return textAt(response, "Platform", "Name").replace(/^Skein /, "");
}

/** Succeeds without a cluster, because people run it to check an installation. */
async function printVersions(flags: GlobalFlags): Promise<void> {
  const api = await tryConnectAnyRelease(flags);
  const request = { method: "GET", path: "/version", timeoutMs: OPTIONAL_REQUEST_MS } as const;
  const response = api.ok ? await api.value.call({ ...request, once: true }) : api;
  if (flags.json === true) {
    const server = response.ok ? readServerVersion(response.value) : null;
    return printJson({ client: SKEIN_VERSION, server });
  }
  print(`Client: ${SKEIN_VERSION}`);
  if (response.ok) return print(`Server: ${readServerVersion(response.value)}`);
  const { error } = response;
  const [cause] = (typeof error === "string" ? error : error.message).split("\n");
  print(`Server: not available (${cause})`);
}
