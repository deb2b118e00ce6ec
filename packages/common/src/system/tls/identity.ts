/**
 * A node's identity on disk and in a certificate. The worker process owns the files; the manager
 * process of the same node reads them again when they change. Either may replace an expired
 * certificate, but then keeps the key.
 *
 * Files: `ca.crt` (every root the node trusts), `node.crt`, `node.key`. The key and certificate are
 * replaced as a pair: the new key is written to `node.key.next` before the certificate changes. So
 * one of the two keys always matches, and `readNodeIdentity` finds it.
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { chmodSync, mkdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { errorMessage } from "../../error-message.ts";
import { clusterId, nodeId } from "../../ids.ts";
import type { PeerIdentity } from "../../io/network.ts";
import { fail, ok, type Result } from "../../result.ts";
import { type WallTime, wallTime } from "../../time.ts";
import { decryptKeyFile, writeKeyFile } from "../crypto/autolock.ts";
import { replaceFile, syncDirectory } from "../fs/replace-file.ts";
import { requireWorkingDisk } from "../fs/slow-disk.ts";

export interface NodeIdentity extends PeerIdentity {
  /** One or more PEM blocks: the roots this node trusts. */
  readonly caPem: string;
  readonly certificatePem: string;
  /** PKCS #8. */
  readonly privateKeyPem: string;
  readonly notBefore: WallTime;
  readonly notAfter: WallTime;
}

export type IdentityPems = Pick<NodeIdentity, "caPem" | "certificatePem" | "privateKeyPem">;

export interface IdentityError {
  readonly code:
    | "identity-missing"
    | "identity-unreadable"
    | "identity-invalid"
    | "identity-locked";
  readonly reason: string;
}

/** The subject of a certificate, as `tls` and `X509Certificate` give it. */
export type CertificateSubject = Readonly<
  Partial<Record<"CN" | "OU" | "O", string | readonly string[] | undefined>>
>;

/** The organisational unit names the role, as in Docker Swarm's node certificates. */
export const NODE_ROLE_OUS = { manager: "swarm-manager", worker: "swarm-worker" } as const;

/** The organisational unit of a TCP API client's certificate. Node-to-node paths refuse it. */
export const API_CLIENT_OU = "skein-client";
/** A read-only client has another unit, so that nodes that cannot restrict it refuse it. */
export const READ_ONLY_CLIENT_OU = "skein-reader";

/**
 * The unit of a certificate that a manager signed for itself after its own had expired. Only
 * managers can check that its holder still is one, so to all others it is no node certificate.
 */
export const SELF_ISSUED_OU = "skein-self-issued";

const FILES = { ca: "ca.crt", certificate: "node.crt", key: "node.key", nextKey: "node.key.next" };
const ID = /^[\w.:-]{1,64}$/;

/** The identity in a certificate; undefined when its subject is not in our form. */
export function parseNodeSubject(subject: CertificateSubject): PeerIdentity | undefined {
  const { CN, OU, O } = subject;
  // A repeated attribute is returned as a list. We never issue such a certificate.
  if (typeof CN !== "string" || typeof O !== "string" || !ID.test(CN) || !ID.test(O)) {
    return undefined;
  }
  if (OU !== NODE_ROLE_OUS.manager && OU !== NODE_ROLE_OUS.worker) return undefined;
  const role = OU === NODE_ROLE_OUS.manager ? "manager" : "worker";
  return { nodeId: nodeId(CN), role, clusterId: clusterId(O) };
}

/**
 * Returns the node that a certificate names. It avoids `toLegacyObject`: if that runs before
 * `node:tls` is loaded, as in the command line, Node.js 20 cannot make TLS connections afterwards.
 */
export function readCertificateNode({ subject }: X509Certificate): PeerIdentity | undefined {
  const read = (key: string): string | undefined => {
    const [line, ...others] = subject.split("\n").filter((one) => one.startsWith(`${key}=`));
    return others.length === 0 ? line?.slice(key.length + 1) : undefined;
  };
  return parseNodeSubject({ CN: read("CN"), OU: read("OU"), O: read("O") });
}

/** The node at the other end of a connection, and the dates of the certificate it showed. */
export interface PeerCertificate {
  readonly peer: PeerIdentity;
  readonly notBefore: WallTime;
  readonly notAfter: WallTime;
  /** The certificate alone then proves nothing: see `SELF_ISSUED_OU`. */
  readonly isSelfIssued?: boolean;
}

/** Returns undefined if the other end showed no node certificate. */
export function readPeerCertificate(socket: TLSSocket): PeerCertificate | undefined {
  const { subject, valid_from: from, valid_to: to } = socket.getPeerCertificate();
  const isSelfIssued = subject?.OU === SELF_ISSUED_OU;
  const peer = parseNodeSubject({ ...subject, ...(isSelfIssued && { OU: NODE_ROLE_OUS.manager }) });
  if (peer === undefined) return undefined;
  const [notBefore, notAfter] = [wallTime(Date.parse(from)), wallTime(Date.parse(to))];
  return { peer, notBefore, notAfter, isSelfIssued };
}

