/**
 * An ACME authority with the habits of Boulder, Let's Encrypt's server, as read in its source
 * (wfe2/wfe.go, ra/ra.go and sa/sa.go of August 2026). It checks signatures and nonces, and issues
 * real certificates, but contacts no host.
 *
 * - A challenge stays pending while it is validated, and a second start gets 409.
 * - The first read of each order, authorization and certificate gets 404, as from a late replica.
 * - Accounts keep no contact.
 * - A certificate can be named in `replaces` by only one order that has not failed.
 */
import { createPublicKey, KeyObject, randomUUID, verify, webcrypto } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { x509 } from "@skein/common/system/tls/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const DAY_MS = 86_400_000;
const VALIDATION_MS = 3000;

export interface Reply {
  readonly status: number;
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string>>;
}

interface Payload {
  readonly identifiers?: readonly { readonly value: string }[];
  readonly replaces?: string;
  readonly csr?: string;
}

export interface StandInOrder {
  readonly host: string;
  readonly replaces: string | undefined;
  startedAt?: number;
  error?: object | undefined;
  certificate?: { readonly id: string; readonly pem: string };
}

export function toProblem(status: number, type: string, detail: string, more = {}): Reply {
  return { status, body: { type: `urn:ietf:params:acme:error:${type}`, detail, status, ...more } };
}

export class BoulderStandIn {
  readonly orders: StandInOrder[] = [];
  /** Each request that had a valid signature or needs none, as "start/0" or "new-order". */
  readonly requests: string[] = [];
  /** The certificate of its API, and the issuer of the others. */
  ca = "";
  hasRenewalInfo = true;
  /** The renewal information of every certificate. */
  renewal: object = {};
  /** Makes the next validations fail. */
  validationError: object | undefined;
  /** Replaces the reply. The request has had its effect. */
  intercept: (path: string, reply: Reply) => Reply | undefined = () => undefined;
  readonly #wall: () => number;
  readonly #nonces = new Set<string>();
  readonly #replicated = new Set<string>();
  #accountKey: KeyObject | undefined;
  #keys!: webcrypto.CryptoKeyPair;
  #server: Server | undefined;
  #origin = "";

  constructor(wall: () => number) {
    this.#wall = wall;
  }

  get directory(): string {
    return `${this.#origin}/directory`;
  }

