/**
 * One manager's part of the cluster's certificate authority. It serves `/ca` and tells the network
 * layer which nodes to refuse. On the leader of a new cluster, it also stores the authority.
 *
 * Every manager accepts requests, but only the leader decides them. A join stores the node before
 * signing its certificate, so every certificate belongs to a node that the store knows. A repeated
 * join yields the same node.
 */
import { PACKAGE_DOWNLOAD_PATH } from "@skein/common/api/machine-info";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { tryParseJson } from "@skein/common/json";
import { type Cluster, formatNetworkModeError } from "@skein/common/model/cluster";
import { IMAGE_PRUNE_DEFAULT } from "@skein/common/model/image-prune";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { ClusterTrust } from "@skein/common/model/trust";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import type { StoreKey } from "@skein/common/system/crypto/store-key";
import type { CaHttpRequest, CaHttpResponse } from "@skein/common/system/link/link-listener";
import { caErrorResponse } from "@skein/common/system/link/link-listener";
import { digestRootCertificate } from "@skein/common/system/tls/ca-client";
import type { CaBootstrap } from "@skein/common/system/tls/ca-seed";
import {
  createRootCa,
  crossSignRootCa,
  NODE_CERTIFICATE_VALIDITY_MS,
  type RootCa,
  signClientCertificate,
} from "@skein/common/system/tls/certificates";
import { wallTime } from "@skein/common/time";
import {
  type CaRequest,
  type CertificateRenewRequest,
  caErrorSchema,
  type IssuedCertificate,
  issuedCertificateSchema,
  type JoinRequest,
  joinRequestSchema,
  type RejoinRequest,
  rejoinRequestSchema,
  renewRequestSchema,
} from "@skein/common/wire/ca-messages";
import type { ReplicationAccess } from "../replication/shell/access.ts";
import { diffNewerSettings } from "../store/apply/cluster.ts";
import type { CommandOf } from "../store/command.ts";
import type { ClusterView } from "../store/view.ts";
import { forwardCaRequest } from "./forward-request.ts";
import { deriveNodeId, issueNodeCertificate, verifyKeyProof } from "./issue.ts";
import { Keyring } from "./keyring.ts";
import { isCurrentManager } from "./peer-standing.ts";
import { RootRotationReporter } from "./rotation-reporter.ts";
import { serveDialBack } from "./serve-dial-back.ts";
import { getPackageTarball } from "./served-package.ts";
import { type StoreKeyFiles, StoreKeyRotation } from "./store-key-rotation.ts";
import { isNotValidYet, verifyRejoin } from "./verify-rejoin.ts";
import { verifyJoinToken } from "./verify-token.ts";

export interface CaServerDeps {
  readonly backend: ReplicationAccess;
  readonly config: NodeConfig;
  /** Unlike `config`, it follows changes while the manager runs. */
  readonly portMap?: () => NodeConfig["portMap"];
  readonly clock: Pick<Clock, "after">;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly storeKeys: StoreKeyFiles;
  /** Reads the initial authority, which is kept in a file until the store has it. */
  readonly seed: () => CaBootstrap | undefined;
  /** Called once the store has the authority. The seed file can then be deleted. */
  readonly seeded: () => void;
  /** The node of the latest leader that this manager has known. */
  readonly lastLeader?: () => string | undefined;
  readonly denyListChanged: (denyList: NodeDenyList) => void;
}

/** An error on `/ca`: the HTTP status, and a code that the joining node can act on. */
export interface CaError {
  readonly status: number;
  readonly code: string;
  readonly message: string;
}

export class CaServer {
  readonly #deps: CaServerDeps;
  readonly keyring: Keyring;
  readonly storeKeys: StoreKeyRotation;
  #denyList: NodeDenyList | undefined;
  readonly #rotation: RootRotationReporter;
  #isBootstrapping = false;

