/**
 * HTTP with one registry: TLS, logins and tokens, redirections and retries.
 *
 * Invariants:
 *   R1. Plain HTTP is spoken only if the registry is on loopback or the settings allow it.
 *   R2. Credentials go to the registry and its token service, never along a redirection.
 *   R3. A cached token is used only with the origin, scope and login that it was granted for.
 */
import type { IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";
import { REGISTRY_RETRY_MS, REGISTRY_TRIES_MAX } from "../../image/limits.ts";
import type { RegistrySettings } from "../../model/image.ts";
import { sendOutbound } from "../outbound/client.ts";
import { BoundedCache } from "./bounded-cache.ts";
import { computeBlobDigest, decodeImageDocument, readImageDocument } from "./documents.ts";
import { ImageError } from "./image-error.ts";
import { TransientRegistryError, toConnectionError, toResponseError } from "./registry-errors.ts";
import type { RegistryLogin } from "./registry-login.ts";

/** A registry that sends nothing for this long counts as unreachable. */
const REGISTRY_TIMEOUT_MS = 30_000;
/** After an upload a registry gets this many timeouts, to hash the blob and move it into place. */
const REGISTRY_COMMIT_TIMEOUTS = 20;
/** Redirects followed for one request. Registries usually redirect once, to their blob store. */
const REGISTRY_REDIRECTS_MAX = 5;
/** Longest pause that a registry may ask for. The request fails if it asks for more. */
const REGISTRY_RETRY_MS_MAX = 10_000;
/** Bearer tokens that a process keeps in memory: one for each repository and login. */
const REGISTRY_TOKENS_MAX = 256;
/** A token's lifetime if its service names none (the distribution project's token spec). */
const TOKEN_DEFAULT_SECONDS = 60;

const TOKENS = new BoundedCache<{ readonly authorization: string; readonly expiresAt: number }>(
  REGISTRY_TOKENS_MAX,
);

const optionalString = v.nullish(v.string(), "");
const grantSchema = v.object({
  token: optionalString,
  access_token: optionalString,
  expires_in: v.fallback(v.number(), TOKEN_DEFAULT_SECONDS),
});

export interface RegistryOptions {
  readonly settings: RegistrySettings;
  readonly login?: RegistryLogin | undefined;
  readonly timeoutMs?: number;
  /** Aborted when the client disconnects. */
  readonly signal?: AbortSignal | undefined;
}

interface Request {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string | number>>;
  /** Called again for each attempt. */
  readonly body?: () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3})$/;

export class RegistrySession {
  readonly #base: URL;
  readonly #scope: string;
  readonly #access: RegistryOptions;
  /** By origin: the registry's, and those of the registries that it redirects to. */
  readonly #authorizations = new BoundedCache<string | undefined>(REGISTRY_REDIRECTS_MAX + 1);
  #hasResponded = false;

  /** `registry` is a host or a mirror's URL. `scope` is what a token must allow. */
  constructor(registry: string, scope: string, access: RegistryOptions) {
    const host = registry === "docker.io" ? "registry-1.docker.io" : registry;
    this.#base = new URL(host.includes("://") ? host : `https://${host}`);
    this.#scope = scope;
    this.#access = access;
  }

  /** Like `send`, with retries. */
  request(path: string, request: Request = {}): Promise<IncomingMessage> {
    return this.retry(() => this.send(path, request));
  }

  /** Reads a JSON document, also if the connection breaks in its middle. Checks the digest. */
  read(path: string, request: Request, digest?: string): Promise<Buffer> {
    return this.retry(async () => readBody(this.#base, await this.send(path, request), digest));
  }

  /** Repeats `work` after a transient error, with pauses that double. */
  async retry<T>(work: (isRetry: boolean) => Promise<T>): Promise<T> {
    const { signal } = this.#access;
    for (let tries = 1; ; tries += 1) {
      try {
        return await work(tries > 1);
      } catch (error) {
        if (!(error instanceof TransientRegistryError) || tries >= REGISTRY_TRIES_MAX) throw error;
        const pauseMs = error.retryAfterMs ?? REGISTRY_RETRY_MS * 2 ** (tries - 1);
        if (pauseMs > REGISTRY_RETRY_MS_MAX) throw error;
        await sleep(pauseMs, undefined, { signal }).catch(() => Promise.reject(error));
      }
    }
  }

  /** Throws unless the response is a success. The caller must read or resume the response. */
  async send(path: string, request: Request = {}): Promise<IncomingMessage> {
    let response = await this.#sendWithFallback(path, request);
    let url = new URL(path, this.#base);
    let hasLoggedIn = false;
    for (let redirects = 0; ; response = await this.#sendAuthorized(url, request)) {
      const { statusCode: status = 0, headers } = response;
      if (status < 300) return response;
      const failure = await toResponseError(url.host, response);
      const challenge = headers["www-authenticate"];
      if (status === 401 && challenge !== undefined && !hasLoggedIn) {
        hasLoggedIn = true;
        this.#authorizations.set(url.origin, await this.#authorize(url, challenge));
        continue;
      }
      if (status > 399 || headers.location === undefined) throw failure;
      redirects += 1;
      if (redirects > REGISTRY_REDIRECTS_MAX) {
        const { host } = this.#base;
        throw new ImageError(502, `${host} redirects more than ${REGISTRY_REDIRECTS_MAX} times`);
      }
      url = new URL(headers.location, url);
      hasLoggedIn = false;
    }
  }

  #isInsecure({ host, hostname }: URL): boolean {
    const isLocal = LOOPBACK.test(hostname) && LOOPBACK.test(this.#base.hostname);
    return isLocal || this.#access.settings.insecure.includes(host);
  }

  /** An insecure registry is tried with TLS first, as Docker does. */
  async #sendWithFallback(path: string, request: Request): Promise<IncomingMessage> {
    const base = this.#base;
    const mayFallBack = !this.#hasResponded && base.protocol === "https:" && this.#isInsecure(base);
    const response = await this.#sendAuthorized(new URL(path, base), request).catch(
      async (error: unknown) => {
        if (!mayFallBack) throw error;
        const plain = await this.#sendAuthorized(
          new URL(path, `http://${base.host}`),
          request,
        ).catch((second: unknown) =>
          Promise.reject(error instanceof TransientRegistryError ? error : second),
        );
        // A TLS server responds so to plain HTTP. Its first failure was only a broken connection.
        if (plain.statusCode === 400 && error instanceof TransientRegistryError) {
          plain.destroy();
          throw error;
        }
        base.protocol = "http:";
        return plain;
      },
    );
    this.#hasResponded = true;
    return response;
  }

