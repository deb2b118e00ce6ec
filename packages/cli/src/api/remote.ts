/** Connects to an API that is not a local cluster's: by a socket, TLS or SSH. */

import { fail, ok, type Result } from "@skein/common/result";
import { describeOwnNodeFailure } from "@skein/common/system/config/start-record";
import { REQUEST_TIMEOUT_MS } from "../limits.ts";
import { type ApiAddress, ApiClient } from "./client.ts";
import { type ClientContext, getContextName, isSshContext, loadTlsEndpoints } from "./contexts.ts";
import { isSkeinVersion, parseApiHost, type SshHost } from "./host.ts";
import { textAt } from "./json-path.ts";

/** Timeout of the `/version` request that identifies a server. */
const VERSION_MS = 3000;

/** `from` is the flag, variable or context that named the API. */
export type RemoteApi = { readonly from: string } & (
  | { readonly kind: "socket"; readonly socket: string }
  | { readonly kind: "tcp"; readonly address: string; readonly certificates?: string }
  | { readonly kind: "ssh"; readonly hosts: readonly SshHost[] }
);

type Endpoints = Promise<Result<readonly ApiAddress[], string>>;

/** A command connects many times. A server is chosen once, so that ssh prompts only once. */
const OPENED = new Map<string, Endpoints>();

export function toRemoteApi(context: ClientContext): Result<RemoteApi, string> {
  const from = `context ${getContextName(context)}`;
  const [address = ""] = context.hosts;
  if (!isSshContext(context)) {
    return ok({ kind: "tcp", address, certificates: context.directory, from });
  }
  const hosts: SshHost[] = [];
  for (const url of context.hosts) {
    const host = parseApiHost(url, from);
    if (!host.ok || host.value.kind !== "ssh") {
      return fail(`${url} is not a valid SSH address\nUse ssh://[user@]host[:port].`);
    }
    hosts.push(host.value);
  }
  return ok({ kind: "ssh", hosts, from });
}

export function formatRemoteApi(api: RemoteApi): string {
  if (api.kind === "ssh") return api.hosts.map(({ url }) => url).join(", ");
  return api.kind === "socket" ? api.socket : `tcp://${api.address}`;
}

export interface ConnectOptions {
  /** If false, ssh asks nothing, and nothing is printed. */
  readonly canPrompt?: boolean;
  /** If false, a context's first server that responds is used, whatever its role. */
  readonly needsManager?: boolean;
}

/** Checks first that the API is Skein, so that no command acts on Docker by mistake. */
export async function connectRemote(
  api: RemoteApi,
  notify: (text: string) => void,
  { canPrompt = true, needsManager = true }: ConnectOptions = {},
): Promise<Result<ApiClient, string>> {
  const { from } = api;
  const shown = formatRemoteApi(api);
  const options = { canPrompt, needsManager, notify: canPrompt ? notify : () => undefined };
  const endpoints = await openEndpoints(api, options);
  if (!endpoints.ok) return endpoints;
  const client = new ApiClient(endpoints.value);
  const timeoutMs = api.kind === "ssh" ? REQUEST_TIMEOUT_MS : VERSION_MS;
  const version = await client.call({ method: "GET", path: "/version", timeoutMs, once: true });
  const remedy =
    api.kind === "ssh"
      ? "Check that Skein runs there."
      : `Start a cluster with skein up, or point ${from} at one.`;
  if (!version.ok) {
    const failure = api.kind === "socket" ? describeOwnNodeFailure(api.socket) : undefined;
    return fail(
      failure ?? `failed to connect to ${shown} (${from}): ${version.error.message}\n${remedy}`,
    );
  }
  if (isSkeinVersion(version.value)) return ok(client);
  const who = textAt(version.value, "Platform", "Name") || "another program";
  return fail(`${from} is ${shown}, which is ${who}, not Skein\n${remedy}`);
}

type OpenOptions = Required<ConnectOptions> & { readonly notify: (text: string) => void };

function openEndpoints(api: RemoteApi, options: OpenOptions): Endpoints {
  if (api.kind === "socket") return Promise.resolve(ok([api.socket]));
  const key = `${api.from} ${formatRemoteApi(api)} ${options.needsManager}`;
  const opening =
    OPENED.get(key) ?? (api.kind === "ssh" ? openSsh(api.hosts, options) : openTcp(api, options));
  OPENED.set(key, opening);
  void opening.then((opened) => opened.ok || OPENED.delete(key));
  return opening;
}

async function openSsh(hosts: readonly SshHost[], options: OpenOptions): Endpoints {
  const { SshTunnel } = await import("./ssh-tunnel.ts");
  const tunnel = new SshTunnel(hosts, options.needsManager, options.notify);
  const opened = await tunnel.open(options.canPrompt);
  return opened.ok ? ok([tunnel.path]) : fail(`failed to connect to ${opened.error}`);
}

/** Puts a context's first manager first. The client goes on to the others if it fails later. */
async function openTcp(api: RemoteApi & { kind: "tcp" }, options: OpenOptions): Endpoints {
  const { address, certificates } = api;
  const loaded = loadTlsEndpoints(address, certificates ?? process.env["DOCKER_CERT_PATH"]);
  const isContext = certificates !== undefined;
  if (!loaded.ok || !isContext || loaded.value.length === 1 || !options.needsManager) return loaded;
  const { chooseTcpEndpoints } = await import("./server-choice.ts");
  return chooseTcpEndpoints(loaded.value, options.notify);
}
