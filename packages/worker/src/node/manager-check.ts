/**
 * Before this machine becomes a manager, it and every reachable manager dial each other. Raft's
 * links are not relayed, so it could not vote otherwise (docs/internals/trust.md).
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { PromotionCheck } from "@skein/common/api/machine-info";
import { getListenHost, type NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import { fail, ok, type Result } from "@skein/common/result";
import { pollUntil } from "@skein/common/system/poll";
import { explainCaError } from "@skein/common/system/preflight/join-path";
import {
  type CaClientError,
  type CaTlsOptions,
  requestDialBack,
} from "@skein/common/system/tls/ca-client";
import { withDialBackListener } from "@skein/common/system/tls/dial-back";
import { readNodeIdentity } from "@skein/common/system/tls/identity";
import type { DialBackResponse } from "@skein/common/wire/ca-messages";
import { checkCanListen } from "./can-listen.ts";

/** A leader lists a manager as reachable for a second after its last message. */
const RELIST_PAUSE_MS = 1200;
/** The manager process of a node that was just demoted may still have the port. */
const PORT_WAIT_MS = 8000;

export interface Candidate {
  readonly host: string;
  readonly listenHost: string;
  readonly port: number;
  readonly tls: CaTlsOptions;
  readonly token?: string;
}

export interface ReachedCandidate {
  /** Where the managers reach it. Behind NAT, this may differ from the candidate's `host`. */
  readonly host: string;
  readonly warnings: readonly string[];
}

type Manager = DialBackResponse["managers"][number];

/** The result for one manager. */
interface Outcome {
  readonly manager: Manager;
  readonly response?: DialBackResponse;
  readonly warning?: string;
  readonly error?: string;
}

/** `remote` is any manager. With the workers' token, nothing is dialled. */
export async function checkCandidate(
  candidate: Candidate,
  remote: string,
): Promise<Result<ReachedCandidate, string>> {
  const { host, listenHost, port, tls, token } = candidate;
  const listed = await requestDialBack({ address: remote }, tls, { token });
  if (!listed.ok) {
    if (listed.error.code === "unreachable")
      return fail(await explainCaError(remote, listed.error));
    return ok({ host, warnings: [describeUnchecked(remote, listed.error)] });
  }
  const [leader, ...others] = listed.value.managers;
  if (leader === undefined) return ok({ host, warnings: [] });

  return withDialBackListener({ host: listenHost, port }, async (key) => {
    const direct = await dialAll(candidate, key, leader, others);
    const seenAs = direct.find(({ error }) => error)?.response?.seenAs ?? host;
    if (seenAs === host) return summarize(host, direct);

    const translated = await dialAll({ ...candidate, host: seenAs }, key, leader, others);
    const result = summarize(seenAs, translated);
    return result.ok ? result : fail(`${host}:${port} is not reachable, and ${result.error}`);
  });
}

/** Runs at the leader's request. A node keeps its address, because its tasks depend on it. */
export async function checkPromotion(
  stateDir: string,
  config: NodeConfig,
  leader: string,
): Promise<PromotionCheck> {
  // The nodes of a local cluster share one machine.
  if (config.local) return {};
  const { address: host, managerPort: port } = config;
  const listenHost = getListenHost(config);
  const free = await pollUntil(() => checkCanListen(listenHost, [port]), {
    timeoutMs: PORT_WAIT_MS,
    intervalMs: 100,
    isDone: (result) => result.ok,
  });
  if (!free.ok) return { error: free.error };
  const identity = readNodeIdentity(join(stateDir, "identity"));
  if (!identity.ok) return { error: identity.error.reason };

  const { caPem: ca, certificatePem: cert, privateKeyPem: key } = identity.value;
  const candidate = { host, listenHost, port, tls: { ca, cert, key } };
  const reached = await checkCandidate(candidate, toDialledAddress(config, leader));
  if (!reached.ok) return { error: reached.error };
  if (reached.value.host === host) return { warnings: reached.value.warnings };
  return { error: describeWrongAddress(host, reached.value.host, "Run on it: skein install --") };
}

export function describeWrongAddress(host: string, reached: string, remedy: string): string {
  const cause = `the managers reach the node at ${reached}, but not at ${host}`;
  return `${cause}\n${remedy} --advertise-addr ${reached}`;
}

/** The leader goes first, because it knows best which of the others are reachable. */
async function dialAll(
  candidate: Candidate,
  key: string,
  leader: Manager,
  known: readonly Manager[],
): Promise<readonly Outcome[]> {
  const first = await dialEachOther(candidate, key, leader);
  if (first.error !== undefined) return [first];
  const others = (first.response?.managers ?? known).filter(
    ({ nodeId }) => nodeId !== leader.nodeId,
  );
  const all = [
    first,
    ...(await Promise.all(others.map((other) => dialEachOther(candidate, key, other)))),
  ];
  if (!all.some(({ error }) => error)) return all;

  // A manager that has just gone down must not keep its replacement out.
  await sleep(RELIST_PAUSE_MS);
  const witness = all.find(({ response }) => response)?.manager ?? leader;
  const listed = await requestDialBack(witness, candidate.tls, { token: candidate.token });
  if (!listed.ok) return all;
  return all.filter(({ manager }) =>
    listed.value.managers.some(({ nodeId }) => nodeId === manager.nodeId),
  );
}

async function dialEachOther(
  { host, port, tls, token }: Candidate,
  key: string,
  manager: Manager,
): Promise<Outcome> {
  const { name } = manager;
  const result = await requestDialBack(manager, tls, { token, target: { host, port, key } });
  if (!result.ok && result.error.code !== "unreachable") {
    return { manager, warning: describeUnchecked(name, result.error) };
  }
  if (!result.ok) {
    const remedy = `Open that TCP port, or give ${name} an address that all managers reach.`;
    const cause = await explainCaError(manager.address, result.error, remedy);
    return { manager, error: `the node cannot connect to manager ${name} at ${cause}` };
  }

  const response = result.value;
  if (response.failure === undefined) return { manager, response };
  const error =
    `manager ${name} cannot connect to the node at ${host}:${port}: ${response.failure}\n` +
    `Open TCP port ${port} of the node to all managers. Only a worker can do without it.`;
  return { manager, response, error };
}

function summarize(host: string, outcomes: readonly Outcome[]): Result<ReachedCandidate, string> {
  const [error] = outcomes.flatMap((outcome) => outcome.error ?? []);
  return error
    ? fail(error)
    : ok({ host, warnings: outcomes.flatMap(({ warning }) => warning ?? []) });
}

function describeUnchecked(manager: string, { message }: CaClientError): string {
  return `Manager ${manager} did not check that it reaches the node: ${message}.`;
}
