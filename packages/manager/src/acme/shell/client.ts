/** Sends single requests to an ACME authority (RFC 8555). orders.ts decides which. */
import { errorMessage } from "@skein/common/error-message";
import type { AcmeSettings } from "@skein/common/model/acme-settings";
import { decodeWith, shortText } from "@skein/common/schema";
import {
  fetchText,
  type TextRequest,
  type TextResponse,
} from "@skein/common/system/outbound/client";
import * as v from "valibot";
import type {
  AcmeResult,
  AuthorityFailure,
  AuthorityProblem,
  AuthorityRequest,
  OrderRequest,
} from "../protocol.ts";
import {
  computeCertificateId,
  createCertificateRequest,
  isCertificateFor,
  parseChain,
  signRequest,
  toPublicJwk,
} from "./keys.ts";

const REQUEST_TIMEOUT_MS = 30_000;
/** An authority may reject any nonce. Its response brings a new one. */
const NONCE_ATTEMPTS_MAX = 10;

const urlSchema = v.pipe(shortText, v.startsWith("https://"));
const timeSchema = v.pipe(shortText, v.transform(Date.parse), v.integer());
const problemFields = { type: v.nullish(v.string()), detail: v.nullish(v.string()) };
const problemSchema = v.object({
  ...problemFields,
  instance: v.nullish(v.string()),
  subproblems: v.nullish(v.array(v.object(problemFields))),
});
const directorySchema = v.object({
  newNonce: urlSchema,
  newAccount: urlSchema,
  newOrder: urlSchema,
  renewalInfo: v.fallback(v.optional(urlSchema), undefined),
});
const renewalSchema = v.object({
  suggestedWindow: v.pipe(
    v.object({ start: timeSchema, end: timeSchema }),
    v.check(({ start, end }) => start < end),
  ),
  explanationURL: v.fallback(v.string(), ""),
});
const accountSchema = v.object({ contact: v.nullish(v.array(v.string())) });
const orderSchema = v.object({
  status: shortText,
  authorizations: v.array(urlSchema),
  finalize: urlSchema,
  certificate: v.nullish(urlSchema),
  error: v.nullish(problemSchema),
});
const authorizationSchema = v.object({
  status: shortText,
  challenges: v.array(
    v.object({
      type: v.string(),
      url: urlSchema,
      status: shortText,
      error: v.nullish(problemSchema),
    }),
  ),
});

type Failure = AuthorityFailure & { readonly retryAfterMs?: number };

class AuthorityError extends Error {
  override readonly name = "AuthorityError";
  readonly failure: Failure;

  constructor(failure: Omit<Failure, "kind">) {
    super(failure.reason);
    this.failure = { kind: "failed", ...failure };
  }
}

/** The stored secrets of the host that a request is about, as PEM. */
export interface HostSecrets {
  /** The key of the certificate that is being ordered. */
  readKey(): string;
  /** The certificate in use. */
  readCertificate(): string;
}

interface Account {
  readonly url: string;
  readonly directory: v.InferOutput<typeof directorySchema>;
}

export class AcmeClient {
  readonly #settings: AcmeSettings;
  readonly #accountKey: string;
  #account: Account | undefined;
  #nonce: string | undefined;
  #hasSentContact = false;

  constructor(settings: AcmeSettings, accountKey: string) {
    this.#settings = settings;
    this.#accountKey = accountKey;
  }

  async perform(request: AuthorityRequest, secrets: HostSecrets): Promise<AcmeResult> {
    try {
      if (request.kind === "fetch-renewal") return await this.#fetchRenewal(secrets);
      this.#account ??= await this.#register();
      return await this.#perform(this.#account, request, secrets);
    } catch (error) {
      if (!(error instanceof AuthorityError)) throw error;
      // The authority may have moved its endpoints, or lost the account.
      const { status = 0 } = error.failure;
      const isLag = status === 404 && "url" in request;
      if (!isLag && status !== 409 && status !== 429) this.#account = undefined;
      return error.failure;
    }
  }

