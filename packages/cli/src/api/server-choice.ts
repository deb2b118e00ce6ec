/** Chooses one of a context's servers. Only reads are sent until the choice is made. */
import { type CodedResult, fail, failWithCode, ok, type Result } from "@skein/common/result";
import { type ApiAddress, ApiClient } from "./client.ts";
import type { TcpEndpoint } from "./contexts.ts";

/** A server over TCP gets this long to respond before the next one is tried. */
const TCP_PROBE_MS = 3000;

const MANAGER = "active/manager";
/** A manager without a leader can still describe the cluster, so it is the second choice. */
const NO_LEADER = "error";
const PROBLEMS: Readonly<Record<string, string>> = {
  "active/worker": "this node is not a manager",
  inactive: "this node is not in a cluster",
  locked: "this manager is locked",
  [NO_LEADER]: "this node has no leader",
};

/** Returns the `Swarm` header of a ping, such as "active/worker". */
export async function readNodeState(
  address: ApiAddress,
  timeoutMs: number,
): Promise<CodedResult<string, "timeout">> {
  const request = { method: "GET", path: "/_ping", timeoutMs, once: true } as const;
  const response = await new ApiClient([address]).stream(request);
  if (!response.ok) {
    const { isTimeout, message } = response.error;
    return failWithCode(isTimeout ? "timeout" : undefined, message);
  }
  response.value.on("error", () => undefined).resume();
  return ok(String(response.value.headers["swarm"] ?? MANAGER));
}

/** Returns undefined for a manager that has a leader. */
export function describeNodeState(state: string): string | undefined {
  return PROBLEMS[state];
}

export interface OpenServer {
  readonly url: string;
  /** Absent if any node will do. */
  readonly state?: string;
  close?(): void;
}

export interface ServerChoice<Server> {
  readonly server: Server;
  /** False if no server is a manager with a leader. */
  readonly isSuitable: boolean;
  /** Says why other servers were tried. Empty if the first one is suitable. */
  readonly notice: string;
}

/** Tries the servers in order. The error has the reason for each. */
export async function chooseServer<Candidate extends { url: string }, Server extends OpenServer>(
  candidates: readonly Candidate[],
  open: (candidate: Candidate) => Promise<Result<Server, string>>,
): Promise<Result<ServerChoice<Server>, string>> {
  const errors: string[] = [];
  const opened: Server[] = [];
  let suitable: Server | undefined;
  for (const candidate of candidates) {
    const server = await open(candidate);
    if (server.ok) opened.push(server.value);
    const problem = server.ok ? describeNodeState(server.value.state ?? MANAGER) : server.error;
    if (problem === undefined) {
      suitable = opened.at(-1);
      break;
    }
    errors.push(`${candidate.url}: ${problem}`);
  }
  const server = suitable ?? opened.find(({ state }) => state === NO_LEADER) ?? opened[0];
  if (server === undefined) return fail(errors.join("\n"));
  for (const other of opened) if (other !== server) other.close?.();
  const causes = errors.map((error) => error.split("\n")[0]);
  const notice = errors.length === 0 ? "" : [...causes, `Using ${server.url}`].join("\n");
  return ok({ server, isSuitable: suitable !== undefined, notice });
}

/** Returns the chosen endpoint, then the others that may be managers. */
export async function chooseTcpEndpoints(
  endpoints: readonly TcpEndpoint[],
  notify: (text: string) => void,
): Promise<Result<readonly TcpEndpoint[], string>> {
  const others = new Set(endpoints);
  const candidates = endpoints.map((endpoint) => {
    const { host, port } = endpoint;
    return { endpoint, url: `tcp://${host.includes(":") ? `[${host}]` : host}:${port}` };
  });
  const choice = await chooseServer(candidates, async (candidate) => {
    const state = await readNodeState(candidate.endpoint, TCP_PROBE_MS);
    if (!state.ok) return state;
    if (![MANAGER, NO_LEADER].includes(state.value)) others.delete(candidate.endpoint);
    return ok({ ...candidate, state: state.value });
  });
  if (!choice.ok) return fail(`failed to connect to ${choice.error}`);
  const { server, notice } = choice.value;
  if (notice !== "") notify(notice);
  return ok([...new Set([server.endpoint, ...others])]);
}