  #sendAuthorized(url: URL, request: Request): Promise<IncomingMessage> {
    const cached = TOKENS.get(this.#getTokenKey(url));
    const isFresh = cached !== undefined && performance.now() < cached.expiresAt;
    const authorization =
      this.#authorizations.get(url.origin) ?? (isFresh ? cached.authorization : undefined);
    return this.#send(url, request, authorization);
  }

  #getTokenKey({ origin }: URL): string {
    const parts = [origin, this.#base.host, this.#scope, this.#access.login]; // R3
    return computeBlobDigest(Buffer.from(JSON.stringify(parts)));
  }

  /** Builds the Authorization header for a `Basic …` or `Bearer realm="…"` challenge of `from`. */
  async #authorize(from: URL, challenge: string): Promise<string | undefined> {
    const isOwn = from.origin === this.#base.origin;
    const login = isOwn ? this.#access.login : undefined; // R2
    const { username = "", password = "", identitytoken = "", registrytoken = "" } = login ?? {};
    if (registrytoken !== "") return `Bearer ${registrytoken}`;
    const basic =
      username === ""
        ? undefined
        : `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
    if (!/^bearer /i.test(challenge)) return basic;
    const field = (name: string) => new RegExp(`\\b${name}="([^"]*)"`).exec(challenge)?.[1] ?? "";
    const url = new URL(field("realm"), from);
    url.searchParams.set("service", field("service"));
    // Another registry may have the repository under another name.
    const scopes = `${isOwn || field("scope") === "" ? this.#scope : ""} ${field("scope")}`;
    for (const scope of new Set(scopes.match(/\S+/g))) url.searchParams.append("scope", scope);
    const response = await (identitytoken === ""
      ? this.#send(url, {}, basic)
      : this.#send(url, refreshRequest(url, identitytoken), undefined));
    if (response.statusCode !== 200) {
      const error = await toResponseError(url.host, response);
      // OAuth reports an expired refresh token as 400 (RFC 6749, 5.2).
      if (response.statusCode !== 400 || login === undefined) throw error;
      throw new ImageError(403, `${url.host} denied access (the login is invalid or has expired)`);
    }
    const body = await readBody(url, response);
    const granted = decodeImageDocument(grantSchema, body, "the registry's token");
    const authorization = `Bearer ${granted.token || granted.access_token}`;
    const expiresAt = performance.now() + granted.expires_in * 1000;
    // A session without a scope checks a login, so it must always reach the token service.
    if (this.#scope !== "") TOKENS.set(this.#getTokenKey(from), { authorization, expiresAt });
    return authorization;
  }

  /** Connections are kept open, which saves round trips to a far registry. */
  async #send(
    url: URL,
    { method = "GET", headers, body }: Request,
    authorization: string | undefined,
  ): Promise<IncomingMessage> {
    const { settings, signal, timeoutMs = REGISTRY_TIMEOUT_MS } = this.#access;
    const isPlain = url.protocol !== "https:";
    if (isPlain && this.#base.protocol === "https:" && !this.#isInsecure(url)) {
      // R1
      throw new ImageError(502, `${this.#base.host} points to ${url.origin} without TLS`);
    }
    let sourceError: unknown;
    async function* upload(read: NonNullable<Request["body"]>) {
      try {
        yield* read();
      } catch (error) {
        sourceError = error;
        throw error;
      }
    }
    return sendOutbound(url, {
      method,
      headers: { ...headers, ...(authorization === undefined ? {} : { authorization }) },
      body: body && upload(body),
      signal,
      timeoutMs,
      headTimeoutMs: timeoutMs * (method === "PUT" && body ? REGISTRY_COMMIT_TIMEOUTS : 1),
      insecure: this.#isInsecure(url),
      authorities: settings.authorities,
      keepAlive: true,
    }).catch((error: Error) => {
      // The registry is not the cause if the blob could not be read.
      throw sourceError ?? toConnectionError(url.host, error);
    });
  }
}

function readBody({ host }: URL, response: IncomingMessage, digest?: string): Promise<Buffer> {
  return readImageDocument(response, digest).catch((error: Error) => {
    throw error instanceof ImageError ? error : toConnectionError(host, error);
  });
}

/** Some credential helpers keep an OAuth refresh token in place of a password. */
function refreshRequest(url: URL, token: string): Request {
  const form = new URLSearchParams(url.searchParams);
  if (form.has("scope")) form.set("scope", form.getAll("scope").join(" "));
  form.set("grant_type", "refresh_token");
  form.set("client_id", "skein");
  form.set("refresh_token", token);
  const bytes = Buffer.from(form.toString());
  const headers = {
    "content-type": "application/x-www-form-urlencoded",
    "content-length": bytes.length,
  };
  return { method: "POST", headers, body: () => [bytes] };
}