  async #perform(
    account: Account,
    request: OrderRequest,
    secrets: HostSecrets,
  ): Promise<AcmeResult> {
    const { host } = request;
    if (request.kind === "place-order") {
      const isNamed = request.isReplacement && account.directory.renewalInfo !== undefined;
      const replaces = isNamed ? await computeCertificateId(secrets.readCertificate()) : undefined;
      return { kind: "placed", url: readLocation(await this.#placeOrder(account, host, replaces)) };
    }
    const { kind, url } = request;
    const csr = kind === "finalize" && (await createCertificateRequest(host, secrets.readKey()));
    const payload = csr ? { csr } : kind === "accept-challenge" ? {} : undefined;
    const response = await this.#post(account, url, payload);
    if (kind === "download") return toCertificateResult(response, host, secrets.readKey());
    const retryAfterMs = response.retryAfterMs ?? 0;
    if (kind === "fetch-order") return { retryAfterMs, ...toOrderResult(response) };
    if (kind === "fetch-authorization") return { retryAfterMs, ...toAuthorizationResult(response) };
    return { kind: "done", retryAfterMs };
  }

  /**
   * An authority refuses `replaces` if an earlier order has named the same certificate, or if it
   * does not know the certificate or its account. None of that is a reason not to renew.
   */
  async #placeOrder(account: Account, host: string, replaces?: string): Promise<TextResponse> {
    const payload = { identifiers: [{ type: "dns", value: host }], replaces };
    try {
      return await this.#post(account, account.directory.newOrder, payload);
    } catch (error) {
      if (replaces === undefined || !isRefusal(error)) throw error;
      return this.#placeOrder(account, host);
    }
  }

  /** This needs no account. The directory is read each time, as it may gain the feature. */
  async #fetchRenewal(secrets: HostSecrets): Promise<AcmeResult> {
    const { renewalInfo } = await this.#fetchDirectory();
    if (renewalInfo === undefined) return { kind: "done" };
    const id = await computeCertificateId(secrets.readCertificate());
    if (id === undefined) return { kind: "done" };
    const response = await this.#fetch(`${renewalInfo.replace(/\/$/, "")}/${id}`, {});
    // A 404 may come from a replica that does not have the new certificate yet.
    const { status, retryAfterMs } = response;
    if (status !== 200) throw toAuthorityError(response, status === 404 || status >= 500);
    const parsed = v.safeParse(renewalSchema, parseJson(response.text));
    if (!parsed.success) return { kind: "done" };
    const { suggestedWindow, explanationURL: explanation } = parsed.output;
    const pause = retryAfterMs === undefined ? {} : { retryAfterMs };
    return { kind: "window", ...suggestedWindow, explanation, fraction: Math.random(), ...pause };
  }

  async #fetchDirectory(): Promise<Account["directory"]> {
    const response = await this.#fetch(this.#settings.directory ?? "", {});
    if (response.status !== 200) throw toAuthorityError(response, true);
    return parseBody(directorySchema, response);
  }

  /** For a key that it knows, the authority returns the existing account (RFC 8555, 7.3.1). */
  async #register(): Promise<Account> {
    const { email } = this.#settings;
    const directory = await this.#fetchDirectory();
    const contact = email === undefined ? [] : [`mailto:${email}`];
    const payload = { termsOfServiceAgreed: true, ...(contact.length > 0 && { contact }) };
    const response = await this.#post({ url: "", directory }, directory.newAccount, payload);
    const account = { url: readLocation(response), directory };
    const known = parseBody(accountSchema, response).contact ?? [];
    // Let's Encrypt stores no contact, so its account never shows the one that was sent.
    if (response.status === 200 && known.join() !== contact.join() && !this.#hasSentContact) {
      await this.#post(account, account.url, { contact }).catch((error: unknown) => {
        // A bad address is the user's to correct. A refusal of all updates must not stop orders.
        if (!isRefusal(error) || error.failure.type === "invalidContact") throw error;
      });
    }
    this.#hasSentContact = true;
    return account;
  }

  async #post(account: Account, url: string, payload: object | undefined): Promise<TextResponse> {
    const key = this.#accountKey;
    const signer = account.url === "" ? { jwk: toPublicJwk(key) } : { kid: account.url };
    const headers = { "content-type": "application/jose+json" };
    for (let attempt = 1; ; attempt += 1) {
      if (this.#nonce === undefined) {
        const fresh = await this.#fetch(account.directory.newNonce, { method: "HEAD" });
        if (this.#nonce === undefined) throw toAuthorityError(fresh, true);
      }
      const body = signRequest(key, { nonce: this.#nonce, url, ...signer }, payload);
      this.#nonce = undefined;
      const response = await this.#fetch(url, { method: "POST", headers, body });
      if (response.status >= 200 && response.status < 300) return response;
      const { type } = readProblem(response);
      if (type === "badNonce" && attempt < NONCE_ATTEMPTS_MAX) continue;
      // An account is missing if it is too new for a replica, or lost. The next request registers.
      const isTemporary = type === "badNonce" || type === "accountDoesNotExist";
      throw toAuthorityError(response, isTemporary || response.status >= 500);
    }
  }

  async #fetch(url: string, options: Omit<TextRequest, "timeoutMs">): Promise<TextResponse> {
    const { ca } = this.#settings;
    const authorities = ca === undefined ? [] : [ca];
    try {
      const timeoutMs = REQUEST_TIMEOUT_MS;
      const response = await fetchText(new URL(url), { ...options, authorities, timeoutMs });
      const nonce = response.headers["replay-nonce"];
      if (typeof nonce === "string" && /^[\w-]+$/.test(nonce)) this.#nonce = nonce;
      return response;
    } catch (error) {
      const cause = errorMessage(error) || String(Reflect.get(Object(error), "code"));
      const reason = `cannot reach ${this.#settings.directory}: ${cause}`;
      throw new AuthorityError({ reason, isTemporary: true });
    }
  }
}

