/** /swarm: the cluster's trust settings and join tokens. Also `/skein/v1/ca`, for managers. */

import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { isTruthyParameter, parseObjectVersion } from "@skein/common/api/query";
import { readSwarmSpec, type SwarmSettings } from "@skein/common/api/swarm-spec";
import type { Cluster } from "@skein/common/model/cluster";
import { EMPTY_LOG_MESSAGE, quorumSize } from "@skein/common/model/manager-count";
import type { ClusterTrust } from "@skein/common/model/trust";
import { ok } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import { empty, errorReply, json, orThrow, typedJson } from "@skein/common/system/http/reply";
import { ALREADY_IN_SWARM_REPLY } from "@skein/common/system/http/system-routes";
import { pollUntil } from "@skein/common/system/poll";
import { caRequestSchema } from "@skein/common/wire/ca-messages";
import { diffNewerSettings } from "../../../store/apply/cluster.ts";
import { nodeNameWithState } from "../../../store/node-name.ts";
import { listNodesBlockingRotation } from "../../../store/root-rotation.ts";
import type { ClusterView } from "../../../store/view.ts";
import type { CaServer } from "../../../trust/ca-server.ts";
import { formatJoinTokens } from "../../../trust/keyring.ts";
import { buildSwarmTlsInfo } from "../../../trust/root-certificates.ts";
import { clusterToEngine } from "../../engine/swarm.ts";
import { refuseForce } from "../../force-refusal.ts";
import { getSwarmSettings, validateSwarmVersion } from "../../update-swarm.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiHandler, idempotentWrite, linearizable, proposeWrite } from "../handler.ts";
import { type ApiRequest, getParameter, jsonBody } from "../request.ts";

interface TrustContext {
  readonly authority: CaServer;
  readonly cluster: Cluster;
  readonly trust: ClusterTrust;
  readonly view: ClusterView;
}

function requireTrust({ trust: authority, view }: ApiBackend): Checked<TrustContext> {
  const { cluster } = view;
  if (authority !== undefined && cluster?.trust !== undefined) {
    return ok({ authority, cluster, trust: cluster.trust, view });
  }
  const reason = "this cluster has no certificate authority yet\nTry again in a second.";
  return apiError(503, "no-authority", `Cannot show the swarm: ${reason}`);
}

const swarmInspect = linearizable((backend) => {
  const known = orThrow(requireTrust(backend));
  const { authority, cluster, trust } = known;
  const open = authority.keyring.open(cluster);
  if (!open.ok) return errorReply(503, "no-authority", `Cannot show the swarm: ${open.error}`);
  return typedJson<"GET /swarm">({
    ...clusterToEngine(cluster),
    TLSInfo: buildSwarmTlsInfo(trust),
    RootRotationInProgress: trust.next !== undefined,
    JoinTokens: formatJoinTokens(open.value),
  });
});

const swarmUpdate = idempotentWrite(
  () => empty(),
  async (backend, request) => {
    const known = orThrow(requireTrust(backend));
    const { cluster } = known;
    const body = orThrow(jsonBody(request));
    const version = orThrow(parseObjectVersion("swarm", getParameter(request, "version")));
    orThrow(validateSwarmVersion(cluster, version));
    const settings = orThrow(readSwarmSpec(body, getSwarmSettings(cluster)));
    const trust = orThrow(await nextTrust(known, settings, request));
    const { taskHistoryLimit, labels } = settings;
    const changed = { labels, taskHistoryLimit, ...diffNewerSettings(cluster, settings) };
    if (backend.config.local && changed.publishAddresses !== undefined) {
      const reason = "it does not apply to a local cluster\nUse skein up --listen ADDRESS.";
      return errorReply(501, "unsupported", `Cannot set --publish-addr: ${reason}`);
    }
    const specIndex = cluster.specIndex ?? 0;
    const written = await proposeWrite(backend, request, {
      command: { kind: "set-trust", specIndex, ...changed, trust },
      operation: "update of the swarm",
    });
    return written.ok ? empty() : written.error;
  },
);

