/**
 * The client of `/ca`, used to join and to renew certificates. A joining node fetches the root
 * certificate without verification and compares it with the digest in its token. It sends the
 * secret only on a second connection, verified against that root, to a manager.
 */
import { createHash, createPrivateKey, sign, X509Certificate } from "node:crypto";
import type { ConnectionOptions, PeerCertificate } from "node:tls";
import { tryParseJson } from "../../json.ts";
import { fail, ok, type Result } from "../../result.ts";
import { decodeWith } from "../../schema.ts";
import { NEW_NODE_REMEDY } from "../../trust/expiry.ts";
import { parseJoinToken, tokenDigest } from "../../trust/join-token.ts";
import {
  buildKeyProofText,
  type CertificateRenewRequest,
  caErrorSchema,
  type DialBackRequest,
  type DialBackResponse,
  dialBackResponseSchema,
  type IssuedCertificate,
  issuedCertificateSchema,
  type JoinRequest,
  type KeyProofPurpose,
  type RejoinRequest,
} from "../../wire/ca-messages.ts";
import { fetchHttpText, type HttpRequestOptions } from "../http/client.ts";
import { generateNodeKey } from "./certificates.ts";
import type { IdentityPems, NodeIdentity } from "./identity.ts";
import { parseNodeSubject, SELF_ISSUED_OU, splitPemCertificates } from "./identity.ts";

/** Longest response on `/ca`: certificates and the addresses of managers. */
const CA_RESPONSE_BYTES_MAX = 256 * 1024;
/** Timeout of a request on `/ca`. A join waits up to 5 s for a commit, then for a certificate. */
const CA_TIMEOUT_MS = 10_000;

export interface CaClientError {
  /** After `unreachable`, the caller may safely try another manager. */
  readonly code:
    | "invalid-token"
    | "wrong-cluster"
    | "unreachable"
    | "refused"
    | "malformed"
    | "unsupported";
  readonly message: string;
  readonly isTimeout?: boolean;
}

export interface IssuedIdentity {
  readonly issued: IssuedCertificate;
  readonly identity: IdentityPems;
}

export interface CaJoinOptions {
  /** "10.0.0.1:2377" of any manager. */
  readonly remote: string;
  readonly token: string;
  readonly name: string;
  readonly availability: JoinRequest["availability"];
  readonly addresses: readonly string[];
  readonly lacks?: Readonly<Record<string, string>>;
  /** Reuse the key across attempts, because the key identifies the node. */
  readonly key?: NodeKeyPair;
  /** The result of `fetchRootCertificate`, if the caller has it. */
  readonly root?: string;
}

export interface NodeKeyPair {
  readonly privateKeyPem: string;
  readonly publicKey: Buffer;
}

export async function requestJoinCertificate(
  options: CaJoinOptions,
): Promise<Result<IssuedIdentity, CaClientError>> {
  const token = parseJoinToken(options.token);
  if (!token.ok) return fail({ code: "invalid-token", message: token.error });
  const root = options.root
    ? ok(options.root)
    : await fetchRootCertificate(options.remote, token.value.digest);
  if (!root.ok) return root;
  const key = options.key ?? generateNodeKey();
  const { name, availability, addresses, lacks } = options;
  const body = {
    token: options.token.trim(),
    ...signKeyProof("join", key),
    name,
    availability,
    addresses,
    ...(lacks && { lacks }),
  };
  const response = await callCa(options.remote, "/ca/join", { body, tls: { ca: root.value } });
  return parseIssued(response, key);
}

/** Needs a certificate that is still valid. The response may carry a new role and new roots. */
export async function renewNodeCertificate(
  identity: NodeIdentity,
  manager: string,
  addresses: readonly string[],
): Promise<Result<IssuedIdentity, CaClientError>> {
  const key = generateNodeKey();
  const body: CertificateRenewRequest = { ...signKeyProof("renew", key), addresses };
  const tls = {
    ca: identity.caPem,
    cert: identity.certificatePem,
    key: identity.privateKeyPem,
  };
  return parseIssued(await callCa(manager, "/ca/renew", { body, tls }), key);
}

/** Requests a certificate for the same node and key. The present one may have expired. */
export async function requestRejoinCertificate(
  identity: NodeIdentity,
  manager: string,
  request: RejoinRequest,
): Promise<Result<IssuedCertificate, CaClientError>> {
  const token = parseJoinToken(request.token);
  if (!token.ok) return fail({ code: "invalid-token", message: token.error });
  const roots = splitPemCertificates(identity.caPem);
  const at = roots.findIndex((pem) => digestRootCertificate(pem) === token.value.digest);
  if (at === -1) {
    const message =
      "the token names a root CA that this node does not know: it is from another cluster, " +
      `or from before or after a rotation of the root\nCheck the token. ${NEW_NODE_REMEDY}`;
    return fail({ code: "wrong-cluster", message });
  }
  // A root before the token's was replaced, perhaps because its key was stolen.
  return callRejoin({ ...identity, caPem: roots.slice(at).join("\n") }, manager, request);
}

/** An empty token is accepted only with a certificate that is not valid yet. */
export async function callRejoin(
  identity: IdentityPems,
  manager: string,
  request: RejoinRequest,
): Promise<Result<IssuedCertificate, CaClientError>> {
  const tls = { ca: identity.caPem, cert: identity.certificatePem, key: identity.privateKeyPem };
  const response = await callCa(manager, "/ca/rejoin", { body: request, tls });
  return response.ok ? parseIssuedCertificate(response.value) : response;
}