/** Whether one of the roots signed the certificate. Its dates are ignored. */
export function isSignedByRoot(certificate: X509Certificate, caPem: string): boolean {
  return splitPemCertificates(caPem).some((pem) =>
    certificate.verify(new X509Certificate(pem).publicKey),
  );
}

/** Returns undefined if the subject is not a client of this cluster. */
export function parseClientSubject(
  { CN, OU, O }: CertificateSubject,
  own: PeerIdentity["clusterId"],
): { readonly id: string; readonly readOnly: boolean } | undefined {
  const readOnly = OU === READ_ONLY_CLIENT_OU;
  const isClient = typeof CN === "string" && (readOnly || OU === API_CLIENT_OU) && O === own;
  return isClient ? { id: CN, readOnly } : undefined;
}

/** Checks that the key matches the certificate and that a trusted root signed it. */
export function parseNodeIdentity(pems: IdentityPems): Result<NodeIdentity, IdentityError> {
  try {
    const certificate = new X509Certificate(pems.certificatePem);
    const identity = readCertificateNode(certificate);
    if (identity === undefined) return invalid(`subject ${JSON.stringify(certificate.subject)}`);
    if (!certificate.checkPrivateKey(createPrivateKey(pems.privateKeyPem))) {
      return invalid("the key does not belong to the certificate");
    }
    if (!isSignedByRoot(certificate, pems.caPem)) {
      return invalid("the certificate is not signed by the cluster's root");
    }
    const notBefore = wallTime(Date.parse(certificate.validFrom));
    const notAfter = wallTime(Date.parse(certificate.validTo));
    return ok({ ...identity, ...pems, notBefore, notAfter });
  } catch (error) {
    return invalid(errorMessage(error));
  }
}

export function readNodeIdentity(directory: string): Result<NodeIdentity, IdentityError> {
  const ca = readText(join(directory, FILES.ca));
  if (!ca.ok) return ca;
  const certificate = readText(join(directory, FILES.certificate));
  if (!certificate.ok) return certificate;
  const key = readKey(directory, FILES.key);
  if (!key.ok) return key;
  const pems = { caPem: ca.value, certificatePem: certificate.value };
  const identity = parseNodeIdentity({ ...pems, privateKeyPem: key.value });
  if (identity.ok) return identity;
  const next = readKey(directory, FILES.nextKey);
  if (!next.ok) return identity;
  const renewed = parseNodeIdentity({ ...pems, privateKeyPem: next.value });
  return renewed.ok ? renewed : identity;
}

/** Throws file system errors, because the caller cannot continue without an identity. */
export function writeNodeIdentity(directory: string, identity: IdentityPems): void {
  requireWorkingDisk();
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  chmodSync(directory, 0o700);
  replaceFile(join(directory, FILES.ca), identity.caPem);
  writeKeyFile(directory, FILES.nextKey, identity.privateKeyPem);
  replaceFile(join(directory, FILES.certificate), identity.certificatePem);
  renameSync(join(directory, FILES.nextKey), join(directory, FILES.key));
  syncDirectory(directory);
}

/** Replaces the certificate by one for the same key. Throws file system errors. */
export function writeNodeCertificate(directory: string, pems: Omit<IdentityPems, "privateKeyPem">) {
  // Both processes of a node may write, so each has its own temporary file.
  const temporary = join(directory, `certificate.${process.pid}.new`);
  replaceFile(join(directory, FILES.ca), pems.caPem, temporary);
  replaceFile(join(directory, FILES.certificate), pems.certificatePem, temporary);
}

/** Returns the key in plain text, decrypting it if the cluster uses autolock. */
function readKey(directory: string, name: string): Result<string, IdentityError> {
  const path = join(directory, name);
  const text = readText(path);
  if (!text.ok) return text;
  const opened = decryptKeyFile(directory, { name, content: text.value });
  if (opened.ok) return opened;
  return fail({ code: "identity-locked", reason: `Cannot read ${path}: ${opened.error}` });
}

function readText(path: string): Result<string, IdentityError> {
  try {
    return ok(readFileSync(path, "utf8"));
  } catch (error) {
    const missing = error instanceof Error && "code" in error && error.code === "ENOENT";
    const code = missing ? "identity-missing" : "identity-unreadable";
    return fail({ code, reason: `Cannot read ${path}: ${errorMessage(error)}` });
  }
}

export function splitPemCertificates(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}

function invalid(reason: string): { readonly ok: false; readonly error: IdentityError } {
  return fail({ code: "identity-invalid", reason: `Cannot use the node certificate: ${reason}` });
}