async function nextTrust(
  { authority, cluster, trust, view }: TrustContext,
  settings: SwarmSettings,
  request: ApiRequest,
): Promise<Checked<ClusterTrust>> {
  const { certificateLifeMs, forceRotate } = settings;
  const longestLifeMs = Math.max(trust.longestLifeMs, certificateLifeMs);
  const rotate = isTruthyParameter(getParameter(request, "rotateManagerUnlockKey"));
  const locked = nextLock(authority, trust, { isLocked: settings.autolock, rotate });
  if (!locked.ok) return locked;
  let next: ClusterTrust = { ...locked.value, certificateLifeMs, longestLifeMs, forceRotate };
  for (const role of ["worker", "manager"] as const) {
    const name = role === "worker" ? "rotateWorkerToken" : "rotateManagerToken";
    if (!isTruthyParameter(getParameter(request, name))) continue;
    const secret = authority.keyring.newSecret(role);
    if (!secret.ok) return badRequest(`Cannot rotate the ${role} token: ${secret.error}`);
    next = { ...next, [role === "worker" ? "workerSecret" : "managerSecret"]: secret.value };
  }
  if (forceRotate === trust.forceRotate) return ok(next);
  if (trust.next !== undefined) {
    const names = (listNodesBlockingRotation(view) ?? []).map(nodeNameWithState).join(", ");
    const reason = `a rotation is in progress${names === "" ? "" : `: it waits for ${names}`}`;
    return apiError(400, "rotation-under-way", `Cannot rotate the root: ${reason}`);
  }
  const rotation = await authority.newRoot(cluster);
  if (!rotation.ok) return badRequest(`Cannot rotate the root: ${rotation.error}`);
  return ok({ ...next, next: rotation.value });
}

interface LockOptions {
  readonly isLocked: boolean;
  readonly rotate: boolean;
}

function nextLock(
  authority: CaServer,
  trust: ClusterTrust,
  options: LockOptions,
): Checked<ClusterTrust> {
  const { unlockKey, ...open } = trust;
  if (!options.isLocked) return ok(open);
  if (unlockKey !== undefined && !options.rotate) return ok(trust);
  const key = authority.keyring.newUnlockKey();
  if (key.ok) return ok({ ...open, unlockKey: key.value });
  return apiError(503, "no-store-key", `Cannot lock the managers: ${key.error}`);
}

const swarmUnlockKey = linearizable((backend) => {
  const known = orThrow(requireTrust(backend));
  const { authority, trust } = known;
  const key = authority.keyring.unlockKey(trust);
  if (key.ok) return typedJson<"GET /swarm/unlockkey">({ UnlockKey: key.value });
  return errorReply(503, "no-store-key", `Cannot show the unlock key: ${key.error}`);
});

/** Runs on the leader like any write, but does not use `write`, since it takes several commands. */
const storeKeyRotate = linearizable(async (backend) => {
  const known = orThrow(requireTrust(backend));
  const rotated = await known.authority.storeKeys.rotate();
  if (rotated.ok) return typedJson<"POST /skein/v1/store-key">({ id: rotated.value });
  return errorReply(503, "store-key-kept", `Cannot replace the store key: ${rotated.error}`);
});

/** Docker's texts, including the trailing spaces. */
const LEAVING_MANAGER =
  "You are attempting to leave the swarm on a node that is participating as a manager. ";
const LAST_MANAGER =
  "Removing the last manager erases all current state of the swarm. " +
  "Use `--force` to ignore this message. ";
const INACCESSIBLE = "Without a Raft quorum your swarm will be inaccessible. ";
const LOST_CONSENSUS =
  "The only way to restore a swarm that has lost consensus is to reinitialize it with " +
  "`--force-new-cluster`. Use `--force` to suppress this message.";
const swarmLeave: ApiHandler = async (backend, request) => {
  if (backend.config.local) {
    const reason = "this node belongs to a local cluster\nRun: skein down";
    return errorReply(501, "unsupported", `Cannot leave the swarm: ${reason}`);
  }
  if (!isTruthyParameter(getParameter(request, "force"))) {
    const { voters, contact } = backend.status().quorum;
    // As in Docker, this warning is added only if the other managers are too few.
    const loss =
      contact > quorumSize(voters)
        ? ""
        : `Removing this node leaves ${contact - 1} managers out of ${voters}. ${INACCESSIBLE}`;
    const what = voters <= 1 ? LAST_MANAGER : `${loss}${LOST_CONSENSUS}`;
    return errorReply(503, "manager-leaves", `${LEAVING_MANAGER}${what}`);
  }
  if ((await backend.leave?.()) === true) return empty();
  return errorReply(503, "manager-alone", `Cannot leave the swarm: ${NOT_STARTED_HERE}`);
};

