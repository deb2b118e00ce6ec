/**
 * The cluster's certificate authority: an ECDSA P-256 root that signs node certificates in Docker
 * Swarm's form (CN = node id, OU = role, O = cluster id). The X.509 library takes 20 MB and 100 ms
 * to load, so it is loaded at the first use, which only `skein up` and a manager that signs reach.
 */

import type { KeyObject } from "node:crypto";
import { createPrivateKey, createPublicKey, generateKeyPairSync, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import type * as X509 from "@peculiar/x509";
import type { ClusterId, NodeId } from "../../ids.ts";
import type { PeerIdentity } from "../../io/network.ts";
import { WALL_TIME_MIN, type WallTime, wallTime } from "../../time.ts";
import {
  API_CLIENT_OU,
  NODE_ROLE_OUS,
  type NodeIdentity,
  READ_ONLY_CLIENT_OU,
  SELF_ISSUED_OU,
} from "./identity.ts";

/** The root's certificate and key. Their holder can issue node certificates for this cluster. */
export interface RootCa {
  readonly clusterId: ClusterId;
  readonly certificatePem: string;
  /** PKCS #8. */
  readonly privateKeyPem: string;
}

export interface RootCaRequest {
  readonly clusterId: ClusterId;
  /** Defaults to "swarm-ca". Each root of a cluster has a different name. */
  readonly name?: string;
  readonly now: WallTime;
}

export interface NodeCertificateRequest {
  readonly nodeId: NodeId;
  readonly role: PeerIdentity["role"];
  readonly clusterId: ClusterId;
  /** IP addresses and host names of the node. */
  readonly addresses: readonly string[];
  readonly now: WallTime;
  /** A manager signs it for itself, without a leader. */
  readonly isSelfIssued?: boolean;
}

const DAY_MS = 24 * 60 * 60 * 1000;
const ROOT_VALIDITY_MS = 20 * 365 * DAY_MS;
export const NODE_CERTIFICATE_VALIDITY_MS = 90 * DAY_MS;
/** Longer than any node may take to renew its certificate. */
const CROSS_SIGNED_VALIDITY_MS = 2 * 365 * DAY_MS;
/**
 * Certificates are backdated, because the issuer's clock may be ahead of another machine's, or may
 * be set back later. A day covers a clock that is wrong by any time zone.
 */
const BACKDATE_MS_MAX = DAY_MS;
const BACKDATE_MS_MIN = 60 * 60 * 1000;
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

export async function createRootCa(request: RootCaRequest): Promise<RootCa> {
  const x509 = await loadX509();
  const { privateKeyPem, publicKey } = generateNodeKey();
  const certificate = await x509.X509CertificateGenerator.create({
    // The join token pins the root, so a late start would protect nothing.
    notBefore: new Date(Math.min(WALL_TIME_MIN, request.now - BACKDATE_MS_MAX)),
    notAfter: new Date(Math.max(WALL_TIME_MIN, request.now) + ROOT_VALIDITY_MS),
    subject: [{ O: [request.clusterId] }, { CN: [request.name ?? "swarm-ca"] }],
    issuer: [{ O: [request.clusterId] }, { CN: [request.name ?? "swarm-ca"] }],
    publicKey,
    signingKey: await signingKey(privateKeyPem),
    signingAlgorithm: ALGORITHM,
    extensions: [
      // Allows one CA below the root: the cross-signed certificate of a root rotation.
      new x509.BasicConstraintsExtension(true, 1, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  const certificatePem = `${certificate.toString("pem")}\n`;
  return { clusterId: request.clusterId, certificatePem, privateKeyPem };
}

/** Generates a key and a server and client certificate for it, valid 90 days by default. */
export async function issueNodeCertificate(
  authority: RootCa,
  request: NodeCertificateRequest & { readonly lifeMs?: number },
): Promise<NodeIdentity> {
  const { nodeId, role, clusterId } = request;
  const { privateKeyPem, publicKey } = generateNodeKey();
  const signed = await signNodeCertificate(authority, { ...request, publicKey });
  return {
    nodeId,
    role,
    clusterId,
    privateKeyPem,
    caPem: authority.certificatePem,
    ...signed,
  };
}

export interface SignedCertificate {
  readonly certificatePem: string;
  readonly notBefore: WallTime;
  readonly notAfter: WallTime;
}

/** Signs a certificate for a key that only the node itself has. */
export async function signNodeCertificate(
  authority: RootCa,
  request: NodeCertificateRequest & { readonly publicKey: Buffer; readonly lifeMs?: number },
): Promise<SignedCertificate> {
  const x509 = await loadX509();
  const { nodeId, role, clusterId, now, publicKey, lifeMs } = request;
  const root = await loadIssuer(authority);
  const life = validity(now, lifeMs ?? NODE_CERTIFICATE_VALIDITY_MS);
  const unit = request.isSelfIssued === true ? SELF_ISSUED_OU : NODE_ROLE_OUS[role];
  const certificate = await x509.X509CertificateGenerator.create({
    ...life,
    subject: [{ O: [clusterId] }, { OU: [unit] }, { CN: [nodeId] }],
    issuer: root.subjectName,
    publicKey,
    signingKey: root.key,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(alternativeNames(request)),
      root.keyIdentifier,
    ],
  });
  return {
    certificatePem: `${certificate.toString("pem")}\n`,
    // Certificates hold whole seconds.
    notBefore: wallTime(Math.floor(life.notBefore.getTime() / 1000) * 1000),
    notAfter: wallTime(Math.floor(life.notAfter.getTime() / 1000) * 1000),
  };
}

export interface ClientCertificateRequest {
  readonly clientId: string;
  readonly clusterId: ClusterId;
  /** SPKI, DER. */
  readonly publicKey: Buffer;
  readonly now: WallTime;
  readonly lifeMs: number;
  readonly readOnly?: boolean;
}

/** Signs a certificate for an API client. It is not valid for a node or a server. */
export async function signClientCertificate(
  authority: RootCa,
  { clientId, clusterId, publicKey, now, lifeMs, readOnly }: ClientCertificateRequest,
): Promise<string> {
  const x509 = await loadX509();
  const root = await loadIssuer(authority);
  const unit = readOnly === true ? READ_ONLY_CLIENT_OU : API_CLIENT_OU;
  const certificate = await x509.X509CertificateGenerator.create({
    ...validity(now, lifeMs),
    subject: [{ O: [clusterId] }, { OU: [unit] }, { CN: [clientId] }],
    issuer: root.subjectName,
    publicKey,
    signingKey: root.key,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth]),
      root.keyIdentifier,
    ],
  });
  return `${certificate.toString("pem")}\n`;
}

/** Signs the root `next` with `old`, so peers that trust only the old root accept the new one. */
export async function crossSignRootCa(old: RootCa, next: RootCa, now: WallTime): Promise<string> {
  const x509 = await loadX509();
  const root = await loadIssuer(old);
  const subject = new x509.X509Certificate(next.certificatePem);
  const publicKey = exportPublic(createPrivateKey(next.privateKeyPem));
  const certificate = await x509.X509CertificateGenerator.create({
    notBefore: subject.notBefore,
    notAfter: new Date(Math.min(root.notAfter.getTime(), now + CROSS_SIGNED_VALIDITY_MS)),
    subject: subject.subjectName,
    issuer: root.subjectName,
    publicKey,
    signingKey: root.key,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      root.keyIdentifier,
    ],
  });
  return `${certificate.toString("pem")}\n`;
}

