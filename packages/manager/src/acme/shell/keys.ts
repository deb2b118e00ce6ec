/** The cryptography of ACME: account keys, signed requests and certificate requests. */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  sign,
  webcrypto,
  X509Certificate,
} from "node:crypto";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

/** The members are in the order that RFC 7638 requires for a thumbprint. */
export function toPublicJwk(keyPem: string): object {
  const { crv, kty, x, y } = createPublicKey(keyPem).export({ format: "jwk" });
  return { crv, kty, x, y };
}

export function computeThumbprint(keyPem: string): string {
  const jwk = JSON.stringify(toPublicJwk(keyPem));
  return createHash("sha256").update(jwk).digest("base64url");
}

/** A flattened JWS (RFC 8555, 6.2). Without a payload, the request only reads. */
export function signRequest(keyPem: string, header: object, payload: object | undefined): string {
  const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
  const head = encode({ alg: "ES256", ...header });
  const body = payload === undefined ? "" : encode(payload);
  const key = { key: keyPem, dsaEncoding: "ieee-p1363" } as const;
  const signature = sign("sha256", Buffer.from(`${head}.${body}`), key).toString("base64url");
  return JSON.stringify({ protected: head, payload: body, signature });
}

/** The request has no subject, because a common name cannot be longer than 64 characters. */
export async function createCertificateRequest(host: string, keyPem: string): Promise<string> {
  const { x509 } = await import("@skein/common/system/tls/x509");
  const pkcs8 = createPrivateKey(keyPem).export({ type: "pkcs8", format: "der" });
  const spki = createPublicKey(keyPem).export({ type: "spki", format: "der" });
  const keys = {
    privateKey: await webcrypto.subtle.importKey("pkcs8", pkcs8, ALGORITHM, false, ["sign"]),
    publicKey: await webcrypto.subtle.importKey("spki", spki, ALGORITHM, true, ["verify"]),
  };
  const names = new x509.SubjectAlternativeNameExtension([{ type: "dns", value: host }], true);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [names],
  });
  return Buffer.from(request.rawData).toString("base64url");
}

const PEM_BLOCK = /-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g;

/** Undefined unless the text has certificates, and no other object (RFC 8555, 11.4). */
export function parseChain(text: string): readonly X509Certificate[] | undefined {
  const blocks = text.match(PEM_BLOCK) ?? [];
  if (blocks.length !== text.split("-----BEGIN").length - 1) return undefined;
  try {
    return blocks.length === 0 ? undefined : blocks.map((block) => new X509Certificate(block));
  } catch {
    return undefined; // A block is no certificate.
  }
}

export function isCertificateFor(leaf: X509Certificate, host: string, keyPem: string): boolean {
  return leaf.checkPrivateKey(createPrivateKey(keyPem)) && leaf.checkHost(host) !== undefined;
}

/** Names the first certificate (RFC 9773, 4.1). Undefined if it does not name its issuer's key. */
export async function computeCertificateId(pem: string): Promise<string | undefined> {
  const { x509 } = await import("@skein/common/system/tls/x509");
  try {
    const { raw, serialNumber } = new X509Certificate(pem);
    const issuer = new x509.X509Certificate(raw).getExtension(x509.AuthorityKeyIdentifierExtension);
    if (issuer?.keyId === undefined) return undefined;
    // DER puts a zero before a positive number whose first bit is set.
    const serial = /^[89a-f]/i.test(serialNumber) ? `00${serialNumber}` : serialNumber;
    return [issuer.keyId, serial]
      .map((hex) => Buffer.from(hex, "hex").toString("base64url"))
      .join(".");
  } catch {
    return undefined; // A user has replaced the value. The renewal must go on.
  }
}