/** Only `--force-new-cluster` is accepted: the last resort when a majority of managers is lost. */
const swarmInit: ApiHandler = async (backend, request) => {
  const body = jsonBody(request);
  const isForced = body.ok && Reflect.get(Object(body.value), "ForceNewCluster") === true;
  if (!isForced) return ALREADY_IN_SWARM_REPLY;
  const { members } = backend.status();
  const what = "Cannot force a new cluster";
  const wantsLock = Reflect.get(Object(body.value), "AutoLockManagers") === true;
  if (wantsLock && backend.view.cluster?.trust?.unlockKey === undefined) {
    const remedy = "Repeat it without --autolock, then run: skein swarm update --autolock=true";
    return errorReply(501, "unsupported", `${what} and lock it in one step\n${remedy}`);
  }
  // Every log begins with a configuration.
  if (members.length === 0) return errorReply(400, "bad-request", EMPTY_LOG_MESSAGE);
  // This manager is already the only member, so there is nothing to do.
  if (members.length === 1 && backend.isLeader()) return json(backend.config.nodeId);
  await pollUntil(() => knowsOtherLogs(backend), { timeoutMs: LOGS_WAIT_MS, intervalMs: 50 });
  const refusal = refuseForce(backend.view, backend.status(), backend.config.nodeId);
  if (refusal !== undefined) return errorReply(400, refusal.code, `${what}: ${refusal.message}`);
  // The command of a local cluster relies on the checks above, and restarts the manager itself.
  if (backend.config.local) {
    const remedy = `skein force-new-cluster ${backend.config.name}`;
    return errorReply(
      501,
      "unsupported",
      `${what}: this node belongs to a local cluster\nRun: ${remedy}`,
    );
  }
  if ((await backend.forceNewCluster?.()) === true) return json(backend.config.nodeId);
  return errorReply(503, "manager-alone", `${what}: ${NOT_STARTED_HERE}`);
};

/** A manager that has just started links to the others, and learns of their logs, in this time. */
const LOGS_WAIT_MS = 3000;

function knowsOtherLogs(backend: ApiBackend): boolean {
  const { logs = [], members } = backend.status();
  // A link that has been down for less than that time may be about to open.
  const isSettled = members.every(({ silentMs = LOGS_WAIT_MS }) => silentMs >= LOGS_WAIT_MS);
  return isSettled && logs.every(({ end }) => end !== undefined);
}

const NOT_STARTED_HERE =
  "this manager was not started by this node's worker\nRestart skein-worker first.";

/** Decides a `/ca` request that a follower passed on. The server admits only managers here. */
const ca: ApiHandler = async (backend, request) => {
  const body = orThrow(jsonBody(request));
  const decoded = decodeWith(caRequestSchema, body);
  if (!decoded.ok) return errorReply(400, "malformed", decoded.error.reason);
  if (backend.trust === undefined)
    return errorReply(503, "no-authority", "this manager has no certificate authority");
  const decided = await backend.trust.decide(decoded.value);
  if (decided.ok) return json(decided.value);
  const { status, code, message } = decided.error;
  return { kind: "json", status, body: { code, message } };
};

const swarmJoin: ApiHandler = (backend, request) =>
  backend.identity?.rejoin(Buffer.from(request.body)) ?? ALREADY_IN_SWARM_REPLY;

export const SWARM_HANDLERS = {
  "swarm-inspect": swarmInspect,
  "swarm-update": swarmUpdate,
  "swarm-init": swarmInit,
  "swarm-join": swarmJoin,
  "swarm-leave": swarmLeave,
  "swarm-unlock-key": swarmUnlockKey,
  "store-key-rotate": storeKeyRotate,
  "skein-ca": ca,
} as const;
