/**
 * `swarm join` on a node that is in a cluster. With a token, it replaces an expired certificate,
 * and the node keeps its id and its key. Without one, it gives the node addresses to try.
 */
import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";
import { withManagerPort } from "../../host-port.ts";
import type { Log } from "../../io/log.ts";
import { tryParseJson } from "../../json.ts";
import type { NodeConfig } from "../../model/node-config.ts";
import { listCertifiedAddresses } from "../../model/node-config.ts";
import { fail, type Result } from "../../result.ts";
import { decodeWith } from "../../schema.ts";
import { describeInvalidPeriod, isValidAt } from "../../trust/expiry.ts";
import { ADDRESS_HINTS_MAX } from "../../trust/manager-search.ts";
import type { IssuedCertificate, RejoinRequest } from "../../wire/ca-messages.ts";
import { storeKeyFromJson } from "../crypto/store-key.ts";
import { writeStoreKey } from "../crypto/store-key-file.ts";
import { empty, errorReply, type Reply } from "../http/reply.ts";
import { ALREADY_IN_SWARM_REPLY } from "../http/system-routes.ts";
import { type CaClientError, requestRejoinCertificate } from "./ca-client.ts";
import { type NodeIdentity, parseNodeIdentity, writeNodeCertificate } from "./identity.ts";

/** How long a rejoin waits for managers that have just started to elect a leader. */
const REJOIN_RETRY_MS = 5000;
const REJOIN_PAUSE_MS = 250;

const joinSchema = v.object({
  RemoteAddrs: v.nullish(v.pipe(v.array(v.string()), v.maxLength(ADDRESS_HINTS_MAX)), []),
  JoinToken: v.nullish(v.string(), ""),
});

export interface RejoinDeps {
  /** The node's identity directory. */
  readonly directory: string;
  readonly config: Pick<NodeConfig, "address">;
  readonly identity: NodeIdentity;
  readonly wall: () => number;
  readonly log: Log;
  readonly hint: (addresses: readonly string[]) => void;
  /** Called once the new certificate is on disk. The response waits for it. */
  readonly rejoined: (identity: NodeIdentity, managers: readonly string[]) => Promise<void> | void;
}

/** Serves `POST /swarm/join` on a node that is in a cluster already. */
export async function serveRejoin(deps: RejoinDeps, body: Buffer): Promise<Reply> {
  const { directory, config, identity, wall, log } = deps;
  const fields = decodeWith(joinSchema, tryParseJson(body.toString("utf8")));
  if (!fields.ok) return errorReply(400, "bad-request", fields.error.reason);
  const remotes = fields.value.RemoteAddrs.map(withManagerPort);
  const request = {
    token: fields.value.JoinToken.trim(),
    addresses: listCertifiedAddresses(config),
  };
  if (isValidAt(identity, wall())) {
    if (request.token !== "" || remotes.length === 0) return ALREADY_IN_SWARM_REPLY;
    deps.hint(remotes);
    return empty();
  }
  const issued = await askManagers(identity, remotes, request);
  if (!issued.ok) return errorReply(400, "bad-request", issued.error.message);
  const renewed = installCertificate(directory, identity, issued.value, wall());
  if (!renewed.ok) return errorReply(400, "bad-request", renewed.error);
  log.write("info", "rejoined", { until: new Date(renewed.value.notAfter).toISOString() });
  await deps.rejoined(renewed.value, issued.value.managers);
  return empty();
}

async function askManagers(
  identity: NodeIdentity,
  remotes: readonly string[],
  request: RejoinRequest,
): Promise<Result<IssuedCertificate, Pick<CaClientError, "message">>> {
  if (remotes.length === 0) return fail({ message: "at least 1 RemoteAddr is required to join" });
  const deadline = performance.now() + REJOIN_RETRY_MS;
  for (;;) {
    const failures: string[] = [];
    for (const remote of remotes) {
      const issued = await requestRejoinCertificate(identity, remote, request);
      if (issued.ok || issued.error.code !== "unreachable") return issued;
      failures.push(issued.error.message);
    }
    if (performance.now() > deadline) {
      const remedy = "Check this machine's clock, and run skein status on that manager.";
      return fail({ message: `${failures.join("; ")}\n${remedy}` });
    }
    await sleep(REJOIN_PAUSE_MS);
  }
}

/** Writes a certificate for the node's present key, unless the node could not use it. */
export function installCertificate(
  directory: string,
  { privateKeyPem }: NodeIdentity,
  {
    caPem,
    certificatePem,
    storeKey,
  }: Pick<IssuedCertificate, "caPem" | "certificatePem" | "storeKey">,
  wall: number,
): Result<NodeIdentity, string> {
  const identity = parseNodeIdentity({ caPem, certificatePem, privateKeyPem });
  if (!identity.ok) return fail(identity.error.reason);
  if (!isValidAt(identity.value, wall)) {
    const state = describeInvalidPeriod(identity.value, wall);
    return fail(`the new certificate ${state}\nCorrect the clock of this machine or the leader.`);
  }
  const key = storeKey && storeKeyFromJson(storeKey);
  if (key?.ok === true) writeStoreKey(directory, key.value);
  writeNodeCertificate(directory, identity.value);
  return identity;
}