interface Issuer extends Pick<X509.X509Certificate, "subjectName" | "notAfter"> {
  readonly key: webcrypto.CryptoKey;
  readonly keyIdentifier: X509.Extension;
}

/** Parsing a root and its key takes as long as signing with it. */
const issuers = new WeakMap<RootCa, Issuer>();

async function loadIssuer(authority: RootCa): Promise<Issuer> {
  const known = issuers.get(authority);
  if (known !== undefined) return known;
  const x509 = await loadX509();
  const { subjectName, notAfter, publicKey } = new x509.X509Certificate(authority.certificatePem);
  const key = await signingKey(authority.privateKeyPem);
  const keyIdentifier = await x509.AuthorityKeyIdentifierExtension.create(publicKey);
  const issuer = { subjectName, notAfter, key, keyIdentifier };
  issuers.set(authority, issuer);
  return issuer;
}

async function loadX509(): Promise<typeof X509> {
  return (await import("./x509.ts")).x509;
}

function validity(now: WallTime, lifeMs: number): { notBefore: Date; notAfter: Date } {
  // A node renews from the middle of the validity on, which must not be in the past.
  const backdateMs = Math.max(BACKDATE_MS_MIN, Math.min(BACKDATE_MS_MAX, lifeMs / 4));
  return { notBefore: new Date(now - backdateMs), notAfter: new Date(now + lifeMs) };
}

function alternativeNames(request: NodeCertificateRequest): X509.JsonGeneralNames {
  const names = [request.nodeId, ...request.addresses];
  return names.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }));
}

/**
 * Generates a key with node:crypto. Node 20 cannot convert a KeyObject to a CryptoKey, so WebCrypto
 * imports the key from its encoded form.
 */
export function generateNodeKey(): { readonly privateKeyPem: string; readonly publicKey: Buffer } {
  const pair = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  return { privateKeyPem: exportPem(pair.privateKey), publicKey: exportPublic(pair.privateKey) };
}

export function toNodeKeyPair(privateKeyPem: string): ReturnType<typeof generateNodeKey> {
  return { privateKeyPem, publicKey: exportPublic(createPrivateKey(privateKeyPem)) };
}

function exportPem(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }).toString();
}

function exportPublic(key: KeyObject): Buffer {
  return createPublicKey(key).export({ type: "spki", format: "der" });
}

function signingKey(privateKeyPem: string): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(privateKeyPem).export({ type: "pkcs8", format: "der" });
  return webcrypto.subtle.importKey("pkcs8", der, ALGORITHM, false, ["sign"]);
}