/** With a `nodeId`, only that manager may answer at the address. */
export async function requestDialBack(
  { address, nodeId }: { readonly address: string; readonly nodeId?: string },
  tls: CaTlsOptions,
  body: DialBackRequest,
): Promise<Result<DialBackResponse, CaClientError>> {
  const response = await callCa(address, "/ca/dial-back", { body, tls, expect: nodeId });
  if (!response.ok) return response;
  const decoded = decodeWith(dialBackResponseSchema, tryParseJson(response.value.text));
  return decoded.ok ? decoded : fail({ code: "malformed", message: decoded.error.reason });
}

/** Fetches the root certificate whose digest the token names. */
export async function fetchRootCertificate(
  remote: string,
  digest: string,
): Promise<Result<string, CaClientError>> {
  // The peer is not trusted yet. We send no secret, and check the response against the digest.
  const response = await callCa(remote, "/ca/root", { tls: { rejectUnauthorized: false } });
  if (!response.ok) return response;
  for (const pem of splitPemCertificates(response.value.text)) {
    if (digestRootCertificate(pem) === digest) return ok(`${pem}\n`);
  }
  const message = `${remote} belongs to another cluster: its root CA does not match the token`;
  return fail({ code: "wrong-cluster", message });
}

/** Returns a root certificate's digest in join token form, or "" for an invalid certificate. */
export function digestRootCertificate(pem: string): string {
  try {
    return tokenDigest(createHash("sha256").update(new X509Certificate(pem).raw).digest());
  } catch {
    return "";
  }
}

export function signKeyProof(
  purpose: KeyProofPurpose,
  key: NodeKeyPair,
): { publicKey: string; proof: string } {
  const publicKey = key.publicKey.toString("base64");
  const text = Buffer.from(buildKeyProofText(purpose, publicKey));
  const signature = sign("sha256", text, createPrivateKey(key.privateKeyPem));
  return { publicKey, proof: signature.toString("base64") };
}

function parseIssued(
  response: Result<CaResponse, CaClientError>,
  key: NodeKeyPair,
): Result<IssuedIdentity, CaClientError> {
  if (!response.ok) return response;
  const issued = parseIssuedCertificate(response.value);
  if (!issued.ok) return issued;
  const { caPem, certificatePem } = issued.value;
  const identity = { caPem, certificatePem, privateKeyPem: key.privateKeyPem };
  return ok({ issued: issued.value, identity });
}

function parseIssuedCertificate({ text }: CaResponse): Result<IssuedCertificate, CaClientError> {
  const issued = decodeWith(issuedCertificateSchema, tryParseJson(text));
  return issued.ok ? issued : fail({ code: "malformed", message: issued.error.reason });
}

interface CaResponse {
  readonly text: string;
}

export type CaTlsOptions = Pick<ConnectionOptions, "ca" | "cert" | "key" | "rejectUnauthorized">;

interface CaRequest {
  readonly body?: JoinRequest | CertificateRenewRequest | RejoinRequest | DialBackRequest;
  readonly tls: CaTlsOptions;
  readonly expect?: string | undefined;
}

async function callCa(
  remote: string,
  path: string,
  { body, tls, expect }: CaRequest,
): Promise<Result<CaResponse, CaClientError>> {
  const text = body === undefined ? "" : JSON.stringify(body);
  let isTimeout = false;
  const options: HttpRequestOptions = {
    url: `https://${remote}${path}`,
    method: body === undefined ? "GET" : "POST",
    agent: false,
    minVersion: "TLSv1.3",
    ...tls,
    headers: { "Content-Length": Buffer.byteLength(text) },
    body: text,
    timeout: CA_TIMEOUT_MS,
    checkServerIdentity: (_host, certificate) => requireManager(certificate, expect),
    onRequest: (request) =>
      request.on("timeout", () => {
        isTimeout = true;
        request.destroy(new Error(`no response in ${CA_TIMEOUT_MS} ms`));
      }),
  };
  const response = await fetchHttpText(options, CA_RESPONSE_BYTES_MAX);
  if (!response.ok)
    return fail({ code: "unreachable", message: `${remote}: ${response.error}`, isTimeout });
  return parseResponse(response.value.status, response.value.text);
}

/** Checks the role instead of the host name: a worker must not be able to collect secrets. */
function requireManager(certificate: PeerCertificate, expect?: string): Error | undefined {
  if (certificate.subject.OU === SELF_ISSUED_OU)
    return new Error("its certificate has expired, and the managers have no leader yet");
  const peer = parseNodeSubject(certificate.subject);
  if (expect !== undefined && peer?.nodeId !== expect)
    return new Error("another node answers there");
  return peer?.role === "manager" ? undefined : new Error("it is not a manager of the cluster");
}

function parseResponse(status: number, text: string): Result<CaResponse, CaClientError> {
  if (status === 200) return ok({ text });
  const error = decodeWith(caErrorSchema, tryParseJson(text));
  if (!error.ok) {
    const message = `no manager at this address (status ${status}); managers listen on port 2377`;
    return fail({ code: "malformed", message });
  }
  const { code, message } = error.value;
  if (code === "path") return fail({ code: "unsupported", message });
  return fail({ code: code === "unreachable" ? "unreachable" : "refused", message });
}