  async start(): Promise<void> {
    this.#keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
    const root = await x509.X509CertificateGenerator.createSelfSigned({
      name: "CN=stand-in",
      keys: this.#keys,
      signingAlgorithm: ALGORITHM,
      extensions: [new x509.SubjectAlternativeNameExtension([{ type: "ip", value: "127.0.0.1" }])],
    });
    this.ca = `${root.toString("pem")}\n`;
    const key = KeyObject.from(this.#keys.privateKey).export({ type: "pkcs8", format: "pem" });
    this.#server = createServer({ key, cert: this.ca }, async (request, response) => {
      const { status, body = "", headers } = await this.#receive(request);
      const nonce = randomUUID();
      this.#nonces.add(nonce);
      response.writeHead(status, { "replay-nonce": nonce, ...headers });
      response.end(typeof body === "string" ? body : JSON.stringify(body));
    });
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.#origin = `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server?.close();
  }

  count(prefix: string): number {
    return this.requests.filter((path) => path.startsWith(prefix)).length;
  }

  async #receive(request: IncomingMessage): Promise<Reply> {
    const path = (request.url ?? "").slice(1);
    let payload: Payload = {};
    const isKnown = this.#accountKey !== undefined;
    if (request.method === "POST") {
      const jws = JSON.parse(Buffer.concat(await request.toArray()).toString());
      const decode = (part: string) =>
        JSON.parse(Buffer.from(part, "base64url").toString() || "{}");
      const { nonce, url, jwk } = decode(jws.protected);
      if (!this.#nonces.delete(nonce)) return toProblem(400, "badNonce", "unknown nonce");
      if (path === "new-account") this.#accountKey = createPublicKey({ key: jwk, format: "jwk" });
      if (this.#accountKey === undefined) return toProblem(400, "accountDoesNotExist", "none");
      const key = { key: this.#accountKey, dsaEncoding: "ieee-p1363" } as const;
      const signed = Buffer.from(`${jws.protected}.${jws.payload}`);
      const isSigned = verify("sha256", signed, key, Buffer.from(jws.signature, "base64url"));
      if (!isSigned || url !== `${this.#origin}/${path}`) return toProblem(400, "malformed", "JWS");
      payload = decode(jws.payload);
    }
    this.requests.push(path);
    const reply = await this.#answer(path, payload, isKnown);
    return this.intercept(path, reply) ?? reply;
  }

  async #answer(path: string, payload: Payload, isKnown: boolean): Promise<Reply> {
    const [name = "", id = ""] = path.split("/");
    const url = (to: string) => `${this.#origin}/${to}`;
    if (name === "directory") {
      const renewalInfo = this.hasRenewalInfo ? url("renewal-info") : undefined;
      const account = { newNonce: url("new-nonce"), newAccount: url("new-account") };
      return { status: 200, body: { ...account, newOrder: url("new-order"), renewalInfo } };
    }
    if (name === "new-order") return this.#place(payload);
    if (name === "renewal-info") {
      const isIssued = this.orders.some(({ certificate }) => certificate?.id === id);
      const found = { status: 200, body: this.renewal, headers: { "retry-after": "21600" } };
      return isIssued ? found : toProblem(404, "malformed", "no such certificate");
    }
    const order = id === "" ? undefined : this.orders[Number(id)];
    if (order !== undefined) return this.#answerOrder(name, id, order, payload);
    const status = name === "new-account" && !isKnown ? 201 : 200;
    return { status, body: { status: "valid" }, headers: { location: url("account") } };
  }

  #place({ identifiers = [], replaces }: Payload): Reply {
    const isTaken = (order: StandInOrder) =>
      order.replaces === replaces && this.#getStatus(order) !== "invalid";
    if (replaces !== undefined && this.orders.some(isTaken)) {
      return toProblem(409, "alreadyReplaced", "another order replaces this certificate");
    }
    const id = this.orders.push({ host: identifiers[0]?.value ?? "", replaces }) - 1;
    return { status: 201, body: {}, headers: { location: `${this.#origin}/order/${id}` } };
  }

  #getStatus({ startedAt, error, certificate }: StandInOrder): string {
    if (startedAt === undefined || this.#wall() < startedAt + VALIDATION_MS) return "pending";
    if (error !== undefined) return "invalid";
    return certificate === undefined ? "ready" : "valid";
  }

  async #answerOrder(name: string, id: string, order: StandInOrder, { csr = "" }: Payload) {
    const url = (to: string) => `${this.#origin}/${to}/${id}`;
    const status = this.#getStatus(order);
    if (name === "start") {
      if (order.startedAt !== undefined) return toProblem(409, "conflict", "already validating");
      Object.assign(order, { startedAt: this.#wall(), error: this.validationError });
      return { status: 200, body: { status: "pending" } };
    }
    if (name === "finalize") {
      if (status !== "ready") return toProblem(403, "orderNotReady", `the order is ${status}`);
      order.certificate = await this.#issue(order.host, csr, Number(id));
      return { status: 200, body: { status: "processing" }, headers: { "retry-after": "3" } };
    }
    const isReplicated = this.#replicated.has(url(name));
    this.#replicated.add(url(name));
    if (!isReplicated) return toProblem(404, "malformed", `no such ${name}`);
    if (name === "certificate")
      return { status: 200, body: `${order.certificate?.pem}\n${this.ca}` };
    if (name === "order") {
      const urls = { authorizations: [url("authorization")], finalize: url("finalize") };
      const certificate = status === "valid" ? url("certificate") : undefined;
      return { status: 200, body: { status, ...urls, certificate } };
    }
    const own = status === "ready" ? "valid" : status;
    const error = own === "invalid" ? order.error : undefined;
    const challenges = [
      { type: "dns-01", url: url("dns"), status: "pending" },
      { type: "http-01", url: url("start"), status: own, error },
    ];
    return { status: 200, body: { status: own, challenges } };
  }

  /** The first serial number has its first bit set, so its DER form begins with a zero. */
  async #issue(host: string, csr: string, index: number) {
    const serial = Buffer.from(index === 0 ? [0, 0x87, index] : [0x07, index]);
    const issuer = await x509.AuthorityKeyIdentifierExtension.create(this.#keys.publicKey);
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: serial.toString("hex"),
      issuer: "CN=stand-in",
      notBefore: new Date(this.#wall() - DAY_MS / 24),
      notAfter: new Date(this.#wall() + 90 * DAY_MS),
      publicKey: new x509.Pkcs10CertificateRequest(Buffer.from(csr, "base64url")).publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      extensions: [
        issuer,
        new x509.SubjectAlternativeNameExtension([{ type: "dns", value: host }]),
      ],
    });
    const parts = [Buffer.from(issuer.keyId ?? "", "hex"), serial];
    const id = parts.map((part) => part.toString("base64url")).join(".");
    return { id, pem: certificate.toString("pem") };
  }
}