/** True if the authority has refused the request itself, and not just for now. */
function isRefusal(error: unknown): error is AuthorityError {
  return (
    error instanceof AuthorityError && !error.failure.isTemporary && error.failure.status !== 429
  );
}

function toOrderResult(response: TextResponse): AcmeResult {
  const { status, authorizations, finalize, certificate, error } = parseBody(orderSchema, response);
  const urls = {
    authorization: authorizations[0],
    finalize,
    certificate: certificate ?? undefined,
  };
  return { kind: "order", status, ...urls, error: toProblem(error) };
}

function toCertificateResult({ text }: TextResponse, host: string, key: string): AcmeResult {
  const chain = parseChain(text) ?? [];
  const [leaf] = chain;
  if (leaf === undefined) {
    const reason = "the authority's response is not a certificate chain";
    return { kind: "failed", reason, isTemporary: false };
  }
  if (!isCertificateFor(leaf, host, key)) return { kind: "wrong-certificate" };
  return { kind: "certificate", chain: chain.join(""), expiresAt: Date.parse(leaf.validTo) };
}

function toAuthorizationResult(response: TextResponse): AcmeResult {
  const { status, challenges } = parseBody(authorizationSchema, response);
  const challenge = challenges.find(({ type }) => type === "http-01");
  return { kind: "authorization", status, challenge, error: toProblem(challenge?.error) };
}

function readLocation({ headers }: TextResponse): string {
  const url = decodeWith(urlSchema, headers.location);
  if (url.ok) return url.value;
  throw new AuthorityError({ reason: "the response has no Location", isTemporary: false });
}

function parseBody<Schema extends v.GenericSchema>(
  schema: Schema,
  response: TextResponse,
): v.InferOutput<Schema> {
  const parsed = v.safeParse(schema, parseJson(response.text));
  if (parsed.success) return parsed.output;
  throw new AuthorityError({ reason: "the authority's response is not ACME", isTemporary: true });
}

/** The cause is often only in the subproblems (RFC 8555, 6.7.1). */
function toProblem(
  problem: v.InferOutput<typeof problemSchema> | null | undefined,
): AuthorityProblem | undefined {
  if (problem === undefined || problem === null) return undefined;
  const parts = [problem, ...(problem.subproblems ?? [])].map(({ type, detail }) => {
    const name = type?.split(":").at(-1) ?? "";
    return { type: name, reason: detail || name };
  });
  const reasons = parts
    .map(({ reason }) => reason)
    .filter((reason, at) => !parts.slice(0, at).some((part) => part.reason.includes(reason)));
  const link = problem.instance ? ` (${problem.instance})` : "";
  const reason = reasons.filter((text) => text !== "").join(": ");
  return reason === "" ? undefined : { reason: reason + link, type: parts.at(-1)?.type ?? "" };
}

function readProblem({ text, status }: TextResponse): AuthorityProblem {
  const parsed = v.safeParse(problemSchema, parseJson(text));
  const problem = parsed.success ? toProblem(parsed.output) : undefined;
  return problem ?? { reason: `the authority sent status ${status}` };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined; // No schema accepts this.
  }
}

function toAuthorityError(response: TextResponse, isTemporary: boolean): AuthorityError {
  const { status, retryAfterMs = 0 } = response;
  return new AuthorityError({ ...readProblem(response), isTemporary, status, retryAfterMs });
}