  constructor(deps: CaServerDeps) {
    this.#deps = deps;
    const { backend, storeKeys, clock } = deps;
    this.keyring = new Keyring(
      () => storeKeys.read(),
      () => backend.view.cluster?.trust?.rootKey.key,
    );
    this.storeKeys = new StoreKeyRotation(backend, {
      keyring: this.keyring,
      keys: storeKeys,
      after: (delayMs, callback) => clock.after(delayMs, callback),
    });
    this.#rotation = new RootRotationReporter(deps);
  }

  /** Call when the store or this manager's role has changed. */
  changed(): void {
    const { backend, seeded, denyListChanged } = this.#deps;
    const next = buildDenyList(backend.view, this.#deps.lastLeader?.());
    if (this.#denyList === undefined || !isSameDenyList(this.#denyList, next)) {
      this.#denyList = next;
      denyListChanged(next);
    }
    const { cluster } = backend.view;
    if (cluster === undefined) return;
    this.#rotation.changed(backend.view);
    if (cluster.trust !== undefined) {
      this.storeKeys.changed();
      return seeded();
    }
    if (backend.isLeader() && !this.#isBootstrapping) void this.#bootstrap(cluster.specIndex ?? 0);
  }

  /** Handles a `/ca` request. The promise never rejects. */
  readonly serve = async (call: CaHttpRequest): Promise<CaHttpResponse> => {
    const { log, metrics } = this.#deps;
    try {
      const reply = await this.#serve(call);
      const result = reply.status === 200 ? "ok" : "refused";
      metrics.count("skein_ca_requests_total", 1, { path: call.path.slice(0, 16), result });
      if (reply.status !== 200) {
        const { path, remote } = call;
        log.write("warn", "ca request refused", { path, remote, status: reply.status });
      }
      return reply;
    } catch (error) {
      metrics.count("skein_bugs_total");
      log.write("error", "bug", { stack: error instanceof Error ? error.stack : String(error) });
      return caErrorResponse(500, "bug", "internal error; see the manager's log");
    }
  };

  /** The store key and the signing authority, which a backup needs. */
  keys(
    cluster: Cluster,
  ): Result<{ readonly storeKey: StoreKey; readonly authority: RootCa }, string> {
    const open = this.keyring.open(cluster);
    if (!open.ok) return open;
    if (!this.storeKeys.isSettled()) return fail("store key rotation is in progress; try again");
    const storeKey = this.keyring.storeKey();
    if (storeKey === undefined) return fail("this manager does not have the store key");
    return ok({ storeKey, authority: open.value.signer });
  }

  /** Decides a join, a rejoin or a renewal. Runs on the leader. */
  decide(request: CaRequest): Promise<Result<IssuedCertificate, CaError>> {
    if (request.kind === "rejoin") return this.#rejoin(request.certificatePem, request.request);
    return request.kind === "join"
      ? this.#join(request.request)
      : this.#renew(request.nodeId, request.request);
  }

  /** Has the leader decide a request of this manager itself. */
  async askLeader(request: CaRequest): Promise<Result<IssuedCertificate, string>> {
    const { status, text } = await this.#respond(request);
    const body = tryParseJson(text.toString());
    const issued = decodeWith(issuedCertificateSchema, body);
    if (issued.ok) return issued;
    const error = decodeWith(caErrorSchema, body);
    return fail(error.ok ? error.value.message : `status ${status}`);
  }

  /** Issues a certificate for an API client. The client must already be in the store. */
  async issueClient(request: {
    readonly clientId: string;
    readonly publicKey: string;
    readonly lifeMs: number;
    readonly readOnly: boolean;
  }): Promise<Result<Pick<IssuedCertificate, "caPem" | "certificatePem">, string>> {
    const { backend, metrics } = this.#deps;
    const { cluster } = backend.view;
    const open = cluster === undefined ? fail("no cluster") : this.keyring.open(cluster);
    if (cluster?.trust === undefined || !open.ok)
      return open.ok ? fail("the CA is not initialized") : open;
    const certificatePem = await signClientCertificate(open.value.signer, {
      ...request,
      clusterId: cluster.id,
      publicKey: Buffer.from(request.publicKey, "base64"),
      now: wallTime(backend.wall()),
    });
    metrics.count("skein_certificates_issued_total", 1, { role: "client" });
    const { rootPem, next } = cluster.trust;
    return ok({
      caPem: `${rootPem}${next?.rootPem ?? ""}`,
      certificatePem: `${certificatePem}${next?.crossPem ?? ""}`,
    });
  }

  /** Creates the next root, cross-signed by the current root. */
  async newRoot(cluster: Cluster): Promise<Result<NonNullable<ClusterTrust["next"]>, string>> {
    const open = this.keyring.open(cluster);
    if (!open.ok) return open;
    const now = wallTime(this.#deps.backend.wall());
    const name = `swarm-ca-${(cluster.trust?.forceRotate ?? 0) + 1}`;
    const root = await createRootCa({ clusterId: cluster.id, now, name });
    const crossPem = await crossSignRootCa(open.value.root, root, now);
    const rootKey = this.keyring.sealRootKey(root);
    if (!rootKey.ok) return rootKey;
    const { certificatePem: rootPem } = root;
    return ok({
      rootPem,
      rootKey: rootKey.value,
      crossPem,
      digest: digestRootCertificate(rootPem),
    });
  }

  async #serve(call: CaHttpRequest): Promise<CaHttpResponse> {
    const { cluster } = this.#deps.backend.view;
    if (call.path === "/ca/root" && call.method === "GET") {
      const { trust } = cluster ?? {};
      if (trust === undefined)
        return caErrorResponse(503, "unreachable", "the CA is not initialized yet; try again");
      return { status: 200, type: "text/plain", text: trust.rootPem };
    }
    if (call.path === PACKAGE_DOWNLOAD_PATH && call.method === "GET") {
      const served = await getPackageTarball();
      if (!served.ok) return caErrorResponse(503, "unreachable", served.error);
      return { status: 200, type: "application/gzip", text: served.value.tarball };
    }
    if (call.path === "/ca/dial-back" && call.method === "POST") {
      return serveDialBack(call, this.#deps.backend, this.keyring, this.#deps.portMap?.());
    }
    const request = this.#decode(call);
    if (!request.ok) return toReply(request.error);
    return this.#respond(request.value);
  }

  #decode(call: CaHttpRequest): Result<CaRequest, CaError> {
    const { method, path, body, peer, certificatePem } = call;
    const text = body.toString("utf8");
    if (method === "POST" && path === "/ca/join") {
      const request = decodeWith(joinRequestSchema, tryParseJson(text));
      if (!request.ok) return malformed(request.error.reason);
      return ok({ kind: "join", request: request.value });
    }
    if (method === "POST" && path === "/ca/renew") {
      if (peer === undefined) {
        const message = "renewal requires the current certificate";
        return fail({ status: 403, code: "certificate", message });
      }
      const request = decodeWith(renewRequestSchema, tryParseJson(text));
      if (!request.ok) return malformed(request.error.reason);
      return ok({ kind: "renew", nodeId: peer.nodeId, request: request.value });
    }
    if (method === "POST" && path === "/ca/rejoin") {
      if (certificatePem === undefined) {
        const message = "a rejoin requires the node's certificate and its key";
        return fail({ status: 403, code: "certificate", message });
      }
      const request = decodeWith(rejoinRequestSchema, tryParseJson(text));
      if (!request.ok) return malformed(request.error.reason);
      return ok({ kind: "rejoin", certificatePem, request: request.value });
    }
    return fail({ status: 404, code: "path", message: `nothing is served at ${method} ${path}` });
  }

  async #respond(request: CaRequest): Promise<CaHttpResponse> {
    const { backend } = this.#deps;
    if (backend.isLeader()) {
      const decided = await this.decide(request);
      if (!decided.ok) return toReply(decided.error);
      return { status: 200, type: "application/json", text: JSON.stringify(decided.value) };
    }
    const response = await forwardCaRequest(backend, request);
    if (response === undefined) return caErrorResponse(503, "unreachable", "no leader: try again");
    return { ...response, type: "application/json" };
  }

  async #join(request: JoinRequest): Promise<Result<IssuedCertificate, CaError>> {
    const { cluster } = this.#deps.backend.view;
    const open = cluster === undefined ? fail("no cluster") : this.keyring.open(cluster);
    if (!open.ok) return unavailable(open.error);
    const role = verifyJoinToken(request.token, open.value);
    if (!role.ok) return fail({ status: 403, ...role.error });
    if (!verifyKeyProof("join", request)) return badProof();
    // Check before admitting: a node that cannot run the cluster's network mode never gets ready.
    const missing = cluster && request.lacks?.[cluster.plane];
    if (cluster !== undefined && missing !== undefined) {
      const message = formatNetworkModeError(cluster.plane, missing);
      return fail({ status: 403, code: "plane-lacking", message });
    }
    const id = deriveNodeId(request.publicKey);
    const admitted = await this.#admit({
      kind: "admit-node",
      nodeId: id,
      role: role.value,
      name: request.name,
      address: request.addresses[0] ?? "",
      availability: request.availability,
    });
    if (!admitted.ok) return admitted;
    // A node that is known already keeps its present role.
    const known = this.#deps.backend.view.nodes.get(id)?.spec.role;
    return this.#issue(id, known ?? role.value, request);
  }

  async #renew(
    id: IssuedCertificate["nodeId"],
    request: CertificateRenewRequest,
  ): Promise<Result<IssuedCertificate, CaError>> {
    if (!verifyKeyProof("renew", request)) return badProof();
    const node = this.#deps.backend.view.nodes.get(id);
    if (node === undefined) {
      return fail({ status: 403, code: "node-not-found", message: `node ${id} is not known` });
    }
    return this.#issue(id, isCurrentManager(node) ? "manager" : "worker", request);
  }

  async #rejoin(
    certificatePem: string,
    { token, addresses }: RejoinRequest,
  ): Promise<Result<IssuedCertificate, CaError>> {
    const { view } = this.#deps.backend;
    const open = view.cluster === undefined ? fail("no cluster") : this.keyring.open(view.cluster);
    if (!open.ok) return unavailable(open.error);
    const isEarly = token === "" && isNotValidYet(certificatePem, this.#deps.backend.wall());
    const tokenRole = isEarly ? ok("worker" as const) : verifyJoinToken(token, open.value);
    const node = tokenRole.ok ? verifyRejoin(view, certificatePem, tokenRole.value) : tokenRole;
    if (!node.ok) return fail({ status: 403, ...node.error });
    const { nodeId, role, publicKey } = node.value;
    return this.#issue(nodeId, role, { publicKey, addresses });
  }

  async #admit(command: CommandOf<"admit-node">): Promise<Result<void, CaError>> {
    const outcome = await this.#deps.backend.propose(command, undefined);
    if (outcome.ok) return ok(undefined);
    const { code, message } = outcome.error;
    const status = code === "node-removed" ? 403 : 503;
    return fail({ status, code: status === 503 ? "unreachable" : code, message });
  }

  async #issue(
    id: IssuedCertificate["nodeId"],
    role: IssuedCertificate["role"],
    request: Pick<JoinRequest, "publicKey" | "addresses">,
  ): Promise<Result<IssuedCertificate, CaError>> {
    const { backend, log, metrics } = this.#deps;
    const { cluster } = backend.view;
    if (cluster === undefined) return unavailable("no cluster");
    const open = this.keyring.open(cluster);
    if (!open.ok) return unavailable(open.error);
    const issued = await issueNodeCertificate({
      cluster,
      open: open.value,
      view: backend.view,
      storeKey: this.keyring.storeKey(),
      nodeId: id,
      role,
      publicKey: request.publicKey,
      addresses: request.addresses,
      now: wallTime(backend.wall()),
    });
    metrics.count("skein_certificates_issued_total", 1, { role });
    log.write("info", "certificate issued", { node: id, role });
    const portMap = this.#deps.portMap?.();
    return ok(portMap === undefined ? issued : { ...issued, portMap });
  }

  /** The first leader of a new cluster puts its authority into the store. */
  async #bootstrap(specIndex: number): Promise<void> {
    const { seed, backend, log } = this.#deps;
    const authority = seed();
    if (authority === undefined) return;
    const { cluster } = backend.view;
    const newer = diffNewerSettings(cluster, authority);
    this.#isBootstrapping = true;
    const trust = firstTrust(authority, this.keyring);
    const command = (value: ClusterTrust): CommandOf<"set-trust"> => ({
      kind: "set-trust",
      specIndex,
      labels: { "skein.images.prune-after": IMAGE_PRUNE_DEFAULT, ...authority.labels },
      taskHistoryLimit: authority.taskHistoryLimit ?? cluster?.taskHistoryLimit ?? 5,
      trust: value,
      ...newer,
    });
    const outcome = trust.ok ? await backend.propose(command(trust.value), undefined) : trust;
    this.#isBootstrapping = false;
    if (outcome.ok) return;
    const { error } = outcome;
    const reason = typeof error === "string" ? error : error.message;
    log.write("warn", "CA not stored yet", { reason });
  }
}

function firstTrust(authority: CaBootstrap, keyring: Keyring): Result<ClusterTrust, string> {
  const rootKey = keyring.sealRootKey(authority);
  const workerSecret = keyring.newSecret("worker");
  const managerSecret = keyring.newSecret("manager");
  if (!rootKey.ok) return rootKey;
  if (!workerSecret.ok) return workerSecret;
  if (!managerSecret.ok) return managerSecret;
  const unlockKey = authority.autolock === true ? keyring.newUnlockKey() : undefined;
  if (unlockKey?.ok === false) return unlockKey;
  return ok({
    ...(unlockKey === undefined ? {} : { unlockKey: unlockKey.value }),
    rootPem: authority.certificatePem,
    rootKey: rootKey.value,
    workerSecret: workerSecret.value,
    managerSecret: managerSecret.value,
    certificateLifeMs: authority.certificateLifeMs ?? NODE_CERTIFICATE_VALIDITY_MS,
    longestLifeMs: authority.certificateLifeMs ?? NODE_CERTIFICATE_VALIDITY_MS,
    forceRotate: authority.forceRotate ?? 0,
  });
}

function toReply({ status, code, message }: CaError): CaHttpResponse {
  return caErrorResponse(status, code, message);
}

function malformed(reason: string) {
  return fail<CaError>({ status: 400, code: "malformed", message: reason });
}

function badProof() {
  const message = "invalid proof of possession of the private key (ECDSA P-256)";
  return fail<CaError>({ status: 403, code: "proof", message });
}

function unavailable(reason: string) {
  return fail<CaError>({ status: 503, code: "unreachable", message: reason });
}

interface NodeDenyList {
  readonly removed: ReadonlySet<string>;
  readonly demoted: ReadonlySet<string>;
}

/**
 * The nodes that the store lists as removed or as workers, whatever their certificates claim. A
 * manager that catches up passes through states in which its leader was a worker. Closing that
 * leader's link would keep it in such a state for good.
 */
function buildDenyList(view: ClusterView, leader: string | undefined): NodeDenyList {
  const removed = new Set<string>((view.cluster?.removed ?? []).map(({ nodeId }) => nodeId));
  const workers = view.nodes.list().filter((node) => {
    return node.spec.role === "worker" && node.manager === undefined && node.id !== leader;
  });
  return { removed, demoted: new Set<string>(workers.map(({ id }) => id)) };
}

function isSameDenyList(a: NodeDenyList, b: NodeDenyList): boolean {
  return isSameSet(a.removed, b.removed) && isSameSet(a.demoted, b.demoted);
}

function isSameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((item) => b.has(item));
}
